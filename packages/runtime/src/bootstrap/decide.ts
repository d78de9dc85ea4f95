// Decides whether an empty replica bootstraps its group, joins it or waits. Pure: all evidence is passed in (ADR 103).
//
// An empty replica creates a group only if no host that it can hear knows of that group. Any evidence counts, whoever
// gives it, and it does not expire.
import type { NodeId } from '@quorate/core'
import { reachedQuorum } from './quorum.ts'
import type { Census } from './quorum.ts'
import { involves } from './reports.ts'
import type { Incarnation, PeerReport, Report } from './reports.ts'

/** Only the operator can tell some first starts from a lost disk. */
export const FIRST_START_REMEDY: string =
  'start the other voters, or, only if this host has never voted in the group on any disk, start it once on empty storage with isNew: true'

/** Everything that the decision depends on. */
export interface GroupFacts extends Pick<Census, 'hasWaited' | 'bootstrapQuorum'> {
  readonly own: Incarnation
  /** The initial voters in the replica's options. */
  readonly voters: readonly NodeId[]
  readonly learners: readonly NodeId[]
  readonly reports: readonly PeerReport[]
  /** The connected hosts that have not reported. */
  readonly silent: readonly NodeId[]
  /** The peers that the transport has an address for, or is about to announce. */
  readonly expected: readonly NodeId[]
  /** The hosts that have refused a connection because they do not list this host. */
  readonly unlistedBy: readonly NodeId[]
  /** Whether the grace period has passed for this replica. `hasWaited` counts from the host's first empty replica. */
  readonly isOverdue: boolean
  /** The option `bootstrap`. */
  readonly mayBootstrap: boolean
  /** Describes a running peer that has not connected because of a refusal. */
  readonly awaitedPeer?: string | undefined
  /** Whether this host is known to have lost data. */
  readonly hasLostData: boolean
  /** Whether the whole storage was empty when this host started. */
  readonly isNewDisk: boolean
  /** Whether the disk is new, and running peers have not yet had time to dial this host. */
  readonly mayBeDialed: boolean
}

export type GroupDecision =
  | {
      readonly action: 'bootstrap'
      readonly counted: readonly Incarnation[]
      /** Whether an absent voter may have the group. */
      readonly isPresumed?: boolean
    }
  | {
      readonly action: 'join'
      /** The report that shows that the group exists. */
      readonly holder: PeerReport
      /** Whether the group still has its initial members, and no host that was heard has ever had a message from this one. */
      readonly mayBeFirstStart: boolean
    }
  | {
      readonly action: 'wait'
      readonly awaited: string
      /** Set if a peer knows that the group has changed: its history, or nothing if that peer has only heard of it. */
      readonly history?: readonly NodeId[] | undefined
    }

/** An empty replica may vote from the start only if nothing depends on a vote that its host has forgotten. */
export function decideGroup(facts: GroupFacts): GroupDecision {
  const { own, voters } = facts
  const related = facts.reports.filter((report) =>
    involves(report, [own.host, ...voters, ...facts.learners]),
  )
  const changed = related.filter((report) => showsOtherMembers(report, facts))
  if (changed.length > 0) return decideChanged(facts, changed, related)
  const partner = related.find(
    (report) => !differs(report, facts) && hasCounted(report, own, 'run'),
  )
  if (partner !== undefined) return { action: 'bootstrap', counted: partner.counted ?? [] }
  const holders = related.filter(({ state }) => state === 'exists')
  if (holders.length > 0) return decideLate(facts, holders)
  // Any other stored replica is probably of a separate group, but shows its members only once it is open.
  const closed = (facts.isOverdue ? related : facts.reports).find(({ state }) => state === 'stored')
  if (closed !== undefined) return wait(`host ${closed.host} to open or drop its stored replica`)
  return decideNew(facts)
}

/** Whether the group exists, and the initial voters of this host are no longer, or never were, its members. */
function showsOtherMembers(report: Report, facts: GroupFacts): boolean {
  const { state, history = [] } = report
  return history.length > 0 || ((state === 'exists' || state === 'begun') && differs(report, facts))
}

/** Joining is permanent, so it needs a running replica. A stored one may be about to be dropped. */
function decideChanged(
  facts: GroupFacts,
  reports: readonly PeerReport[],
  related: readonly PeerReport[],
): GroupDecision {
  const running = related.filter(
    (report) => report.state === 'exists' || (report.state === 'begun' && reports.includes(report)),
  )
  if (running.length > 0) return join(facts, running, false)
  const firstHand = reports.find(({ isRelayed }) => isRelayed !== true)
  const { host } = firstHand ?? (reports[0] as PeerReport)
  const awaited = `a member to connect and open its replica, since host ${host} knows that group; if this host was removed, call addMember('${facts.own.host}', address) on a member; if the members have dropped the group, call dropReplica on ${firstHand ? `host ${host}` : 'its former members'} too`
  return { action: 'wait', awaited, history: firstHand?.history ?? [] }
}

/** The group exists. Followers exchange no messages, so only all other voters together know that this host never voted. */
function decideLate(facts: GroupFacts, holders: readonly PeerReport[]): GroupDecision {
  const { own, voters, reports } = facts
  const vouches = (report: Report): boolean => report.isUnheard === true && !differs(report, facts)
  if (!holders.every(vouches)) return join(facts, holders, false)
  const missing = voters.filter(
    (id) => id !== own.host && !reports.some((report) => report.host === id && vouches(report)),
  )
  if (missing.length === 0) return { action: 'bootstrap', counted: [] }
  if (!facts.isOverdue && !reports.some(({ host }) => missing.includes(host)))
    return waitForHosts(missing)
  return join(facts, holders, true)
}

/** A replica that is no member joins too. It then stores that it has no vote, and waits for `addMember`. */
function join(
  { own }: GroupFacts,
  holders: readonly PeerReport[],
  mayBeFirstStart: boolean,
): GroupDecision {
  const holder = holders.find(({ voters }) => voters?.includes(own.host)) ?? holders[0]
  return { action: 'join', holder: holder as PeerReport, mayBeFirstStart }
}

function decideNew(facts: GroupFacts): GroupDecision {
  const { own, voters } = facts
  const listed = facts.reports.filter(({ host }) => voters.includes(host))
  const objection = objectionOf(facts, listed)
  if (objection !== undefined) return objection
  const isUnused = (report: PeerReport): boolean =>
    // A peer that has bootstrapped since, and then restarted, has forgotten whom it counted.
    (report.wasEmpty && report.state !== 'lost') ||
    (report.state === 'legacy' && !facts.isNewDisk) ||
    // This host has crashed between its decision and its first write.
    hasCounted(report, own, 'disk')
  const empty = [own.host, ...hostsOf(listed)]
  const unused = facts.hasLostData ? [] : [own.host, ...hostsOf(listed.filter(isUnused))]
  const { hasWaited, bootstrapQuorum } = facts
  const quorum = reachedQuorum({
    self: own.host,
    members: voters,
    empty,
    unused,
    hasWaited,
    bootstrapQuorum,
  })
  if (quorum === undefined) {
    const absent = voters.filter((id) => !empty.includes(id))
    const isInDoubt = hasWaited && !facts.hasLostData && !listed.every(isUnused)
    return waitForHosts(absent, isInDoubt ? `; ${FIRST_START_REMEDY}` : '')
  }
  const counted = [own, ...listed.flatMap(({ from }) => from ?? [])]
  return { action: 'bootstrap', counted, isPresumed: quorum === 'majority' }
}

/** What prevents a bootstrap, however many voters are empty. */
function objectionOf(facts: GroupFacts, listed: readonly PeerReport[]): GroupDecision | undefined {
  const { voters, isOverdue } = facts
  if (!facts.mayBootstrap)
    return wait(
      'a host that has the group, since bootstrap is disabled or another process has its ID; its transport must list that host in peers',
    )
  // A voter with other peers probably runs the group from before the list was edited.
  const stranger = facts.unlistedBy.find((host) => voters.includes(host))
  if (stranger !== undefined) return wait(`host ${stranger} to list it as a peer`)
  if (facts.silent.length > 0) return waitForHosts(facts.silent)
  const other = listed.find((report) => differs(report, facts))
  if (other !== undefined)
    return wait(`host ${other.host} to list the same voters; it lists ${other.voters?.join(', ')}`)
  // A majority of old hosts needs no help to elect a leader, which then shows that the group exists.
  const legacy = listed.filter(({ state }) => state === 'legacy')
  if (
    legacy.length * 2 > (isOverdue ? voters.length : 0) ||
    listed.some(({ isElecting }) => isElecting)
  )
    return wait('the other voters to elect a leader')
  const early = facts.hasWaited ? undefined : awaitFormerPeers(facts)
  return early ?? (facts.awaitedPeer === undefined ? undefined : wait(facts.awaitedPeer))
}

/** The initial voters may all have lost their disks after the group grew. Its later members need time to connect. */
function awaitFormerPeers(facts: GroupFacts): GroupDecision | undefined {
  if ((facts.hasLostData || facts.mayBeDialed) && facts.voters.length === 1)
    return wait('its former peers to connect')
  const heard = new Set([facts.own.host, ...hostsOf(facts.reports)])
  const missing = facts.expected.filter((host) => !heard.has(host))
  return facts.isNewDisk && missing.length > 0 ? waitForHosts(missing) : undefined
}

function hasCounted({ counted = [] }: Report, own: Incarnation, by: 'disk' | 'run'): boolean {
  return counted.some((each) => each.host === own.host && each[by] === own[by])
}

/** The voters of a membership are sorted. */
function differs({ voters }: Report, facts: GroupFacts): boolean {
  return voters !== undefined && voters.join() !== facts.voters.join()
}

function hostsOf(reports: readonly PeerReport[]): readonly NodeId[] {
  return reports.map(({ host }) => host)
}

function waitForHosts(hosts: readonly NodeId[], remedy: string = ''): GroupDecision {
  return wait(`${hosts.join(', ')} to report whether the group exists${remedy}`)
}

function wait(awaited: string): GroupDecision {
  return { action: 'wait', awaited }
}

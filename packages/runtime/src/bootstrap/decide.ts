// Decides whether an empty replica bootstraps its group, joins it or waits. Pure: all evidence is passed in (ADR 103).
import type { NodeId } from '@quorate/core'
import { reachedQuorum } from './quorum.ts'
import type { Census } from './quorum.ts'
import type { Incarnation, Report } from './reports.ts'

/** Only the operator can tell some first starts from a lost disk. */
export const FIRST_START_REMEDY: string =
  'start the other voters, or, only if this host has never voted in the group on any disk, start it once on empty storage with isNew: true'

/** The latest report of a peer. */
export interface PeerReport extends Report {
  readonly host: NodeId
  readonly from?: Incarnation | undefined
  /** Whether this or an earlier report to the waiting replica was `empty`. */
  readonly wasEmpty: boolean
}

/** Everything that the decision depends on. */
export interface GroupFacts extends Pick<Census, 'hasWaited' | 'bootstrapQuorum'> {
  readonly own: Incarnation
  /** The initial voters in the replica's options. */
  readonly voters: readonly NodeId[]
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
  /** Whether this host is known to have lost data. */
  readonly hasLostData: boolean
  /** Whether the whole storage was empty when this host started. */
  readonly isNewDisk: boolean
}

/** `isPresumed`: an absent voter may have the group. `voters`: the current voters, if a peer has named them. */
export type GroupDecision =
  | {
      readonly action: 'bootstrap'
      readonly counted: readonly Incarnation[]
      readonly isPresumed?: boolean
    }
  | { readonly action: 'join'; readonly voters: readonly NodeId[] | undefined }
  | { readonly action: 'wait'; readonly awaited: string }

/** An empty replica may vote from the start only if nothing depends on a vote that its host has forgotten. */
export function decideGroup(facts: GroupFacts): GroupDecision {
  const { own, voters } = facts
  // Hosts that share no voter may use one name for separate groups.
  const related = facts.reports.filter(
    (report) => voters.includes(report.host) || report.voters?.some((id) => voters.includes(id)),
  )
  const partner = related.find(
    (report) => !differs(report, facts) && hasCounted(report, own, 'run'),
  )
  if (partner !== undefined) return { action: 'bootstrap', counted: partner.counted ?? [] }
  const holders = related.filter(
    (report) => report.state === 'exists' || (report.state === 'begun' && differs(report, facts)),
  )
  return holders.length > 0 ? decideLate(facts, holders) : decideNew(facts)
}

/** The group exists. Followers exchange no messages, so only all other voters together know that this host never voted. */
function decideLate(facts: GroupFacts, holders: readonly PeerReport[]): GroupDecision {
  const { own, voters, reports } = facts
  const vouches = (report: Report): boolean => report.isUnheard === true && !differs(report, facts)
  if (holders.every(vouches)) {
    const missing = voters.filter(
      (id) => id !== own.host && !reports.some((report) => report.host === id && vouches(report)),
    )
    if (missing.length === 0) return { action: 'bootstrap', counted: [] }
    if (!facts.isOverdue && !reports.some(({ host }) => missing.includes(host)))
      return waitForHosts(missing)
  }
  const holder = holders.find((report) => report.voters?.includes(own.host)) ?? holders[0]
  return { action: 'join', voters: holder?.voters }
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
      'a host that has the group, since bootstrap is disabled; its transport must list that host in peers',
    )
  // A voter with other peers probably runs the group from before the list was edited.
  const stranger = facts.unlistedBy.find((host) => voters.includes(host))
  if (stranger !== undefined) return wait(`host ${stranger} to list it as a peer`)
  // The list may be outdated, so other hosts are asked too. They can only delay the decision.
  const matters = (host: NodeId): boolean => !isOverdue || voters.includes(host)
  const closed = facts.reports.find(({ host, state }) => state === 'stored' && matters(host))
  if (closed !== undefined) return wait(`host ${closed.host} to open or drop its stored replica`)
  if (facts.silent.some(matters)) return waitForHosts(facts.silent.filter(matters))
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
  return voters.length === 1 && !facts.hasWaited ? awaitFormerPeers(facts) : undefined
}

/** A sole initial voter is its own quorum, but its group may have grown before it lost its disk. */
function awaitFormerPeers(facts: GroupFacts): GroupDecision | undefined {
  if (facts.hasLostData) return wait('its former peers to connect')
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

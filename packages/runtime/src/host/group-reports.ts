// What this host tells other hosts about its groups.
import { isMember } from '@quorate/core'
import type { GroupId, NodeId, Random } from '@quorate/core'
import type { HostOptions } from '../api/host.ts'
import { BOOTSTRAP_SERVICE, decodeGroups, encodeJson } from '../bootstrap/reports.ts'
import type { Incarnation, Report } from '../bootstrap/reports.ts'
import { requiredAlgorithms } from '../members/algorithms.ts'
import type { MemberHistory } from '../members/member-history.ts'
import type { HostedReplica } from '../replica/hosted-replica.ts'
import type { Calls } from '../rpc/calls.ts'
import type { Guards } from './guards.ts'
import { isHostRecord } from './record-storage.ts'

/** The number of groups that a host names when it dials a peer. */
const SHARED_MAX = 16

export interface ReportsContext {
  readonly options: HostOptions
  /** Different at each start of the host. */
  readonly random: Random
  readonly calls: Pick<Calls, 'call' | 'serve'>
  readonly guards: Guards
  readonly history: MemberHistory
  readonly replicas: ReadonlyMap<GroupId, HostedReplica>
}

export class GroupReports {
  readonly #context: ReportsContext
  readonly #run: string
  #drops = 0

  constructor(context: ReportsContext) {
    this.#context = context
    this.#run = [context.random.uint32(), context.random.uint32()]
      .map((n) => n.toString(36))
      .join('-')
    context.calls.serve(BOOTSTRAP_SERVICE, (request, { from }) =>
      encodeJson({ from: this.own, reports: this.#reportsFor(from, decodeGroups(request)) }),
    )
  }

  get own(): Incarnation {
    const { id, storage } = this.#context.options
    const disk = storage.identity?.()?.store ?? this.#run
    return { host: id, disk, run: `${this.#run}-${this.#drops}` }
  }

  /** Dropping a replica forgets its votes, so peers that have counted this host must no longer recognise it. */
  onDrop(): void {
    this.#drops++
  }

  /** Whether a peer has left some group of this host, and is in no other. A closed replica's members are unknown. */
  isFormerMember(peer: NodeId): boolean {
    const { guards, history, replicas, options } = this.#context
    const all = [...replicas.values()]
    if (guards.verifiesDisks || !all.some(({ group }) => history.of(group).includes(peer)))
      return false
    if (all.some((replica) => isMember(replica.consensus().membership, peer))) return false
    return options.storage.groups().every((each) => replicas.has(each.id) || isHostRecord(each))
  }

  /** Names the groups without a guard in which a peer votes or was a member, in case that peer has lost this host's address. */
  sharedWith(peer: NodeId): readonly string[] {
    const { guards, history, replicas } = this.#context
    const shared: string[] = []
    for (const [group, replica] of replicas) {
      if (replica.status !== 'open' || guards.ownerOf(group) !== undefined) continue
      const { id, lastIndex, membership } = replica.consensus()
      const wasMember = history.of(group).includes(peer) && !isMember(membership, peer)
      const isShared =
        lastIndex > 0 && isMember(membership, id) && (wasMember || membership.voters.includes(peer))
      const claim = `${BOOTSTRAP_SERVICE}:${group}:${membership.version}`
      if (isShared && shared.push(claim) === SHARED_MAX) break
    }
    return shared
  }

  #reportsFor(asker: NodeId, groups: readonly GroupId[]): readonly Report[] {
    const { guards, history, replicas, options } = this.#context
    const blank = guards.hasLostDisk || options.storage.mayLackGroups ? 'lost' : 'empty'
    let stored: ReadonlySet<GroupId> | undefined
    return groups.map((group): Report => {
      const replica = replicas.get(group)
      if (replica?.status === 'open') {
        const core = replica.pendingCore
        if (core?.decision.action !== 'wait') return reportOf(replica, asker, history.of(group))
        const heard = core.decision.history
        if (heard?.length) return { state: 'stored', history: heard, isRelayed: true }
        return { state: heard === undefined ? blank : 'lost', voters: core.initial.voters }
      }
      stored ??= new Set(options.storage.groups().map(({ id }) => id))
      return stored.has(group) ? { state: 'stored', history: history.of(group) } : { state: blank }
    })
  }
}

function reportOf(replica: HostedReplica, asker: NodeId, history: readonly NodeId[]): Report {
  const { lastIndex, leader, role, membership } = replica.consensus()
  const exists = lastIndex > 0 || leader !== undefined
  const { voters, version } = membership
  if (voters.length === 0)
    return { state: exists ? 'exists' : history.length > 0 ? 'stored' : 'lost', history }
  const report: Report = {
    state: exists ? 'exists' : 'begun',
    voters,
    version,
    history,
    algorithms: requiredAlgorithms(replica),
    isElecting: role === 'candidate',
  }
  const core = replica.pendingCore
  if (core?.decision.action !== 'bootstrap' || version !== core.initial.version) return report
  return { ...report, counted: core.decision.counted, isUnheard: !core.heard.includes(asker) }
}

// Gathers the facts for `decideGroup` from connected hosts, starts the empty replicas, and reports to other hosts.
import { QuorateError, isMember } from '@quorate/core'
import type { Clock, GroupId, Limits, Logger, NodeId, Random, Timer } from '@quorate/core'
import { backoffMs } from '@quorate/core/internal'
import type { HostOptions } from '../api/host.ts'
import { decideGroup } from '../bootstrap/decide.ts'
import type { PeerReport } from '../bootstrap/decide.ts'
import type { PendingCore } from '../bootstrap/pending-core.ts'
import { BOOTSTRAP_GRACE_MS, BOOTSTRAP_WARN_MS } from '../bootstrap/quorum.ts'
import { BOOTSTRAP_SERVICE, decodeGroups, decodeReports, encodeJson } from '../bootstrap/reports.ts'
import type { Incarnation, Report, Reports } from '../bootstrap/reports.ts'
import { legacyReport } from '../compat/group-report.ts'
import type { HostedReplica } from '../replica/hosted-replica.ts'
import { lacksService } from '../rpc/calls.ts'
import type { Calls } from '../rpc/calls.ts'
import type { Guards } from './guards.ts'

const ROUND_MS = 250
/** A lost frame is retried soon. The timeout doubles for a peer that is merely slow. */
const TIMEOUT_MIN_MS = 500
const TIMEOUT_MAX_MS = 8_000
/** A connected host that has not responded for so long counts as absent. A transport need not notice a frozen host. */
const SILENCE_MAX_MS = 5_000
/** The number of groups that a host names when it dials a peer. */
const SHARED_MAX = 16
const BATCH_MAX = 256
/** The part of a frame that is reserved for one report. */
const REPORT_BYTES = 4_096

interface StartsContext {
  readonly options: HostOptions
  readonly clock: Clock
  readonly limits: Limits
  readonly logger: Logger
  /** Different at each start of the host. */
  readonly random: Random
  readonly calls: Pick<Calls, 'call' | 'serve'>
  readonly guards: Guards
  /** The connected hosts. */
  readonly peers: ReadonlySet<NodeId>
  readonly replicas: ReadonlyMap<GroupId, HostedReplica>
}

interface Waiting {
  readonly replica: HostedReplica
  readonly core: PendingCore
  readonly sinceMs: number
  /** When a partition heals, the other peers need time to respond too, so the grace period begins again. */
  firstReportMs?: number
  readonly reports: Map<NodeId, PeerReport>
}

export class GroupStarts {
  readonly #context: StartsContext
  readonly #run: string
  readonly #waiting = new Set<Waiting>()
  /** The replicas that each peer is yet to be asked about. A peer has one request in flight. */
  readonly #queues = new Map<NodeId, Set<Waiting>>()
  /** For each peer, the rounds since it has connected or responded. A block of this host counts as one round. */
  readonly #silentRounds = new Map<NodeId, number>()
  /** The peers that the transport has accepted, but not yet announced. */
  readonly #connecting = new Set<NodeId>()
  readonly #unlistedBy = new Set<NodeId>()
  /** When each sole voter last asked whether a peer has another group of its name. */
  readonly #comparedMs = new WeakMap<HostedReplica, number>()
  #drops = 0
  #firstWaitMs: number | undefined
  #hasWarned = false
  #timer: Timer | undefined

  constructor(context: StartsContext) {
    this.#context = context
    this.#run = [context.random.uint32(), context.random.uint32()]
      .map((n) => n.toString(36))
      .join('-')
    context.calls.serve(BOOTSTRAP_SERVICE, (request, { from }) =>
      encodeJson(this.#reportsFor(from, decodeGroups(request))),
    )
  }

  /** A replica has opened. */
  add(replica: HostedReplica): void {
    const { clock, peers } = this.#context
    const core = replica.pendingCore
    if (core === undefined) return
    const waiting: Waiting = { replica, core, sinceMs: clock.now(), reports: new Map() }
    this.#waiting.add(waiting)
    this.#decide(waiting)
    if (!core.isWaiting) return
    this.#firstWaitMs ??= waiting.sinceMs
    for (const peer of peers) this.#enqueue(peer, [waiting])
    this.#timer ??= clock.setTimer(ROUND_MS, () => this.#round())
  }

  onUnlisted(peer: NodeId): void {
    if (!this.#context.peers.has(peer)) this.#unlistedBy.add(peer)
  }

  /** A sole voter has ignored a message. Its sender either waits to be added, or has a second group. */
  async onSeparate(replica: HostedReplica, peer: NodeId): Promise<void> {
    const { clock } = this.#context
    const { id, group } = replica
    const ageMs = clock.now() - (this.#comparedMs.get(replica) ?? -Infinity)
    if (replica.conflict !== undefined || ageMs < BOOTSTRAP_GRACE_MS) return
    this.#comparedMs.set(replica, clock.now())
    const response = await this.#request(peer, [group], BOOTSTRAP_GRACE_MS)
    const { state, voters = [] } = response.reports[0] ?? {}
    const isSecond = state === 'exists' && voters.includes(id) && voters.includes(peer)
    if (isSecond && replica.isSeparateFrom(peer)) this.#onConflict(replica, peer)
  }

  /** Names the groups without a guard in which a peer votes, in case that peer has lost this host's address. */
  sharedWith(peer: NodeId): readonly string[] {
    const { guards, replicas } = this.#context
    const shared: string[] = []
    for (const [group, replica] of replicas) {
      if (replica.status !== 'open' || guards.ownerOf(group) !== undefined) continue
      const { id, lastIndex, membership } = replica.consensus()
      const isShared = lastIndex > 0 && membership.voters.includes(peer) && isMember(membership, id)
      if (isShared && shared.push(`${BOOTSTRAP_SERVICE}:${group}`) === SHARED_MAX) break
    }
    return shared
  }

  /** The transport has refused an unlisted host, which has sent the result of its `sharedWith`. */
  onUnknownPeer(peer: NodeId, shared: readonly string[]): void {
    for (const [service, group = ''] of shared.map((each) => each.split(':'))) {
      const replica = service === BOOTSTRAP_SERVICE ? this.#context.replicas.get(group) : undefined
      if (replica?.status !== 'open' || replica.pendingCore?.isWaiting) continue
      if (replica.conflict === undefined && replica.isSeparateFrom(peer))
        this.#onConflict(replica, peer)
    }
  }

  /** A group that was created in this run stops. An older one may be the original, so it only reports the conflict. */
  #onConflict(replica: HostedReplica, peer: NodeId): void {
    const { id, group, pendingCore } = replica
    const message = `host ${id} runs group "${group}" alone, but host ${peer} has a separate group of that name in which ${id} votes; back up both, and restart the hosts of the unwanted one on empty storage, with bootstrap: false and the other hosts as peers`
    replica.conflict = message
    this.#context.logger.error({ group, peer }, message)
    if (replica.status === 'open' && pendingCore?.decision.action === 'bootstrap')
      replica.fail(new QuorateError('CLUSTER_MISMATCH', message))
  }

  onAccepted(peer: NodeId): void {
    this.#connecting.add(peer)
  }

  onReachable(peer: NodeId): void {
    this.#connecting.delete(peer)
    this.#unlistedBy.delete(peer)
    this.#silentRounds.delete(peer)
    if (this.#waiting.size > 0) this.#enqueue(peer, this.#waiting)
  }

  /** Dropping a replica forgets its votes, so peers that have counted this host must no longer recognise it. */
  onDrop(): void {
    this.#drops++
  }

  close(): void {
    this.#timer?.cancel()
    this.#waiting.clear()
  }

  get #own(): Incarnation {
    const { id, storage } = this.#context.options
    const disk = storage.identity?.()?.store ?? this.#run
    return { host: id, disk, run: `${this.#run}-${this.#drops}` }
  }

  #isFrozen(peer: NodeId): boolean {
    return (this.#silentRounds.get(peer) ?? 0) * ROUND_MS >= SILENCE_MAX_MS
  }

  #round(): void {
    const { clock, logger, peers } = this.#context
    for (const waiting of this.#waiting) {
      waiting.core.idleMs += ROUND_MS
      this.#decide(waiting)
    }
    for (const peer of this.#queues.keys())
      this.#silentRounds.set(peer, (this.#silentRounds.get(peer) ?? 0) + 1)
    if (this.#waiting.size === 0) this.#silentRounds.clear()
    else for (const peer of peers) this.#enqueue(peer, this.#waiting)
    const [oldest] = this.#waiting
    this.#timer = oldest && clock.setTimer(ROUND_MS, () => this.#round())
    const isLate = oldest !== undefined && clock.now() - oldest.sinceMs >= BOOTSTRAP_WARN_MS
    if (isLate && !this.#hasWarned) {
      const fields = { groups: this.#waiting.size, reason: oldest.replica.admission?.message }
      logger.warn(fields, 'empty replicas are waiting for other hosts')
    }
    this.#hasWarned = isLate
  }

  #decide(waiting: Waiting): void {
    const { clock, guards, logger, options, peers } = this.#context
    const { replica, core, reports, sinceMs } = waiting
    if (replica.status !== 'open') this.#waiting.delete(waiting)
    if (!this.#waiting.has(waiting)) return
    const decision = decideGroup({
      own: this.#own,
      voters: core.initial.voters,
      reports: [...reports.values()],
      silent: [...peers].filter((peer) => !reports.has(peer) && !this.#isFrozen(peer)),
      expected: [...(options.transport.configuredPeers?.() ?? []), ...this.#connecting],
      unlistedBy: [...this.#unlistedBy],
      hasWaited: clock.now() - (this.#firstWaitMs ?? sinceMs) >= BOOTSTRAP_GRACE_MS,
      isOverdue: clock.now() - (waiting.firstReportMs ?? sinceMs) >= BOOTSTRAP_GRACE_MS,
      mayBootstrap: options.bootstrap !== false,
      bootstrapQuorum: options.bootstrapQuorum,
      hasLostData: guards.hasLostDisk,
      isNewDisk: guards.wasEmpty,
    })
    core.decision = decision
    if (decision.action === 'wait') return
    this.#waiting.delete(waiting)
    if (decision.action === 'bootstrap' && decision.isPresumed) guards.onPresumedNew(replica.group)
    if (core.initial.voters.length > 1) guards.onStart(decision.action)
    replica.begin()
    const admission = decision.action === 'join' ? replica.admission : undefined
    if (admission === undefined) return
    logger[admission.state === 'not-member' ? 'warn' : 'info'](
      { group: replica.group },
      admission.message,
    )
  }

  #enqueue(peer: NodeId, all: Iterable<Waiting>): void {
    const queue = this.#queues.get(peer) ?? new Set()
    for (const waiting of all) queue.add(waiting)
    if (this.#queues.has(peer)) return
    this.#queues.set(peer, queue)
    this.#context.clock.defer(() => void this.#drain(peer, queue))
  }

  /** The next round queues the replicas of a failed request again. */
  async #drain(peer: NodeId, queue: Set<Waiting>): Promise<void> {
    const { limits, logger, peers } = this.#context
    const batchMax = Math.min(
      BATCH_MAX,
      limits.frameBytesMax / REPORT_BYTES,
      limits.pendingCallsMax / 4,
    )
    for (let failures = 0; queue.size > 0 && peers.has(peer);) {
      const batch: Waiting[] = []
      for (const waiting of queue) {
        queue.delete(waiting)
        if (this.#waiting.has(waiting) && batch.push(waiting) >= batchMax) break
      }
      try {
        if (batch.length > 0)
          await this.#ask(peer, batch, backoffMs(failures, TIMEOUT_MIN_MS, TIMEOUT_MAX_MS))
      } catch (error) {
        failures++
        logger.debug({ peer, error }, 'a peer did not report its groups')
      }
    }
    this.#queues.delete(peer)
  }

  async #ask(host: NodeId, batch: readonly Waiting[], timeoutMs: number): Promise<void> {
    const askedMs = this.#context.clock.now()
    const groups = batch.map(({ replica }) => replica.group)
    const { from, reports } = await this.#request(host, groups, timeoutMs)
    this.#silentRounds.delete(host)
    for (const [at, waiting] of batch.entries()) {
      const report = reports[at] as Report
      // A campaign lasts less than two election timeouts, so a later one has no vote of an earlier disk.
      const campaignMs =
        2 * (waiting.replica.consensusFactory.electionTimeoutMs ?? BOOTSTRAP_GRACE_MS)
      const isElecting = report.isElecting === true && askedMs - waiting.sinceMs < campaignMs
      waiting.firstReportMs ??= this.#context.clock.now()
      const wasEmpty = report.state === 'empty' || waiting.reports.get(host)?.wasEmpty === true
      waiting.reports.set(host, { ...report, host, from, isElecting, wasEmpty })
      this.#decide(waiting)
    }
  }

  async #request(peer: NodeId, groups: readonly GroupId[], timeoutMs: number): Promise<Reports> {
    const { calls } = this.#context
    try {
      const response = await calls.call(peer, BOOTSTRAP_SERVICE, encodeJson({ groups }), {
        timeoutMs,
      })
      return decodeReports(response, groups.length)
    } catch (error) {
      if (!lacksService(error)) throw error
      const reports = groups.map((group) => legacyReport(calls, peer, group, { timeoutMs }))
      return { reports: await Promise.all(reports) }
    }
  }

  #reportsFor(asker: NodeId, groups: readonly GroupId[]): Reports {
    const { guards, replicas, options } = this.#context
    const blank = guards.hasLostDisk || options.storage.mayLackGroups ? 'lost' : 'empty'
    let stored: ReadonlySet<GroupId> | undefined
    const reports = groups.map((group): Report => {
      const replica = replicas.get(group)
      if (replica?.status === 'open') {
        const core = replica.pendingCore
        return core?.isWaiting
          ? { state: blank, voters: core.initial.voters }
          : reportOf(replica, asker)
      }
      stored ??= new Set(options.storage.groups().map(({ id }) => id))
      return { state: stored.has(group) ? 'stored' : blank }
    })
    return { from: this.#own, reports }
  }
}

function reportOf(replica: HostedReplica, asker: NodeId): Report {
  const { lastIndex, leader, role, membership } = replica.consensus()
  const exists = lastIndex > 0 || leader !== undefined
  const { voters, version } = membership
  if (voters.length === 0) return { state: exists ? 'exists' : 'lost' }
  const report: Report = {
    state: exists ? 'exists' : 'begun',
    voters,
    isElecting: role === 'candidate',
  }
  const core = replica.pendingCore
  if (core?.decision.action !== 'bootstrap' || version !== core.initial.version) return report
  return { ...report, counted: core.decision.counted, isUnheard: !core.heard.includes(asker) }
}

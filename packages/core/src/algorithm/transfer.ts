// Leadership transfer: on request, to a voter of higher priority, and to one that reaches a member which
// the leader does not. The leader stays until the target has its whole log, and only then asks it to lead.
import type { CallId } from '../consensus.ts'
import type { LogIndex, NodeId } from '../ids.ts'
import type { LogFields } from '../observability.ts'
import type { CatchingUp } from './catch-up.ts'
import { catchUpIndex } from './catch-up.ts'
import type { Leasing } from './lease.ts'
import { renounceLease, surrenderLease } from './lease.ts'
import type { Outbox } from './outbox.ts'

/** So many election timeouts the largest message may take to a follower that can still send: 16 MiB at 1 Mbit/s. */
const SLOW_TIMEOUTS = 150

/** A leader's disk that completes no write, or no read, for so many election timeouts is stalled. */
const STALLED_TIMEOUTS = 5

/** After so many times that long, its leader steps down without a willing successor. */
const STALLED_ATTEMPTS = 6

/** So many election timeouts pass between automatic transfers of one leader. */
const PAUSE_TIMEOUTS = 10

/** The longest pause between automatic transfers, in election timeouts. */
const PAUSE_TIMEOUTS_MAX = 160

/** A leadership transfer in progress, which the initiator tracks until the outcome is known. */
export interface Transfer {
  /** Call ID, or `undefined` for an automatic transfer. */
  readonly id: CallId | undefined
  /** Target host. */
  to: NodeId
  /** Whether this leader chose the voter, and may choose another. */
  readonly chosen: boolean
  /** Start time. */
  readonly since?: number
  /**
   * Time at which the transfer is abandoned.
   *
   * Each stage takes a round trip and is allowed one election timeout: the target catches up,
   * deposes the leader, and is elected.
   */
  deadline: number
  /** Whether the target was asked to lead, and the last stage has not begun. */
  told: boolean
}

/** A leader's per-peer state for leadership transfers. */
export interface TransferPeer {
  /** The host of the peer. */
  readonly id: NodeId
  /** Highest index known to be durably replicated on the peer. */
  readonly match: LogIndex
  /** Time of the last message from the peer. */
  readonly heardAt: number
  /** The peer's leadership priority; 0 if it cannot or should not lead. */
  readonly priority: number
  /** Members that have told this peer that they have no leader. */
  readonly starved: readonly NodeId[]
}

/** Replica state used for leadership transfers. */
export interface Transferring<P extends TransferPeer> extends Leasing {
  /** The log; without it, automatic transfers wait for a peer that has all of it. */
  readonly log?: CatchingUp['log']
  /** The current round of catching up. */
  catchUp?: CatchingUp['catchUp']
  /** The host of this replica. */
  readonly id: NodeId
  /** The leader, if known. */
  readonly leader: NodeId | undefined
  /** The options of the algorithm. */
  readonly options: Leasing['options'] & { readonly heartbeatIntervalMs: number }
  /** The effects of the current step. */
  readonly out: Pick<Outbox<unknown>, 'complete' | 'reject'>
  /** The leader's records of its peers, sorted by ID. */
  readonly peers: readonly P[]
  /** The records of `peers`, by ID. */
  readonly progress: ReadonlyMap<NodeId, P>
  /** When members last reported that they have no leader. */
  readonly leaderlessAt?: ReadonlyMap<NodeId, number> | undefined
  /** The current membership change. */
  readonly change: unknown
  /** The current leadership transfer. */
  transfer: Transfer | undefined
  /** The earliest time of the next automatic transfer. */
  handOverAfter: number
  /**
   * The pause after the last transfer by priority: its length, its end, and whether the target took
   * over.
   *
   * It outlasts a leadership.
   */
  priorityPause?:
    | { readonly ms: number; readonly until: number; readonly tookOver?: true }
    | undefined
  /** Reports an event of the protocol. */
  event(name: string, fields: LogFields): void
  /** Records a coverage mark under the algorithm's name. */
  markShared(name: string): void
}

/** Algorithm-specific callbacks for leadership transfers. */
export interface TransferRules<R, P> {
  /** Whether a peer can lead: it votes, and has its state. */
  readonly canLead: (r: R, p: P) => boolean
  /** Whether a peer is known to have the leader's whole log, durably. */
  readonly isComplete: (r: R, p: P) => boolean
  /** The leadership priority of the leader itself. */
  readonly ownPriority: (r: R) => number
  /** Resumes heartbeats in a group that hibernates. */
  readonly wake: (r: R) => void
  /** Asks a peer to lead at once, without waiting for the end of this leadership. */
  readonly ask: (r: R, to: NodeId) => void
  /**
   * Chooses the target among `count` voters that can reach a member that the leader cannot.
   *
   * Returns a position in ID order. Without this callback, the first voter is chosen.
   */
  readonly choose?: (r: R, count: number) => number
  /**
   * Whether transfers by priority wait, since the next leader might serve less than this one.
   *
   * @defaultValue `false`
   */
  readonly stays?: (r: R) => boolean
  /**
   * Whether a peer that can lead must not take over yet.
   *
   * @defaultValue `false`
   */
  readonly isTooEarly?: (r: R, p: P) => boolean
}

/** Runs requested and automatic leadership transfers. */
export class Transfers<R extends Transferring<P>, P extends TransferPeer> {
  readonly #rules: TransferRules<R, P>

  /** See {@link transfers}. */
  constructor(rules: TransferRules<R, P>) {
    this.#rules = rules
  }

  /** Handles a request to transfer leadership to `to`, or to the voter with the longest log. */
  request(r: R, id: CallId, to: NodeId | undefined): void {
    if (r.role !== 'leader') {
      r.out.reject(id, 'NOT_LEADER', 'only a leader can transfer leadership', r.leader)
      return
    }
    if (to === r.id) {
      r.out.complete(id)
      return
    }
    if (r.transfer !== undefined) {
      r.out.reject(id, 'CONFLICT', 'a leadership transfer is already under way', r.id)
      return
    }
    // In a hibernating group there are no recent messages of peers.
    this.#rules.wake(r)
    const target = to === undefined ? this.best(r) : r.progress.get(to)
    if (target === undefined || !this.#rules.canLead(r, target)) {
      const whom = to === undefined ? 'no other voter can lead' : `"${to}" cannot lead`
      r.out.reject(id, 'INVALID_ARGUMENT', whom, r.id)
      return
    }
    if (this.#mayLead(r, target)) this.#start(r, id, target, to === undefined)
    else r.out.reject(id, 'UNAVAILABLE', `"${to}" cannot lead so soon after a failover`, r.id)
  }

  /** Transfers leadership to a peer that can lead, without a call. */
  start(r: R, target: P): void {
    if (this.#mayLead(r, target)) this.#start(r, undefined, target, false)
  }

  #mayLead(r: R, p: P): boolean {
    return this.#rules.canLead(r, p) && this.#rules.isTooEarly?.(r, p) !== true
  }

  #start(r: R, id: CallId | undefined, target: P, chosen: boolean): void {
    r.event('transfer', { to: target.id })
    this.#rules.wake(r)
    const deadline = r.now + r.options.electionTimeoutMs
    r.transfer = { id, to: target.id, chosen, since: r.now, deadline, told: false }
    // Voters will elect the target without waiting for the end of the lease.
    surrenderLease(r)
    this.proceed(r, target)
  }

  /** Asks the target to lead once it has the whole log. */
  proceed(r: R, p: P): void {
    const { transfer } = r
    if (transfer === undefined || transfer.told || !this.#rules.isComplete(r, p)) return
    transfer.told = true
    transfer.deadline = r.now + r.options.electionTimeoutMs
    // The message may arrive at any later time, and voters then accept the target despite a live
    // leader: there is no lease in this epoch any more, even if the transfer is abandoned. Rounds that
    // were sent while the target caught up may have renewed it.
    renounceLease(r)
    this.#rules.ask(r, p.id)
  }

  /**
   * Selects another target if the leader's own choice has not responded since the transfer began.
   *
   * The target may have failed during or just before hibernation.
   */
  chooseAgain(r: R): void {
    const { transfer } = r
    if (transfer === undefined || !transfer.chosen) return
    const { since = r.now } = transfer
    const target = r.progress.get(transfer.to)
    if (target !== undefined && target.heardAt > since) return
    const next = this.best(r, since)
    if (next === undefined) return
    r.markShared('transfer/chosen-again')
    transfer.to = next.id
    transfer.told = false
    this.proceed(r, next)
  }

  /**
   * Transfers leadership without a call to a voter with a higher priority or better connectivity.
   *
   * @param tookOverAt When this leadership began, if the previous leader asked for it while a
   *   member had no leader.
   * @param awaitsChange Whether a change of members has to end first.
   */
  improve(
    r: R,
    tookOverAt: number = Number.NEGATIVE_INFINITY,
    awaitsChange: boolean = r.change !== undefined,
  ): void {
    if (r.transfer !== undefined || awaitsChange || r.now < r.handOverAfter) return
    const target = this.#preferred(r) ?? this.#betterConnected(r, tookOverAt)
    if (target === undefined) return
    r.handOverAfter = r.now + PAUSE_TIMEOUTS * r.options.electionTimeoutMs
    this.#start(r, undefined, target, false)
  }

  /**
   * Transfers leadership away from a stalled disk.
   *
   * Such a leader applies nothing and completes no call, while its heartbeats prevent an election.
   * Call this method once per heartbeat interval.
   *
   * @param r Its `stalledBeats` counts these calls; the algorithm sets it to 0 when a write
   *   completes.
   * @param isBehind Whether the others have committed entries that are not durable here.
   * @returns Whether the transfer has failed: its target may need entries from this disk. The
   *   leader must step down then, if the others can elect a leader without it.
   */
  watchDisk(r: R & { stalledBeats: number }, isBehind: boolean): boolean {
    return this.#watch(r, 'stalledBeats', isBehind)
  }

  /**
   * Handles stalled reads as {@link watchDisk} handles stalled writes.
   *
   * Reads are counted separately, because a disk may stall only one of the two. The count runs
   * while a read is pending and the leader has entries, but delivers none to the state machine.
   *
   * @param r The algorithm sets its `unreadBeats` to 0 when a read completes; `watchedIndex` is
   *   kept here.
   * @param peerWaits Whether a peer waits for a read.
   * @returns `true` also in place of a transfer to priority 0: a better voter may be silent while
   *   it waits for the read.
   */
  watchReads(
    r: R & {
      unreadBeats: number
      watchedIndex: LogIndex
      readonly applying: LogIndex
      readonly applyReading: number
      readonly log: { readonly lastIndex: LogIndex }
    },
    peerWaits: boolean,
  ): boolean {
    const isStuck = r.applying === r.watchedIndex && r.applying < r.log.lastIndex
    r.watchedIndex = r.applying
    return this.#watch(r, 'unreadBeats', isStuck && (peerWaits || r.applyReading !== 0))
  }

  #watch<K extends string>(leader: R & Record<K, number>, count: K, isAwaited: boolean): boolean {
    const counts: Record<K, number> = leader
    if (!isAwaited) counts[count] = 0
    if (!isAwaited || leader.transfer !== undefined) return false
    const beats = stalledAfterBeats(leader)
    const target = this.best(leader)
    const isWilling = target !== undefined && target.priority > 0
    // The count reaches a multiple of `beats` only with the start of a transfer, or in its place.
    const hasTried = counts[count] > 0 && counts[count] % beats === 0
    if (counts[count] % beats === beats - 1) {
      if (target === undefined) return false
      if (isWilling) this.#start(leader, undefined, target, true)
    }
    counts[count] += 1
    return hasTried && (isWilling || count === 'unreadBeats')
  }

  /**
   * Returns whether the disk has stalled for so long that the leader must step down without a
   * willing successor.
   *
   * It may misjudge the others, which may be able to elect a leader.
   */
  mustLeave(r: R & { readonly stalledBeats: number; readonly unreadBeats: number }): boolean {
    return Math.max(r.stalledBeats, r.unreadBeats) > STALLED_ATTEMPTS * stalledAfterBeats(r)
  }

  /**
   * Returns the voter with the longest log among those that responded after a given time; voters
   * that should not lead come last.
   */
  best(r: R, since: number = r.now - r.options.electionTimeoutMs): P | undefined {
    let found: P | undefined
    for (const p of r.peers) {
      if (!this.#mayLead(r, p) || p.heardAt <= since) continue
      if (found === undefined || isBetter(p, found)) found = p
    }
    return found
  }

  #preferred(r: R): P | undefined {
    // Leadership has returned for another reason than a member without a leader.
    if (r.priorityPause?.tookOver && (r.leaderlessAt?.size ?? 0) === 0) r.priorityPause = undefined
    // A leader that should not lead does not wait.
    const waits = r.now < (r.priorityPause?.until ?? 0) || this.#rules.stays?.(r) === true
    if (waits && this.#rules.ownPriority(r) > 0) return undefined
    let found: P | undefined
    for (const p of r.peers) {
      const least = found?.priority ?? this.#rules.ownPriority(r)
      if (p.priority > least && this.#isReady(r, p)) found = p
    }
    if (found === undefined) return undefined
    r.markShared('transfer/by-priority')
    beginPause(r)
    return found
  }

  /**
   * A voter that reaches this leader, and also a member without a leader that this leader does not
   * reach. A leader that itself took over for such a member pauses first: the next one may miss that member again, and
   * return leadership. The pause ends, since no leader can see whether the links of others have recovered.
   */
  #betterConnected(r: R, tookOverAt: number): P | undefined {
    const pauseEnd = tookOverAt + PAUSE_TIMEOUTS_MAX * r.options.electionTimeoutMs
    if (r.now < pauseEnd) return undefined
    const found = r.peers.filter(
      (p) => p.starved.some((id) => isLost(r, id)) && this.#isReady(r, p),
    )
    if (found.length === 0) return undefined
    r.markShared('transfer/better-connected')
    return found[this.#rules.choose?.(r, found.length) ?? 0]
  }

  #isReady(r: R, p: P): boolean {
    if (p.heardAt <= r.now - 2 * r.options.heartbeatIntervalMs || p.priority === 0) return false
    if (!this.#mayLead(r, p)) return false
    if (this.#rules.isComplete(r, p)) return true
    // A voter of lower priority would return leadership, and each transfer interrupts the writes.
    return p.priority >= this.#rules.ownPriority(r) && keepsUp(r, p)
  }
}

/**
 * Begins the pause after a transfer by priority, twice as long as one that has just ended. The preferred voter may reach
 * no quorum, or return leadership for a member that it does not reach, and each attempt interrupts the service.
 */
function beginPause(r: Transferring<TransferPeer>): void {
  const { electionTimeoutMs } = r.options
  const { ms: last = 0, until = 0 } = r.priorityPause ?? {}
  const ms =
    r.now < until + last
      ? Math.min(2 * last, PAUSE_TIMEOUTS_MAX * electionTimeoutMs)
      : PAUSE_TIMEOUTS * electionTimeoutMs
  r.priorityPause = { ms, until: r.now + ms }
}

/** Whether a peer lacks only recent entries: it has those soon after the transfer has stopped proposals. */
function keepsUp(r: Transferring<TransferPeer>, { match }: TransferPeer): boolean {
  return match < (r.log?.lastIndex ?? 0) && match >= catchUpIndex(r as CatchingUp)
}

/**
 * Whether this leader has lost the link to a member. One that still tells it that it has no leader is behind a
 * slow line, on which heartbeats wait for entries: another leader would send it the same entries again.
 */
function isLost(r: Transferring<TransferPeer>, id: NodeId): boolean {
  const { electionTimeoutMs } = r.options
  const heardAt = r.progress.get(id)?.heardAt ?? Number.POSITIVE_INFINITY
  const asks = (r.leaderlessAt?.get(id) ?? Number.NEGATIVE_INFINITY) > r.now - 5 * electionTimeoutMs
  return heardAt <= r.now - (asks ? SLOW_TIMEOUTS : 1) * electionTimeoutMs
}

function isBetter(p: TransferPeer, than: TransferPeer): boolean {
  const willing = p.priority > 0
  return willing === than.priority > 0 ? p.match > than.match : willing
}

/** Creates a leadership transfer handler from an algorithm's callbacks. */
export function transfers<R extends Transferring<P>, P extends TransferPeer>(
  rules: TransferRules<R, P>,
): Transfers<R, P> {
  return new Transfers(rules)
}

/**
 * Abandons a transfer of which a stage takes longer than an election timeout.
 *
 * Proposals are accepted again.
 */
export function expireTransfer(r: Transferring<TransferPeer>): void {
  const { transfer } = r
  if (transfer === undefined || r.now < transfer.deadline) return
  if (transfer.told && r.role !== 'leader') {
    transfer.told = false
    transfer.deadline += r.options.electionTimeoutMs
    return
  }
  r.markShared('transfer/gave-up')
  r.transfer = undefined
  if (transfer.id === undefined) return
  r.out.reject(transfer.id, 'TIMEOUT', `"${transfer.to}" did not take over`, r.leader)
}

/** Completes or rejects a former leader's transfer once the new leader is known. */
export function settleTransfer(r: Transferring<TransferPeer>): void {
  const { transfer } = r
  if (transfer === undefined) return
  r.transfer = undefined
  // In the last stage it may have won a second campaign, by relayed votes.
  if (r.priorityPause !== undefined && transfer.told && r.leader === transfer.to) {
    r.priorityPause = { ...r.priorityPause, tookOver: true }
  }
  if (transfer.id === undefined) return
  if (transfer.chosen || r.leader === transfer.to) r.out.complete(transfer.id)
  else r.out.reject(transfer.id, 'UNAVAILABLE', 'another replica became the leader', r.leader)
}

/** Fails the pending transfer of a replica that has been re-elected. */
export function abandonTransfer(r: Transferring<TransferPeer>): void {
  const { transfer } = r
  r.transfer = undefined
  if (transfer?.id === undefined) return
  r.out.reject(transfer.id, 'UNAVAILABLE', `"${transfer.to}" did not take over`, r.id)
}

function stalledAfterBeats({ options }: Pick<Transferring<TransferPeer>, 'options'>): number {
  return Math.ceil((STALLED_TIMEOUTS * options.electionTimeoutMs) / options.heartbeatIntervalMs)
}

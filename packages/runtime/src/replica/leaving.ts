// Transfers leadership away from a replica that should not lead any longer, because its host is
// closing, slow or out of disk space, after its pending calls.
import { isQuorateError } from '@quorate/core'
import type { AbortOptions, CallOptions, ConsensusStatus, GroupId, NodeId } from '@quorate/core'
import { findSuccessor } from './successor.ts'
import type { ReplicaContext } from './hosted-replica.ts'
import { YieldWatch } from './yield-watch.ts'
import { within } from '../time/waiting.ts'
import type { LeadershipListener } from './leadership-listener.ts'
import { includingProvisional } from './leadership-listener.ts'

/** How long a leader without room looks for another one at a time. */
const YIELD_MS = 2_000
/** How often a closing leader checks whether a transfer that its core began has failed. */
const RETRY_MS = 100

/** What leaving needs of its replica. */
export interface LeavingOwner {
  readonly group: GroupId
  /** Whether it leads, and still takes part. */
  readonly leads: boolean
  /** Whether its disk is full, or nearly so. */
  readonly cramped: boolean
  /** Whether its disk or its snapshots hold up its group. */
  readonly isSlow: boolean
  /** Whether its disk is full and refuses writes. */
  readonly full: boolean
  consensus(): ConsensusStatus
  on(name: 'leadership', listener: LeadershipListener): () => void
  /** Resolves once no proposal is pending; `undefined` where none is. */
  pending(): Promise<void> | undefined
  /** Hands leadership to a voter. */
  transfer(to: NodeId, options: CallOptions): Promise<void>
}

/** What leaving needs of its host. */
export type LeavingContext = Pick<
  ReplicaContext,
  'clock' | 'calls' | 'reachable' | 'logger' | 'drainTimeoutMs'
>

/** How one replica leaves. */
export class Leaving {
  /** Whether its host is about to leave. */
  draining = false
  readonly #context: LeavingContext
  readonly #owner: LeavingOwner
  readonly #watch: YieldWatch

  /** Does nothing before the first call. */
  constructor(context: LeavingContext, owner: LeavingOwner) {
    this.#context = context
    this.#owner = owner
    this.#watch = new YieldWatch(context.clock, {
      shouldYield: () => owner.leads && (owner.cramped || owner.isSlow),
      yieldLeadership: (signal) => this.#yield(signal),
    })
  }

  /** A leader that is slow or low on space looks for a successor. */
  reconsider(): void {
    this.#watch.check()
  }

  /** Completes pending calls and transfers leadership, in bounded time. Never rejects. */
  async drain(options: AbortOptions): Promise<void> {
    this.draining = true
    const { clock, drainTimeoutMs, logger } = this.#context
    if (drainTimeoutMs === 0 || options.signal?.aborted) return
    const pending = this.#owner.pending()
    if (pending === undefined && !this.#owner.leads) return
    const stop = new AbortController()
    const until = clock.now() + drainTimeoutMs
    const work = Promise.resolve(pending).then(() =>
      this.#transferLeadership(false, until, stop.signal),
    )
    const how = await within(clock, work, drainTimeoutMs, options)
    stop.abort()
    if (how !== 'late') return
    logger.warn({ group: this.#owner.group }, 'closing before leadership was transferred')
  }

  /** Stops the search for a successor. */
  close(): void {
    this.#watch.close()
  }

  /** Has a member with room lead, once what is pending has ended: on a full or slow disk it may never end. */
  async #yield(signal: AbortSignal): Promise<void> {
    const { clock } = this.#context
    const until = clock.now() + YIELD_MS
    const pending = this.#owner.full || this.#owner.isSlow ? undefined : this.#owner.pending()
    if (pending !== undefined) await within(clock, pending, YIELD_MS, { signal })
    await this.#transferLeadership(true, until, signal)
  }

  /** Finds a successor and transfers leadership. Never rejects. */
  async #transferLeadership(
    needsRoom: boolean,
    until: number,
    signal: AbortSignal,
    refused: readonly NodeId[] = [],
  ): Promise<void> {
    const { clock, calls, logger } = this.#context
    const reachable = (peer: NodeId): boolean =>
      this.#context.reachable(peer) && !refused.includes(peer)
    const owner = this.#owner
    const { group } = owner
    const options = (): CallOptions & { readonly timeoutMs: number } => ({
      signal,
      timeoutMs: Math.max(1, until - clock.now()),
    })
    if (signal.aborted || !owner.leads) return
    try {
      const ask = calls.call.bind(calls)
      const status = owner.consensus()
      const successor = await findSuccessor(
        { clock, status, group, reachable, ask, needsRoom },
        options(),
      )
      if (successor !== undefined && !needsRoom && status.membership.voters.length === 2)
        return await this.#transferInPair(successor, signal, options)
      if (successor === undefined || signal.aborted || !owner.leads) return
      await owner.transfer(successor, options()).catch((error: unknown) => {
        // The core refuses a voter until it has heard of that voter's readmission.
        if (!isQuorateError(error, 'INVALID_ARGUMENT')) throw error
        return this.#transferLeadership(needsRoom, until, signal, [...refused, successor])
      })
    } catch (error) {
      if (!signal.aborted) logger.info({ group, error }, 'leadership was not transferred')
    }
  }

  /** The other of two voters needs this one's vote, so a transfer that the core has begun must end first too. */
  async #transferInPair(
    to: NodeId,
    signal: AbortSignal,
    options: () => CallOptions,
  ): Promise<void> {
    const { clock, reachable } = this.#context
    const owner = this.#owner
    let wake: (() => void) | undefined
    const unsubscribe = owner.on(
      'leadership',
      includingProvisional(() => wake?.()),
    )
    try {
      while (!signal.aborted && reachable(to) && (owner.leads || !owner.consensus().leader)) {
        const changed = new Promise<void>((resolve) => (wake = resolve))
        try {
          if (owner.leads) return await owner.transfer(to, options())
        } catch (error) {
          if (!isQuorateError(error) || error.code !== 'CONFLICT') throw error
        }
        await within(clock, changed, RETRY_MS, { signal })
      }
    } finally {
      unsubscribe()
    }
  }
}

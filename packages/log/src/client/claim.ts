// One member of a group in one partition: sends heartbeats, and runs the handler while it owns the partition.
import { isQuorateError } from '@quorate/core'
import { backoffMs, sleep } from '@quorate/core/internal'
import type { BatchHandler, ConsumeOptions, StoredRecord } from '../log.ts'
import type { Scope } from '../tasks.ts'
import { ignore, until } from '../tasks.ts'
import type { Grant, Member } from '../wire/requests.ts'
import { DeletionCheck, fetchPage } from './reader.ts'
import type { LogCalls } from './log-calls.ts'

export const BACKOFF_MS_MAX = 30_000
const HEARTBEATS_PER_LEASE = 4
/** How long a member tries to leave. After that, its lease runs out instead. */
const LEAVE_MS = 1_000

/** What the claims of a consumer share. */
export interface ClaimContext {
  readonly calls: LogCalls
  readonly handler: BatchHandler
  readonly batch: number
  readonly leaseMs: number
  readonly handlerTimeoutMs: number
  readonly retries: number
  readonly backoffMs: number
  readonly onError: NonNullable<ConsumeOptions['onError']>
  readonly fromNext: boolean
  /** The partitions of all claims of the consumer. */
  readonly owned: () => readonly number[]
  /** Ends the consumer after its current batches. */
  readonly stopping: AbortSignal
  /** Ends it at once. */
  readonly killed: AbortSignal
  /** Stops the consumer with an error. */
  fail(error: unknown): void
}

/** A period of ownership. */
interface Tenure {
  readonly fence: number
  /** Ends when the partition may be lost. */
  readonly lease: Scope
  /** Ends when no further batch is to start. */
  readonly reading: Scope
}

export class Claim {
  readonly #context: ClaimContext
  readonly #member: Member
  #tenure: Tenure | undefined
  #working: Promise<void> = Promise.resolve()
  /** Grants up to this fence are stale replies. */
  #releasedFence = 0

  constructor(context: ClaimContext, member: Member) {
    this.#context = context
    this.#member = member
  }

  get owns(): boolean {
    return this.#tenure?.lease.signal.aborted === false
  }

  /** Resolves once the member has stopped and left. */
  async run(): Promise<void> {
    const { calls, stopping, killed } = this.#context
    const alive = calls.scope(killed)
    const beating = this.#beat(alive.signal).catch((error: unknown) => {
      if (!alive.signal.aborted) this.#context.fail(error)
    })
    await until(stopping, beating).catch(ignore)
    await this.#working
    alive.end()
    await beating
    await calls
      .call({ signal: killed, timeoutMs: LEAVE_MS }, (signal) =>
        calls.ask('leave', this.#member, signal),
      )
      .catch(ignore)
  }

  async #beat(signal: AbortSignal): Promise<void> {
    const { calls, leaseMs, fromNext, owned, stopping } = this.#context
    const { clock } = calls.context
    while (!signal.aborted) {
      // The leader counts the lease from a later moment.
      const sentMs = clock.now()
      const { grant } = (
        await calls.ask('heartbeat', { ...this.#member, leaseMs, fromNext, owned: owned() }, signal)
      ).head
      const leftMs = sentMs + leaseMs - clock.now()
      if (this.#tenure?.fence !== grant?.fence) this.#tenure?.lease.end()
      if (grant !== undefined && grant.fence > this.#releasedFence && leftMs > 0) {
        if (this.#tenure === undefined && !stopping.aborted) this.#working = this.#own(grant)
        this.#tenure?.lease.expire(leftMs, 'the lease of the partition')
        if (grant.revoked) this.#tenure?.reading.end()
      }
      await sleep(clock, sentMs + leaseMs / HEARTBEATS_PER_LEASE - clock.now(), signal)
    }
  }

  async #own({ fence, offset }: Grant): Promise<void> {
    const { calls, stopping, killed } = this.#context
    const lease = calls.scope(killed)
    const reading = calls.scope(lease.signal, stopping)
    this.#tenure = { fence, lease, reading }
    try {
      await this.#consume(this.#tenure, offset)
    } catch (error) {
      if (!reading.signal.aborted && !isQuorateError(error, 'CONFLICT')) this.#context.fail(error)
    }
    if (!stopping.aborted && !lease.signal.aborted) {
      await calls
        .ask('release', { ...this.#member, fence }, lease.signal)
        .then(() => (this.#releasedFence = fence), ignore)
    }
    lease.end()
    this.#tenure = undefined
  }

  async #consume(tenure: Tenure, from: number): Promise<void> {
    const { calls, batch } = this.#context
    const { topic, topicName, partition, group } = this.#member
    const { fence, lease, reading } = tenure
    // Replicas keep the tombstones that a group has not reached, but one may have compacted before the group existed.
    const deletions = new DeletionCheck(false)
    let skipped = 0
    for (let offset = from; !reading.signal.aborted;) {
      const page = await fetchPage(
        calls,
        { topic, topicName, partition, offset, wait: true },
        true,
        reading.signal,
      )
      deletions.check(this.#member, page)
      skipped += page.start - offset
      offset = page.start
      for (let at = 0; offset < page.end && !reading.signal.aborted; at += batch) {
        const records = page.records.slice(at, at + batch)
        offset = page.records[at + batch]?.offset ?? page.end
        if (records.length > 0) {
          if (!(await this.#deliver(tenure, records, skipped))) return
          skipped = 0
        }
        await calls.ask('commit', { topic, partition, group, fence, offset }, lease.signal)
      }
    }
  }

  /** Resolves with whether to commit the batch. A rebalance or `close` ends the retries, and the next owner gets it. */
  async #deliver(
    { fence, lease, reading }: Tenure,
    records: readonly StoredRecord[],
    skipped: number,
  ): Promise<boolean> {
    const { calls, handler, onError, retries } = this.#context
    const { partition } = this.#member
    const { signal } = lease
    const tryOnce = async (attempt: number): Promise<boolean> => {
      try {
        await handler(records, { partition, fence, skipped, signal })
        return true
      } catch (error) {
        if (signal.aborted) throw error
        const willRetry = attempt <= retries
        if ((await onError({ error, partition, records, attempt, willRetry })) === 'skip')
          return true
        if (willRetry) return false
        throw error
      }
    }
    for (let attempt = 1; !reading.signal.aborted; attempt++) {
      if (await this.#handle(lease, () => tryOnce(attempt))) return true
      const delayMs = backoffMs(attempt - 1, this.#context.backoffMs, BACKOFF_MS_MAX)
      await sleep(calls.context.clock, delayMs, reading.signal)
    }
    return false
  }

  async #handle(lease: Scope, job: () => Promise<boolean>): Promise<boolean> {
    const { calls, killed, handlerTimeoutMs } = this.#context
    const limit = calls.scope(killed).expire(handlerTimeoutMs, 'the handler')
    try {
      return await limit.run((signal) => until(signal, job()))
    } catch (error) {
      // A handler may throw because its signal was aborted.
      if (!killed.aborted && (limit.signal.aborted || !lease.signal.aborted))
        this.#context.fail(error)
      lease.end(error)
      throw error
    }
  }
}

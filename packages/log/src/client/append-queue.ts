// The appends of one client to one partition. One batch is in flight, and calls that arrive meanwhile form the next. Its
// sequence number makes retries harmless, and keeps an abandoned batch from landing after a later one.
import { isQuorateError } from '@quorate/core'
import { BATCH_BYTES_MAX, BATCH_RECORDS_MAX, isMissingTopic } from '../checks.ts'
import type { ProducerSequence } from '../log.ts'
import { ignore } from '../tasks.ts'
import { concat } from '../wire/message.ts'
import type { Replies } from '../wire/requests.ts'
import type { AppendCall } from './append-call.ts'
import type { LogCalls } from './log-calls.ts'
import { interruption, unknownOutcome } from './log-calls.ts'
import { restoredTopic } from './restored-topic.ts'

/** The records of one call for one partition. */
export interface Part {
  readonly records: Uint8Array
  readonly count: number
  readonly producer: ProducerSequence | undefined
}

interface Pending extends Part {
  /** Whether it belongs to the batch in flight. */
  isInFlight: boolean
  resolve(offset: number): void
  reject(error: unknown): void
}

export class AppendQueue {
  readonly #calls: LogCalls
  /** Shared by the queues of a topic. */
  readonly #target: { topic: Replies['topic'] }
  readonly #partition: number
  readonly #session: string
  readonly #queued = new Set<Pending>()
  /** The callers that still wait for the batch in flight. It is retried until none does. */
  #waiting = 0
  /** Abandons the batch in flight. Batches share a controller until it is used. */
  #abandon = new AbortController()
  #sending = false
  #sequence = 0
  /** An offset that the partition of this topic id has reached. */
  #since = { topic: 0, offset: 0 }

  constructor(calls: LogCalls, target: { topic: Replies['topic'] }, partition: number) {
    this.#calls = calls
    this.#target = target
    this.#partition = partition
    this.#session = calls.context.newId()
  }

  /** Resolves with the offset of the first record. */
  add({ records, count, producer }: Part, call: AppendCall): Promise<number> {
    return new Promise((resolve, reject) => {
      const pending: Pending = { records, count, producer, isInFlight: false, resolve, reject }
      this.#queued.add(pending)
      call.onInterrupt((interrupted) => this.#withdraw(pending, interrupted))
      if (!this.#sending) this.#sendAll().catch(ignore)
    })
  }

  #withdraw(pending: Pending, interrupted: AbortSignal): void {
    if (this.#queued.delete(pending)) return pending.reject(interruption(interrupted))
    // This part has ended, and its call waits for other partitions.
    if (!pending.isInFlight) return
    // The last caller learns from the retry loop whether any attempt may have taken effect.
    if (--this.#waiting === 0) this.#abandon.abort(interrupted.reason)
    else pending.reject(unknownOutcome(interruption(interrupted)))
  }

  async #sendAll(): Promise<void> {
    this.#sending = true
    // Calls that began together share the first batch.
    await Promise.resolve()
    while (this.#queued.size > 0) {
      const batch = this.#take()
      this.#waiting = batch.length
      if (this.#abandon.signal.aborted) this.#abandon = new AbortController()
      try {
        let offset = await this.#send(batch, this.#abandon.signal)
        for (const pending of batch) {
          pending.resolve(offset)
          offset += pending.count
        }
        this.#since.offset = Math.max(this.#since.offset, offset)
      } catch (error) {
        for (const pending of batch) pending.reject(error)
      }
      for (const pending of batch) pending.isInFlight = false
      // The callers of this batch often append again at once. Without this pause they would just miss the next batch,
      // and each of their appends would take two round trips.
      if (this.#queued.size > 0)
        await new Promise<void>((resolve) => this.#calls.context.clock.defer(resolve))
    }
    this.#sending = false
  }

  /** The next batch. The append of a named producer travels alone. */
  #take(): readonly Pending[] {
    const batch: Pending[] = []
    let [bytes, count] = [0, 0]
    for (const pending of this.#queued) {
      bytes += pending.records.length
      count += pending.count
      const isNamed = (pending.producer ?? batch[0]?.producer) !== undefined
      if (batch.length > 0 && (isNamed || bytes > BATCH_BYTES_MAX || count > BATCH_RECORDS_MAX))
        break
      batch.push(pending)
      pending.isInFlight = true
      this.#queued.delete(pending)
    }
    return batch
  }

  async #send(batch: readonly Pending[], signal: AbortSignal): Promise<number> {
    const named = batch[0]?.producer
    const { id, sequence } = named ?? { id: this.#session, sequence: this.#sequence++ }
    const body = concat(batch.map(({ records }) => records))
    for (;;) {
      const { topic } = this.#target
      if (this.#since.topic !== topic.id) this.#since = { topic: topic.id, offset: 0 }
      const request = {
        topic: topic.id,
        topicName: topic.name,
        partition: this.#partition,
        producer: id,
        named: named !== undefined,
        sequence,
        since: this.#since.offset,
      }
      try {
        return (await this.#calls.ask('append', request, signal, body)).head.offset
      } catch (error) {
        // With these errors, no attempt had an unknown outcome: the batch is certainly not in the partition.
        if (isQuorateError(error, 'SESSION_EXPIRED'))
          this.#since.offset = error.details['next'] as number
        else if (!isMissingTopic(error) || !(await this.#followRestore(topic, signal))) throw error
      }
    }
  }

  /** Resolves with whether the queued records, which are already split by partition, can go to a restored topic. */
  async #followRestore(topic: Replies['topic'], signal: AbortSignal): Promise<boolean> {
    const restored = await restoredTopic(this.#calls, topic, signal)
    if (restored?.partitions !== topic.partitions || restored.compact !== topic.compact)
      return false
    this.#target.topic = restored
    return true
  }
}

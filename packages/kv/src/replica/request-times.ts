// How long this host takes to answer commands and reads of its shards: what its clients wait for, without the network
// between them.
import { noMetrics } from '@quorate/core'
import type { Clock, Counter, Histogram, Metrics } from '@quorate/core'
import type { KvReply } from '../protocol/wire.ts'

type Respond = (reply: KvReply) => void

/** Refusals that are part of normal routing and concurrency control. */
const ROUTINE: ReadonlySet<string> = new Set(['EPOCH_MISMATCH', 'CROSS_SHARD', 'CONFLICT'])

/** Measures the answers of one store on one host. */
export class RequestTimes {
  readonly #clock: Clock
  /** None where the host has no metrics. */
  readonly #histograms: Readonly<Record<'command' | 'query', Histogram>> | undefined
  readonly #errors: Counter | undefined

  constructor(
    { clock, metrics }: { readonly clock: Clock; readonly metrics: Metrics },
    store: string,
  ) {
    this.#clock = clock
    if (metrics === noMetrics) return
    const of = (kind: string): Histogram =>
      metrics.histogram(
        'kv_request_seconds',
        'server-side request latency by kind: read or write',
        { store, kind },
      )
    this.#histograms = { command: of('write'), query: of('read') }
    this.#errors = metrics.counter(
      'kv_request_errors_total',
      'failed attempts to read or write a shard of this host',
      { store },
    )
  }

  /** Measures one request, which may combine several calls; a refusal counts as errors unless it redirects. */
  timed(kind: 'command' | 'query', respond: Respond, calls = 1): Respond {
    const histogram = this.#histograms?.[kind]
    if (histogram === undefined) return respond
    const beganMs = this.#clock.now()
    return (reply) => {
      this.#record(histogram, reply, this.#clock.now() - beganMs, calls)
      respond(reply)
    }
  }

  /** Measures a synchronous read, unless it declines with `undefined`. */
  timedRead<T>(read: () => T | undefined): T | undefined {
    if (this.#histograms === undefined) return read()
    const beganMs = this.#clock.now()
    const result = read()
    if (result !== undefined) this.#histograms.query.record((this.#clock.now() - beganMs) / 1_000)
    return result
  }

  /** Starts to measure a batch of commands; the result takes their responses. */
  ofBatch(): ((replies: readonly KvReply[]) => void) | undefined {
    const histogram = this.#histograms?.command
    if (histogram === undefined) return undefined
    const beganMs = this.#clock.now()
    return (replies) => {
      const ms = this.#clock.now() - beganMs
      for (const reply of replies) this.#record(histogram, reply, ms, 1)
    }
  }

  #record(histogram: Histogram, reply: KvReply, ms: number, calls: number): void {
    if (reply.ok) for (let left = calls; left > 0; left--) histogram.record(ms / 1_000)
    else if (reply.error.leader === undefined && !ROUTINE.has(reply.error.code))
      this.#errors?.add(calls)
  }
}

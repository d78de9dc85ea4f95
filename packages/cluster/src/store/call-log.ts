// Measures the call latency of each function of a store, and logs slow calls. Neither the metrics
// nor the logs contain keys or arguments.
import type { Clock, Histogram, Logger, Metrics, ShardId } from '@quorate/core'
import { isQuorateError } from '@quorate/core'
import { SLOW_REQUEST_MS } from '@quorate/runtime/internal'
import type { Target } from './remote/untrusted.ts'
import type { KeyRoutes } from './reshard/routes.ts'
import { positionOf } from './store-access.ts'

const LOG_EVERY_MS = 10_000

interface CallLogContext {
  readonly clock: Pick<Clock, 'now'>
  readonly logger: Logger
  /** The host's metrics. They are absent if the calls are measured in a remote client. */
  readonly metrics?: Metrics
}

interface LoggedStore {
  readonly name: string
  readonly program: Readonly<Record<'commands' | 'queries', object>>
}

interface Timed {
  readonly seconds: Histogram | undefined
  logAtMs: number
  suppressed: number
}

export class CallLog {
  readonly #context: CallLogContext
  readonly #store: string
  readonly #routes: Pick<KeyRoutes, 'layouts'> | undefined
  /**
   * The histogram and log state of each function, by name. Only the functions that the store
   * defines have an entry. Otherwise, remote callers could grow the map by calling made-up names.
   */
  readonly #functions: Map<string | undefined, Timed | undefined>

  constructor(
    context: CallLogContext,
    { name: store, program: { commands, queries } }: LoggedStore,
    routes?: Pick<KeyRoutes, 'layouts'>,
  ) {
    this.#context = context
    this.#store = store
    this.#routes = routes
    this.#functions = new Map(
      Object.keys({ ...commands, ...queries }).map((name) => [name, undefined]),
    )
  }

  /** Records a call that has just ended. */
  ended({ name, key }: Target, sentTo: ShardId, beganMs: number, error?: unknown): void {
    const timed = this.#functions.get(name) ?? this.#first(name)
    if (timed === undefined) return
    const nowMs = this.#context.clock.now()
    timed.seconds?.record((nowMs - beganMs) / 1_000)
    if (nowMs - beganMs < SLOW_REQUEST_MS) return
    if (nowMs < timed.logAtMs) return void timed.suppressed++
    // Log the shard number that operators see. That number is the shard's position among the
    // store's serving shards. After a reshard, it differs from `sentTo`, the internal number to
    // which the call was sent.
    const moved = key === undefined ? undefined : positionOf(this.#routes?.layouts(), key)
    const shard = moved ?? sentTo
    const call = { store: this.#store, function: name, shard, ms: Math.round(nowMs - beganMs) }
    const failure = isQuorateError(error) && { code: error.code }
    const { suppressed } = timed
    Object.assign(timed, { logAtMs: nowMs + LOG_EVERY_MS, suppressed: 0 })
    this.#context.logger.warn({ alarm: 'slow', ...call, ...failure, suppressed }, 'slow call')
  }

  /**
   * Creates the histogram and log state of a function when it is first called. Returns `undefined`
   * if the store has no such function.
   */
  #first(name: string | undefined): Timed | undefined {
    if (name === undefined || !this.#functions.has(name)) return undefined
    const seconds = this.#context.metrics?.histogram(
      'quorate_store_call_seconds',
      'latency of the calls that have entered the cluster at this host, by function',
      { store: this.#store, function: name },
    )
    const timed = { seconds, logAtMs: -Infinity, suppressed: 0 }
    this.#functions.set(name, timed)
    return timed
  }
}

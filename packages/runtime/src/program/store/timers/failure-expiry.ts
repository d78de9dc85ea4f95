// A shard keeps a list of its failed timers and tasks, here called failures. This background job
// runs on the shard's leader and deletes failures that are older than `TTL_MS`. It deletes further
// failures if the list exceeds its limit on count or size. The size limit shrinks when other data
// fills the quota.
import type { CallOptions } from '@quorate/core'
import { RESOLVED } from '../../calls/messages.ts'
import type { ResolveRequest } from '../../calls/messages.ts'
import { requestBatcher } from '../../calls/request-batcher.ts'
import type { SendRequests } from '../../calls/request-batcher.ts'
import type { BackgroundWork } from '../../replica/background.ts'
import type { ProgramContext } from '../../replica/context.ts'
import { shareOf } from './failure-index.ts'
import type { IndexedFailure } from './failure-index.ts'

const TTL_MS = 30 * 86_400_000
/** The default limit on the number of failures that a shard keeps. */
export const FAILURES_MAX = 10_000
const REQUESTS_MAX = 256
const PAUSE_MS = 1_000
const WITHIN: CallOptions = { timeoutMs: 2_000 }

/**
 * Selects the failures to delete: all expired failures, and as many others as it takes to meet
 * `bytesMax` and `countMax`.
 *
 * Unexpired failures are grouped by the name of the function that failed, and by whether they can
 * be retried (see `shareOf`). They are selected by these rules:
 *
 * 1. The newest failure of each group is never selected, even if the limits stay exceeded.
 * 2. Failures that cannot be retried are selected before failures that can.
 * 3. The next failure to be selected is the oldest one in the group that takes the most bytes. A
 *    function that fails often therefore cannot push out the failures of a function that runs
 *    rarely.
 */
export function surplusOf(
  all: readonly IndexedFailure[],
  nowMs: number,
  bytesMax: number,
  countMax: number = FAILURES_MAX,
): readonly IndexedFailure[] {
  const isExpired = ({ failed }: IndexedFailure): boolean => failed.at + TTL_MS <= nowMs
  const [surplus, live] = [all.filter(isExpired), all.filter((one) => !isExpired(one))]
  let [count, bytes] = [live.length, live.reduce((sum, one) => sum + one.bytes, 0)]
  const fits = (): boolean => count <= countMax && bytes <= bytesMax
  if (fits()) return surplus
  const used = new Map<string, number>()
  const candidates = live
    .sort((a, b) => b.failed.at - a.failed.at)
    .flatMap((one) => {
      const isHandled = one.failed.work === undefined
      const group = shareOf(one)
      const newerBytes = used.get(group) ?? 0
      used.set(group, newerBytes + one.bytes)
      return newerBytes === 0 ? [] : { one, isHandled, newerBytes }
    })
    .sort((a, b) => Number(b.isHandled) - Number(a.isHandled) || b.newerBytes - a.newerBytes)
  for (const { one } of candidates) {
    if (fits()) break
    surplus.push(one)
    count--
    bytes -= one.bytes
  }
  return surplus
}

export class FailureExpiry implements BackgroundWork {
  readonly #context: ProgramContext
  readonly #submit: SendRequests
  /**
   * Set if the last `run` found nothing to delete. No new `run` is needed until the failures change
   * or the oldest one expires at `untilMs`. To detect a change, `stamp` is compared with the
   * current `FailureIndex.stamp`.
   */
  #checked: { readonly stamp: object; readonly untilMs: number } | undefined
  #comparedAtMs = -Infinity

  constructor(context: ProgramContext, submit: SendRequests) {
    this.#context = context
    this.#submit = submit
  }

  dueInMs(): number {
    const { machine, replica, isLeader, timeMs } = this.#context
    const { isEmpty, stamp } = machine.timers.failures
    if (isEmpty || !timeMs || !isLeader() || replica.status !== 'open') return Infinity
    if (this.#checked?.stamp === stamp && this.#hasLostSpace()) this.#checked = undefined
    return this.#checked?.stamp === stamp ? this.#checked.untilMs - (timeMs() ?? 0) : 0
  }

  /**
   * Whether the failures exceed their limits although they have not changed since the last `run`.
   * This happens when other data fills the quota, which lowers the size limit.
   *
   * This method is called at every change of the state. To stay cheap, it compares the failures
   * with their limits at most once per `PAUSE_MS`, and returns `false` in between.
   */
  #hasLostSpace(): boolean {
    const { host, machine, failureBytesMax, failuresMax } = this.#context
    if (host.clock.now() - this.#comparedAtMs < PAUSE_MS) return false
    this.#comparedAtMs = host.clock.now()
    const { all, bytes, droppableBytes } = machine.timers.failures.summary
    if (droppableBytes === 0) return false
    return bytes > (failureBytesMax?.() ?? Infinity) || all.length > (failuresMax?.() ?? Infinity)
  }

  async run(): Promise<number> {
    const { machine, host, logFields, timeMs, failureBytesMax, failuresMax } = this.#context
    const nowMs = timeMs?.()
    if (nowMs === undefined || machine.applying !== undefined) return PAUSE_MS
    const { stamp, summary } = machine.timers.failures
    const surplus = surplusOf(summary.all, nowMs, failureBytesMax?.() ?? Infinity, failuresMax?.())
    const firstAt = summary.all.reduce((at, { failed }) => Math.min(at, failed.at), Infinity)
    this.#checked = surplus.length === 0 ? { stamp, untilMs: firstAt + TTL_MS } : undefined
    let count = 0
    try {
      for (let at = 0; at < surplus.length; at += REQUESTS_MAX)
        count += await this.#dismiss(surplus.slice(at, at + REQUESTS_MAX))
    } catch (error) {
      host.logger.debug({ ...logFields, error }, 'the expiry of failures will be retried')
    }
    const message =
      'failed timers or tasks were too old or too many, or the quota is nearly full; they can no longer be retried'
    if (count > 0) host.logger.warn({ alarm: 'failures-dropped', ...logFields, count }, message)
    return PAUSE_MS
  }

  /** Deletes the failures, and resolves with how many of the deleted ones were retryable. */
  async #dismiss(failures: readonly IndexedFailure[]): Promise<number> {
    const { commandBytesMax } = this.#context.host.limits
    const send = requestBatcher(this.#submit, commandBytesMax)
    const losses = failures.map(async ({ id, key, failed: { at, work } }) => {
      const request: ResolveRequest = { type: 'resolve', action: 'dismiss', id, key, at }
      return (await send(JSON.stringify(request), WITHIN)) === RESOLVED && work !== undefined
    })
    return (await Promise.all(losses)).filter(Boolean).length
  }
}

// A shard keeps a list of its failed timers and tasks, here called failures. This background job
// runs on the shard's leader and deletes failures if the list exceeds its limit on count or size.
// The size limit shrinks when other data fills the quota. A failure never expires by age.
import type { CallOptions } from '@quorate/core'
import { RESOLVED } from '../../calls/messages.ts'
import type { ResolveRequest } from '../../calls/messages.ts'
import { requestBatcher } from '../../calls/request-batcher.ts'
import type { SendRequests } from '../../calls/request-batcher.ts'
import type { BackgroundWork } from '../../replica/background.ts'
import type { ProgramContext } from '../../replica/context.ts'
import { shareOf } from './failure-index.ts'
import type { IndexedFailure } from './failure-index.ts'

/** The default limit on the number of failures that a shard keeps. */
export const FAILURES_MAX = 10_000
const REQUESTS_MAX = 256
const PAUSE_MS = 1_000
/** How often an idle shard checks whether other shards have taken the space of its failures. */
const RECHECK_MS = 5_000
const WITHIN: CallOptions = { timeoutMs: 2_000 }

/**
 * Selects as many failures to delete as it takes to meet `bytesMax` and `countMax`.
 *
 * Failures are grouped by the name of the function that failed, and by whether they can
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
  bytesMax: number,
  countMax: number = FAILURES_MAX,
): readonly IndexedFailure[] {
  const surplus: IndexedFailure[] = []
  let [count, bytes] = [all.length, all.reduce((sum, one) => sum + one.bytes, 0)]
  const fits = (): boolean => count <= countMax && bytes <= bytesMax
  if (fits()) return surplus
  const used = new Map<string, number>()
  const candidates = all
    .toSorted((a, b) => b.failed.at - a.failed.at)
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
   * The `FailureIndex.stamp` at which the last `run` found nothing to delete. No new `run` is needed
   * until the failures change or lose space.
   */
  #checked: object | undefined
  #comparedAtMs = -Infinity

  constructor(context: ProgramContext, submit: SendRequests) {
    this.#context = context
    this.#submit = submit
  }

  dueInMs(): number {
    const { machine, replica, isLeader, timeMs } = this.#context
    const { isEmpty, stamp } = machine.timers.failures
    if (isEmpty || !timeMs || !isLeader() || replica.status !== 'open') return Infinity
    if (this.#checked === stamp && this.#hasLostSpace()) this.#checked = undefined
    return this.#checked === stamp ? RECHECK_MS : 0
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
    const { machine, host, logFields, failureBytesMax, failuresMax } = this.#context
    if (machine.applying !== undefined) return PAUSE_MS
    const { stamp, summary } = machine.timers.failures
    const surplus = surplusOf(summary.all, failureBytesMax?.() ?? Infinity, failuresMax?.())
    this.#checked = surplus.length === 0 ? stamp : undefined
    let count = 0
    try {
      for (let at = 0; at < surplus.length; at += REQUESTS_MAX)
        count += await this.#dismiss(surplus.slice(at, at + REQUESTS_MAX))
    } catch (error) {
      host.logger.debug({ ...logFields, error }, 'the expiry of failures will be retried')
    }
    const message =
      'failed timers or tasks were too many, or the quota is nearly full; they can no longer be retried'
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

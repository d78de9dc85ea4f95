// Closes the parts of a host in order. A slow part cannot be told from one that hangs, so no part is interrupted: it is named
// in the log, and at some point the others close without it.
import { QuorateError } from '@quorate/core'
import type { AbortOptions, Closeable } from '@quorate/core'
import type { Host } from '@quorate/runtime'
import { CLOSE_TIMEOUT_MS } from '@quorate/runtime/internal'

/** How many times `closeTimeoutMs` the host's own parts wait for an earlier part. */
const PATIENCE = 4

/** Something that a shutdown closes. */
export type Part = Pick<Closeable, 'close'>

/** What a shutdown closes. Both lists close last first. */
export interface PartsPlan {
  readonly host: Host
  /** The host's own parts. Closing a replica hands over its leadership. */
  readonly open: readonly Part[]
  /** The application's parts, which close first. They may need each other and the host, so only `partTimeoutMs` or an abort skips one. */
  readonly added?: readonly Part[]
  readonly partTimeoutMs?: number | undefined
  /** A part that takes longer is logged. An abort leaves each part this much time. */
  readonly closeTimeoutMs?: number | undefined
}

/** Gives a part the name by which the log calls it. */
export function named(name: string, part: Part): Part & { readonly name: string } {
  return { name, close: (how) => part.close(how) }
}

/** The `name` of a part, or else its class. */
export function nameOf(part: Part): string {
  const { name, constructor } = part as { name?: unknown; constructor?: { name: string } }
  return typeof name === 'string' ? name : (constructor?.name ?? 'Object')
}

/** Closes all parts, and then throws their errors. */
export async function closeParts(plan: PartsPlan, how: AbortOptions | undefined): Promise<void> {
  const { host, open, added = [], partTimeoutMs, closeTimeoutMs = CLOSE_TIMEOUT_MS } = plan
  const failures: unknown[] = []
  const slowMs = Math.max(closeTimeoutMs, CLOSE_TIMEOUT_MS)
  /** Resolves with whether the part has closed before `limitMs` or an abort. */
  const waitFor = async (part: Part, closing: Promise<void>, limitMs: number): Promise<boolean> => {
    const ms = Math.min(slowMs, limitMs)
    if (await endsBefore(host, closing, ms)) return true
    const advice = limitMs === Infinity && {
      advice: 'pass process or partTimeoutMs to exit without it',
    }
    const fields = { alarm: 'shutdown', part: nameOf(part), ms, ...advice }
    host.logger.warn(fields, 'a part has not closed yet')
    return endsBefore(host, closing, limitMs - ms, how?.signal)
  }
  const close = async (part: Part): Promise<void> => {
    try {
      await part.close(how)
    } catch (error) {
      failures.push(error)
    }
  }
  for (const part of added.toReversed()) {
    if (await waitFor(part, close(part), partTimeoutMs ?? Infinity)) continue
    const message = `${nameOf(part)} did not close within partTimeoutMs`
    if (how?.signal?.aborted !== true) failures.push(new QuorateError('TIMEOUT', message))
  }
  const closings: Promise<void>[] = []
  for (const part of open.toReversed()) {
    const closing = close(part)
    closings.push(closing)
    await waitFor(part, closing, PATIENCE * slowMs)
  }
  // The host's own parts get the signal themselves. Until they have ended, the data directory is still in use.
  await Promise.all(closings)
  if (failures.length === 1) throw failures[0]
  if (failures.length > 1)
    throw new AggregateError(failures, `${failures.length} parts failed to close`)
}

/** Resolves with whether `work` has ended before the time limit and before an abort. `work` must not reject. */
export function endsBefore(
  { clock }: Pick<Host, 'clock'>,
  work: Promise<unknown>,
  limitMs: number,
  signal?: AbortSignal,
): Promise<boolean> {
  return new Promise((resolve) => {
    const end = (hasEnded: boolean): void => {
      timer?.cancel()
      signal?.removeEventListener('abort', giveUp)
      resolve(hasEnded)
    }
    const giveUp = (): void => end(false)
    const timer = limitMs === Infinity ? undefined : clock.setTimer(limitMs, giveUp)
    signal?.addEventListener('abort', giveUp)
    work.then(() => end(true), giveUp)
    if (signal?.aborted === true) giveUp()
  })
}

// Progress of a long command on standard error: at most ten times a second on a terminal, once
// every five seconds elsewhere, never with --json.
import type { OperationStatus } from '@quorate/cluster'
import { RemainingTime } from '@quorate/core/internal'
import { printable } from './report.ts'

/** Shows how far something is. */
export interface Progress {
  /** Shows a text. With `progress`, from 0 to 1, it adds the percentage and the remaining time. */
  update(text: () => string, progress?: number): void
  end(): void
}

/** Makes progress for a stream, by default standard error. */
export function createProgress(
  enabled: boolean,
  stream: { isTTY?: boolean | undefined; write(text: string): unknown } = process.stderr,
  now: () => number = () => performance.now(),
): Progress {
  const terminal = stream.isTTY === true
  const everyMs = terminal ? 100 : 5_000
  const time = new RemainingTime()
  let last = now()
  let shown = false
  return {
    update(text, progress) {
      if (!enabled) return
      const nowMs = now()
      time.observe(nowMs, progress)
      if (nowMs - last < everyMs) return
      last = nowMs
      const line = printable(withTimeLeft(text(), { progress, remainingMs: time.estimate(nowMs) }))
      stream.write(terminal ? `\r\u001b[K${line}` : `${line}\n`)
      shown = terminal
    },
    end() {
      if (shown) stream.write('\r\u001b[K')
    },
  }
}

/** Such as `2 h 5 min left` or `40 s left`; empty if the time is unknown. */
export function timeLeft(remainingMs: number | undefined): string {
  if (remainingMs === undefined) return ''
  const seconds = Math.ceil(remainingMs / 1_000)
  const minutes = Math.floor(seconds / 60)
  if (minutes >= 60) return `${Math.floor(minutes / 60)} h ${minutes % 60} min left`
  return `${minutes === 0 ? '' : `${minutes} min `}${seconds % 60} s left`
}

/** Such as `40%`; empty if the progress is unknown. */
export function percent(progress: number | undefined): string {
  return progress === undefined ? '' : `${Math.min(100, Math.floor(100 * progress))}%`
}

/** Adds the progress and the remaining time to a text, as far as they are known. */
export function withTimeLeft(
  text: string,
  { progress, remainingMs }: Pick<OperationStatus, 'progress' | 'remainingMs'> = {},
): string {
  return [text, percent(progress), timeLeft(remainingMs)].filter(Boolean).join(', ')
}

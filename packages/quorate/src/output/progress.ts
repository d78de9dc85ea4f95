// Progress of a long command on standard error: at most ten times a second on a terminal, once
// every five seconds elsewhere, never with --json.
import { printable } from './report.ts'

/** Shows how far something is. */
export interface Progress {
  /** Shows the current progress. */
  update(text: () => string): void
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
  let last = now()
  let shown = false
  return {
    update(text) {
      if (!enabled || now() - last < everyMs) return
      last = now()
      const line = printable(text())
      stream.write(terminal ? `\r\u001b[K${line}` : `${line}\n`)
      shown = terminal
    },
    end() {
      if (shown) stream.write('\r\u001b[K')
    },
  }
}

/** The remaining time, for the end of a progress line; empty if it is unknown. */
export function timeLeft(part: number | undefined, seconds: number): string {
  if (part === undefined || part <= 0 || seconds < 1) return ''
  const percent = Math.min(100, Math.floor(part * 100))
  const left = Math.max(0, Math.ceil((seconds * (1 - part)) / part))
  const [minutes, rest] = [Math.floor(left / 60), left % 60]
  return `, ${percent} %, ${minutes === 0 ? '' : `${minutes} min `}${rest} s left`
}

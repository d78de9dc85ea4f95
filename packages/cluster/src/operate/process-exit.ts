// Ends the process of a host that was asked to: after a signal or a failure, once the host has shut down.
import type { Unsubscribe } from '@quorate/core'
import { requirePart } from '@quorate/core/internal'
import type { Host } from '@quorate/runtime'
import type { OperatedProcess } from './api.ts'
import type { HostFailure } from './failure.ts'

const SIGNALS = ['SIGTERM', 'SIGINT'] as const
/** A terminal's ctrl-C can reach a process twice, once by itself and once through its parent. */
const SAME_REQUEST_MS = 1_000

/** Checks the option `process` of a call. */
export function checkProcess(of: string, process: OperatedProcess | undefined): void {
  if (process !== undefined)
    requirePart(`the process of ${of}`, process, ['on', 'off', 'exit'], "Node's process")
}

/** Handles the signals until the returned function is called. */
export function exitWithHost(
  process: OperatedProcess,
  { clock, logger }: Host,
  failure: HostFailure,
  close: () => Promise<void>,
): Unsubscribe {
  let ending: Promise<void> | undefined
  const end = (): void => {
    ending ??= close().then(
      () => process.exit(failure.error === undefined ? 0 : 1),
      (error: unknown) => {
        logger.error({ error }, 'the host did not close cleanly')
        process.exit(1)
      },
    )
  }
  let askedMs = Infinity
  const onSignal = (): void => {
    if (clock.now() > askedMs + SAME_REQUEST_MS) return process.exit(130)
    askedMs = Math.min(askedMs, clock.now())
    end()
  }
  failure.failed.then(end, end)
  for (const signal of SIGNALS) process.on(signal, onSignal)
  return () => {
    for (const signal of SIGNALS) process.off(signal, onSignal)
  }
}

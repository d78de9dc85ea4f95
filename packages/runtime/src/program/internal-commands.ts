// Keeps remote callers from the commands that are meant for timers, tasks and hosts.
import { QuorateError } from '@quorate/core'

/** @throws QuorateError `UNAUTHORIZED` if the command is internal */
export function refuseInternal(
  program: { readonly internal: readonly string[] },
  name: string,
): void {
  if (!program.internal.includes(name)) return
  const message = `"${name}" is an internal command: only timers, tasks and a host's own client can call it`
  throw new QuorateError('UNAUTHORIZED', message)
}

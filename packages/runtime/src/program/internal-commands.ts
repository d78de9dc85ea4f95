// Keeps remote callers from the commands that are meant for timers, tasks and hosts.
import { QuorateError } from '@quorate/core'
import type { Invocation } from './messages.ts'

/**
 * Whether a host's own client has made a call. Only such a client sets `wantsStack`, which every gateway drops. Marking
 * the remote calls instead would fail open, because a gateway of release 0.3.0 would not set the mark.
 */
export function isFromHost(call: Invocation): boolean {
  return call.wantsStack === true
}

/** @throws QuorateError `UNAUTHORIZED` if the command is internal */
export function refuseInternal(
  program: { readonly internal: readonly string[] },
  name: string,
): void {
  if (!program.internal.includes(name)) return
  const message = `"${name}" is an internal command: only timers, tasks and a host's own client can call it`
  throw new QuorateError('UNAUTHORIZED', message)
}

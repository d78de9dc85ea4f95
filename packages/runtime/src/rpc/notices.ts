// Connects a host's programs with the notices of its transport, which are not part of the public `Host`.
import type { Clock, Transport, TransportHandlers } from '@quorate/core'

type Notices = Pick<Transport, 'beacon'> & Pick<TransportHandlers, 'onNotice'>

const byClock = new WeakMap<Clock, Notices>()

/** @param clock - identifies the host, whose wrappers share it */
export function noticesOf(clock: Clock): Notices {
  if (!byClock.has(clock)) byClock.set(clock, {})
  return byClock.get(clock) as Notices
}

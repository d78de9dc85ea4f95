// Connects a host's programs with the notices of its transport and storage, which are not part of the public `Host`.
import type { Beacon, Clock, StoredNotices, Transport, TransportHandlers } from '@quorate/core'

interface Notices extends Pick<TransportHandlers, 'onNotice'> {
  beacon?: (() => Beacon) | undefined
  /** The last notice of this host's previous run. */
  previous?: string | undefined
}

const byClock = new WeakMap<Clock, Notices>()

/** @param clock - identifies the host, whose wrappers share it */
export function noticesOf(clock: Clock): Notices {
  if (!byClock.has(clock)) byClock.set(clock, {})
  return byClock.get(clock) as Notices
}

/** Lets a host's notices reach its peers and its own next start. */
export function connectNotices(
  clock: Clock,
  transport: Pick<Transport, 'beacon'>,
  stored: StoredNotices | undefined,
): void {
  const notices = noticesOf(clock)
  // The watchdog recognizes a beacon by its identity.
  const combined = new WeakMap<Beacon, Beacon>()
  notices.previous = stored?.read()
  if (stored === undefined) notices.beacon = transport.beacon?.bind(transport)
  else
    notices.beacon = () => {
      const toPeers = transport.beacon?.()
      if (toPeers === undefined) return stored.beacon
      if (!combined.has(toPeers)) combined.set(toPeers, both(stored.beacon, toPeers))
      return combined.get(toPeers) as Beacon
    }
}

function both(first: Beacon, second: Beacon): Beacon {
  const source = `(data) => {
    const all = [(${first.source}\n)(data[0]), (${second.source}\n)(data[1])]
    return (notice) => all.forEach((send) => send(notice))
  }`
  return { source, data: [first.data, second.data] }
}

// Finds out whether a peer whose connection has closed is gone: its port then refuses connections.
// The probe sends no request, and leaves reconnecting to the link and its backoff.
import { connect, isIP, type Socket } from 'node:net'
import { connect as connectTls } from 'node:tls'
import type { Clock, Timer } from '@quorate/core'
import type { DialOptions } from './dial.ts'

/** A process that is ending may still accept a connection, and then resets it. */
const ATTEMPTS_MAX = 3
/** An accepted connection that is not reset within this time belongs to a live peer. */
const RESET_WAIT_MS = 100

/** What a probe needs. */
export interface GoneProbeOptions extends Pick<DialOptions, 'url' | 'timeoutMs' | 'tls'> {
  readonly clock: Clock
  /** Called at most once, if the port refuses a connection. */
  onGone(): void
}

/** Starts a probe, and returns a function that cancels it. */
export function probeGone(options: GoneProbeOptions): () => void {
  let socket: Socket | undefined
  let timer: Timer | undefined
  const cancel = (): void => {
    timer?.cancel()
    socket?.destroy()
    socket = undefined
  }
  const cancelIn = (delayMs: number): void => {
    timer?.cancel()
    timer = options.clock.setTimer(delayMs, cancel)
  }
  const attempt = (left: number): void => {
    const current = (socket = open(options))
    cancelIn(options.timeoutMs)
    current.once(options.tls === undefined ? 'connect' : 'secureConnect', () => {
      if (socket === current) cancelIn(RESET_WAIT_MS)
    })
    current.on('error', (error) => {
      if (socket !== current) return
      cancel()
      if (hasCode(error, 'ECONNREFUSED')) options.onGone()
      else if (left > 1 && hasCode(error, 'ECONNRESET')) attempt(left - 1)
    })
  }
  attempt(ATTEMPTS_MAX)
  return cancel
}

/** Connects with TLS if the peer expects it, because the peer logs a warning for an aborted TLS handshake. */
function open({ url, tls }: GoneProbeOptions): Socket {
  const { hostname, port: given, protocol } = new URL(url)
  const host = hostname.replace(/^\[|\]$/g, '')
  const port = Number(given || (protocol === 'wss:' ? 443 : 80))
  if (tls === undefined) return connect({ host, port })
  return connectTls({ ...tls, host, port, ...(isIP(host) === 0 && { servername: host }) })
}

/** If a name has several addresses, Node reports their errors in an `AggregateError`. */
function hasCode(error: NodeJS.ErrnoException, code: string): boolean {
  if (!(error instanceof AggregateError)) return error.code === code
  return (error.errors as Error[]).some((each) => hasCode(each, code))
}

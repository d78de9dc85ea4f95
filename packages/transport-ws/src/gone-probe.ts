// Checks whether a peer's process has exited, after the connection to the peer has closed. The
// probe connects to the peer's port, and takes a refused connection to mean that the process is
// gone. The probe sends no request. It does not restore the closed connection either: `link.ts`
// does that.
import { connect, isIP, type Socket } from 'node:net'
import { connect as connectTls } from 'node:tls'
import type { Clock, Timer } from '@quorate/core'
import type { DialOptions } from './dial.ts'

/**
 * Maximum number of connection attempts. A process that is exiting may still accept a connection
 * and then reset it, so the probe retries after a reset.
 */
const ATTEMPTS_MAX = 3
/** A peer counts as alive if it accepts the connection and keeps it open for this long. */
const RESET_WAIT_MS = 100

/** Options of {@link probeGone}. */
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

/**
 * Opens the probe's connection. The probe uses TLS if the peer expects TLS, because the peer logs a
 * warning when a connection closes without completing the TLS handshake.
 */
function open({ url, tls }: GoneProbeOptions): Socket {
  const { hostname, port: given, protocol } = new URL(url)
  const host = hostname.replace(/^\[|\]$/g, '')
  const port = Number(given || (protocol === 'wss:' ? 443 : 80))
  if (tls === undefined) return connect({ host, port })
  return connectTls({ ...tls, host, port, ...(isIP(host) === 0 && { servername: host }) })
}

/**
 * Whether the error has the given code. If a host name has several IP addresses, Node reports their
 * errors in an `AggregateError`. It is then enough for one of those errors to have the code.
 */
function hasCode(error: NodeJS.ErrnoException, code: string): boolean {
  if (!(error instanceof AggregateError)) return error.code === code
  return (error.errors as Error[]).some((each) => hasCode(each, code))
}

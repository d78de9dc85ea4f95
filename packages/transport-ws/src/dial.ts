// Opens a WebSocket to another host. The caller then runs the handshake between the two hosts over
// that WebSocket.
import dns from 'node:dns'
import { isIP, type Socket } from 'node:net'
import type { PeerCertificate, SecureContextOptions } from 'node:tls'
import type { Clock, Timer } from '@quorate/core'
import { WebSocket, type ClientOptions } from 'ws'
import { FRAGMENTS_MAX } from './paced-sender.ts'
import { answerPings } from './pongs.ts'

/**
 * Returns the socket option that sets how long Node tries each IP address of a host name.
 *
 * By default, Node tries each address except the last for only 250 ms. A round trip to a distant
 * host can take longer, so `isPatient` raises that limit. The short limit is useful too: it lets a
 * connection attempt skip many unresponsive addresses before the attempt times out. Callers
 * therefore alternate between the two limits.
 */
export function addressLimit(isPatient: boolean): { autoSelectFamilyAttemptTimeout?: number } {
  return isPatient ? { autoSelectFamilyAttemptTimeout: 1_250 } : {}
}

/** Options of {@link dial}. */
export interface DialOptions {
  readonly url: string
  readonly headers?: Record<string, string>
  readonly clock: Clock
  /** Timeout for opening the WebSocket. It starts after the DNS lookup. */
  readonly timeoutMs: number
  /** Whether to allow more time for each IP address of the host. See {@link addressLimit}. */
  readonly isPatient?: boolean
  readonly payloadBytesMax: number
  /**
   * This host's certificates, and a function that verifies the peer's certificate. Set this option
   * only for `wss:` URLs.
   */
  readonly tls?:
    | (SecureContextOptions & {
        readonly checkServerIdentity: (
          name: string,
          certificate: PeerCertificate,
        ) => Error | undefined
      })
    | undefined
  onOpen(ws: WebSocket, socket: Socket): void
  /**
   * Called if the dial fails before the WebSocket opens. It is called at most once, and never after
   * `onOpen`.
   *
   * @param isVerified - whether the remote side had presented a valid certificate for the expected
   *   peer, which proves that the peer is running
   */
  onFail(reason: string, isVerified: boolean): void
}

/** Starts connecting. Returns the WebSocket at once, so that the caller can track or abort it. */
export function dial(options: DialOptions): WebSocket {
  const secure = { ...options.tls, minVersion: 'TLSv1.3', rejectUnauthorized: true }
  let socket: Socket | undefined
  let timer: Timer | undefined
  let over = false
  let isVerified = false
  const fail = (reason: string): void => {
    if (over) return
    over = true
    timer?.cancel()
    options.onFail(reason, isVerified)
  }
  const startTimer = (): void => {
    if (over) return
    timer = options.clock.setTimer(options.timeoutMs, () => {
      fail(`no answer within ${options.timeoutMs} ms`)
      ws.terminate()
    })
  }
  const ws = new WebSocket(options.url, {
    // Start the timer for `timeoutMs` only after the DNS lookup, which has its own timeout. By
    // default, the resolver needs five seconds to skip a name server that is down, and that delay
    // alone would use up `timeoutMs`.
    lookup(name, how, done) {
      dns.lookup(name, how, (...result) => {
        startTimer()
        done(...result)
      })
    },
    ...addressLimit(options.isPatient === true),
    finishRequest(request) {
      request.once('socket', (each) => each.once('secureConnect', () => (isVerified = true)))
      request.end()
    },
    headers: options.headers,
    perMessageDeflate: false,
    followRedirects: false,
    maxPayload: options.payloadBytesMax,
    maxFragments: FRAGMENTS_MAX,
    autoPong: false,
    // Use an all-zero WebSocket mask, which leaves the payload unchanged. Masking protects proxies
    // from bytes chosen by untrusted web pages, so connections between hosts do not need it.
    generateMask: (mask) => void mask.fill(0),
    // The cast is needed because the typings of `ws` and of `node:tls` declare different return
    // types for `checkServerIdentity`.
    ...(options.tls === undefined ? {} : (secure as unknown as ClientOptions)),
  })
  answerPings(ws)
  if (!needsLookup(options.url)) startTimer()
  ws.once('upgrade', (response) => {
    socket = response.socket
    socket.setNoDelay(true)
  })
  ws.once('open', () => {
    if (over) return
    over = true
    timer?.cancel()
    options.onOpen(ws, socket as Socket)
  })
  // This listener is never removed, because an unhandled 'error' event would crash the process.
  ws.on('error', (error) => fail(messageOf(error)))
  ws.once('close', (code) => fail(`closed with code ${code}`))
  return ws
}

/**
 * Returns an error's message. If a host name has several IP addresses, Node reports their errors in
 * an `AggregateError` that has no message of its own.
 */
function messageOf(error: Error): string {
  return error instanceof AggregateError ? error.errors.map(messageOf).join(', ') : error.message
}

function needsLookup(url: string): boolean {
  const { hostname } = new URL(url)
  return !hostname.startsWith('[') && isIP(hostname) === 0
}

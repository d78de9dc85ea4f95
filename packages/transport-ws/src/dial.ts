// Opens a WebSocket to another host, up to the point where the handshake can begin.
import dns from 'node:dns'
import { isIP, type Socket } from 'node:net'
import type { PeerCertificate, SecureContextOptions } from 'node:tls'
import type { Clock, Timer } from '@quorate/core'
import { WebSocket, type ClientOptions } from 'ws'
import { FRAGMENTS_MAX } from './paced-sender.ts'
import { answerPings } from './pongs.ts'

/**
 * Returns the connect timeout for each IP address of a host name. By default, Node abandons every address but the last after
 * 250 ms, which is less than a round trip to a distant host. Every second dial is "patient" and waits longer. The other
 * dials keep the default, so that they can skip many unresponsive addresses before they time out.
 */
export function addressLimit(isPatient: boolean): { autoSelectFamilyAttemptTimeout?: number } {
  return isPatient ? { autoSelectFamilyAttemptTimeout: 1_250 } : {}
}

/** What a dial needs. */
export interface DialOptions {
  readonly url: string
  readonly headers?: Record<string, string>
  readonly clock: Clock
  /** Timeout for opening the WebSocket. It starts after the DNS lookup. */
  readonly timeoutMs: number
  /** See {@link addressLimit}. */
  readonly isPatient?: boolean
  readonly payloadBytesMax: number
  /** The certificates and the check of the peer's certificate. Only for `wss:`. */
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
   * Called if the dial fails before the WebSocket opens: at most once, and never after `onOpen`.
   *
   * @param isVerified - whether the other side had shown the peer's certificate, which proves that the peer is running
   */
  onFail(reason: string, isVerified: boolean): void
}

/** Begins to connect. The socket is returned so that the owner can track it. */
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
    // Start the timer after the DNS lookup. The resolver has its own timeout, and by default needs five seconds to skip a
    // name server that is down.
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
    // Use a zero mask. Masking protects proxies from bytes chosen by untrusted web pages, which does not apply to a host.
    generateMask: (mask) => void mask.fill(0),
    // The types of `ws` give `checkServerIdentity` another result type than TLS requires.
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

/** If a name has several addresses, Node reports their errors in an `AggregateError` without a message. */
function messageOf(error: Error): string {
  return error instanceof AggregateError ? error.errors.map(messageOf).join(', ') : error.message
}

function needsLookup(url: string): boolean {
  const { hostname } = new URL(url)
  return !hostname.startsWith('[') && isIP(hostname) === 0
}

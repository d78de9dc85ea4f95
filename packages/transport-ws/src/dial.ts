// Opens a WebSocket to another host, up to the point where the handshake can begin.
import dns from 'node:dns'
import { isIP, type Socket } from 'node:net'
import type { PeerCertificate, SecureContextOptions } from 'node:tls'
import type { Clock, Timer } from '@quorate/core'
import { WebSocket, type ClientOptions } from 'ws'
import { FRAGMENTS_MAX } from './paced-sender.ts'
import { answerPings } from './pongs.ts'

/**
 * Node gives up each address of a name but the last after 250 ms by default, which is less than a
 * round trip to a distant host. Only every second dial waits longer: the others get past many silent
 * addresses within their time limit.
 */
export function addressLimit(isPatient: boolean): { autoSelectFamilyAttemptTimeout?: number } {
  return isPatient ? { autoSelectFamilyAttemptTimeout: 1_250 } : {}
}

/** What a dial needs. */
export interface DialOptions {
  readonly url: string
  readonly headers?: Record<string, string>
  readonly clock: Clock
  /** Time until it must be open, from when its address is known. */
  readonly timeoutMs: number
  /** See {@link addressLimit}. */
  readonly isPatient?: boolean
  readonly payloadBytesMax: number
  /** Certificates, and the check of the other side's; for `wss:` only. */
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
   * It failed before it was open; called at most once, and never after `onOpen`.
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
    // A resolver has its own limit, and by default takes five seconds to pass over a name server that is down.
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
    // Masks guard proxies against pages that choose what is sent; a host chooses its own bytes.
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
  // Stays for good: an error without a listener would end the process.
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

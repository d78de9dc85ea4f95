// Connects a Node client to hosts over WebSocket. A "dial" is one attempt to connect. The version
// for browsers is browser-dialer.ts.
import dns from 'node:dns'
import type { IncomingMessage } from 'node:http'
import type { LookupFunction, Socket } from 'node:net'
import type { SecureContextOptions } from 'node:tls'
import {
  abortError,
  defaultLimits,
  QuorateError,
  systemClock,
  type ClientDialer,
  type Clock,
  type Connection,
  type Timer,
} from '@quorate/core'
import {
  TOKEN_PROBE,
  rejectUnknownOptions,
  shownAddress,
  tokenDialers,
} from '@quorate/core/internal'
import { WebSocket, type ClientOptions } from 'ws'
import { nodeConnection } from './client-socket.ts'
import { addressLimit } from './dial.ts'
import { dialRemedy } from './dial-remedy.ts'
import { FRAGMENTS_MAX, payloadBytesMax } from './paced-sender.ts'
import { answerPings } from './pongs.ts'
import { positive } from './positive.ts'
import { refusalOf } from './refusal.ts'

/** Options of {@link webSocketDialer}. */
export interface WebSocketDialerOptions {
  /**
   * Maximum frame size, in bytes.
   *
   * Must be at least the host's `frameBytesMax`. Otherwise, a large response closes the connection.
   *
   * @defaultValue `16_777_216` (16 MiB)
   */
  readonly frameBytesMax?: number | undefined
  /**
   * Maximum size of each connection's send queue, in bytes.
   *
   * @defaultValue `8_388_608` (8 MiB)
   */
  readonly queueBytesMax?: number | undefined
  /**
   * Connection timeout, in milliseconds. If you set this option, the timeout includes the DNS
   * lookup.
   *
   * @defaultValue `5_000`. On Node, this default timeout starts only after the DNS lookup.
   */
  readonly timeoutMs?: number | undefined
  /**
   * Interval between checks that the host still responds, in milliseconds.
   *
   * Three consecutive failed checks close the connection. This option is not available in browsers.
   *
   * @defaultValue `10_000`
   */
  readonly checkIntervalMs?: number | undefined
  /** TLS options for `wss://`. `ca` replaces Node's default CAs. Not available in browsers. */
  readonly tls?: SecureContextOptions | undefined
  /**
   * HTTP headers for the request that opens the WebSocket. On the host, the listener's
   * `authenticate` function can read them. Not available in browsers.
   */
  readonly headers?: Readonly<Record<string, string>> | undefined
  /**
   * Source of time and timers.
   *
   * @defaultValue `systemClock()`
   */
  readonly clock?: Clock | undefined
}

const OPTIONS = [
  'frameBytesMax',
  'queueBytesMax',
  'timeoutMs',
  'checkIntervalMs',
  'tls',
  'headers',
  'clock',
]

/**
 * Creates a dialer that connects clients to hosts over WebSocket.
 *
 * @throws `INVALID_OPTIONS` if an option is unknown or invalid.
 *
 * @example
 * ```ts
 * import { connect } from '@quorate/kv'
 * import { webSocketDialer, webSocketListener } from '@quorate/transport-ws'
 * import { openStore } from 'quorate'
 *
 * const clients = webSocketListener({ port: 0 }) // a store to connect to
 * const store = await openStore({ data: './data/demo-store', clients })
 *
 * const dialer = webSocketDialer({ timeoutMs: 2000 })
 * const addresses = [`ws://127.0.0.1:${clients.port}`]
 * const kv = await connect({ addresses, dialer })
 * await kv.put('greeting', 'hello')
 * await kv.close()
 * await store.close()
 * ```
 */
export function webSocketDialer(options: WebSocketDialerOptions = {}): ClientDialer {
  rejectUnknownOptions(options, OPTIONS, 'webSocketDialer')
  const clock = options.clock ?? systemClock()
  const timeoutMs = positive('timeoutMs', options.timeoutMs, 5_000)
  const checkIntervalMs = positive('checkIntervalMs', options.checkIntervalMs, 10_000)
  const limits = {
    frameBytesMax: positive('frameBytesMax', options.frameBytesMax, defaultLimits.frameBytesMax),
    queueBytesMax: positive('queueBytesMax', options.queueBytesMax, 8_388_608),
  }
  const lookUp = sharedLookups()
  /**
   * Node tries the IP addresses of a host name in turn, and by default waits only briefly for each.
   * This set holds the URLs whose latest dial used that default and has not succeeded. The next
   * dial of such a URL waits longer for each IP address. See {@link addressLimit}.
   */
  const hurried = new Set<string>()
  const dialer: ClientDialer = {
    async dial(address, handlers, { signal } = {}) {
      if (signal?.aborted === true)
        throw abortError(signal, `connecting to ${shownAddress(address)}`)
      // The default connection timeout starts only after the DNS lookup. The DNS resolver has its
      // own timeout, and normally needs five seconds to skip a name server that is down. That delay
      // alone would use up the default connection timeout.
      const lookup = options.timeoutMs === undefined ? new Lookup(lookUp) : undefined
      const isPatient = hurried.delete(address)
      const ws = connect(address, options, limits.frameBytesMax, lookup?.run ?? lookUp, isPatient)
      answerPings(ws)
      if (!isPatient) hurried.add(address)
      // Attach the handlers synchronously on 'open', because the first frame may follow
      // immediately.
      return opened(ws, address, options.tls, { clock, timeoutMs, signal, lookup }, (socket) => {
        hurried.delete(address)
        const { connection, check } = nodeConnection(ws, socket, limits)
        connection.attach(handlers)
        let timer = clock.setTimer(checkIntervalMs, function again() {
          check()
          timer = clock.setTimer(checkIntervalMs, again)
        })
        ws.once('close', () => timer.cancel())
        return connection
      })
    },
  }
  const withHeader = (name: string, value: string): ClientDialer =>
    webSocketDialer({ ...options, headers: { ...options.headers, [name]: value } })
  if (!Object.keys(options.headers ?? {}).some((name) => /^authorization$/i.test(name)))
    tokenDialers().set(dialer, (authorization) => ({
      bare: withHeader(TOKEN_PROBE, '1'),
      withHeader: withHeader('authorization', authorization),
      isPage: false,
      needsRefusal: true,
    }))
  return dialer
}

/**
 * Returns a lookup function that shares one DNS lookup among concurrent dials of the same host
 * name. Lookups cannot be cancelled, and Node runs only a few at a time. Without sharing, the
 * lookups of abandoned dials would pile up until every new dial timed out.
 */
function sharedLookups(): LookupFunction {
  const running = new Map<string, Parameters<LookupFunction>[2][]>()
  return (name, how, done) => {
    const key = JSON.stringify([name, how])
    const waiting = running.get(key) ?? []
    if (waiting.push(done) > 1) return
    dns.lookup(name, how, (...result) => {
      running.delete(key)
      for (const each of waiting.splice(0)) each(...result)
    })
    // Add the lookup to `running` only after `dns.lookup` has returned. That call may throw or call
    // back synchronously. In either case, an entry that was added before the call could stay in
    // `running` forever.
    if (waiting.length > 0) running.set(key, waiting)
  }
}

/**
 * Tracks whether the DNS lookup of one dial is in flight. Node starts the lookup when it creates
 * the socket, and skips the lookup if the URL contains an IP address.
 */
class Lookup {
  isPending = false
  onAnswer: (() => void) | undefined
  readonly #lookUp: LookupFunction

  constructor(lookUp: LookupFunction) {
    this.#lookUp = lookUp
  }

  readonly run: LookupFunction = (name, how, done) => {
    this.isPending = true
    this.#lookUp(name, how, (...result) => {
      this.isPending = false
      this.onAnswer?.()
      done(...result)
    })
  }
}

interface Wait {
  readonly clock: Clock
  readonly timeoutMs: number
  readonly signal: AbortSignal | undefined
  /** If set, the timeout starts only after this DNS lookup has finished. */
  readonly lookup: Lookup | undefined
}

function opened(
  ws: WebSocket,
  address: string,
  tls: SecureContextOptions | undefined,
  { clock, timeoutMs, signal, lookup }: Wait,
  connected: (socket: Socket) => Connection,
): Promise<Connection> {
  return new Promise((resolve, reject) => {
    let socket: Socket | undefined
    let timer: Timer | undefined
    const settle = (): void => {
      timer?.cancel()
      if (lookup !== undefined) lookup.onAnswer = undefined
      signal?.removeEventListener('abort', onAbort)
      ws.off('open', onOpen)
      ws.off('unexpected-response', onRefused)
      ws.off('error', onError)
    }
    const fail = (error: QuorateError): void => {
      settle()
      ws.on('error', () => {})
      ws.terminate()
      reject(error)
    }
    const onAbort = (): void =>
      fail(abortError(signal as AbortSignal, `connecting to ${shownAddress(address)}`))
    const onError = (cause: NodeJS.ErrnoException): void => {
      const remedy = dialRemedy(address, cause, tls)
      fail(
        new QuorateError('UNAVAILABLE', `${shownAddress(address)}: ${cause.message}${remedy}`, {
          cause,
        }),
      )
    }
    const onRefused = (_request: unknown, response: IncomingMessage): void =>
      fail(refusalOf(shownAddress(address), response))
    const onOpen = (): void => {
      settle()
      resolve(connected(socket as Socket))
    }
    const startTimer = (): void => {
      timer = clock.setTimer(timeoutMs, () => {
        fail(
          new QuorateError(
            'UNAVAILABLE',
            `${shownAddress(address)} did not answer within ${timeoutMs} ms`,
          ),
        )
      })
    }
    if (lookup?.isPending === true) lookup.onAnswer = startTimer
    else startTimer()
    ws.once('upgrade', (response) => (socket = response.socket))
    ws.on('open', onOpen)
    ws.on('unexpected-response', onRefused)
    ws.on('error', onError)
    signal?.addEventListener('abort', onAbort, { once: true })
  })
}

function connect(
  address: string,
  { tls, headers }: Pick<WebSocketDialerOptions, 'tls' | 'headers'>,
  frameBytesMax: number,
  lookup: LookupFunction,
  isPatient: boolean,
): WebSocket {
  const options: ClientOptions & { lookup: LookupFunction } = {
    perMessageDeflate: false,
    followRedirects: false,
    maxPayload: payloadBytesMax(frameBytesMax),
    maxFragments: FRAGMENTS_MAX,
    autoPong: false,
    // Use an all-zero WebSocket mask, which leaves the payload unchanged. Masking protects proxies
    // from bytes chosen by untrusted web pages, and a Node client is not a web page.
    generateMask: (mask) => void mask.fill(0),
    lookup,
    ...addressLimit(isPatient),
    ...tls,
    ...(headers === undefined ? {} : { headers: { ...headers } }),
  }
  try {
    return new WebSocket(address, options)
  } catch (cause) {
    const message = `not the address of a host: ${shownAddress(address)}`
    // The error from `ws` quotes the full address. Do not attach that error as the cause if
    // `shownAddress` has redacted part of the address, such as a password.
    throw new QuorateError(
      'INVALID_ARGUMENT',
      message,
      shownAddress(address) === address ? { cause } : {},
    )
  }
}

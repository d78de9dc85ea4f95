// Connects a client to hosts with the platform's native WebSocket. It works in browsers, Deno, Bun,
// and Node 22 or later.
import {
  abortError,
  defaultLimits,
  QuorateError,
  systemClock,
  type ClientDialer,
  type Clock,
} from '@quorate/core'
import {
  authorizationProtocols,
  rejectUnknownOptions,
  shownAddress,
  tokenDialers,
} from '@quorate/core/internal'
import { ClientConnection, type ConnectionLimits } from './client-connection.ts'
import { positive } from './positive.ts'

/** Options of {@link webSocketDialer}. */
export interface WebSocketDialerOptions {
  /**
   * Maximum frame size, in bytes.
   *
   * Must be at least the host's `frameBytesMax`. Otherwise a large response closes the connection.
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
   * Connection timeout, in milliseconds.
   *
   * @defaultValue `5_000`
   */
  readonly timeoutMs?: number | undefined
  /**
   * WebSocket subprotocols to offer to the host. The `authenticate` function of the host's listener
   * can read them.
   *
   * @defaultValue `[]`
   */
  readonly protocols?: readonly string[] | undefined
  /**
   * Source of time and timers.
   *
   * @defaultValue `systemClock()`
   */
  readonly clock?: Clock | undefined
}

const OPTIONS = ['frameBytesMax', 'queueBytesMax', 'timeoutMs', 'protocols', 'clock']

/**
 * The members of the native WebSocket that this file uses. Declaring them here avoids a dependency
 * on the DOM typings.
 */
interface PlatformSocket {
  binaryType: string
  /** Absent in Cloudflare Workers. */
  readonly bufferedAmount?: number
  onopen: (() => void) | null
  onmessage: ((event: { readonly data: unknown }) => void) | null
  onerror: (() => void) | null
  onclose: ((event: { readonly code: number; readonly reason: string }) => void) | null
  send(bytes: Uint8Array<ArrayBuffer>): void
  close(code?: number, reason?: string): void
}

/**
 * Polling interval for `bufferedAmount`. Polling is needed because browsers emit no event when the
 * send buffer drains.
 */
const ROOM_CHECK_MS = 10

/**
 * Creates a dialer that connects a browser client to hosts with the native WebSocket.
 *
 * The `origins` option of the host's listener must include the page's origin.
 *
 * @throws `INVALID_OPTIONS` if an option is invalid or unknown. Options that exist only in Node,
 *   such as `tls` and `headers`, count as unknown.
 *
 * @example
 * ```ts
 * import { connect } from '@quorate/kv'
 * import { webSocketDialer } from '@quorate/transport-ws/browser'
 *
 * const dialer = webSocketDialer()
 * // In the page: `const kv = await dial('wss://store.example')`
 * export const dial = (url: string) => connect({ addresses: [url], dialer })
 * ```
 */
export function webSocketDialer(options: WebSocketDialerOptions = {}): ClientDialer {
  rejectUnknownOptions(options, OPTIONS, 'webSocketDialer')
  const clock = options.clock ?? systemClock()
  const timeoutMs = positive('timeoutMs', options.timeoutMs, 5_000)
  const limits: ConnectionLimits = {
    frameBytesMax: positive('frameBytesMax', options.frameBytesMax, defaultLimits.frameBytesMax),
    queueBytesMax: positive('queueBytesMax', options.queueBytesMax, 8_388_608),
  }
  const dialer: ClientDialer = {
    async dial(address, handlers, { signal } = {}) {
      if (signal?.aborted === true)
        throw abortError(signal, `connecting to ${shownAddress(address)}`)
      const socket = connect(address, options.protocols)
      const connection = platformConnection(socket, limits, clock)
      connection.attach(handlers)
      await new Promise<void>((resolve, reject) => {
        const settle = (): void => {
          timer.cancel()
          signal?.removeEventListener('abort', onAbort)
          socket.onopen = null
        }
        const fail = (error: QuorateError): void => {
          settle()
          socket.onclose = null
          socket.close()
          reject(error)
        }
        const onAbort = (): void => {
          fail(abortError(signal as AbortSignal, `connecting to ${shownAddress(address)}`))
        }
        const timer = clock.setTimer(timeoutMs, () => {
          fail(
            new QuorateError(
              'UNAVAILABLE',
              `${shownAddress(address)} did not answer in ${timeoutMs} ms`,
            ),
          )
        })
        signal?.addEventListener('abort', onAbort, { once: true })
        socket.onopen = () => {
          settle()
          socket.onclose = ({ code, reason }) => {
            connection.ended(reason === '' ? `closed with code ${code}` : reason)
          }
          resolve()
        }
        socket.onclose = () =>
          fail(new QuorateError('UNAVAILABLE', `${shownAddress(address)} does not answer`))
      })
      return connection
    },
  }
  // Outside browsers, register variants of this dialer for clients that have an authentication
  // token. Such a client first dials without the token. If that fails, the client dials again and
  // sends the token as a subprotocol, in a header of the HTTP upgrade request.
  //
  // Browsers do not get this fallback. The native WebSocket cannot tell a refused connection from
  // an outage. Any outage would therefore trigger the second attempt and put the token into a
  // request header, where proxies may log it. That is unacceptable in a browser, where the token
  // usually belongs to an end user.
  const isBrowser = Reflect.get(globalThis, 'location') !== undefined
  if (options.protocols === undefined && !isBrowser)
    tokenDialers().set(dialer, (authorization) => ({
      bare: dialer,
      withHeader: webSocketDialer({ ...options, protocols: authorizationProtocols(authorization) }),
      isPage: true,
    }))
  return dialer
}

function connect(address: string, protocols: readonly string[] = []): PlatformSocket {
  const { WebSocket } = globalThis as unknown as {
    readonly WebSocket?: new (address: string, protocols: readonly string[]) => PlatformSocket
  }
  if (WebSocket === undefined) {
    throw new QuorateError('NOT_SUPPORTED', 'this platform has no WebSocket of its own')
  }
  try {
    const socket = new WebSocket(address, protocols)
    socket.binaryType = 'arraybuffer'
    return socket
  } catch (cause) {
    const message = `not the address of a host: ${shownAddress(address)}`
    // The original error quotes the full address. Do not attach it as the cause if `shownAddress`
    // has redacted part of the address, such as a password.
    throw new QuorateError(
      'INVALID_ARGUMENT',
      message,
      shownAddress(address) === address ? { cause } : {},
    )
  }
}

function platformConnection(
  socket: PlatformSocket,
  limits: ConnectionLimits,
  clock: Clock,
): ClientConnection {
  let asking = false
  const ask = (written: () => boolean): void => {
    if (asking) return
    asking = true
    clock.setTimer(ROOM_CHECK_MS, () => {
      asking = false
      if (written()) ask(written)
    })
  }
  const connection = new ClientConnection(
    {
      get bufferedAmount() {
        return socket.bufferedAmount ?? 0
      },
      send(message, written) {
        socket.send(message)
        if ((socket.bufferedAmount ?? 0) > 0) ask(written)
        else queueMicrotask(written)
      },
      close: (code, reason) => socket.close(code, shortReason(reason)),
      // Wrap `queueMicrotask`, because browsers throw if it is called as a method of another
      // object.
      defer: (callback) => queueMicrotask(callback),
    },
    limits,
  )
  // Ignore errors, because a close event always follows and `onclose` reports the failure. The
  // handler is still needed, because some platforms throw if an error event has no handler.
  socket.onerror = () => {}
  socket.onmessage = ({ data }) => {
    // With `binaryType` set to 'arraybuffer', the data is a string or an ArrayBuffer. Test for a
    // string, because `instanceof ArrayBuffer` is false for a buffer from another JavaScript realm.
    const isText = typeof data === 'string'
    const fault = isText
      ? 'a text message'
      : connection.receive(new Uint8Array(data as ArrayBuffer))
    if (fault === undefined) return
    connection.ended(fault)
    socket.close(4002, shortReason(fault))
  }
  return connection
}

/**
 * Shortens a reason to the 123 bytes that fit in a WebSocket close frame. Characters outside
 * printable ASCII are replaced first, so that each character takes one byte.
 */
function shortReason(reason: string): string {
  return reason.replace(/[^\x20-\x7e]/g, '?').slice(0, 123)
}

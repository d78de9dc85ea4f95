// Sends the client's authentication token whenever the host requests it. On a port that serves end
// users, the host requests a token when the client connects, and again before each token expires.
// Renewing a token does not interrupt calls or subscriptions.
import { QuorateError, abortError, encodeUtf8, isQuorateError } from '@quorate/core'
import type { ClientDialer, Connection, Logger, MaybePromise } from '@quorate/core'
import { TOKEN_BYTES_MAX, isTokenRequest, tokenFrame } from './token-frames.ts'

type GetToken = () => MaybePromise<string | null | undefined>

/**
 * Wraps a dialer so that its connections respond to token requests. The first token is fetched
 * before dialing, so that a slow `getToken` does not use up the handshake timeout.
 */
export function withToken(dialer: ClientDialer, getToken: GetToken, logger: Logger): ClientDialer {
  return {
    async dial(address, handlers, options) {
      let first: string | undefined = await unlessAborted(freshToken(getToken), options?.signal)
      let connection: Connection | undefined = undefined
      const respond = async (): Promise<void> => {
        const token = first ?? (await freshToken(getToken))
        first = undefined
        connection?.send(tokenFrame(token))
      }
      const onFrame = (frame: Uint8Array): void => {
        if (!isTokenRequest(frame)) return handlers.onFrame(frame)
        // If no token can be sent, logging the error is enough. The host repeats its request until
        // the current token expires.
        respond().catch((error: unknown) => logger.warn({ error }, 'the token was not renewed'))
      }
      const onClose = (reason: string): void => handlers.onClose(reason)
      connection = await dialer.dial(address, { onFrame, onClose }, options)
      return connection
    },
  }
}

/**
 * Calls `getToken` and validates the result. If `getToken` throws, the device may merely be
 * offline, so this function throws `UNAVAILABLE` and the client retries. If `getToken` returns no
 * token, the user has signed out, so this function throws `UNAUTHORIZED`.
 */
async function freshToken(getToken: GetToken): Promise<string> {
  let token: unknown
  try {
    token = await getToken()
  } catch (cause) {
    if (isQuorateError(cause, 'UNAUTHORIZED')) throw cause
    const message = `the token function has failed: ${String(cause)}`
    throw new QuorateError('UNAVAILABLE', message, { cause })
  }
  if (typeof token === 'string' && token !== '' && encodeUtf8(token).length <= TOKEN_BYTES_MAX)
    return token
  const message = `the token must be a string of 1 to ${TOKEN_BYTES_MAX} bytes`
  throw new QuorateError('UNAUTHORIZED', message)
}

/**
 * Waits for `token`, but rejects when `signal` aborts. A token function that hangs therefore cannot
 * keep the client from closing.
 */
function unlessAborted(token: Promise<string>, signal: AbortSignal | undefined): Promise<string> {
  return new Promise((resolve, reject) => {
    const abort = (): void => reject(abortError(signal as AbortSignal, 'connecting'))
    signal?.addEventListener('abort', abort)
    token.finally(() => signal?.removeEventListener('abort', abort)).then(resolve, reject)
  })
}

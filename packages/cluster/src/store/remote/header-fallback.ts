// Finds out how a host's port expects the client's token. A client that was given a token string
// does not know in advance which of two kinds of port it is dialing:
//
// - An end-user port accepts the connection, and then asks for the token in a message.
// - A listener with its own `authenticate` function reads the token from the `Authorization` header
//   of the connection request.
import { isQuorateError } from '@quorate/core'
import type { ClientDialer, Connection } from '@quorate/core'
import { TOKEN_PROBE, tokenDialers } from '@quorate/core/internal'
import type { TokenDialers } from '@quorate/core/internal'
import { isTokenRequest } from './token-frames.ts'

/**
 * Returns a dialer that sends the token in the `Authorization` header if the port needs it there.
 * Returns `dialer` unchanged if that dialer cannot set the header, or if the token is not a valid
 * header value.
 */
export function signingIn(dialer: ClientDialer, token: unknown): ClientDialer {
  if (typeof token !== 'string' || !/^[!-~]+$/.test(token.trim())) return dialer
  const variants = tokenDialers().get(dialer)?.(`Bearer ${token.trim()}`)
  return variants === undefined ? dialer : withHeaderFallback(variants)
}

/**
 * Returns a dialer that first connects without the `Authorization` header. It connects again with
 * the header if the first attempt fails, or if the port does not ask for the token in a message.
 * With `needsRefusal`, a failure leads to the second attempt only if its code is `UNAUTHORIZED`.
 */
export function withHeaderFallback({
  bare,
  withHeader,
  isPage,
  needsRefusal,
}: TokenDialers): ClientDialer {
  const known = new Map<string, ClientDialer>()
  return {
    async dial(address, handlers, options) {
      const chosen = known.get(address)
      if (chosen !== undefined) return chosen.dial(address, handlers, options)
      const attempt = async (dialer: ClientDialer, url: string = address): Promise<Connection> => {
        let needed: ClientDialer | undefined
        const onClose = (reason: string): void => handlers.onClose(reason)
        const onFrame = (frame: Uint8Array): void => {
          needed ??= isTokenRequest(frame) ? bare : withHeader
          // The port's first frame shows whether the port needs the header. Remember the matching
          // dialer for this address, unless this attempt reached an end-user port with the header.
          // Such a port needs no header, but a proxy in front of it might, so the right dialer is
          // still unknown.
          if (dialer === bare || needed === withHeader) known.set(address, needed)
          if (dialer === withHeader || needed === bare) return handlers.onFrame(frame)
          // The port needs the header, but this connection was opened without it. Close the
          // connection, so that no call runs anonymously. The client then dials again with the
          // header.
          onClose('the port needs the token in a header')
          opening.then((connection) => connection.close('signing in with a header')).catch(() => {})
        }
        const opening = dialer.dial(url, { onFrame, onClose }, options)
        return opening
      }
      if (!isPage)
        return attempt(bare).catch((error: unknown) => {
          if (needsRefusal === true && !isQuorateError(error, 'UNAUTHORIZED')) throw error
          return attempt(withHeader)
        })
      // A browser page makes up to three attempts:
      // 1. Without the header, but with `TOKEN_PROBE` in the URL. That parameter tells a listener
      //    not to treat the attempt as a sign-in.
      // 2. With the header.
      // 3. With neither. This reaches an end-user port behind a proxy that refuses both the changed
      //    URL and the header. This attempt comes last, because a listener would pass it to
      //    `authenticate` as a sign-in without credentials.
      return attempt(bare, `${address}${address.includes('?') ? '&' : '?'}${TOKEN_PROBE}`)
        .catch(() => attempt(withHeader))
        .catch(() => attempt(bare))
    },
  }
}

// An application's token that is given as a string may be meant for an end-user port, which asks for it in a message, or
// for the `authenticate` of a composed listener, which reads a header. Only the port can tell which.
import { isQuorateError } from '@quorate/core'
import type { ClientDialer, Connection } from '@quorate/core'
import { TOKEN_PROBE, tokenDialers } from '@quorate/core/internal'
import type { TokenDialers } from '@quorate/core/internal'
import { isTokenRequest } from './token-frames.ts'

/** Lets a dialer offer a token to the listener too, if the dialer can and the token fits a header. */
export function signingIn(dialer: ClientDialer, token: unknown): ClientDialer {
  if (typeof token !== 'string' || !/^[!-~]+$/.test(token.trim())) return dialer
  const variants = tokenDialers().get(dialer)?.(`Bearer ${token.trim()}`)
  return variants === undefined ? dialer : withHeaderFallback(variants)
}

/** Dials without the header first, and with the header if that fails or the port does not ask for a token. */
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
          // Remember the dialer for this address, unless an end-user port was reached with the header: a proxy in front of
          // the port may need that header.
          if (dialer === bare || needed === withHeader) known.set(address, needed)
          if (dialer === withHeader || needed === bare) return handlers.onFrame(frame)
          // Close the connection, so that no call runs anonymously. The client dials again, with the header.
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
      // The attempt with neither probe nor header comes last, because `authenticate` sees it. It is needed for an end-user
      // port behind a proxy that matches the exact URL and also refuses the header.
      return attempt(bare, `${address}${address.includes('?') ? '&' : '?'}${TOKEN_PROBE}`)
        .catch(() => attempt(withHeader))
        .catch(() => attempt(bare))
    },
  }
}

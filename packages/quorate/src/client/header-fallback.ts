// An application's token that is given as a string may be meant for an end-user port, which asks for it in a message, or
// for the `authenticate` of a composed listener, which reads a header. Only the port can tell which.
import { isTokenRequest } from '@quorate/cluster/internal'
import type { ClientDialer, Connection } from '@quorate/core'
import { TOKEN_PROBE } from '@quorate/core/internal'

/**
 * Dials without the header first, and with the header if that fails or the port does not ask for a token.
 *
 * @param isPage - whether `bare` cannot mark its attempt in a header, so that the mark must be in the URL
 */
export function withHeaderFallback(
  bare: ClientDialer,
  withHeader: ClientDialer,
  isPage: boolean,
): ClientDialer {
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
          // A proxy in front of an end-user port may be what needs the header.
          if (dialer === bare || needed === withHeader) known.set(address, needed)
          if (dialer === withHeader || needed === bare) return handlers.onFrame(frame)
          // No call may run anonymously. The client dials again.
          onClose('the port needs the token in a header')
          opening.then((connection) => connection.close('signing in with a header')).catch(() => {})
        }
        const opening = dialer.dial(url, { onFrame, onClose }, options)
        return opening
      }
      if (!isPage) return attempt(bare).catch(() => attempt(withHeader))
      // The unmarked attempt comes last, because `authenticate` sees it. An end-user port needs it behind a proxy that
      // matches the exact URL and also refuses the header.
      return attempt(bare, `${address}${address.includes('?') ? '&' : '?'}${TOKEN_PROBE}`)
        .catch(() => attempt(withHeader))
        .catch(() => attempt(bare))
    },
  }
}

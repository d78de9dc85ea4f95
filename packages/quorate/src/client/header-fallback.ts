// An application's token that is given as a string may be meant for an end-user port, which asks for it in a message, or
// for the `authenticate` of a composed listener, which reads a header. Only the port can tell which.
import { isTokenRequest } from '@quorate/cluster/internal'
import type { ClientDialer, Connection } from '@quorate/core'

/** Dials without the header first, and with the header if that fails or the port does not ask for a token. */
export function withHeaderFallback(bare: ClientDialer, withHeader: ClientDialer): ClientDialer {
  const known = new Map<string, ClientDialer>()
  return {
    async dial(address, handlers, options) {
      const chosen = known.get(address)
      if (chosen !== undefined) return chosen.dial(address, handlers, options)
      const attempt = async (dialer: ClientDialer): Promise<Connection> => {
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
        const opening = dialer.dial(address, { onFrame, onClose }, options)
        return opening
      }
      return attempt(bare).catch(() => attempt(withHeader))
    },
  }
}

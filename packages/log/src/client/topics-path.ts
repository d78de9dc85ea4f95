// Finds topics at the address that other clients take: a host's client port, or a proxy's path to that port.
import type { ClientDialer, Connection } from '@quorate/core'
import { isQuorateError } from '@quorate/core'

/** The reason with which the server for keys closes a connection of another protocol. */
const OTHER_PROTOCOL = 'a malformed frame'

/**
 * Dials `/topics` below each of `addresses` that turns out not to serve topics itself.
 *
 * The exact address comes first, because `serveLog` may listen at any path, and another log may be below that path.
 */
export function withTopicsPath(dialer: ClientDialer, addresses: readonly string[]): ClientDialer {
  const servingKeys = new Set<string>()
  return {
    async dial(address, handlers, options) {
      const below = addresses.includes(address) ? topicsAddress(address) : address
      if (below === address) return dialer.dial(address, handlers, options)
      const dialBelow = (): Promise<Connection> => dialer.dial(below, handlers, options)
      if (servingKeys.has(address)) return dialBelow()

      let hasResponded = false
      const onFrame = (frame: Uint8Array): void => {
        hasResponded = true
        handlers.onFrame(frame)
      }
      const onClose: typeof handlers.onClose = (reason) => {
        // The pool dials again after a failed handshake.
        if (!hasResponded && reason === OTHER_PROTOCOL) servingKeys.add(address)
        handlers.onClose(reason)
      }
      try {
        return await dialer.dial(address, { onFrame, onClose }, options)
      } catch (error) {
        if (!isWrongPath(error)) throw error
        return dialBelow()
      }
    },
  }
}

function topicsAddress(address: string): string {
  return address.replace(/^(wss?:\/\/[^/?]+[^?]*?)(?:\/client|\/topics)?\/?(?=\?|$)/, '$1/topics')
}

/** nginx redirects `/db` to `/db/` with status 301. */
function isWrongPath(error: unknown): boolean {
  const status = isQuorateError(error, 'UNAVAILABLE') && error.details['status']
  return status === 404 || status === 301
}

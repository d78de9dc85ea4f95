// Finds a service at an address such as `wss://example.com/db/`. That path may be the prefix under which a proxy serves a
// host's client port, or the exact path of a program's own listener, and only dialling tells which.
import { isQuorateError } from '@quorate/core'
import type { ClientDialer, Connection } from '@quorate/core'
import { isTurnedAway } from './plain-path.ts'

/** Dials each of `addresses` that has another path than `servicePath` both as it is and with `servicePath` appended. */
export function withProxyPath(
  dialer: ClientDialer,
  addresses: readonly string[],
  servicePath: string,
): ClientDialer {
  const choices = new Map<string, readonly [string, string]>()
  for (const address of addresses) {
    const [, base, query = ''] = /^(wss?:\/\/[^/?]+\/[^?]+?)\/?(\?.*)?$/.exec(address) ?? []
    if (base === undefined || (address === base + query && base.endsWith(servicePath))) continue
    const below = base.replace(/\/client$/, '') + servicePath + query
    // An embedded store serves keys at the prefix itself, so other clients would connect to the wrong service there.
    choices.set(address, servicePath === '/client' ? [address, below] : [below, address])
  }
  if (choices.size === 0) return dialer
  return {
    dial(address, handlers, options) {
      const choice = choices.get(address)
      if (choice === undefined) return dialer.dial(address, handlers, options)
      const dialFirst = (order: readonly [string, string]): Promise<Connection> => {
        // Only the right service responds to the handshake. The next dial begins with its address.
        const onFrame = (frame: Uint8Array): void => {
          choices.set(address, order)
          handlers.onFrame(frame)
        }
        return dialer.dial(order[0], { onFrame, onClose: (why) => handlers.onClose(why) }, options)
      }
      return dialFirst(choice).catch((error: unknown) => {
        if (!mayBeWrongPath(error)) throw error
        return dialFirst([choice[1], choice[0]]).catch((second: unknown) => {
          throw mayBeWrongPath(second) ? error : second
        })
      })
    },
  }
}

/** A browser does not reveal the status 404. */
function mayBeWrongPath(error: unknown): boolean {
  return isQuorateError(error, 'UNAVAILABLE') && !isTurnedAway(error)
}

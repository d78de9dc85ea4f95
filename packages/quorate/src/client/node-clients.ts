// The part of `connect` and `connectStore` that is loaded at their first call: the clients and Node's dialers.
import { TOKEN_PROBE } from '@quorate/core/internal'
import { webSocketDialer } from '@quorate/transport-ws'
import type { DialerOf } from './connect-with.ts'
import { withClientPath } from './plain-path.ts'

export { connectKeysWith, connectWith } from './connect-with.ts'

/** The dialer for custom stores. */
export const dialerOf: DialerOf = (authorization, { tls }, isProbe = false) => {
  if (isProbe) return webSocketDialer({ tls, headers: { [TOKEN_PROBE]: '1' } })
  return webSocketDialer({
    tls,
    headers: authorization === undefined ? undefined : { authorization },
  })
}

/** The dialer for the key-value store. */
export const keysDialerOf: DialerOf = (...given) => withClientPath(dialerOf(...given))

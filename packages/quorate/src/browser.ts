// What `quorate` exports to browsers: enough to import the definition of a custom store and to call it.
import { QuorateError, isQuorateError } from '@quorate/core'
import type { ClientDialer } from '@quorate/core'
import { webSocketDialer } from '@quorate/transport-ws/browser'
import { AUTHORIZATION_PROTOCOL } from './client/addresses.ts'
import type { connectStore as connectInNode } from './client/connect-store.ts'
import { connectWith } from './client/connect-with.ts'

export { defineStore } from '@quorate/cluster'

/** Connects a page to a custom store. */
export const connectStore: typeof connectInNode = async (definition, addresses, options) => {
  if (options?.tls !== undefined)
    throw new QuorateError(
      'INVALID_OPTIONS',
      'connectStore: omit tls, since a browser chooses its own certificates',
    )
  return connectWith(definition, addresses, options ?? {}, dialerOf).catch((cause: unknown) => {
    // A browser does not reveal why a connection was refused.
    if (!isQuorateError(cause, 'UNAVAILABLE')) throw cause
    const message = `${cause.message}; check that the hosts list this page's origin in storeOrigins or --store-origins`
    throw new QuorateError('UNAVAILABLE', message, { cause })
  })
}

function dialerOf(authorization: string | undefined): ClientDialer {
  if (authorization === undefined) return webSocketDialer()
  const hex = authorization.replace(/./g, (character) => character.charCodeAt(0).toString(16))
  // The host echoes the first protocol.
  return webSocketDialer({ protocols: ['quorate', AUTHORIZATION_PROTOCOL + hex] })
}

// What `quorate` exports to browsers: the remote clients, codecs, and enough to import the definition of a custom store.
import { QuorateError, isQuorateError } from '@quorate/core'
import { authorizationProtocols } from '@quorate/core/internal'
import { webSocketDialer } from '@quorate/transport-ws/browser'
import type * as node from './client/connect.ts'
import { connectKeysWith, connectWith } from './client/connect-with.ts'
import type { DialerOf, StoreClientOptions } from './client/connect-with.ts'

export { tracedClient, withTasks } from '@quorate/cluster'
export type { TaskContext, WithTasksOptions } from '@quorate/cluster'
export { ApplicationError, defineStore, storeAdmin, taskTypes } from '@quorate/cluster'
export { QuorateError, isQuorateError } from '@quorate/core'
export { jsonCodec, keyParts, textCodec } from '@quorate/kv'

/** Connects a page to a key-value store. */
export const connect: typeof node.connect = (addresses, options) =>
  connectKeysWith(addresses, options ?? {}, anonymousDialerOf).catch(
    withOriginRemedy('the origins of their client listener'),
  )

/** Connects a page to a custom store. */
export const connectStore: typeof node.connectStore = (
  definition: Parameters<typeof connectWith>[0],
  addresses: string | readonly string[],
  options?: StoreClientOptions,
) =>
  connectWith(definition, addresses, options ?? {}, dialerOf, true).catch(
    withOriginRemedy('storeOrigins or --store-origins, or in the origins of their end-user port'),
  ) as never

const dialerOf: DialerOf = (authorization, { tls }) => {
  if (tls !== undefined)
    throw new QuorateError(
      'INVALID_OPTIONS',
      'omit tls, since a browser chooses its own certificates',
    )
  if (authorization === undefined) return webSocketDialer()
  return webSocketDialer({ protocols: authorizationProtocols(authorization) })
}

const anonymousDialerOf: DialerOf = (authorization, options) => {
  if (authorization === undefined) return dialerOf(undefined, options)
  const message =
    'connect: a page cannot sign in to the key-value store; use the HTTP API, or a custom store'
  throw new QuorateError('INVALID_OPTIONS', message)
}

/** A browser does not reveal why a connection was refused. */
function withOriginRemedy(setting: string): (cause: unknown) => never {
  return (cause) => {
    if (!isQuorateError(cause, 'UNAVAILABLE')) throw cause
    const message = `${cause.message}; check that the hosts list this page's origin in ${setting}; a refused token looks the same`
    throw new QuorateError('UNAVAILABLE', message, { cause })
  }
}

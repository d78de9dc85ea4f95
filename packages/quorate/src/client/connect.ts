// The remote clients in Node: of the key-value store, and of a custom store. Browsers get those in browser.ts.
import type { RemoteStore, StoreDefinition } from '@quorate/cluster'
import type { KvClient } from '@quorate/kv'
import { webSocketDialer } from '@quorate/transport-ws'
import { connectKeysWith, connectWith } from './connect-with.ts'
import type { ConnectStoreOptions, DialerOf } from './connect-with.ts'
import { withClientPath } from './plain-path.ts'

/**
 * Connects to a key-value store from Node or a browser. The client learns of the other hosts, and fails over by itself.
 *
 * @example
 * ```ts
 * const kv = await connect('ws://10.0.0.1:7401')
 * await kv.put('greeting', 'hello')
 * await kv.close()
 * ```
 *
 * @param addresses - the client ports of one or more hosts
 * @throws QuorateError `UNAVAILABLE` if no host responds within `timeoutMs` (default 10 s), `UNAUTHORIZED`, `INVALID_OPTIONS`, `ABORTED`
 */
export function connect(
  addresses: string | readonly string[],
  options: ConnectStoreOptions = {},
): Promise<KvClient> {
  return connectKeysWith(addresses, options, (...given) => withClientPath(dialerOf(...given)))
}

/**
 * Connects to a custom store from Node or a browser. The client learns of the other hosts, and fails over by itself.
 *
 * @typeParam Commands - the commands of the store, by name
 * @typeParam Queries - the queries of the store, by name
 * @param addresses - the client ports of one or more hosts, such as `ws://10.0.0.1:7401`
 * @throws QuorateError `NOT_SUPPORTED` if no given host runs the store, `INVALID_OPTIONS` also if the hosts partition it
 * differently, `UNAUTHORIZED`, `UNAVAILABLE`, `ABORTED`
 */
export function connectStore<Commands, Queries>(
  definition: StoreDefinition<Commands, Queries>,
  addresses: string | readonly string[],
  options: ConnectStoreOptions = {},
): Promise<RemoteStore<Commands, Queries>> {
  return connectWith(definition, addresses, options, dialerOf)
}

const dialerOf: DialerOf = (authorization, { tls }) =>
  webSocketDialer({ tls, headers: authorization === undefined ? undefined : { authorization } })

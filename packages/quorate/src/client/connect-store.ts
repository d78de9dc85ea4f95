// The remote client of a custom store in Node. Browsers get the one in browser.ts.
import type { RemoteStore, StoreDefinition } from '@quorate/cluster'
import { webSocketDialer } from '@quorate/transport-ws'
import { connectWith } from './connect-with.ts'
import type { ConnectStoreOptions } from './connect-with.ts'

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
  return connectWith(definition, addresses, options, (authorization) =>
    webSocketDialer({
      tls: options.tls,
      headers: authorization === undefined ? undefined : { authorization },
    }),
  )
}

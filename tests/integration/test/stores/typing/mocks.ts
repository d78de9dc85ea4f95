// Mocks and wrappers that were written for release 0.6.0, which has no `each` and no required `reshard`. Never run.
import type {
  createCluster,
  HostedStore,
  hostStore,
  PerKeyClientFor,
  PerKeyDefinition,
  RemoteStore,
  StandaloneCluster,
} from '@quorate/cluster'
import { testStore } from '@quorate/cluster/testing'
import type { TestStore, TestStoreOptions } from '@quorate/cluster/testing'
import type { connect as connectKv, createKv, HostedKv, KvClient } from '@quorate/kv'
import { defineStore } from 'quorate'
import type {
  connect,
  connectStore,
  openStore,
  ServingStore,
  Store,
  StoreClient,
  StoreDefinition,
  TaskContext,
} from 'quorate'

declare const client: KvClient, kv: HostedKv, cluster: StandaloneCluster, store: ServingStore
declare function use(...values: unknown[]): void

export const mockConnect: typeof connect = async (addresses, options) => {
  use(addresses.length, options?.token)
  return client
}
export const mockConnectKv: typeof connectKv = async ({ addresses }) => {
  use(addresses.length)
  return client
}
export const mockCreateKv: typeof createKv = async ({ host }) => {
  use(host.id)
  return kv
}
export const mockCreateCluster: typeof createCluster = async ({ members }) => {
  use(members.length)
  return cluster
}
declare const opened: ServingStore & Required<Pick<Store, 'blobs' | 'topics'>>
export const mockOpenStore: typeof openStore = async () => ({
  ...opened,
  blobs: opened.blobs!,
  topics: opened.topics!,
})

export const results: [
  Awaited<ReturnType<typeof connect>>,
  Awaited<ReturnType<typeof connectKv>>,
  Awaited<ReturnType<typeof createKv>>,
  Awaited<ReturnType<typeof createCluster>>,
  Awaited<ReturnType<typeof openStore>>,
] = [client, client, kv, cluster, store]

const likes = defineStore({
  name: 'likes',
  perKey: { count: 0 },
  commands: { add: (post) => ++post.count },
})
const counter = defineStore({
  name: 'counter',
  initial: { count: 0 },
  commands: { add: (state) => ++state.count },
})

declare function wrappedUse<Commands, Queries>(
  definition: PerKeyDefinition<Commands, Queries>,
): PerKeyClientFor<Commands, Queries>
declare function wrappedUse<Commands, Queries>(
  definition: StoreDefinition<Commands, Queries>,
): StoreClient<Commands, Queries>
export const wrappedStore: Store = { ...store, use: wrappedUse }

declare const hosted: HostedStore<unknown, unknown>, remote: RemoteStore<unknown, unknown>
export const mockHostStore: typeof hostStore = () => hosted
export const mockConnectStore: typeof connectStore = async () => remote

declare function start<Definition extends StoreDefinition>(
  definition: Definition,
): TestStore<Definition>
export const mockTestStore: typeof testStore = start
export const testedLikes: ReturnType<typeof testStore<typeof likes>> = start(likes)
export function restart(): void {
  let tested = testStore(counter)
  use(tested)
  tested = start(counter)
  use(tested)
}

declare const stubs: NonNullable<TestStoreOptions<typeof likes>['tasks']>
declare const context: TaskContext & { readonly key: string }
stubs['notify']?.call(context)

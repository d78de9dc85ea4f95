// One host process. It runs `compose.ts`, and serves the parent's calls. Any host reaches any shard.
import {
  removeHost,
  serveStores,
  untilCaughtUp,
  type JoinOptions,
  type StoreCallOptions,
  type StoreKeysOptions,
} from '@quorate/cluster'
import type { CallOptions, QuorateError } from '@quorate/core'
import { webSocketListener } from '@quorate/transport-ws'
import { compose } from './compose.ts'
import type { Link } from './links.ts'
import type { Setup } from './setup.ts'

const PATIENT = { timeoutMs: 90_000 }
let self: Awaited<ReturnType<typeof compose>>
const listener = webSocketListener({ port: 0, path: '/stores' })

const api = {
  // The links
  add: (link: Link, options: StoreCallOptions) => self.links.key(link.name, options).add(link),
  click: (name: string, options: StoreCallOptions) => self.links.key(name, options).click(),
  count: (key: string, options: CallOptions) => self.links.key(key, options).count(),
  keys: (options: StoreKeysOptions) => self.links.keys(options),
  async read(names: string[], options: CallOptions): Promise<Link[]> {
    const links = await Promise.all(names.map((name) => self.links.key(name, options).get()))
    return links.filter((link) => link !== undefined)
  },

  // The cluster
  join: (id: string, options: JoinOptions) => self.cluster.admin.join(id, options),
  remove: (id: string) => removeHost(self.cluster, id, PATIENT),
  setConsensus: (name: string) => self.cluster.admin.setConsensus(name, PATIENT),
  reshard: (shards: number) => self.cluster.admin.reshard(shards, { ...PATIENT, store: 'links' }),
  consensus: async () => (await self.cluster.status()).consensus,
  placement: (options: CallOptions) => self.cluster.admin.placement(options),

  // This host
  async open(setup: Setup): Promise<string> {
    self = await compose(setup)
    const { cluster, links, ops } = self
    ops.failed.then(onFailure, onFailure)
    // The quorate command may only look, because the app keeps its own record of the hosts.
    ops.add(
      await serveStores({
        cluster,
        stores: [links],
        listener,
        allow: () => false,
        allowCluster: ({ isReadOnly }) => isReadOnly,
      }),
    )
    return `ws://127.0.0.1:${self.transport.port}`
  },
  setPeer: async (id: string, address: string) => self.host.setPeer(id, address),
  forgetPeer: async (id: string) => self.host.setPeer(id, undefined),
  untilCaughtUp: () => untilCaughtUp(self.cluster, PATIENT),
  async status() {
    const replicas = self.host.replicas().map((replica) => {
      const { role, algorithm, isJoining = false } = replica.consensus()
      return { group: replica.group, role, algorithm, isJoining }
    })
    return { isJoining: self.cluster.identity.status().state === 'joining', replicas }
  },
  probe: async (path: string) => self.ops.respond(path),
  commandPort: async () => listener.port,
  close: () => self.ops.close(),
}
export type Api = typeof api

/** The parent explains refused data, which an edited partitioner causes. */
function onFailure({ code, message }: QuorateError): void {
  if (code === 'INVALID_OPTIONS') return void process.send!({ callId: 'refused', result: message })
  console.error(`Host ${self.host.id} has failed: ${message}`)
  process.exit(1)
}

// The parent process calls the API over Node's IPC channel.
for (const parentLost of ['disconnect', 'error']) process.on(parentLost, () => process.exit())
process.on('message', ([callId, name, args]: [string, keyof Api, unknown[]]) => {
  const run = async (): Promise<unknown> => Reflect.apply(api[name], api, args)
  run().then(
    (result: unknown) => process.send!({ callId, result }),
    ({ code, message }: Error & { code?: string }) =>
      process.send!({ callId, error: { code, message } }),
  )
})

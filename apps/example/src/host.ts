// One host process. It serves the shards that it owns, and each forwards commands to its leader.
import type { ReadMode } from '@quorate/core'
import { compose, ring, type Setup } from './compose.ts'
import type { Link } from './links.ts'

let self: Awaited<ReturnType<typeof compose>>
const owned = (shard: number) => self.shards.get(shard)!

const api = {
  async open(setup: Setup): Promise<string> {
    self = await compose(setup)
    self.host.on('replicaFailed', ({ error }) => {
      console.error(`Host ${setup.id} has failed: ${error.message}`)
      process.exit(1)
    })
    return `ws://127.0.0.1:${self.transport.port}`
  },
  setPeer: async (id: string, address?: string) => self.host.setPeer(id, address),
  ready: () => self.host.ready({ timeoutMs: 20_000 }),
  async close(): Promise<void> {
    await Promise.all([...self.shards.values()].map((links) => links.close()))
    await self.host.close()
  },
  async status() {
    const replicas = [...self.shards.values()].map(({ replica }) => replica.consensus())
    return { canVote: !self.host.health().pendingGroups, replicas }
  },
  changeConsensus: (shard: number, name: string) => owned(shard).changeConsensus(name),
  add: (link: Link) => owned(ring.shardOf(link.name)).add(link),
  click: (name: string) => owned(ring.shardOf(name)).click(name),
  list: (shard: number, mode: ReadMode) => owned(shard).read(Object.values<Link>, { mode }),
}
export type Api = typeof api

// The parent process calls the API over Node's IPC channel.
for (const parentLost of ['disconnect', 'error']) process.on(parentLost, () => process.exit())
process.on('message', ([callId, name, args]: [string, keyof Api, unknown[]]) => {
  Reflect.apply(api[name], api, args).then(
    (result: unknown) => process.send!({ callId, result }),
    (error: Error) => process.send!({ callId, error: error.message }),
  )
})

// One host process. It serves the shards that it owns, and each forwards commands to its leader.
import type { ReadMode } from '@quorate/core'
import { compose, type Choice, type Setup } from './compose.ts'
import type { Link } from './links.ts'

let self: Awaited<ReturnType<typeof compose>>
const owned = (shard: number) => self.shards.get(shard)!

const api = {
  async open(choice: Choice, setup: Setup): Promise<string> {
    self = await compose(choice, setup)
    self.host.on('replicaFailed', ({ error }) => {
      console.error(`Host ${setup.id} has failed: ${error.message}`)
      process.exit(1)
    })
    return `ws://127.0.0.1:${self.transport.port}`
  },
  setPeer: async (id: string, address?: string) => self.host.setPeer(id, address),
  ready: () => self.host.ready({ timeoutMs: 20_000 }),
  async status() {
    const leaders = [...self.shards].filter(
      ([, { replica }]) => replica.consensus().role === 'leader',
    )
    return { canVote: !self.host.health().pendingGroups, leads: leaders.map(([shard]) => shard) }
  },
  add: (shard: number, link: Link) => owned(shard).add(link),
  click: (shard: number, name: string) => owned(shard).click(name),
  list: (shard: number, mode: ReadMode): Promise<Link[]> =>
    owned(shard).read((links) => Object.values(links), { mode }),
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

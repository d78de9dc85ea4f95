// All choices of the app. Each host process runs this file.
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { hashRing } from '@quorate/ring'
import { createHost, replicate, switchable } from '@quorate/runtime'
import { fsStorage } from '@quorate/storage-fs'
import { memoryStorage } from '@quorate/storage-memory'
import { sqliteStorage } from '@quorate/storage-sqlite'
import { webSockets } from '@quorate/transport-ws'
import { commands, initial } from './links.ts'

export const parts = {
  consensus: {
    raft: (priority: number) => raft({ priority }),
    paxos: (priority: number) => paxos({ priority }),
  },
  storage: {
    fs: (path: string) => fsStorage(path, { segmentBytes: 2 ** 21 }),
    memory: () => memoryStorage(),
    sqlite: (path: string) => sqliteStorage(path),
  },
}

export const ring = hashRing({ members: ['a', 'b', 'c'], shards: 6, replicas: 3 })
export const members = ring.members.map(({ id }) => id)

/** Starts a host, with a replica of each shard that it owns. */
export async function compose({ id, path, secret, ...choice }: Setup) {
  // The algorithm that created the shards stays first, also after a swap.
  const first = parts.consensus[choice.consensus]
  const others = Object.values(parts.consensus).filter((c) => c !== first)
  const storage = parts.storage[choice.storage](path)
  const transport = webSockets({ listen: 0, secret })
  const bootstrapQuorum = 'all' // creates a shard only if all owners are empty
  const host = await createHost({ id, storage, transport, bootstrapQuorum })
  const shards = ring.shardsOf(id).holds.map(async (shard) => {
    const voters = ring.owners(shard)
    const rank = voters[0] === id ? 2 : 1 // prefers the first owner as leader
    const consensus = switchable(first(rank), ...others.map((c) => c(rank)))
    const options = { group: `links-${shard}`, consensus, voters }
    const links = await replicate(host, { ...options, initial, commands })
    return [shard, links] as const
  })
  return { host, transport, shards: new Map(await Promise.all(shards)) }
}

export type Choice = { [P in keyof typeof parts]: keyof (typeof parts)[P] }
export type Setup = Choice & { id: string; path: string; secret: string }

// All choices of the app. Each host process runs this file.
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { hashRing } from '@quorate/ring'
import { createHost, replicate } from '@quorate/runtime'
import { fsStorage } from '@quorate/storage-fs'
import { memoryStorage } from '@quorate/storage-memory'
import { sqliteStorage } from '@quorate/storage-sqlite'
import { webSockets } from '@quorate/transport-ws'
import { commands, initial } from './links.ts'

const smallFiles = { segmentBytes: 2 ** 21 }

export const parts = {
  consensus: {
    raft: (priority: number) => raft({ priority }),
    paxos: (priority: number) => paxos({ priority }),
  },
  storage: {
    fs: (path: string) => fsStorage(path, smallFiles),
    memory: () => memoryStorage(),
    sqlite: (path: string) => sqliteStorage(path),
  },
}

export const ring = hashRing({
  members: ['a', 'b', 'c'],
  shards: 6,
  replicas: 3,
})
export const members = ring.members.map(({ id }) => id)

/** Starts a host, with a replica of each shard that it owns. */
export async function compose(choice: Choice, setup: Setup) {
  const { id, path, secret } = setup
  const consensus = parts.consensus[choice.consensus]
  const storage = parts.storage[choice.storage](path)
  const transport = webSockets({ listen: 0, secret })
  // A shard is created only if all its owners are empty.
  const bootstrapQuorum = 'all'
  const host = await createHost({ id, storage, transport, bootstrapQuorum })
  const shards = ring.shardsOf(id).holds.map(async (shard) => {
    const links = await replicate(host, {
      group: `links-${shard}`,
      // The shard's first owner is its preferred leader.
      consensus: consensus(ring.owners(shard)[0] === id ? 2 : 1),
      voters: ring.owners(shard),
      initial,
      commands,
    })
    return [shard, links] as const
  })
  return { host, transport, shards: new Map(await Promise.all(shards)) }
}

export type Choice = { [P in keyof typeof parts]: keyof (typeof parts)[P] }

export interface Setup {
  id: string
  path: string
  secret: string
}

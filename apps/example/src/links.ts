// The application: the state of one shard, and the commands and queries on it.
// Nothing here depends on the consensus algorithm, the storage or the hosts.
import { defineStore } from '@quorate/cluster'
import { QuorateError, type Key, type Partitioner } from '@quorate/core'

export type Link = { name: string; url: string; clicks: number }
type Shard = { links: Record<string, Link>; writes: number }

const initial: Shard = { links: {}, writes: 0 }

export function linkStore(partitioner: Partitioner) {
  return defineStore({
    name: 'links',
    // The cluster refuses another hash ring, but can miss other splits of a `rangeTable`. Never edit those on existing data.
    partitioner: {
      shards: shardCount(partitioner),
      shardOf: (key: Key) => partitioner.shardOf(key),
    },
    initial,
    commands: {
      /** Returns `false` if the name is taken. */
      add({ links }, link: Link): boolean {
        if (links[link.name]) return false
        links[link.name] = link
        return true
      },
      /** Counts a click and returns the target, if the link exists. */
      click({ links }, name: string): string | undefined {
        const link = links[name]
        if (link) link.clicks++
        return link?.url
      },
      /** The write of the page's writer, which works on a shard without links too. */
      count: (shard): number => ++shard.writes,
    },
    queries: {
      list: ({ links }): Link[] => Object.values(links),
    },
  })
}

/** The shards of a custom store never split, so a `rangeTable` has one shard per initial range. */
export function shardCount(partitioner: Partitioner & { ranges?: readonly unknown[] }): number {
  return partitioner.ranges?.length ?? partitioner.shards
}

/** Validates user input, and makes a link of it. */
export function newLink(name: string, target: string): Link {
  const url = URL.canParse(target) ? new URL(target).href : ''
  if (!/^https?:.{1,2000}$/.test(url))
    throw new QuorateError('INVALID_ARGUMENT', 'the URL must be HTTP(S), up to 2,000 characters')
  if (!/^[\w-]{1,32}$/.test(name))
    throw new QuorateError('INVALID_ARGUMENT', 'the name must be 1 to 32 of A-Z a-z 0-9 _ -')
  return { name, url, clicks: 0 }
}

export const samples: Link[] = Object.entries({
  raft: 'Raft_(algorithm)',
  paxos: 'Paxos_(computer_science)',
  ring: 'Consistent_hashing',
  quorum: 'Quorum_(distributed_computing)',
  shard: 'Shard_(database_architecture)',
  leader: 'Leader_election',
  failover: 'Failover',
  log: 'Write-ahead_logging',
  replica: 'Replication_(computing)',
  cap: 'CAP_theorem',
}).map(([name, article]) => newLink(name, `https://en.wikipedia.org/wiki/${article}`))

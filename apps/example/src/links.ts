// The application: the record of one link, and the commands and queries on it.
// Nothing here depends on the consensus algorithm, the storage, the hosts or the number of shards.
import { defineStore } from '@quorate/cluster'
import { QuorateError, type Key, type Partitioner } from '@quorate/core'

export type Link = { name: string; url: string; clicks: number }

export function linkStore(partitioner: Partitioner & { ranges?: readonly unknown[] }) {
  const { ranges } = partitioner
  return defineStore({
    name: 'links',
    // The shards of a custom store never split, so a `rangeTable` has one shard per initial range.
    // The cluster refuses another hash ring, but can miss other splits. Never edit those on existing data.
    partitioner: ranges
      ? { shards: ranges.length, shardOf: (key: Key) => partitioner.shardOf(key) }
      : partitioner,
    // One record per name, so that a reshard can move each link to its new shard.
    perKey: { url: '', clicks: 0 },
    commands: {
      /** Returns `false` if the name is taken. */
      add(record, { url, clicks }: Link): boolean {
        if (record.url) return false
        Object.assign(record, { url, clicks })
        return true
      },
      /** Counts a click and returns the target, if the link exists. */
      click(record): string | undefined {
        if (record.url) record.clicks++
        return record.url || undefined
      },
      /** The write of the page's writer, on a key that no link can have. */
      count: (record): number => ++record.clicks,
    },
    queries: {
      get({ url, clicks }): Link | undefined {
        return url ? { name: this.key, url, clicks } : undefined
      },
    },
  })
}

export const isName = (name: string): boolean => /^[\w-]{1,32}$/.test(name)

/** Validates user input, and makes a link of it. */
export function newLink(name: string, target: string): Link {
  const url = URL.canParse(target) ? new URL(target).href : ''
  if (!/^https?:.{1,2000}$/.test(url))
    throw new QuorateError('INVALID_ARGUMENT', 'the URL must be HTTP(S), up to 2,000 characters')
  if (!isName(name))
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

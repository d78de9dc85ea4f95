// Routes by the ring: a link's name gives its shard, and any owner of the shard takes the request.
import type { ReadMode } from '@quorate/core'
import { call, running, type HostStatus } from './cluster.ts'
import { ring } from './compose.ts'
import type { Link } from './links.ts'

const shards = Array.from({ length: ring.shards }, (_, shard) => shard)

function ownerOf(shard: number): string {
  const owners = ring.owners(shard)
  return running().find((id) => owners.includes(id)) ?? owners[0]!
}

export async function add(link: Link): Promise<boolean> {
  const shard = ring.shardOf(link.name)
  return call(ownerOf(shard), 'add', shard, link)
}

export async function click(name: string): Promise<string | undefined> {
  const shard = ring.shardOf(name)
  return call(ownerOf(shard), 'click', shard, name)
}

/** Lists all links. A `local` read needs no quorum, and omits shards whose owners are all down. */
export async function list(mode: ReadMode): Promise<Link[]> {
  const lists = shards.map((shard) => {
    const links = call(ownerOf(shard), 'list', shard, mode)
    return mode === 'local' ? links.catch(() => []) : links
  })
  return (await Promise.all(lists)).flat()
}

/** Returns whether the hosts that are up include a majority of the owners of every shard. */
export function hasQuorum(hosts: HostStatus[]): boolean {
  const up = hosts.filter(({ state }) => state === 'up')
  return shards
    .map((shard) => ring.owners(shard))
    .every((owners) => up.filter(({ id }) => owners.includes(id)).length > owners.length / 2)
}

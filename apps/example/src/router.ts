// Routes by the ring: a link's name gives its shard, and any owner of the shard takes the request.
import type { ReadMode } from '@quorate/core'
import { addresses, call, type HostStatus } from './cluster.ts'
import { ring } from './compose.ts'
import type { Link } from './links.ts'

export const shards = Array.from({ length: ring.shards }, (_, shard) => shard)

export function ownerOf(shard: number): string {
  const owners = ring.owners(shard)
  return [...addresses.keys()].find((id) => owners.includes(id)) ?? owners[0]!
}

export const add = (link: Link) => call(ownerOf(ring.shardOf(link.name)), 'add', link)
export const click = (name: string) => call(ownerOf(ring.shardOf(name)), 'click', name)

/** Lists all links. A `local` read needs no quorum, and omits shards whose owners are all down. */
export async function list(mode: ReadMode): Promise<Link[]> {
  const lists = shards.map((shard) => call(ownerOf(shard), 'list', shard, mode))
  const awaited = mode === 'local' ? lists.map((links) => links.catch(() => [])) : lists
  return (await Promise.all(awaited)).flat()
}

/** Returns whether the hosts that are up include a majority of the owners of every shard. */
export function hasQuorum(hosts: HostStatus[]): boolean {
  const isUp = (owner: string) => hosts.some(({ id, state }) => id === owner && state === 'up')
  const groups = shards.map((shard) => ring.owners(shard))
  return groups.every((owners) => owners.filter(isUp).length > owners.length / 2)
}

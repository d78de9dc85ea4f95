// A cluster swaps its storage one host at a time: the operator sets the host's data aside, and the host starts empty
// and copies its replicas from its peers. The directory that was set aside tells a swap from a lost disk, so a start
// that would leave data behind can be refused while that data still exists.
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import type { HostFile } from '../membership/host-table.ts'
import { presentHosts } from '../membership/host-table.ts'
import { idOf, invalid } from './checks.ts'
import type { StartOptions } from './start-options.ts'
import { isUsed } from './storage-pairing.ts'
import { unreplicatedIn } from './unreplicated.ts'
import { PROGRAM_WORDING } from './wording.ts'

/** With fewer replicas, a shard has no quorum while one of its hosts is empty. */
export const ROLLING_REPLICAS_MIN = 3

/** Where a host's old data waits until the swap is complete. No host has a dot in its name. */
export function setAsidePath(data: string, id: string): string {
  return join(data, `${id}.before-swap`)
}

/** The names in `data` to set aside. The address table stays, because it tells the empty host that its cluster exists. */
export function namesToSetAside(data: string, id: string): readonly string[] {
  return [id, `${id}.topics`].filter((name) => existsSync(join(data, name)))
}

/** How many hosts have a replica of each shard. */
export function replicaCount({ plan, hosts }: HostFile): number {
  return Math.min(plan.replicasOverride ?? plan.replicas, presentHosts(hosts).length)
}

/** Whether this start replaces data that was set aside with an empty storage. */
export function isSwapping(options: StartOptions): boolean {
  const { data } = options
  const id = idOf(options)
  return data !== undefined && isUsed(join(setAsidePath(data, id), id)) && !isUsed(join(data, id))
}

/**
 * Refuses a swap that would not get all of the host's data back from its peers. Changes nothing on disk.
 *
 * @throws QuorateError `INVALID_OPTIONS`
 */
export function checkSwap(options: StartOptions, table: HostFile | undefined): void {
  const { data, wording = PROGRAM_WORDING } = options
  if (data === undefined || !isSwapping(options)) return
  const id = idOf(options)
  const old = setAsidePath(data, id)
  const refusal = (why: string): Error => invalid(`host ${id} cannot swap its storage: ${why}`)
  const undo = `move the contents of ${old} back to ${data}`
  // A store with its own partitioner has no address table, and does not get here.
  if (table === undefined)
    throw refusal(
      `without ${id}.hosts.json it could create a new store; put that file back in ${data}`,
    )
  const unreplicated = replicaCount(table) < 2 ? 'its shards' : unreplicatedIn(join(old, id))
  if (unreplicated !== undefined)
    throw refusal(
      `no other host has a replica of ${unreplicated}; ${undo} and start it again, to get the steps for backup and restore`,
    )
  const topics = `${id}.topics`
  if (existsSync(join(data, topics)))
    throw refusal(`${join(data, topics)} belongs to the old storage; move it to ${old} too`)
  const services = [
    ['topics', join(old, topics)],
    ['blobs', join(old, id, 'blobs')],
  ] as const
  for (const [name, directory] of services) {
    if (options[name] || !existsSync(directory)) continue
    throw refusal(
      `its ${name} would not be copied; start it with ${wording.option(name, true)} and a durable storage, or delete ${directory} to give them up`,
    )
  }
}

// Changes the running cluster: the algorithm shard by shard, and the storage host by host.
import { existsSync, promises as fs } from 'node:fs'
import { QuorateError } from '@quorate/core'
import { call, kill, status, stop, untilReady } from './cluster.ts'
import { members, ring, type Choice } from './compose.ts'
import { choice, hostParts, pathOf, save, startHost, usesMemory } from './deployment.ts'
import { fail } from './options.ts'
import { hasQuorum, ownerOf, shards } from './router.ts'

/** Also completes a swap that was interrupted. */
export async function swap(change: Partial<Choice>): Promise<void> {
  const { consensus, storage } = { ...choice, ...change }
  const moving = members.filter((id) => hostParts[id]!.storage !== storage)
  if (moving.length > 0 && ring.owners(0).length < 3)
    throw new QuorateError('CONFLICT', 'a live swap needs three replicas; restart with --storage')
  for (const { id, state } of await Promise.all(members.map(status)))
    if (state !== 'up') throw new QuorateError('CONFLICT', `host ${id} must be up, but is ${state}`)

  Object.assign(choice, change)
  await save()
  for (const shard of shards) await call(ownerOf(shard), 'changeConsensus', shard, consensus)
  for (const id of moving) {
    await stop(id)
    // A rename is atomic, so a crash cannot leave the host with half of its log.
    const [path, old] = [pathOf(id), pathOf(crypto.randomUUID())]
    if (existsSync(path)) await fs.rename(path, old).then(() => fs.rm(old, { recursive: true }))
    hostParts[id]!.storage = storage
    await save().catch(fail)
    // The empty host copies its shards from the others, and must vote before the next host stops.
    await startHost(id).then(untilReady)
  }
}

export async function killHost(id: string): Promise<void> {
  const others = await Promise.all(members.filter((other) => other !== id).map(status))
  if (!usesMemory() || hasQuorum(others)) return kill(id)
  throw new QuorateError('CONFLICT', 'in memory, this loses data unless each shard keeps a quorum')
}

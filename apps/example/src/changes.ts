// The things to try on the running cluster: swap a part, and kill, restart, add or remove a host.
import { existsSync, promises as fs } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import type { ShardMap } from '@quorate/cluster'
import { QuorateError } from '@quorate/core'
import { hostIds, joinHost, pathOf, record, save, startHost } from './deployment.ts'
import { untilAllCaughtUp, usesMemory } from './deployment.ts'
import { fail } from './options.ts'
import { addresses, call, callAny, kill, stop } from './processes.ts'
import type { Choice, StorageName } from './setup.ts'
import { survey, type GroupState, type Survey } from './survey.ts'

const HOSTS_MAX = 8
const WAIT_MS = 90_000

export const refusal = (message: string): Error => new QuorateError('CONFLICT', message)
export const placement = (): Promise<ShardMap> => callAny('placement', { timeoutMs: 20_000 })
const groupsOf = ({ shards, idle, map }: Survey): GroupState[] => [...shards, ...idle, map]
const hasQuorums = (state: Survey): boolean => groupsOf(state).every((group) => group.hasQuorum)

export async function until(goal: string, isReached: () => Promise<boolean>): Promise<void> {
  for (const deadline = Date.now() + WAIT_MS; !(await isReached()); await sleep(200))
    if (Date.now() > deadline) throw new QuorateError('TIMEOUT', `still waiting for ${goal}`)
}

export function requireAllUp(): void {
  const down = hostIds().find((id) => !addresses.has(id))
  if (down) throw refusal(`host ${down} must be up, but is down; restart or remove it`)
}

/** Also completes a swap that was interrupted. */
export async function swap(change: Partial<Choice>): Promise<void> {
  const { consensus, storage } = { ...record.choice, ...change }
  requireAllUp()
  const moving = hostIds().filter((id) => record.hosts[id] !== storage)
  if (moving.length > 0 && (await placement()).replicas! < 3)
    throw refusal('a live swap needs three replicas; restart with --storage')

  Object.assign(record.choice, change)
  await save()
  await swapConsensus(consensus)
  for (const id of moving) await swapStorage(id, storage)
}

/** One call changes every shard. No host restarts, and no data is copied. */
async function swapConsensus(algorithm: string): Promise<void> {
  if ((await callAny('consensus'))?.algorithm !== algorithm)
    await callAny('setConsensus', algorithm)
  await until(`all shards to run ${algorithm}`, async () => {
    const progress = await callAny('consensus')
    return progress?.algorithm === algorithm && progress.pending === 0
  })
}

/** The host restarts empty, and copies its shards from the other hosts. */
async function swapStorage(id: string, storage: StorageName): Promise<void> {
  await untilAllCaughtUp()
  await until(`the other replicas of host ${id}`, () => canLose(id))
  await stop(id)
  await deleteData(id)
  record.hosts[id] = storage
  await save().catch(fail)
  await restartHost(id)
  await call(id, 'untilCaughtUp')
}

/** A rename is atomic, so a crash cannot leave the host with half of its log. */
async function deleteData(id: string): Promise<void> {
  const [path, trash] = [pathOf(id), pathOf(crypto.randomUUID())]
  if (!existsSync(path)) return
  await fs.rename(path, trash)
  await fs.rm(trash, { recursive: true })
}

/** Whether every group keeps a quorum without the host, before and after its current move. */
async function canLose(id: string): Promise<boolean> {
  return groupsOf(await survey(await placement(), id)).every(({ hasQuorum, roles }) => {
    const all = Object.values(roles)
    const voting = all.filter((role) => role === 'leader' || role === 'follower')
    return hasQuorum && voting.length > all.length / 2
  })
}

export async function killHost(id: string): Promise<void> {
  if (usesMemory()) {
    if (hostIds().every((each) => addresses.has(each))) await until('copies', hasNoCopies)
    if (!(await canLose(id)))
      throw refusal('in memory, this loses data unless each shard keeps a quorum; restart a host')
  }
  await kill(id)
}

async function hasNoCopies(): Promise<boolean> {
  const groups = groupsOf(await survey(await placement()))
  return groups.every(({ roles }) => !Object.values(roles).includes('copying'))
}

export async function restartHost(id: string): Promise<void> {
  if (addresses.has(id)) return
  await startHost(id)
  // The cluster stores the address of an added host, which has a new port now.
  // Without a quorum that fails, and the address that `start` has given to each host suffices.
  if (!record.members.includes(id)) await joinHost(id, 5_000).catch(() => {})
}

/** Returns the ID of the new host. The cluster moves replicas to it in the background. */
export async function addHost(): Promise<string> {
  if (hostIds().length >= HOSTS_MAX) throw refusal(`the app runs at most ${HOSTS_MAX} hosts`)
  await placement() // rejects without a quorum, before anything has changed
  const id = 'abcdefghijklmnopqrstuvwxyz'[record.hostsNamed] ?? `h${record.hostsNamed + 1}`
  record.hostsNamed++
  record.hosts[id] = record.choice.storage
  await save()
  await startHost(id)
  await joinHost(id)
  return id
}

/** Moves the host's replicas to other hosts, and then stops it and deletes its data. */
export async function removeHost(id: string): Promise<void> {
  const others = [...addresses.keys()].filter((other) => other !== id)
  const map = await placement()
  if (others.length < map.replicas!)
    throw refusal(`${map.replicas} other hosts must be up; add or restart a host first`)
  if (!hasQuorums(await survey(map))) throw refusal('a shard has no quorum; restart a host first')
  await call(others[0]!, 'remove', id)
  await stop(id)
  delete record.hosts[id]
  await save()
  await deleteData(id)
}

// The things to try on the running cluster: swap a part, and kill, restart, add or remove a host.
import { existsSync, promises as fs } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import type { ShardMap } from '@quorate/cluster'
import { QuorateError } from '@quorate/core'
import { hostIds, joinHost, pathOf, nameHost, record, save, startHost } from './deployment.ts'
import { mayUseMemory, untilAllCaughtUp } from './deployment.ts'
import { fail, oneOf } from './options.ts'
import { addresses, call, callAny, kill, stop } from './processes.ts'
import { queue, type Queue } from './queue.ts'
import type { Choice, StorageName } from './setup.ts'
import { survey, type GroupState, type Survey } from './survey.ts'

const HOSTS_MAX = 8
const WAIT_MS = 90_000

export const refusal = (message: string): Error => new QuorateError('CONFLICT', message)
export const placement = (): Promise<ShardMap> => callAny('placement', { timeoutMs: 20_000 })
const groupsOf = ({ shards, idle, map }: Survey): GroupState[] => [...shards, ...idle, map]
const hasQuorums = (state: Survey): boolean => groupsOf(state).every((group) => group.hasQuorum)

// Kill and Restart do not wait for the running change, so two locks keep them from harming it.
/** Makes one step of checking that a host can be lost, and taking it down. */
const takingDown = queue()
const hostLocks = new Map<string, Queue>()

/** Keeps a restart away from a host that is being started, emptied or removed. */
function withHost<T>(id: string, work: () => Promise<T>): Promise<T> {
  if (!hostLocks.has(id)) hostLocks.set(id, queue())
  return hostLocks.get(id)!(work)
}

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
  await withHost(id, async () => {
    await takeDown(id, stop, requireAllUp)
    await deleteData(id)
    record.hosts[id] = storage
    await save().catch(fail)
    await startAgain(id)
  })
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

/** Ends a host as soon as every group can lose it. Until then, `check` can give up by throwing. */
async function takeDown(id: string, end: typeof kill, check: () => void): Promise<void> {
  let ending: Promise<void> | undefined
  await until(`the other replicas of host ${id}`, () =>
    takingDown(async () => {
      // The host counts as down from this call on, so the lock need not wait for its exit.
      if (await canLose(id)) ending = end(id)
      else check()
      return ending !== undefined
    }),
  )
  await ending
}

/** A host on disk can always be killed. A host in memory may have the only copy of a write. */
export async function killHost(id: string): Promise<void> {
  if (!mayUseMemory()) return kill(id)
  if ((await placement()).replicas! < 3)
    throw refusal('in memory, this loses data unless each shard has three replicas')
  await takeDown(id, kill, () => {
    if (hostIds().every((each) => addresses.has(each))) return // the copies will end soon
    throw refusal(
      'in memory, this loses data unless each shard keeps a quorum, and a host is down; retry once it is up',
    )
  })
}

export function restartHost(id: string): Promise<void> {
  return withHost(id, () => startAgain(oneOf('the host', id, hostIds())))
}

async function startAgain(id: string): Promise<void> {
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
  const id = nameHost()
  await withHost(id, () => save().then(() => startHost(id)))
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
  await withHost(id, async () => {
    await call(others[0]!, 'remove', id)
    await stop(id)
    delete record.hosts[id]
  })
  await save()
  await deleteData(id)
  // Otherwise the hosts would keep dialling the address that `start` has given them.
  await Promise.allSettled(hostIds().map((other) => call(other, 'forgetPeer', id)))
}

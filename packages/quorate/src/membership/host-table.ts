// The addresses of all hosts, as one host knows them: initially from its options, then with the
// hosts that join later. They are stored in a file, since a restart has no other source.
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { Reshard } from '@quorate/cluster'
import { reshardsOf } from '@quorate/cluster/internal'
import { QuorateError, compareIds, isId } from '@quorate/core'
import { CommandEnd } from '../process/exit-codes.ts'
import { isPeerAddress } from '../net/address.ts'
import { isEmptied, replaceFile } from './small-file.ts'

/** Where one host is reached by others. */
export interface HostEntry {
  readonly id: string
  /** Its address for hosts; empty if only its own options have it. */
  readonly peer: string
  /** When it joined or left, in milliseconds since 1970; 0 for a host that was there at the beginning. */
  readonly stamp: number
  /** Whether it has left for good. */
  readonly gone?: boolean | undefined
  /** Whether it has topics on fixed hosts. Valid only in the sender's own entry of an exchanged table. */
  readonly topics?: boolean | undefined
}

/** The data that a host needs to join, besides its own options. */
export interface ClusterPlan {
  readonly cluster: string
  /** The initial algorithm. */
  readonly consensus: string
  /** Every algorithm that the cluster has used, if it was changed after the bootstrap. */
  readonly algorithms?: readonly string[] | undefined
  /** The initial number of hash shards, or `auto` for sorted ranges. */
  readonly shards: number | 'auto'
  /** The reshards of the keys and of custom stores, if there were any. A forced recovery needs them too. */
  readonly reshards?: readonly Reshard[] | undefined
  /** How many replicas each has. */
  readonly replicas: number
  /** The current replication factor, if it was changed after the bootstrap. */
  readonly replicasOverride?: number | undefined
  /** Whether each shard is a range of the slots of Redis Cluster. */
  readonly redisSlots?: true | undefined
  /** The founding hosts, which determine the initial place of each shard. */
  readonly members: readonly string[]
}

/** The expected options of a cluster: any of those that are the same for all hosts. */
export type ExpectedPlan = {
  readonly [
    Name in Exclude<keyof ClusterPlan, 'members' | 'replicasOverride' | 'algorithms' | 'reshards'>
  ]?: ClusterPlan[Name] | undefined
}

/** Every number of shards that the keys have had, or are getting. */
function shardCounts(plan: ClusterPlan): readonly ClusterPlan['shards'][] {
  return [plan.shards, ...reshardsOf(plan, undefined).map(({ to }) => to.shards)]
}

/** The number of shards that the keys have, or will have after a running reshard. */
export function currentShards(plan: ClusterPlan): ClusterPlan['shards'] {
  return shardCounts(plan).at(-1) ?? plan.shards
}

/** The first option in which a cluster is not as expected. */
export function differing(
  expected: ExpectedPlan,
  plan: ClusterPlan,
): keyof ExpectedPlan | undefined {
  const names = ['cluster', 'consensus', 'shards', 'replicas', 'redisSlots'] as const
  const consensus = plan.algorithms?.find((name) => name === expected.consensus)
  const shards = shardCounts(plan).find((count) => count === expected.shards)
  const current = { ...plan, consensus, shards, replicas: plan.replicasOverride }
  return names.find((name) => ![undefined, plan[name], current[name]].includes(expected[name]))
}

/**
 * Checks that a cluster has the expected options.
 *
 * @throws QuorateError `INVALID_OPTIONS`, naming the first option that differs
 */
export function checkExpected(expected: ExpectedPlan, plan: ClusterPlan): void {
  if (expected.redisSlots === true && plan.redisSlots !== true) {
    const message = 'the cluster was created without --redis-slots; omit it with --join'
    throw new QuorateError('INVALID_OPTIONS', message)
  }
  const name = differing(expected, plan)
  if (name === undefined) return
  const actual = name === 'shards' ? currentShards(plan) : plan[name]
  throw new QuorateError(
    'INVALID_OPTIONS',
    `the cluster has --${name} ${actual}, not ${expected[name]}; omit it with --join`,
  )
}

/** The content of the file. */
export interface HostFile {
  readonly plan: ClusterPlan
  /** The port for other hosts, of a host that has joined. */
  readonly peerPort: number
  /** The port for clients, likewise. */
  readonly clientPort: number
  readonly hosts: readonly HostEntry[]
  /** The peers that had topics on fixed hosts at the last contact. */
  readonly topicHosts?: readonly string[] | undefined
  /** Whether the host kept its data in memory. */
  readonly isVolatile?: true | undefined
}

/** The path of a host's table of hosts. */
export function hostFilePath(data: string, id: string): string {
  return join(data, `${id}.hosts.json`)
}

/** The hosts that have not left. */
export function presentHosts(hosts: readonly HostEntry[]): readonly HostEntry[] {
  return hosts.filter((entry) => entry.gone !== true)
}

/** Merges newer entries of `news`; returns the new table and the changes. */
export function mergeHosts(
  known: readonly HostEntry[],
  news: readonly HostEntry[],
): { readonly hosts: readonly HostEntry[]; readonly changed: readonly HostEntry[] } {
  const byId = new Map(known.map((entry) => [entry.id, entry]))
  const changed = news.filter(({ id, stamp }) => {
    const before = byId.get(id)
    return before === undefined || stamp > before.stamp
  })
  for (const entry of changed) byId.set(entry.id, entry)
  return { hosts: [...byId.values()].sort((a, b) => compareIds(a.id, b.id)), changed }
}

/** The known hosts with the addresses that options name; one that has left stays so. */
export function withAddresses(
  known: readonly HostEntry[],
  given: Readonly<Record<string, string>>,
): readonly HostEntry[] {
  const named = Object.entries(given).map(([id, peer]): HostEntry => {
    const before = known.find((entry) => entry.id === id)
    return before?.gone === true ? before : { id, peer, stamp: before?.stamp ?? 0 }
  })
  return [...named, ...known.filter(({ id }) => !Object.hasOwn(given, id))]
}

/** The hosts of a join response, and those that only the stored table has: the responding host may have lost its disk. */
export function withMissingHosts(
  { plan, hosts }: Pick<HostFile, 'plan' | 'hosts'>,
  stored: Pick<HostFile, 'plan' | 'hosts'> | undefined,
): readonly HostEntry[] {
  if (stored?.plan.members.join() !== plan.members.join()) return hosts
  const listed = new Set(hosts.map(({ id }) => id))
  return [...hosts, ...presentHosts(stored.hosts).filter(({ id }) => !listed.has(id))]
}

/** Whether received data is an entry. */
export function isHostEntry(value: unknown): value is HostEntry {
  if (typeof value !== 'object' || value === null) return false
  const { id, peer, stamp, gone } = value as Partial<Record<keyof HostEntry, unknown>>
  return (
    isId(id) &&
    (peer === '' || isPeerAddress(peer)) &&
    Number.isSafeInteger(stamp) &&
    (gone === undefined || typeof gone === 'boolean')
  )
}

/** Whether received data is a plan. */
export function isClusterPlan(value: unknown): value is ClusterPlan {
  if (typeof value !== 'object' || value === null) return false
  const {
    cluster,
    consensus,
    algorithms = [],
    reshards = [],
    shards,
    replicas,
    redisSlots,
    members,
  } = value as Partial<Record<keyof ClusterPlan, unknown>>
  return (
    isId(cluster) &&
    Array.isArray(algorithms) &&
    Array.isArray(reshards) &&
    reshards.every(isReshard) &&
    [consensus, ...(algorithms as unknown[])].every((name) => typeof name === 'string') &&
    (shards === 'auto' || Number.isSafeInteger(shards)) &&
    Number.isSafeInteger(replicas) &&
    (redisSlots === undefined || redisSlots === true) &&
    Array.isArray(members) &&
    members.every(isId)
  )
}

function isReshard(value: unknown): boolean {
  const { id, from, to, steps, floors } = (value ?? {}) as Partial<Reshard>
  const numbers = [id, steps, from?.first, from?.shards, to?.first, to?.shards]
  return Array.isArray(floors) && numbers.every(Number.isSafeInteger)
}

/** Reads a host's file; `undefined` where there is none. */
export async function readHostFile(path: string): Promise<HostFile | undefined> {
  let text: string
  try {
    text = await readFile(path, 'utf8')
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined
    throw error
  }
  if (isEmptied(text)) return undefined
  try {
    const { plan, peerPort, clientPort, hosts, isVolatile, topicHosts } = JSON.parse(
      text,
    ) as Partial<HostFile>
    const ports = [peerPort, clientPort].every(Number.isSafeInteger)
    if (ports && isClusterPlan(plan) && Array.isArray(hosts) && hosts.every(isHostEntry)) {
      return {
        plan,
        peerPort: Number(peerPort),
        clientPort: Number(clientPort),
        hosts,
        ...(isVolatile && { isVolatile }),
        ...(Array.isArray(topicHosts) && { topicHosts }),
      }
    }
  } catch {
    // Reported below, as for JSON of another form.
  }
  throw new CommandEnd(
    'config',
    `${path} is damaged: remove it; the host gets its content from the other hosts`,
  )
}

/** Writes a host's file, all of it or nothing. */
export async function writeHostFile(path: string, file: HostFile): Promise<void> {
  await replaceFile(path, `${JSON.stringify(file, null, 2)}\n`)
}

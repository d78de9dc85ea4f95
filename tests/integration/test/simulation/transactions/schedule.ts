// A short schedule for transactions, decided by its seed: a small store, its faults, and the operator's commands.
import { createRandom } from '@quorate/core'
import type { Random } from '@quorate/core'
import type { Consistency, KvClient } from '@quorate/kv'
import type { Fault } from '@quorate/sim'
import { COORDINATOR_STEPS } from '@quorate/test-support/kv/coordinator-steps'
import type { CoordinatorStep } from '@quorate/test-support/kv/coordinator-steps'
import type { AlgorithmName } from '../store/plan.ts'
import {
  drawAlgorithm,
  drawDisk,
  drawFault,
  drawNetwork,
  drawShardCounts,
  otherName,
  pick,
  switchableTo,
} from '../store/plan.ts'
import { drawDatabases } from '../store/simulated-database.ts'
import type { SimKvOptions } from '../store/store.ts'

/** How long calls and faults begin. Frozen callers, recovery and moves continue afterwards. */
export const DURATION_MS = Number(process.env.TXN_DURATION_MS ?? 1_600)
/** Each divides the keys of a workload. */
const SPLITS = ['txn/bank/3', 'txn/list/0/3', 'txn/room/3']
const LATER_SPLITS = ['txn/bank/2', 'txn/list/0/1', 'txn/list/0/5', 'txn/room/2']

export interface Schedule {
  readonly store: SimKvOptions
  readonly faults: readonly Fault[]
  readonly commands: readonly { readonly atMs: number; run(client: KvClient): Promise<unknown> }[]
  readonly backupAtMs: number
  /** When an earlier backup of other keys is restored, if at all. */
  readonly restoreAtMs?: number
  readonly isWatched: boolean
  /** The consistency of plain reads; absent: every linearizable level. */
  readonly levels?: readonly Consistency[]
  /** The first coordinating host to reach `step` after `fromMs` stops there, and crashes `delayMs` later. */
  readonly kill: {
    readonly step: CoordinatorStep
    readonly fromMs: number
    readonly delayMs: number
  }
}

export function drawSchedule(name: AlgorithmName, seed: number): Schedule {
  const random = createRandom(seed).fork('transactions')
  const isRanged = seed % 2 === 0
  const members = ['h1', 'h2', 'h3']
  const spares = random.below(3) === 0 ? ['h4'] : []
  const hosts = [...members, ...spares]
  const kinds = [
    'crash',
    pick(random, ['partition', 'partition', 'pause', 'clog'] as const),
    pick(random, ['jump', 'drift', 'slow-disk', 'snapshot'] as const),
  ] as const
  const commands = [
    ...spares.map(
      (host) =>
        ({ admin }: KvClient) =>
          admin.join(host),
    ),
    ...(isRanged ? rangeCommands(random) : []),
  ]
  return {
    store: {
      seed,
      algorithm: drawAlgorithm(name, random, pick(random, [0, 300, 300]), 1.5),
      members,
      spares,
      mapHosts: members,
      shards: isRanged ? SPLITS.length + 1 : 3,
      replicas: 3,
      ranges: isRanged ? { splits: SPLITS, tagsStay: false, automatic: false } : undefined,
      snapshots: { everyEntries: 10 + random.below(60), keepEntries: random.below(5) },
      databases: seed % 3 === 0 ? drawDatabases(seed, hosts) : undefined,
      intervalMs: commands.length > 0 ? 250 : 1_000,
      replaceAfterMs: 60_000,
      lagEntriesMax: 64,
      balanceLeaders: true,
      network: drawNetwork(random.fork('network')),
      disk: drawDisk(random),
    },
    faults: kinds.map((kind) => drawFault(random, kind, members, DURATION_MS)),
    commands: commands.map((run) => ({ atMs: random.below(DURATION_MS / 2), run })),
    backupAtMs: random.below(DURATION_MS),
    isWatched: random.below(4) === 0,
    kill: {
      step: pick(random, COORDINATOR_STEPS),
      fromMs: random.below(DURATION_MS / 2),
      delayMs: random.below(20),
    },
  }
}

/**
 * The schedule of a seed, in four of five with signals that a host is gone (ADR 110): true ones after each crash, and false ones
 * about a host that keeps running. Most of these have no `lease` reads, after which followers would ignore the signals.
 */
export function drawSignalled(name: AlgorithmName, seed: number): Schedule {
  const plain = drawSchedule(name, seed)
  if (seed % 5 === 0) return plain
  const random = createRandom(seed).fork('signals')
  const { members } = plain.store
  const refusals = [false, random.below(2) === 0].map((isTrue): Fault => ({
    atMs: 200 + random.below(DURATION_MS - 200),
    kind: 'refuse',
    host: pick(random, members),
    peers: random.below(4) > 0 ? members : [pick(random, members)],
    isTrue,
    forMs: 20 + random.below(800),
  }))
  return {
    ...plain,
    store: { ...plain.store, reportsGonePeers: true },
    faults: [...plain.faults, ...refusals],
    ...(seed % 5 < 4 && { levels: ['linearizable', 'follower'] }),
  }
}

/**
 * The schedule of an odd seed, which has hash shards, with a restore and reshards. Each reshard is ordered twice, since it may
 * be refused. In one of three, the cluster also changes its algorithm.
 */
export function drawResharded(name: AlgorithmName, seed: number): Schedule {
  const plain = drawSchedule(name, 2 * seed + 1)
  const random = createRandom(seed).fork('reshards')
  const reshards = drawShardCounts(random).flatMap((shards) => {
    const atMs = random.below(DURATION_MS / 2)
    const run = async ({ admin }: KvClient): Promise<void> => admin.reshard(shards)
    return [atMs, atMs + DURATION_MS / 2].map((whenMs) => ({ atMs: whenMs, run }))
  })
  const commands = [...plain.commands, ...reshards]
  let { algorithm } = plain.store
  if (seed % 3 === 2) {
    algorithm = switchableTo(algorithm, drawAlgorithm(otherName(name), random, 0, 1.5))
    const run = async ({ admin }: KvClient): Promise<void> => admin.setConsensus(otherName(name))
    commands.push({ atMs: random.below(DURATION_MS / 2), run })
  }
  const store = { ...plain.store, algorithm, intervalMs: 100 }
  return { ...plain, store, commands, restoreAtMs: random.below(DURATION_MS), isWatched: true }
}

function rangeCommands(random: Random): ((client: KvClient) => Promise<unknown>)[] {
  const split = pick(random, LATER_SPLITS)
  const merge = pick(random, ['txn/bank/0', 'txn/list/0/0', 'txn/room/0'])
  return [({ admin }) => admin.split(split), ({ admin }) => admin.merge(merge)]
}

// The faults of a run, as plain data: a plan can be printed, replayed, and reduced to the necessary
// faults.
import type { GroupId, NodeId, Random } from '@quorate/core'
import { createRandom } from '@quorate/core'
import type { RotMode } from '../fs/rot.ts'

/** A host by name, or `'leader'`: the leader of the first group at that time. */
export type FaultTarget = NodeId

/**
 * Shape of a network partition.
 *
 * - `halves`: two sides.
 * - `isolate`: one host alone.
 * - `bridge`: two sides with one host between them.
 * - `one-way`: frames from one host are lost.
 * - `ring`: each host reaches only its neighbours.
 */
export type PartitionMode = 'halves' | 'isolate' | 'bridge' | 'one-way' | 'ring'

/**
 * One fault, or one administrative command.
 *
 * A fault begins at `atMs`, in simulated milliseconds. Its `kind` is one of these:
 *
 * - `partition`: the network forms halves, a bridge or a ring, or isolates a host.
 * - `clog`, `narrow`, `reset`: a link stalls in one direction, loses bandwidth, or drops its
 *   connection.
 * - `crash`, `blackout`: one host or all hosts crash. Any prefix of the pending writes may survive.
 * - `pause`, `suspend`: a process freezes. `suspend` also stops its monotonic clock.
 * - `drift`, `jump`: a clock changes its rate or its date.
 * - `slow-disk`, `full-disk`, `failed-sync`: writes take up to 5 s, are refused, or fail until a
 *   restart.
 * - `transfer`, `membership`, `snapshot`: an administrative command arrives at a bad time.
 * - `rot` (opt-in): entries are corrupted on fewer hosts than any quorum.
 * - `wipe` (opt-in): a host loses its disk.
 * - `refuse` (opt-in): connections between a host and `peers` close, and new ones are refused. The
 *   host's process has ended if `isTrue`, and lives behind a failed proxy otherwise. In a run with
 *   this kind, the network reports every crashed host as gone, which enables fast failover.
 * - `swap` (opt-in): the group changes to the next algorithm of its `switchable`.
 * - `second-process` (opt-in): another process opens a running host's `storage`.
 */
export type Fault = { readonly atMs: number } & (
  | {
      readonly kind: 'crash'
      readonly host: FaultTarget
      readonly power: boolean
      readonly downMs: number
    }
  | {
      readonly kind: 'partition'
      readonly mode: PartitionMode
      readonly host: FaultTarget
      readonly order: readonly NodeId[]
      readonly forMs: number
    }
  | { readonly kind: 'clog'; readonly from: NodeId; readonly to: NodeId; readonly forMs: number }
  | {
      readonly kind: 'narrow'
      readonly from: NodeId
      readonly to: NodeId
      readonly bytesPerSecond: number
      readonly forMs: number
    }
  | { readonly kind: 'reset'; readonly from: NodeId; readonly to: NodeId }
  | {
      readonly kind: 'refuse'
      readonly host: FaultTarget
      readonly peers: readonly NodeId[]
      readonly isTrue: boolean
      readonly forMs: number
    }
  | { readonly kind: 'blackout'; readonly downMs: readonly number[] }
  | { readonly kind: 'pause'; readonly host: FaultTarget; readonly forMs: number }
  | { readonly kind: 'suspend'; readonly host: FaultTarget; readonly forMs: number }
  | { readonly kind: 'drift'; readonly host: NodeId; readonly rate: number }
  | { readonly kind: 'jump'; readonly host: NodeId; readonly byMs: number }
  | {
      readonly kind: 'slow-disk'
      readonly host: FaultTarget
      readonly factor: number
      readonly forMs: number
    }
  | { readonly kind: 'full-disk'; readonly host: FaultTarget; readonly forMs: number }
  | { readonly kind: 'failed-sync'; readonly host: FaultTarget }
  | {
      readonly kind: 'rot'
      readonly host: NodeId
      readonly group: GroupId
      readonly entries: number
      readonly how: RotMode
    }
  | { readonly kind: 'swap'; readonly group: GroupId }
  | { readonly kind: 'wipe'; readonly host: NodeId }
  | { readonly kind: 'second-process'; readonly host: FaultTarget }
  | { readonly kind: 'transfer'; readonly group: GroupId; readonly to: NodeId | undefined }
  | {
      readonly kind: 'membership'
      readonly group: GroupId
      readonly voters: readonly NodeId[]
      readonly learners: readonly NodeId[]
      readonly witnesses?: readonly NodeId[]
    }
  | { readonly kind: 'snapshot'; readonly group: GroupId; readonly host: FaultTarget }
)

/** The name of a kind of fault. */
export type FaultKind = Fault['kind']

/** All fault kinds that a cluster must tolerate. */
export const faultKinds: readonly FaultKind[] = Object.freeze([
  'crash',
  'partition',
  'clog',
  'narrow',
  'reset',
  'blackout',
  'pause',
  'suspend',
  'drift',
  'jump',
  'slow-disk',
  'full-disk',
  'failed-sync',
  'rot',
  'second-process',
  'transfer',
  'membership',
  'snapshot',
])

/** A change to a run's fault schedule from a given time on. */
export interface Variation {
  /** Start time, in simulated milliseconds. */
  readonly atMs: number
  /** The host that most of the first faults hit. */
  readonly host: NodeId
  /** Seed of the new faults. */
  readonly seed: number
}

/** What a plan is drawn for. */
export interface PlanContext {
  /** All hosts, spares included. */
  readonly hosts: readonly NodeId[]
  readonly groups: readonly GroupId[]
  /** How long faults may begin. */
  readonly durationMs: number
  /** The mean time between two faults of one kind. */
  readonly meanMs: number
  /** The hosts whose disks may lose data: fewer than any quorum. */
  readonly rotting: readonly NodeId[]
  /** How many voters a membership has at least. */
  readonly votersMin: number
  /** Whether a membership may have witnesses. */
  readonly witnesses: boolean
  /** By how much a clock's rate may differ from 1. */
  readonly driftMax: number
}

/** Draws a plan: for each kind its own source, so that leaving one out changes no other. */
export function drawPlan(
  random: Random,
  kinds: readonly FaultKind[],
  context: PlanContext,
): readonly Fault[] {
  const faults: Fault[] = []
  for (const kind of kinds) {
    const own = random.fork(kind)
    const rate = context.meanMs * (0.5 + own.fraction())
    let atMs = own.fraction() * rate
    while (atMs < context.durationMs) {
      const fault = drawFault(own, kind, atMs, context)
      if (fault !== undefined) faults.push(fault)
      atMs += rate * (0.2 + 1.6 * own.fraction())
    }
  }
  return faults.sort((a, b) => a.atMs - b.atMs)
}

/** A plan that goes on with up to three faults in quick succession, and then with newly drawn ones. */
export function varyPlan(
  plan: readonly Fault[],
  { atMs, host, seed }: Variation,
  kinds: readonly FaultKind[],
  context: PlanContext,
): readonly Fault[] {
  const random = createRandom(seed)
  const faults = [
    ...plan.filter((fault) => fault.atMs < atMs),
    ...drawPlan(random.fork('rest'), kinds, context).filter((fault) => fault.atMs >= atMs),
  ]
  let nextMs = atMs
  for (let left = kinds.length === 0 ? 0 : 1 + random.below(3); left > 0; left--) {
    // From within a write to the disk to within an election.
    nextMs += random.below(4 ** random.below(6))
    const aim = random.fraction() < 0.7 ? host : undefined
    const fault = drawFault(random, pick(random, kinds), nextMs, context, aim)
    if (fault !== undefined && nextMs < context.durationMs) faults.push(fault)
  }
  return faults.sort((a, b) => a.atMs - b.atMs)
}

function drawFault(
  random: Random,
  kind: FaultKind,
  at: number,
  context: PlanContext,
  aim?: NodeId,
): Fault | undefined {
  const { hosts, groups, rotting } = context
  const atMs = Math.floor(at)
  const host = aim ?? pick(random, hosts)
  const target: FaultTarget = aim ?? (random.fraction() < 0.4 ? 'leader' : host)
  const group = pick(random, groups)
  const span = (min: number, max: number): number => min + random.below(max - min + 1)
  switch (kind) {
    case 'crash':
      return { atMs, kind, host: target, power: random.fraction() < 0.5, downMs: span(20, 4_000) }
    case 'partition': {
      const modes: readonly PartitionMode[] = ['halves', 'isolate', 'bridge', 'one-way', 'ring']
      const order = shuffled(random, hosts)
      return { atMs, kind, mode: pick(random, modes), host: target, order, forMs: span(200, 6_000) }
    }
    case 'clog':
      return { atMs, kind, from: host, to: pick(random, hosts), forMs: span(50, 3_000) }
    case 'narrow': {
      const bytesPerSecond = 1_000 * 2 ** random.below(8)
      return {
        atMs,
        kind,
        from: host,
        to: pick(random, hosts),
        bytesPerSecond,
        forMs: span(200, 6_000),
      }
    }
    case 'reset':
      return { atMs, kind, from: host, to: pick(random, hosts) }
    case 'refuse': {
      const isTrue = random.fraction() < 0.3
      const peers = random.fraction() < 0.6 ? hosts : hosts.filter(() => random.fraction() < 0.5)
      const refusing = aim ?? (random.fraction() < 0.8 ? 'leader' : host)
      return { atMs, kind, host: refusing, peers, isTrue, forMs: span(20, 3_000) }
    }
    case 'blackout':
      return { atMs, kind, downMs: hosts.map(() => span(20, 2_000)) }
    case 'pause':
    case 'suspend': {
      const length = random.fraction()
      const drawn =
        length < 0.02 ? span(8_000, 60_000) : length < 0.2 ? span(1_000, 8_000) : span(10, 1_000)
      // A pause may last longer than the faults, but has to leave time to recover.
      const forMs = Math.min(drawn, Math.floor(context.durationMs) - atMs + 8_000)
      return { atMs, kind, host: target, forMs }
    }
    case 'drift':
      return { atMs, kind, host, rate: 1 + (2 * random.fraction() - 1) * context.driftMax }
    case 'jump':
      return { atMs, kind, host, byMs: span(0, 7_200_000) - 3_600_000 }
    case 'slow-disk':
      return { atMs, kind, host: target, factor: span(5, 200), forMs: span(200, 4_000) }
    case 'full-disk':
      return { atMs, kind, host: target, forMs: span(200, 5_000) }
    case 'failed-sync':
    case 'second-process':
      return { atMs, kind, host: target }
    case 'rot':
      return rotting.length === 0
        ? undefined
        : {
            atMs,
            kind,
            host: pick(random, rotting),
            group,
            entries: span(1, 8),
            how: pick<RotMode>(random, ['bits', 'lost-write', 'misdirected']),
          }
    case 'wipe':
      return { atMs, kind, host }
    case 'swap':
      return { atMs, kind, group }
    case 'transfer':
      return { atMs, kind, group, to: random.fraction() < 0.5 ? host : undefined }
    case 'membership': {
      const order = shuffled(random, hosts)
      const count = span(Math.min(context.votersMin, hosts.length), hosts.length)
      const rest = order.slice(count)
      const learners = rest.slice(0, random.below(rest.length + 1))
      const voters = order.slice(0, count)
      if (!context.witnesses) return { atMs, kind, group, voters, learners }
      // Every majority has a voter that keeps state.
      const witnesses = voters.slice(0, span(0, Math.floor((count - 1) / 2)))
      return { atMs, kind, group, voters, learners, witnesses }
    }
    case 'snapshot':
      return { atMs, kind, group, host: target }
    default:
      return undefined
  }
}

/** One of several, all alike. */
export function pick<T>(random: Random, from: readonly T[]): T {
  return from[random.below(from.length)] as T
}

/** All of them in another order. */
function shuffled<T>(random: Random, from: readonly T[]): readonly T[] {
  const order = [...from]
  for (let at = order.length - 1; at > 0; at--) {
    const other = random.below(at + 1)
    const swap = order[at] as T
    order[at] = order[other] as T
    order[other] = swap
  }
  return order
}

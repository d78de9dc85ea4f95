// The options of a simulation. The seed determines those that are not given: the size of the
// cluster, the kinds of faults, and their strength.
import type {
  ConsensusFactory,
  DurableStateMachine,
  GroupId,
  Limits,
  NodeId,
  Random,
  ReadMode,
  StateMachine,
} from '@quorate/core'
import { createRandom } from '@quorate/core'
import type { Promises } from '../model/history.ts'
import type { DiskFaults } from './disk.ts'
import type { Distances, Line } from './distances.ts'
import { drawLines } from './distances.ts'
import type { Fault, FaultKind, PlanContext, Variation } from './faults.ts'
import { drawPlan, faultKinds, varyPlan } from './faults.ts'
import type { MachineFiles } from './machine-files.ts'
import type { StorageFactory } from './machine-storage.ts'
import type { NetworkFaults } from './network.ts'
import type { OperationRecord } from './oracle.ts'

/** What clients do. */
export interface Operation {
  /** A command is replicated and applied; a query is answered from the state after a read barrier. */
  readonly kind: 'command' | 'query'
  /** What the state machine is given. */
  readonly bytes: Uint8Array
}

/** Makes the operations of clients. */
export interface Workload {
  /** The next operation of a client, from its own randomness. */
  next(random: Random, client: number, count: number): Operation
}

/** What a simulation is run with. Everything that is not given is drawn from the seed. */
export interface SimulateOptions {
  /** The algorithm, or what draws its settings for a run. */
  readonly consensus: ConsensusFactory | ((random: Random) => ConsensusFactory)
  /** Makes the state machine of one replica: a new one at each start, and one as the reference. */
  readonly stateMachine: () => StateMachine
  /**
   * Opens the state machine of one replica from the files of its host, at each start. `stateMachine` is then only the
   * reference in memory, whose results it must give, and `canonicalSnapshots` has no effect. Default: none.
   */
  readonly durableStateMachine?:
    | ((files: MachineFiles, group: GroupId) => Promise<DurableStateMachine>)
    | undefined
  /**
   * Whether reads of the simulator's own log, and `apply` and `restore` of `stateMachine`, take as long as a sync of
   * their host's disk. Default `false`.
   */
  readonly lateResults?: boolean | undefined
  /** What the clients do. */
  readonly workload: Workload
  /** Decides everything: an integer from 0 to 2^32 − 1. */
  readonly seed: number
  /** What the algorithm promises. Default: everything. */
  readonly promises?: Promises | undefined
  /** How many hosts are members at the start. Default 1 to 7, mostly 3 or 5. */
  readonly members?: number | undefined
  /** How many hosts there are besides. Default 0 to 2. */
  readonly spares?: number | undefined
  /** How many groups. Default 1 or 2. */
  readonly groups?: number | undefined
  /** How many clients. Default 1 to 8. */
  readonly clients?: number | undefined
  /** How long faults continue, in simulated milliseconds. Default 20,000. */
  readonly durationMs?: number | undefined
  /** How long the group has to recover afterwards, in simulated milliseconds. Default 60,000. */
  readonly recoveryMs?: number | undefined
  /** Which kinds of fault there may be; each is in a run or not. Default: all but `rot`, `wipe`, `second-process`. */
  readonly faults?: readonly FaultKind[] | undefined
  /** Whether every allowed kind of fault is in the run, and the network at its worst. Default false. */
  readonly everything?: boolean | undefined
  /** The faults themselves, instead of drawing them. */
  readonly plan?: readonly Fault[] | undefined
  /** Changes of the drawn faults, in order, as the report of a guided sweep names them. Default none. */
  readonly variations?: readonly Variation[] | undefined
  /** Whether membership changes make some voters witnesses. Default false. */
  readonly witnesses?: boolean | undefined
  /**
   * Whether a host may stay down while the groups recover, if a majority of voters remains. Turn it off for quorums that
   * need more. Default true.
   */
  readonly permanentFailure?: boolean | undefined
  /** Whether the network itself loses, doubles and delays frames. Default: drawn. */
  readonly network?: Partial<NetworkFaults> | undefined
  /**
   * Puts the hosts into regions, between which delay and bandwidth are drawn within these bounds and stay during the
   * recovery. The round trip has to be one that the algorithm's timeouts allow. Default: all hosts are close.
   */
  readonly distances?: Distances | undefined
  /**
   * Whether each group has to recover while it gets up to 20 writes a second: 30 succeed in a row, and every running
   * member catches up and answers a read. Default `false`: members catch up after the clients have stopped.
   */
  readonly steadyWrites?: boolean | undefined
  /** Which barriers reads use. Default `quorum`; a `lease` read must be within the drift allowed. */
  readonly reads?: readonly ReadMode[] | undefined
  /** By how much the rate of a clock may be off. Default 0.1. */
  readonly driftMax?: number | undefined
  /**
   * Makes the storage of each start of a host, on simulated files: a real one under the faults of a disk.
   * With `rot` it is sectors of its files that rot. It has to refuse to start then (`STORAGE_CORRUPT`),
   * and its disk is replaced; or to call entries faulty; or to go back to an older snapshot and the log
   * that follows it. Default: a log of the simulator's own.
   */
  readonly storage?: StorageFactory | undefined
  /** Limits to replace. Default: some seeds have some very small ones. */
  readonly limits?: Partial<Limits> | undefined
  /** Whether equal states have equal snapshots, byte for byte, so that replicas can be compared by them. Default false. */
  readonly canonicalSnapshots?: boolean | undefined
  /**
   * Whether faults may exceed what can be survived: then only safety is checked, not progress.
   * Default false.
   */
  readonly beyondModel?: boolean | undefined
  /** Whether to keep every message and event for a diagram. Default false. */
  readonly record?: boolean | undefined
  /**
   * Checks the clients' history, in addition to the built-in oracle; returns a description of the
   * fault.
   */
  readonly judge?:
    | ((history: readonly OperationRecord[]) => string | undefined | Promise<string | undefined>)
    | undefined
}

/** Everything about one run, decided. */
export interface RunSetup {
  /** The algorithm that all groups run. */
  readonly consensus: ConsensusFactory
  /** The members at the start. */
  readonly members: readonly NodeId[]
  /** The ids of all hosts of the run. */
  readonly hosts: readonly NodeId[]
  /** The ids of all groups of the run. */
  readonly groups: readonly string[]
  /** How many clients. */
  readonly clients: number
  /** The mean pause of a client between operations, in milliseconds. */
  readonly thinkMs: number
  /** How long faults continue. */
  readonly durationMs: number
  /** The faults of the network during this time. */
  readonly network: NetworkFaults
  /** The lines between hosts of different regions, if there are `distances`. */
  readonly lines?: readonly Line[]
  /** The faults of the disks during this time. */
  readonly disk: DiskFaults
  /** After how many entries replicas take snapshots. */
  readonly snapshotEvery: number
  /** How many entries stay behind a snapshot. */
  readonly snapshotKeep: number
  /** Limits of the hosts that are not the default ones. */
  readonly limits: Partial<Limits>
  /** The faults that the run will have, in order of time. */
  readonly plan: readonly Fault[]
  /** The variations that led to the plan, if there are any. */
  readonly variations?: readonly Variation[]
  /** Which read barriers there are. */
  readonly reads: readonly ReadMode[]
}

/** The default of `driftMax`. */
export const DRIFT_MAX = 0.1

/** A network without faults. */
export const calmNetwork: NetworkFaults = Object.freeze({
  loss: 0,
  duplication: 0,
  delayMinMs: 0.2,
  delayMeanMs: 0.5,
  tail: 0,
  reorder: false,
})

/** A disk without faults. */
export const calmDisk: DiskFaults = Object.freeze({ writeMinMs: 0.1, writeMeanMs: 0.5, stall: 0 })

/** Decides a run. Each decision has its own source, so that giving one changes no other. */
export function drawSetup(options: SimulateOptions): RunSetup {
  const root = createRandom(options.seed)
  const source = (what: string): Random => root.fork(`setup/${what}`)
  const { durationMs = 20_000, everything = false, beyondModel = false } = options
  const size = source('size').fraction()
  const count =
    options.members ??
    (everything
      ? 5
      : size < 0.08
        ? 1
        : size < 0.14
          ? 2
          : size < 0.55
            ? 3
            : size < 0.6
              ? 4
              : size < 0.95
                ? 5
                : 7)
  const spares = options.spares ?? source('spares').below(3)
  const hosts = Array.from({ length: count + spares }, (_, at) => `h${at + 1}`)
  const groups = Array.from(
    { length: options.groups ?? 1 + source('groups').below(2) },
    (_, at) => `g${at + 1}`,
  )
  const kinds = chooseKinds(options, source('kinds'))
  const snapshots = source('snapshots')
  const { variations = [], distances } = options
  const context: PlanContext = {
    hosts,
    groups,
    durationMs,
    meanMs: everything ? 4_000 : 1_500 + source('rate').below(8_000),
    rotting: beyondModel ? hosts : rottingHosts(source('rotting'), hosts.slice(0, count), kinds),
    votersMin: Math.min(3, count),
    witnesses: options.witnesses === true,
    driftMax: options.driftMax ?? DRIFT_MAX,
  }
  const planned =
    options.plan ??
    variations.reduce(
      (plan, variation) => varyPlan(plan, variation, kinds, context),
      drawPlan(root.fork('plan'), kinds, context),
    )
  return {
    consensus:
      typeof options.consensus === 'function'
        ? options.consensus(root.fork('consensus'))
        : options.consensus,
    members: hosts.slice(0, count),
    hosts,
    groups,
    clients: options.clients ?? 1 + source('clients').below(8),
    thinkMs: 5 + source('think').below(150),
    durationMs,
    network: { ...drawNetwork(source('network'), everything), ...options.network },
    ...(distances && { lines: drawLines(source('lines'), hosts, distances) }),
    disk: drawDisk(source('disk'), everything),
    snapshotEvery: everything || snapshots.fraction() < 0.5 ? 5 + snapshots.below(60) : 1_000_000,
    snapshotKeep: snapshots.below(20),
    limits: options.limits ?? drawLimits(root.fork('setup/limits'), distances !== undefined),
    plan: planned,
    ...(variations.length > 0 ? { variations } : {}),
    reads: options.reads ?? ['quorum'],
  }
}

function chooseKinds(options: SimulateOptions, random: Random): readonly FaultKind[] {
  // Not every storage can notice these two, or keep a second process away.
  const given =
    options.faults ?? faultKinds.filter((kind) => kind !== 'rot' && kind !== 'second-process')
  // The simulator's own log has no files that a second process could open.
  const allowed = given.filter((kind) => kind !== 'second-process' || options.storage !== undefined)
  if (options.everything === true) return allowed
  // One seed in ten is quiet, so that ordinary operation is looked at too.
  if (random.fork('quiet').fraction() < 0.1) return []
  return allowed.filter((kind) => random.fork(kind).fraction() < 0.5)
}

/** Data may rot on so few hosts that no quorum is lost, and not at all where quorums move. */
function rottingHosts(
  random: Random,
  members: readonly NodeId[],
  kinds: readonly FaultKind[],
): readonly NodeId[] {
  if (kinds.includes('membership')) return []
  const count = Math.floor((members.length - 1) / 2)
  const from = random.below(members.length)
  return members.filter((_, at) => (at + members.length - from) % members.length < count)
}

function drawNetwork(random: Random, everything: boolean): NetworkFaults {
  const on = (what: string): boolean => random.fork(what).fraction() < 0.5 || everything
  const amount = random.fork('amounts')
  const [loss, duplication, mean] = [amount.fraction(), amount.fraction(), amount.fraction()]
  return {
    loss: on('loss') ? loss * loss * 0.3 : 0,
    duplication: on('duplication') ? duplication * duplication * 0.5 : 0,
    delayMinMs: 0.2,
    delayMeanMs: on('delay') ? 0.5 + mean * mean * 40 : 0.5,
    tail: on('tail') ? 0.001 : 0,
    reorder: on('reorder'),
  }
}

/**
 * Small limits reveal faults that large ones hide: each is drawn sometimes, alone or with others.
 */
function drawLimits(random: Random, isDistant: boolean): Partial<Limits> {
  if (random.fraction() < 0.5) return {}
  const small = (most: number): number => 1 + random.below(most)
  const choices: readonly (() => Partial<Limits>)[] = [
    () => ({ batchCommandsMax: small(4) }),
    // Such messages and windows carry less in a long round trip than clients write.
    () => ({ messageBytesMax: small(200) + (isDistant ? 200 : 0) }),
    () => (isDistant ? {} : { inflightMessagesMax: small(3) }),
    () => (isDistant ? {} : { inflightBytesMax: small(200) }),
    () => ({ uncommittedBytesMax: 200 + small(2_000) }),
    () => ({ applyBytesMax: small(200) }),
    () => ({ logWindowBytesMax: small(500) }),
    () => ({ pendingCallsMax: 16 + small(16) }),
    () => ({ snapshotChunkBytes: 16 + small(64) }),
  ]
  return choices.reduce<Partial<Limits>>((limits, choose) => {
    const drawn = choose()
    return random.fraction() < 0.25 ? { ...limits, ...drawn } : limits
  }, {})
}

function drawDisk(random: Random, everything: boolean): DiskFaults {
  const slow = random.fork('slow').fraction() < 0.5 || everything
  const mean = random.fork('mean').fraction()
  const stall = random.fork('stall').fraction() < 0.5 || everything ? 0.001 : 0
  return { writeMinMs: 0.1, writeMeanMs: slow ? 0.5 + mean * mean * 20 : 0.5, stall }
}

// Inspects and rewrites the groups of a stopped host, for recovery from quorum loss.
import type {
  ConsensusFactory,
  ConsensusRecovery,
  DurableState,
  Entry,
  GroupId,
  HostStorage,
  LogIndex,
  LogStorage,
  NodeId,
  StateMachine,
} from '@quorate/core'
import {
  assert,
  defaultLimits,
  encode,
  membershipCodec,
  membershipOf,
  noTracer,
  QuorateError,
  createRandom,
} from '@quorate/core'
import { clearHistory } from '../host/history-record.ts'
import { unwrapCommand, wrapCommand } from '../lanes/envelope.ts'
import { isInEveryQuorum } from '../replica/withdraw-vote.ts'
import { isCheckpoint } from '../snapshot/checkpoint.ts'
import type { SurvivingReplica } from './survivors.ts'

const READ_BYTES_MAX = 1_048_576
/** Skipped when the state is replaced, so that ids derived from lost log indexes are not issued again. */
const INDEX_GAP = 2 ** 24

/** Options of {@link OfflineGroups.force}. */
export interface ForceOptions {
  /**
   * Learners of the recovered group.
   *
   * @defaultValue `[]`
   */
  readonly learners?: readonly NodeId[] | undefined
  /** A command to commit after the membership change. */
  readonly command?: Uint8Array | undefined
  /** Makes a snapshot at `index`, which replaces the whole log. Must not be combined with `command`. */
  readonly snapshot?:
    | ((index: LogIndex) => Iterable<Uint8Array> | AsyncIterable<Uint8Array>)
    | undefined
}

/** The groups in the storage of a stopped host. */
export interface OfflineGroups {
  /** The host that the storage belongs to. */
  readonly host: NodeId
  /** The open storage. */
  readonly storage: HostStorage
  /**
   * Describes the stored replica of a group.
   *
   * @returns `undefined` if the host has no replica, or the replica has received nothing yet.
   */
  inspect(group: GroupId): Promise<SurvivingReplica | undefined>
  /**
   * Applies a group's snapshot and entries, committed or not, to a state machine.
   *
   * Replay starts after the machine's `appliedIndex`.
   *
   * @throws `STORAGE_CORRUPT` if the snapshot is a checkpoint whose state the machine lacks.
   */
  replay(group: GroupId, machine: StateMachine): Promise<void>
  /**
   * Atomically makes this host the only voter and commits its whole log.
   *
   * Creates the group if it is missing. No other replica of the group must ever run with its old
   * data again.
   *
   * @throws `INVALID_ARGUMENT` if both `command` and `snapshot` are given.
   * @throws `STORAGE_CORRUPT` if the log lacks entries.
   */
  force(group: GroupId, options?: ForceOptions): Promise<void>
  /** Replaces a replica with an empty one that waits for a leader and never bootstraps the group. */
  reset(group: GroupId): Promise<void>
}

/**
 * Gives access to the groups of a stopped host, for recovery from quorum loss.
 *
 * Stop all surviving hosts and copy their directories first. With several survivors, `inspect` each,
 * pick one with {@link chooseSurvivor}, `force` that one and `reset` the others. Writes that the
 * chosen host lacks are lost, and the lost hosts must never start with their old data.
 *
 * @param host ID of the host that owns the storage.
 * @param storage An open storage that no running host uses.
 * @param consensus The algorithm that wrote the groups.
 * @throws `NOT_SUPPORTED` if the algorithm has no `recovery`.
 *
 * @example
 * ```ts
 * import { noMetrics, silentLogger, systemClock } from '@quorate/core'
 * import { raft } from '@quorate/raft'
 * import { offlineGroups } from '@quorate/runtime'
 * import { fsStorage } from '@quorate/storage-fs'
 *
 * // Host a is the only survivor, and is stopped.
 * const storage = fsStorage('./data/a')
 * await storage.open({
 *   cluster: 'quorate', // as in the options of createHost
 *   host: 'a',
 *   clock: systemClock(),
 *   logger: silentLogger,
 *   metrics: noMetrics,
 * })
 * const groups = offlineGroups('a', storage, raft())
 * const replica = await groups.inspect('orders')
 * if (replica !== undefined) await groups.force('orders')
 * await storage.close() // at its next start, a is the only voter
 * ```
 */
export function offlineGroups(
  host: NodeId,
  storage: HostStorage,
  consensus: ConsensusFactory,
): OfflineGroups {
  const { name, format, recovery } = consensus
  if (recovery === undefined) {
    throw new QuorateError(
      'NOT_SUPPORTED',
      `consensus "${name}" does not support recovery from quorum loss with these options; restore a backup`,
    )
  }
  async function withLog<T>(group: GroupId, work: (opened: OpenLog) => T | Promise<T>): Promise<T> {
    const log = storage.group(group, { name, format })
    try {
      return await work({ host, log, state: await log.load({ tailBytesMax: 0 }) })
    } finally {
      await log.close()
    }
  }
  return {
    host,
    storage,
    async inspect(group) {
      const replica = await withLog(group, (opened) => inspect(opened, recovery))
      // The host withdraws the vote of a rolled-back replica at its next start.
      if (replica === undefined || storage.rolledBack?.has(group) !== true) return replica
      return isInEveryQuorum(host, replica.memberships[1])
        ? replica
        : { ...replica, isJoining: true }
    },
    replay: (group, machine) => withLog(group, (opened) => replay(opened, machine)),
    async force(group, options = {}) {
      await withLog(group, (opened) => force(opened, recovery, options))
      storage.rolledBack?.delete(group)
      await clearHistory(storage, group)
    },
    async reset(group) {
      await storage.drop(group)
      await withLog(group, (opened) => storeJoining(opened, consensus))
      await clearHistory(storage, group)
    },
  }
}

interface OpenLog {
  readonly host: NodeId
  readonly log: LogStorage
  readonly state: DurableState
}

function inspect(
  { host, state }: OpenLog,
  recovery: ConsensusRecovery,
): SurvivingReplica | undefined {
  if (state.hardState === undefined) return undefined
  const { lastIndex, faulty, snapshot } = state
  const status = recovery.inspect(host, state)
  if (status.isJoining && lastIndex === 0) return undefined
  const isDamaged = faulty.some(({ last }) => last > (snapshot?.index ?? 0))
  return { ...status, lacksEntries: status.lacksEntries || isDamaged, host, lastIndex }
}

async function replay({ log, state }: OpenLog, machine: StateMachine): Promise<void> {
  const { snapshot, lastIndex: last } = state
  const applied = machine.appliedIndex ?? 0
  if (snapshot !== undefined && applied < snapshot.index) {
    if (isCheckpoint(snapshot.id)) {
      const message = `the state of group "${log.id}" is in a database that was not found; put it back, or restore a backup`
      throw new QuorateError('STORAGE_CORRUPT', message)
    }
    await machine.restore(log.readSnapshot(snapshot.id))
  }
  for (let first = Math.max(applied, snapshot?.index ?? 0) + 1; first <= last;) {
    const entries = await log.read({ first, last, bytesMax: READ_BYTES_MAX })
    const commands = entries.filter(({ kind }) => kind === 'command')
    await machine.apply(
      commands.map(({ index, payload }) => ({
        index,
        payload: unwrapCommand(undefined, payload).command,
      })),
    )
    first += entries.length
  }
}

async function force(
  opened: OpenLog,
  recovery: ConsensusRecovery,
  { learners = [], command, snapshot }: ForceOptions,
): Promise<void> {
  const { host, log, state } = opened
  if (command !== undefined && snapshot !== undefined) {
    throw new QuorateError('INVALID_ARGUMENT', 'force: pass either command or snapshot, not both')
  }
  const replica = inspect(opened, recovery)
  if (replica?.lacksEntries === true) {
    throw new QuorateError(
      'STORAGE_CORRUPT',
      `the log of group "${log.id}" on host ${host} lacks entries; choose another survivor`,
    )
  }
  const initial = membershipOf({ voters: [host] })
  const { version } = replica?.memberships[1] ?? initial
  const membership = membershipOf({ voters: [host], learners }, version + 1)
  const added: Pick<Entry, 'kind' | 'payload'>[] = [
    { kind: 'membership', payload: encode(membershipCodec, membership) },
  ]
  if (command !== undefined)
    added.push({ kind: 'command', payload: wrapCommand({ high: 0, low: 0 }, 0, command) })
  const index = state.lastIndex + (snapshot === undefined ? added.length : INDEX_GAP)
  const from = replica === undefined ? { ...state, hardState: undefined } : state
  const { epoch, hardState } = recovery.forceCommit(from, index, initial)
  if (snapshot === undefined) {
    const append = added.map((entry, at) => ({ ...entry, epoch, index: state.lastIndex + 1 + at }))
    return log.write({ seq: 1, hardState, append })
  }
  const writer = await log.snapshotWriter({ index, epoch, membership })
  for await (const chunk of snapshot(index)) await writer.write(chunk)
  await log.write({
    seq: 1,
    hardState,
    snapshot: await writer.finish(),
    compactTo: index,
    append: [],
  })
}

/** A core that starts without members records that in its first step; see `ConsensusInit.bootstrap`. */
function storeJoining({ host, log, state }: OpenLog, consensus: ConsensusFactory): Promise<void> {
  const core = consensus.create({
    id: host,
    group: log.id,
    recovered: state,
    bootstrap: undefined,
    appliedIndex: 0,
    now: 0,
    random: createRandom(0),
    limits: defaultLimits,
    tracer: noTracer,
  })
  const { persist } = core.step({ type: 'tick' }, 0)
  assert(persist !== undefined, 'a joining replica stores its hard state in its first step')
  return log.write(persist)
}

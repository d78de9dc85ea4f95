// How a replica starts: what storage holds becomes a core and a state machine that agree.
import type {
  ConsensusCore,
  ConsensusStatus,
  DurableState,
  HostStorage,
  Limits,
  Logger,
  LogIndex,
  LogStorage,
  Membership,
  SnapshotMeta,
  StateMachine,
} from '@quorate/core'
import { isQuorateError, membersOf, membershipOf, QuorateError } from '@quorate/core'
import { isDurableStateMachine } from '@quorate/core/internal'
import { flushRestored, isCheckpoint } from '../snapshot/checkpoint.ts'
import { withPriority } from '../snapshot/in-turns.ts'
import type { CommitObserver, GroupGuard } from '../api/guard.ts'
import type { ReplicaOptions } from '../api/host.ts'
import type { HostedReplica, ReplicaContext, ReplicaStart } from './hosted-replica.ts'
import { RunningReplica } from './replica.ts'
import { groupSubject, isOneOfFew, startRefusal } from '../bootstrap/growth.ts'
import { PendingCore } from '../bootstrap/pending-core.ts'
import { SUPERVISED } from '../bootstrap/supervised.ts'
import { withinLog } from './state-ahead.ts'
import { isMarked } from '../switchable/era.ts'

/** Opens a group's log. Any storage refuses another algorithm, but only the runtime knows the remedy. */
export function openLog(storage: HostStorage, { group, consensus }: ReplicaOptions): LogStorage {
  const { name, format } = consensus
  try {
    return storage.group(group, { name, format })
  } catch (cause) {
    if (!isQuorateError(cause, 'STORAGE_ALGORITHM_MISMATCH')) throw cause
    const stored = storage.groups().find(({ id }) => id === group)?.algorithm.name ?? name
    if (stored === name) throw cause
    const message = `group "${group}" was written by ${stored}, not ${name}; to change the algorithm and keep the data, start every host with switchable(${stored}(), ${name}()) and call changeConsensus('${name}')`
    throw new QuorateError('STORAGE_ALGORITHM_MISMATCH', message, { cause, details: cause.details })
  }
}

/** Recovers a replica from its log and starts it. */
export async function openReplica(
  context: ReplicaContext,
  options: ReplicaOptions,
  log: LogStorage,
  guard?: GroupGuard,
  observe?: (stored: DurableState, status: ConsensusStatus) => CommitObserver,
): Promise<HostedReplica> {
  const { stateMachine, consensus, members } = options
  const limits = coreLimitsOf(context.coreLimits, options)
  const recovered = await log.load({ tailBytesMax: limits.logWindowBytesMax })
  if (consensus.algorithms === undefined && isMarked(recovered.hardState)) {
    const message = `group "${options.group}" has changed its consensus algorithm; start it with consensus: switchable(${consensus.name}(), …)`
    throw new QuorateError('STORAGE_ALGORITHM_MISMATCH', message)
  }
  let appliedIndex = stateMachine.appliedIndex ?? 0
  const { snapshot } = recovered
  checkDurable(options.group, stateMachine, snapshot)
  if (snapshot !== undefined && appliedIndex < snapshot.index) {
    try {
      await withPriority(context.clock, async () =>
        stateMachine.restore(log.readSnapshot(snapshot.id)),
      )
    } catch (cause) {
      if (isQuorateError(cause)) throw cause
      const message = `the state machine of group "${options.group}" cannot restore its snapshot: ${String(cause)}; restore must accept chunks that are split anywhere`
      throw new QuorateError('STATE_MACHINE_FAILED', message, { cause })
    }
    await flushRestored(stateMachine, snapshot)
    appliedIndex = snapshot.index
  }
  const random = context.incarnation(options.group)
  const create = (bootstrap: Membership | undefined): ConsensusCore =>
    consensus.create({
      id: context.id,
      group: options.group,
      recovered,
      bootstrap,
      appliedIndex,
      now: context.clock.now(),
      random: random.fork('core'),
      limits,
      tracer: context.tracer,
      reportsLostPeers: true,
      reportsGonePeers: context.reportsGonePeers,
    })
  const initial = members === undefined ? undefined : membershipOf(members)
  const isEmpty = recovered.hardState === undefined && recovered.lastIndex === 0
  const mustAsk = isEmpty && guard === undefined && options.isNew !== true
  const core = withinLog(options.group, recovered, appliedIndex, () =>
    initial && mustAsk ? new PendingCore(initial, create, context.mayBootstrap) : create(initial),
  )
  if (initial && guard === undefined && context.mayBootstrap && !(SUPERVISED in options)) {
    const founders = membersOf(initial)
    const later = membersOf(core.status().membership).find((id) => !founders.includes(id))
    if (later !== undefined && isOneOfFew(context.id, founders))
      throw startRefusal(groupSubject(options.group), context.id, later)
  }
  const replica = new RunningReplica(withLogFields(context, options), options, {
    log,
    core,
    random,
    appliedIndex,
    contained: containedOf(recovered, appliedIndex),
    newest: snapshot,
    observer: consensus.hasOrderedEpochs
      ? (guard?.observe?.(options.group, recovered, core.status().commitIndex) ??
        observe?.(recovered, core.status()))
      : undefined,
    isGuarded: guard !== undefined,
    isFresh: recovered.hardState === undefined,
  })
  replica.start(recovered.faulty.length > 0)
  return replica
}

function withLogFields(context: ReplicaContext, { logFields }: ReplicaOptions): ReplicaContext {
  if (logFields === undefined) return context
  const at =
    (level: keyof Logger): Logger[typeof level] =>
    (fields, message) =>
      context.logger[level]({ ...logFields, ...fields }, message)
  const logger = { debug: at('debug'), info: at('info'), warn: at('warn'), error: at('error') }
  const reportSlowRequest: ReplicaContext['reportSlowRequest'] = (describe) =>
    context.reportSlowRequest(() => ({ ...logFields, ...describe() }))
  return { ...context, logger, reportSlowRequest }
}

function coreLimitsOf(limits: Limits, { logWindowBytesMax }: ReplicaOptions): Limits {
  if (logWindowBytesMax === undefined || logWindowBytesMax >= limits.logWindowBytesMax)
    return limits
  if (logWindowBytesMax >= 1) return { ...limits, logWindowBytesMax }
  throw new QuorateError(
    'INVALID_OPTIONS',
    `logWindowBytesMax must be positive, got ${logWindowBytesMax}`,
  )
}

/** Only the tail of the log is in memory: the other entries are taken to be of its mean size. */
function containedOf(
  { snapshot, tail }: DurableState,
  appliedIndex: LogIndex,
): ReplicaStart['contained'] {
  const entries = appliedIndex - (snapshot?.index ?? 0)
  if (entries === 0) return undefined
  const tailBytes = tail.reduce((sum, { payload }) => sum + payload.length, 0)
  return { entries, bytes: (entries * tailBytes) / Math.max(1, tail.length) }
}

/** A checkpoint holds no state, so the state machine must have it. */
function checkDurable(
  group: string,
  machine: StateMachine,
  snapshot: SnapshotMeta | undefined,
): void {
  const isDurable = isDurableStateMachine(machine)
  if (
    isDurable &&
    (typeof machine.flush !== 'function' || !Number.isSafeInteger(machine.appliedIndex))
  ) {
    throw new TypeError(
      "a state machine with snapshots: 'on-demand' needs flush() and appliedIndex",
    )
  }
  if (snapshot === undefined || !isCheckpoint(snapshot.id)) return
  if (!isDurable) {
    throw new QuorateError(
      'INVALID_OPTIONS',
      `the state of group "${group}" is in the files of a durable state machine; start with that one, and call takeSnapshot() before changing to another`,
    )
  }
  if (machine.appliedIndex >= snapshot.index) return
  throw new QuorateError(
    'STORAGE_CORRUPT',
    `the state machine of group "${group}" is at index ${machine.appliedIndex}, but had flushed up to ${snapshot.index}; put its files back, or delete all data of this host and let it rejoin`,
    { details: { database: 'outdated' } },
  )
}

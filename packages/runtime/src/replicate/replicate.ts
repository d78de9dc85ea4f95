// A typed replicated state machine in one call: a program on a replica, with a method for each command.
import { QuorateError } from '@quorate/core'
import type {
  AbortOptions,
  CallOptions,
  Clock,
  Closeable,
  ConsensusFactory,
  GroupId,
  NodeId,
  ReadMode,
  Replica,
} from '@quorate/core'
import { activeCalls, checkTimeout, rejectUnknownOptions } from '@quorate/core/internal'
import type { Host, SnapshotPolicy } from '../api/host.ts'
import { RemovalWatch } from './removal-watch.ts'
import { ProgramMachine } from '../program/state/machine.ts'
import type { ProgramReplica } from '../program/replica/program-replica.ts'
import { programOf } from '../program/program.ts'
import { requestBatcher } from '../program/calls/request-batcher.ts'
import { retry } from '../time/retry.ts'
import { SessionClient } from '../program/calls/session-client.ts'
import { snapshotPolicyOf } from '../stored-formats/end-of-replay.ts'
import type { HostedReplica } from '../replica/hosted-replica.ts'
import type { StateDefinition, StateFunctions } from './definition.ts'
import { serveProgram } from './serve-program.ts'
import { leadershipSource, subscribe } from './subscriptions.ts'
import type { Leadership, Source, WatchLeaderOptions } from './subscriptions.ts'
import { runWithin, stoppedError } from '../program/limits/time-limits.ts'

/** Options of {@link replicate}; the same on every host. */
export interface ReplicateOptions<State, Commands> extends Omit<
  StateDefinition<State, Commands>,
  'queries'
> {
  /** The id of the consensus group. */
  readonly group: GroupId
  /** Consensus algorithm, such as `raft()`, `paxos()` or `switchable(raft(), paxos())`. Must be the same on every host. */
  readonly consensus: ConsensusFactory
  /**
   * The initial voters. Pass the same list at a first start, at a restart and on an empty disk.
   *
   * Editing the list does not change an existing group; use `addMember` and `removeMember`. With
   * `undefined`, the host never creates the group, and only joins it.
   */
  readonly voters: readonly NodeId[] | undefined
  /**
   * Declares that this host has never voted in the group, on any disk.
   *
   * An empty replica then votes at once, without asking its peers. Use it for a first start that
   * waits for a voter that you cannot start. A wrong declaration can lose acknowledged writes, so do
   * not pass a constant `true`.
   *
   * @defaultValue `false`
   */
  readonly isNew?: boolean | undefined
  /**
   * Policy for snapshots and log compaction.
   *
   * @defaultValue The defaults of {@link SnapshotPolicy}.
   */
  readonly snapshots?: SnapshotPolicy | undefined
  /**
   * Time limit of a command, or of the selector of a watch or quorum read, in milliseconds: at least 250, or `Infinity` to never stop one.
   *
   * A function that exceeds it changes nothing, and fails with `LIMIT_EXCEEDED`.
   *
   * @defaultValue `90_000`
   */
  readonly functionTimeoutMs?: number | undefined
}

/** Functions of a state as callers see them: without the state, and asynchronous. */
export type Calls<Functions> = {
  readonly [Name in keyof Functions]: Functions[Name] extends (
    state: never,
    ...args: infer Args
  ) => infer Result
    ? (...args: Args) => Promise<Result>
    : never
}

/** Options of {@link ReplicatedState.read}. */
export interface StateReadOptions extends CallOptions {
  /**
   * Read consistency. `'quorum'` is linearizable.
   *
   * @defaultValue `'quorum'`
   */
  readonly mode?: ReadMode | undefined
}

/**
 * The members of a {@link Replicated} state other than its commands.
 *
 * `close` closes the replica, but not the host.
 */
export interface ReplicatedState<State, Commands> extends Closeable {
  /** The replica, for its status, snapshots and events. */
  readonly replica: Replica
  /**
   * Resolves with a copy of the JSON value that `select` returns for the current state.
   *
   * @example
   * ```ts
   * import type { ReplicatedState } from '@quorate/runtime'
   *
   * declare const counter: ReplicatedState<{ count: number }, unknown>
   *
   * const current = await counter.read((state) => state.count)
   * const maybeStale = await counter.read((s) => s.count, { mode: 'local' })
   * ```
   */
  read<T>(select: (state: State) => T, options?: StateReadOptions): Promise<T>
  /**
   * Returns the commands, bound to a timeout or an abort signal.
   *
   * @throws `INVALID_OPTIONS` if an option is unknown.
   *
   * @example
   * ```ts
   * import type { Replicated } from '@quorate/runtime'
   *
   * type State = { count: number }
   * declare const counter: Replicated<State, { reset(state: State): void }>
   *
   * await counter.with({ timeoutMs: 500 }).reset()
   * ```
   */
  with(options: CallOptions): Calls<Commands>
}

/** A replicated state with a method for each command. */
export type Replicated<State, Commands> = ReplicatedState<State, Commands> & Calls<Commands>

/** The subscriptions and membership changes of a {@link ReplicatedGroup}. */
export interface GroupMethods<State> {
  /**
   * Subscribes to the JSON value that `select` returns.
   *
   * The first result is read with `mode` and `timeoutMs`. Each later result differs from the previous
   * one, and a slow reader skips results. `break`, `signal` and closing the group or its host end the
   * loop. It throws if `select` throws or the replica fails.
   *
   * @throws `INVALID_MEMBERSHIP` from the loop, once this host has learned that it was removed.
   *
   * @example
   * ```ts
   * import type { GroupMethods } from '@quorate/runtime'
   *
   * declare const counter: GroupMethods<{ count: number }>
   *
   * for await (const count of counter.watch((state) => state.count)) {
   *   console.log(count)
   * }
   * ```
   */
  watch<T>(select: (state: State) => T, options?: StateReadOptions): AsyncIterableIterator<T>
  /**
   * Subscribes to the group's leadership: first the current value, then its changes.
   *
   * The loop ends like that of {@link GroupMethods.watch}. Until then, the group does not hibernate.
   *
   * @throws `INVALID_OPTIONS` if an option is unknown, or `provisional` is not a boolean.
   *
   * @example
   * ```ts
   * import type { GroupMethods } from '@quorate/runtime'
   *
   * declare const group: GroupMethods<object>
   * declare function runJobs(until: AbortSignal): Promise<void>
   *
   * for await (const { isLeader, signal } of group.watchLeader()) {
   *   if (isLeader) await runJobs(signal)
   * }
   * ```
   */
  watchLeader(options?: WatchLeaderOptions): AsyncIterableIterator<Leadership>
  /**
   * Makes a host a voter once it has caught up, and stores its address on every host.
   *
   * First start the new host with `voters: undefined`, and with the members as its peers. The call
   * works on any member, and can be repeated. For a voter, it only changes the address.
   *
   * @throws `TIMEOUT` if the host does not respond at `address`, or no majority responds. The members
   *   are unchanged.
   * @throws `INVALID_MEMBERSHIP` if the new host lacks a member's address, or has a separate group of this name.
   * @throws `OUTCOME_UNKNOWN` if the change may still take effect.
   *
   * @example
   * ```ts
   * import type { GroupMethods } from '@quorate/runtime'
   *
   * declare const group: GroupMethods<object>
   *
   * await group.addMember('d', 'ws://10.0.0.4:7001', { timeoutMs: 60_000 })
   * ```
   */
  addMember(id: NodeId, address: string, options?: CallOptions): Promise<void>
  /**
   * Removes a member, which may be the leader, this host or a host that is down.
   *
   * The call works on any member, and can be repeated. While too few of the remaining voters run, it
   * waits without blocking other changes.
   *
   * @returns `false` if the host was not a member.
   * @throws `INVALID_MEMBERSHIP` for the last voter.
   * @throws `OUTCOME_UNKNOWN` if the change was not confirmed in time. The message names the voters
   *   that it has waited for.
   *
   * @example
   * ```ts
   * import type { GroupMethods } from '@quorate/runtime'
   *
   * declare const group: GroupMethods<object>
   *
   * await group.removeMember('a')
   * ```
   */
  removeMember(id: NodeId, options?: CallOptions): Promise<boolean>
}

/** The change of algorithm of a {@link ReplicatedGroup}. */
export interface ConsensusMethods {
  /**
   * Changes the consensus algorithm while the group runs, and keeps its data.
   *
   * Every member must be running, with the algorithm in its {@link switchable}. The call works on any
   * member, and can be repeated. Commands and reads wait for one election.
   *
   * @param algorithm The name of the algorithm, such as `'raft'` or `'paxos'`.
   * @throws `NOT_SUPPORTED` if a member cannot run the algorithm. Nothing has changed.
   * @throws `TIMEOUT` if a member is down or not ready, which the message names. If a quorum was lost
   *   during the call, the change may still complete.
   *
   * @example
   * ```ts
   * import type { ReplicatedGroup } from '@quorate/runtime'
   *
   * declare const group: ReplicatedGroup<object, {}>
   *
   * await group.changeConsensus('paxos')
   * console.log(group.replica.consensus().algorithm) // paxos
   * ```
   */
  changeConsensus(algorithm: string, options?: CallOptions): Promise<void>
}

/** The result of {@link replicate}. A command hides the member of {@link GroupMethods} that has its name. */
export type ReplicatedGroup<State, Commands> = Replicated<State, Commands> &
  Omit<GroupMethods<State> & ConsensusMethods, keyof Commands>

/** How long `close` waits for commands in flight. */
const DRAIN_MS = 1_000
const OPTIONS = [
  'group',
  'consensus',
  'voters',
  'isNew',
  'initial',
  'commands',
  'snapshots',
  'functionTimeoutMs',
]
const CALL_OPTIONS = ['timeoutMs', 'signal']
const READ_OPTIONS = [...CALL_OPTIONS, 'mode']
/** With `then`, the result would be taken for a promise. */
const RESERVED = ['read', 'with', 'replica', 'status', 'close', 'then']

/**
 * Starts this host's replica of a JSON state, and returns an object with a method per command.
 *
 * Commands can be called on any replica. They are forwarded to the leader, retried until their
 * timeout, and take effect exactly once. Only after `OUTCOME_UNKNOWN` is it unknown whether a
 * command has taken effect.
 *
 * Besides your commands, the returned object has these methods:
 *
 * - {@link ReplicatedState.read | read} returns a value that you select from the state.
 * - {@link GroupMethods.watch | watch} yields such a value whenever it changes.
 * - {@link GroupMethods.watchLeader | watchLeader} yields each change of leadership.
 * - {@link GroupMethods.addMember | addMember} and {@link GroupMethods.removeMember | removeMember}
 *   change the voters.
 * - {@link ConsensusMethods.changeConsensus | changeConsensus} swaps the algorithm.
 * - {@link ReplicatedState.with | with} returns the commands with another timeout or a signal.
 * - `close` stops this host's replica.
 *
 * The errors of {@link Host.createReplica} also apply.
 *
 * @typeParam Commands - the functions that change the state, by name
 * @throws `INVALID_OPTIONS` if an option is unknown, or a command is named `read`, `with`,
 *   `replica`, `status`, `close` or `then`.
 * @throws `TypeError` if `initial` is not a JSON object or array.
 *
 * @example
 * ```ts
 * import { raft } from '@quorate/raft'
 * import { createHost, replicate } from '@quorate/runtime'
 * import { memoryStorage } from '@quorate/storage-memory'
 * import { memoryNetwork } from '@quorate/transport-memory'
 *
 * const transport = memoryNetwork().transport()
 * const host = await createHost({ id: 'a', storage: memoryStorage(), transport })
 * const counter = await replicate(host, {
 *   group: 'counter',
 *   consensus: raft(),
 *   voters: ['a'], // in a cluster, list every host
 *   initial: { count: 0 },
 *   commands: { add: (state, by: number) => (state.count += by) },
 * })
 * await counter.add(2)
 * console.log(await counter.read((state) => state.count)) // → 2
 * await host.close()
 * ```
 */
export async function replicate<State extends object, Commands extends StateFunctions<State>>(
  host: Host,
  options: ReplicateOptions<State, Commands>,
): Promise<ReplicatedGroup<State, Commands>> {
  rejectUnknownOptions(options, OPTIONS, 'replicate')
  const { group, consensus, voters, commands, snapshots } = options
  const { clock, random, limits } = host
  const stateMachine = new ProgramMachine(programOf(options), clock)
  const names = Object.keys(commands)
  const taken = names.find((name) => RESERVED.includes(name))
  if (taken !== undefined) {
    throw new QuorateError(
      'INVALID_OPTIONS',
      `rename the command "${taken}": ${RESERVED.join(', ')} are reserved`,
    )
  }
  const replica = (await host.createReplica({
    group,
    consensus,
    stateMachine,
    members: voters && { voters },
    isNew: options.isNew === true,
    snapshots: snapshotPolicyOf(stateMachine, snapshots),
  })) as HostedReplica
  const closed = new AbortController()
  const program = serveProgram(host, stateMachine, replica, () => closed.abort())
  if (replica.status !== 'open') closed.abort()
  const client = new SessionClient({
    clock,
    random: random.fork(`replicate/${group}`),
    isFromHost: true,
    replica,
    send: requestBatcher(
      (requests, how) => program.submitToLeader(requests, how),
      limits.commandBytesMax,
    ),
  })
  const active = activeCalls(client)
  let draining: Promise<void> | undefined
  const close = async (how?: AbortOptions): Promise<void> => {
    closed.abort()
    await (draining ??= active.drain(clock, DRAIN_MS, how))
    await replica.close(how)
  }
  const read = <T>(select: (state: State) => T, how: StateReadOptions): Promise<T> =>
    retry(
      clock,
      'the read',
      how,
      (left) => program.whenReadable(how.mode ?? 'quorum', left, () => stateMachine.read(select)),
      replica,
    ) as Promise<T>
  const handle: ReplicatedState<State, Commands> = {
    replica,
    get status() {
      return replica.status
    },
    async read(select, how = {}) {
      rejectUnknownOptions(how, READ_OPTIONS, 'read')
      // Setting a limit would take many times as long as a read that needs no quorum.
      return read(
        (how.mode ?? 'quorum') === 'quorum' ? limited(select, program, clock) : select,
        how,
      )
    },
    with(how) {
      rejectUnknownOptions(how, CALL_OPTIONS, 'with')
      const calls = names.map((name) => [
        name,
        async (...args: unknown[]) => active.run(() => client.call(name, args, how)),
      ])
      return Object.fromEntries(calls) as Calls<Commands>
    },
    close,
    [Symbol.asyncDispose]: () => close(),
  }
  const methods = groupMethods(replica, program, clock, closed.signal, read)
  return Object.assign(handle, methods, handle.with({}))
}

/** A selector may read its caller's `AsyncLocalStorage`, which a task of the watchdog would not have. */
function limited<State, T>(
  select: (state: State) => T,
  { machine }: ProgramReplica,
  clock: Clock,
): (state: State) => T {
  const { limits } = machine.program
  return (state) => {
    let value: T | undefined
    if (runWithin(clock, limits.functionTimeoutMs, () => (value = select(state)))) return value as T
    throw stoppedError(`the selector ${select.name || 'of a read or watch'}`, limits)
  }
}

function groupMethods<State>(
  replica: HostedReplica,
  program: ProgramReplica,
  clock: Clock,
  closed: AbortSignal,
  read: <T>(select: (state: State) => T, options: StateReadOptions) => Promise<T>,
): GroupMethods<State> & ConsensusMethods {
  const removal = new RemovalWatch(replica, clock)
  return {
    watch<T>(select: (state: State) => T, options: StateReadOptions = {}) {
      rejectUnknownOptions(options, READ_OPTIONS, 'watch')
      checkTimeout(options.timeoutMs)
      if (typeof select !== 'function')
        throw new TypeError('watch needs a function, such as (state) => state.count')
      let next = options
      const source: Source<T> = {
        listen: (changed) => program.onChange(changed),
        async read(signal) {
          const value = await read(limited(select, program, clock), { ...next, signal })
          next = { mode: 'local', timeoutMs: Infinity }
          return { value, identity: JSON.stringify(value) }
        },
      }
      return subscribe(replica, removal, closed, source, options)
    },
    addMember: (id, address, options = {}) =>
      replica.memberChanges.add(replica, id, address, options),
    removeMember: (id, options = {}) => replica.memberChanges.remove(replica, id, options),
    changeConsensus: (algorithm, options) => replica.changeConsensus(algorithm, options),
    watchLeader(options = {}) {
      rejectUnknownOptions(options, ['signal', 'provisional'], 'watchLeader')
      const { provisional = false } = options
      if (typeof provisional !== 'boolean') {
        const message = `the option "provisional" of watchLeader must be true or false, got ${typeof provisional}`
        throw new QuorateError('INVALID_OPTIONS', message)
      }
      return subscribe(replica, removal, closed, leadershipSource(replica, provisional), options)
    },
  }
}

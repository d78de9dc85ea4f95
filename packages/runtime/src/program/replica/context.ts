// The context that all components of a program's replica share. A program is the application's
// commands, queries and initial state.
import type { CallOptions, LogFields, NodeId, Random, Replica } from '@quorate/core'
import type { Host } from '../../api/host.ts'
import type { ProgramMachine } from '../state/machine.ts'
import type { Run, SlowFunctions } from '../limits/slow-functions.ts'

/** The settings and callbacks that the owner of a program's replica provides. */
export interface ProgramEnvironment {
  readonly host: Host
  /** Names the group in errors, such as `shard 3 of store "seats"`. */
  readonly name: string
  /** The store that the group is a shard of. */
  readonly store?: string
  /** The fields that identify the group in log messages. */
  readonly logFields: LogFields
  /**
   * Disables the background upgrade of a group that replays commands as release 0.2.0 did. The
   * group then switches to replicating effects only when `replicate` sends it a request.
   */
  readonly keepsReplaying?: boolean
  /** The names of the tasks that this host implements. */
  readonly tasks?: readonly string[] | undefined
  /** Sends a request once to `ProgramReplica.answer` on another host. */
  ask(to: NodeId, request: Uint8Array, options: CallOptions): Promise<Uint8Array>
  /**
   * An ASCII prefix for each proposed log entry. It is needed if the program's state machine is
   * wrapped in another state machine that expects the prefix.
   */
  readonly entryPrefix?: string
  /** The hosts that may become members of the group. */
  candidates?(): readonly NodeId[]
  /** The time for timers, in milliseconds since 1970; `undefined` while it is unknown. */
  timeMs?(): number | undefined
  /**
   * Throws if the quota has no space for `bytes` more. `bytes` is the data that the current batch
   * adds, or the size of the copy that a migration needs.
   *
   * A time limit can stop this function at any point. If it needs to send a request to another
   * host, it must therefore do so in a microtask.
   */
  checkGrowth?(bytes: number, isLimitedUser?: boolean): void
  /**
   * Like `checkGrowth`, for the command of a timer or the command that receives a task's outcome.
   * These commands may exceed the quota slightly, so that waiting work can finish on a full host.
   */
  checkOutcomeGrowth?(bytes: number): void
  /**
   * Whether all hosts can keep a failed timer or task for a retry (`KeptWork`), and can store a
   * task's result beyond the quota (`Overdraft`).
   */
  keepsWork?(): boolean
  /** The maximum number of bytes that this shard may use to keep failed timers and tasks. */
  failureBytesMax?(): number
  /** The maximum number of failed timers and tasks that this shard may keep. */
  failuresMax?(): number
  /** The number of the store's shards in which this host is a voter. */
  localShards?(): number
  /** Called when a function has run on this host and its result is final. */
  onRun?(kind: 'command' | 'query' | 'timer', hasFailed: boolean): void
}

/** The environment of a program's replica, together with the replica and its state machine. */
export interface ProgramContext extends ProgramEnvironment {
  readonly machine: ProgramMachine
  readonly replica: Replica
  readonly slow: SlowFunctions
  readonly random: Random
  isLeader(): boolean
  /** Describes a function that is about to run on the current state, for `SlowFunctions`. */
  runOf(kind: Run['kind'], name: string, id: string, call?: string): Run
}

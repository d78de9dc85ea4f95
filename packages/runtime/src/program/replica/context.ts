// What the parts of a running program share, and what they need from the store or group around them.
import type { CallOptions, LogFields, NodeId, Random, Replica } from '@quorate/core'
import type { Host } from '../../api/host.ts'
import type { ProgramMachine } from '../state/machine.ts'
import type { Run, SlowFunctions } from '../limits/slow-functions.ts'

/** The surroundings of one replica of a program. */
export interface ProgramEnvironment {
  readonly host: Host
  /** Names the group in errors, such as `shard 3 of store "seats"`. */
  readonly name: string
  /** The store that the group is a shard of. */
  readonly store?: string
  /** Names the group in the log. */
  readonly logFields: LogFields
  /** Whether a group that replays commands switches to effects only when `replicate` calls it. */
  readonly keepsReplaying?: boolean
  /** The tasks that this host implements. */
  readonly tasks?: readonly string[] | undefined
  /** Sends a request once to `ProgramReplica.answer` on another host. */
  ask(to: NodeId, request: Uint8Array, options: CallOptions): Promise<Uint8Array>
  /** The ASCII prefix that the state machines that wrap the program's machine expect at the start of each log entry. */
  readonly entryPrefix?: string
  /** The hosts that may become members of the group. */
  candidates?(): readonly NodeId[]
  /** The time for timers, in milliseconds since 1970; `undefined` while it is unknown. */
  timeMs?(): number | undefined
  /**
   * Throws if there is no space for `bytes` more: the growth of the current batch, or the copy that a migration needs.
   * A time limit can stop this function at any point, so it must defer any request to a microtask.
   */
  checkGrowth?(bytes: number, isLimitedUser?: boolean): void
  /** Like `checkGrowth` for a timer or the outcome command of a task, which may exceed the quota a little so that a backlog drains. */
  checkOutcomeGrowth?(bytes: number): void
  /** Whether all hosts support `KeptWork` and `Overdraft`. */
  keepsWork?(): boolean
  /** The part of the quota that the failures of this shard may take. */
  failureBytesMax?(): number
  /** How many failures this shard may keep. */
  failuresMax?(): number
  /** How many shards of the store this host is a voter of. */
  localShards?(): number
  /** Called when a function has run on this host and its result is final. */
  onRun?(kind: 'command' | 'query' | 'timer', hasFailed: boolean): void
}

/** A replica of a program. */
export interface ProgramContext extends ProgramEnvironment {
  readonly machine: ProgramMachine
  readonly replica: Replica
  readonly slow: SlowFunctions
  readonly random: Random
  isLeader(): boolean
  /** Describes a function that is about to run on the current state. */
  runOf(kind: Run['kind'], name: string, id: string, call?: string): Run
}

// A store keeps its state in one of two forms, and `StateForm` hides the differences between them.
// In a store defined with `initial`, all keys of a shard share one state (`shared-form.ts`). In a
// store defined with `perKey`, each key has its own record (`record-form.ts`).
//
// A scope is the state and the timers that one call can change. With `initial`, the scope is the
// whole shard. With `perKey`, it is one record.
import type { Clock, MaybePromise } from '@quorate/core'
import type { Change } from '../../json/changes.ts'
import type { Draft } from '../../json/draft.ts'
import type { Position } from '../../json/effects.ts'
import type { Field } from '../../json/new-fields.ts'
import type { Container } from '../../json/values.ts'
import type { Scope, Target } from '../store/command-context.ts'
import type { Declaration } from './entries.ts'
import type { Invocation } from '../calls/messages.ts'
import type { RecordIndex } from '../store/records/record-index.ts'
import type { StoredRecord } from '../store/records/record.ts'
import type { Tree } from '../../json/tree.ts'
import type { Program } from '../program.ts'
import type { Placement } from './placement.ts'

export interface StateForm {
  readonly declarationType: Declaration['type']
  readonly snapshotFormat: number
  /**
   * The type of the log entry that starts a migration. A `claim` entry pauses the shard while the
   * shard's whole state is migrated. A `raise` entry only increases the shard's version, and the
   * records are migrated later.
   */
  readonly migrationEntry: 'claim' | 'raise'
  /** The state of a shard before its first command. */
  firstState(initial: Container): Container
  /**
   * Returns the fields to add to the shard's state when the initial state in the store's definition
   * has changed. `declared` is the old initial state, and `initial` is the new one.
   */
  newFields(declared: object, initial: object): readonly Field[]
  /** Builds the record index after a snapshot has been restored. */
  load(records: RecordIndex, clock: Pick<Clock, 'defer'>): MaybePromise<void>
  /** Applies a committed change of the state. */
  apply(machine: ShardState, change: Change): void

  /** Throws unless a caller's key is valid for this shard. */
  checkKey(machine: ShardState, key: unknown): void
  recordOf(machine: ShardState, key: string | undefined): StoredRecord | undefined
  /** Returns the scope of a call with this key, or `undefined` if the key has no record. */
  scopeOf(machine: ShardState, key: string | undefined): Scope | undefined
  /** Returns the position of the key's scope in the shard's JSON tree. */
  positionOf(key: string | undefined): Position
  /** Runs a query and returns its response. Throws if the query throws. */
  runQuery(machine: ShardState, query: Invocation, draft?: Draft): string
  /**
   * Runs a command and returns its response. If this method throws, `runner` undoes the command's
   * writes.
   */
  runCommand(runner: Runner, kind: CommandKind, call: Invocation): string
  /** Lets `write` change the key's scope directly, without running a command. */
  change(runner: Runner, key: string | undefined, write: (scope: Scope) => void): void

  /**
   * Returns the keys of the scopes that may have timers. The scope of the whole shard has the key
   * `undefined`. The iterator yields a promise when it has to read more keys from disk. The caller
   * must await that promise before it continues.
   *
   * @param onlyKey - if given, the records of other keys are omitted
   * @param isWorkOnly - if true, only the scopes with tasks or failed timers are required
   */
  timerScopes(
    machine: ShardState,
    onlyKey: string | undefined,
    isWorkOnly: boolean,
  ): Iterable<string | undefined | Promise<void>>
}

/** The parts of `ProgramMachine` that a {@link StateForm} uses. */
export interface ShardState {
  readonly program: Program
  readonly placement: Placement
  readonly shard: number
  readonly version: number
  readonly tree: Tree
  readonly records: RecordIndex
  readonly timeMs: () => number
  view(state?: Container): Container
  reportRecord(key: string): void
}

export type CommandKind = 'command' | 'timer'

/** A position in a batch of commands. The writes made after it can be rolled back. */
export type Savepoint = Readonly<
  Record<'writes' | 'steps' | 'length' | 'growth' | 'entryBytes', number>
>

export type RunResult = { readonly response: string; readonly hasChanged: boolean }

/** The parts of `CommandRunner` that a {@link StateForm} uses. */
export interface Runner {
  readonly machine: ShardState
  readonly writes: {
    change(key: string | undefined, write: (scope: Scope) => unknown): boolean
    putRecord(key: string, record: StoredRecord | undefined): void
    savepoint(): Savepoint
    rollBack(to: Savepoint): void
  }
  run(kind: CommandKind, call: Invocation, target: Target, standIn?: object): RunResult
  storeMigrated(key: string, record: StoredRecord): void
}

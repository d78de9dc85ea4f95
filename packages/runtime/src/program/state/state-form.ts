// A store keeps its state in one of two forms, and `StateForm` hides the differences between them.
// With `initial`, all keys of a shard share one state (`shared-form.ts`). With `perKey`, each key
// has its own record (`record-form.ts`).
//
// A scope is the state and the timers that one call can change: those of the whole shard with
// `initial`, and those of one record with `perKey`.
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
   * The type of the log entry that starts a migration. `claim` pauses the shard while its whole
   * state is migrated. `raise` only raises the version, and the records are migrated later.
   */
  readonly migrationEntry: 'claim' | 'raise'
  /** The state of a shard before its first command. */
  firstState(initial: Container): Container
  /**
   * Returns the fields to add to the shard's state when a program's initial state has changed from
   * `declared` to `initial`.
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
  /** Runs a command and returns its response. If this throws, the runner undoes the writes. */
  runCommand(runner: Runner, kind: CommandKind, call: Invocation): string
  /** Lets `write` change the key's scope directly, without running a command. */
  change(runner: Runner, key: string | undefined, write: (scope: Scope) => void): void

  /**
   * Returns the keys of the scopes that may have timers. The scope of the whole shard has the key
   * `undefined`. A promise among the keys must be awaited before more keys can be read from disk.
   *
   * @param onlyKey - if given, the records of other keys are omitted
   * @param isWorkOnly - allows omitting the scopes that have neither tasks nor stored failures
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

/** A point in a batch to which its writes can be rolled back. */
export type Savepoint = Readonly<Record<'writes' | 'steps' | 'length' | 'growth', number>>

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

// Everything in which the two forms of a state differ for the engine. With `initial`, all keys of a
// shard share one state (`shared-form.ts`). With `perKey`, each key has a record (`record-form.ts`).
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
  /** The entry that starts a migration: a claim of the whole state, or only a new version. */
  readonly migrationEntry: 'claim' | 'raise'
  /** The state of a shard before its first command. */
  firstState(initial: Container): Container
  /** The fields that a declaration of `initial` adds to a shard that has `declared`. */
  newFields(declared: object, initial: object): readonly Field[]
  /** Fills the index of a restored snapshot. */
  load(records: RecordIndex, clock: Pick<Clock, 'defer'>): MaybePromise<void>
  /** Applies a committed change of the state. */
  apply(machine: ShardState, change: Change): void

  /** Throws unless a caller's key is valid for this shard. */
  checkKey(machine: ShardState, key: unknown): void
  recordOf(machine: ShardState, key: string | undefined): StoredRecord | undefined
  /** The state and timers that a call with this key can change. */
  scopeOf(machine: ShardState, key: string | undefined): Scope | undefined
  /** Where that scope is in the tree. */
  positionOf(key: string | undefined): Position
  /** Returns the response, or throws what the query throws. */
  runQuery(machine: ShardState, query: Invocation, draft?: Draft): string
  /** Returns the response. If it throws, the runner rolls its writes back. */
  runCommand(runner: Runner, kind: CommandKind, call: Invocation): string
  /** Changes a scope without a command. */
  change(runner: Runner, key: string | undefined, write: (scope: Scope) => void): void

  /** The keys of the scopes that may have timers, or timers of `onlyKey`. With `isWorkOnly`, it may omit scopes without tasks or failures. */
  timerScopes(
    machine: ShardState,
    onlyKey: string | undefined,
    isWorkOnly: boolean,
  ): Iterable<string | undefined | Promise<void>>
}

/** What a form uses of `ProgramMachine`. */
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

/** What a form uses of `CommandRunner`. */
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

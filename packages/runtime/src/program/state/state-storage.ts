// Where the state of a replica is kept. It is on the heap, unless a `DiskState` keeps its records in a database.
import type { MaybePromise, StateMachine } from '@quorate/core'
import { decodeTree, encodeTree } from '../../json/snapshot.ts'
import { Tree } from '../../json/tree.ts'
import { CallerTables } from '../store/callers/caller-tables.ts'
import { RecordIndex } from '../store/records/record-index.ts'
import { TimersAndTasks } from '../store/tasks/task-index.ts'
import type { StoredTimers } from '../store/timers/stored-timers.ts'
import { checkSnapshotFormat } from './formats.ts'

/** A tree, and what a replica derives from it. */
export interface StateParts {
  readonly tree: Tree
  readonly records: RecordIndex
  readonly callers: CallerTables
}

/** The pages of a backup that a shard receives through its log, before they replace its state. */
export interface StagedPages {
  readonly length: number
  /** Adds the next page, or repeats an earlier one. It may keep `bytes`. */
  set(page: number, bytes: Uint8Array): MaybePromise<void>
  get(page: number): Uint8Array
}

/** A state machine that wraps a program's machine, and stages the pages of a restore. */
export interface Restorable extends StateMachine {
  /** The whole state of the wrapper itself. */
  progress: { readonly json: unknown; readonly pages: StagedPages }
}

export interface StateStorage {
  /** Creates a state without records or timers. `fill` adds the members of its root. */
  partsOf(fill: (tree: Tree) => void): StateParts
  /** Reads a snapshot into a new state, whose indexes the caller must load. */
  decode(chunks: AsyncIterable<Uint8Array>): Promise<StateParts>
  /** The snapshot of `members` as they are now, however late it is read. They may belong to the current `tree`. */
  encode(tree: Tree, members: object): Iterable<Uint8Array> | AsyncIterable<Uint8Array>
  newPages(): StagedPages
}

export const inMemory: StateStorage = {
  partsOf(fill) {
    const tree = new Tree()
    fill(tree)
    return indexed(tree)
  },
  async decode(chunks) {
    const tree = await decodeTree(chunks)
    checkSnapshotFormat(tree.root['format'])
    return indexed(tree)
  },
  encode: (tree, members) => tree.captured((capture) => encodeTree(capture, members)),
  newPages() {
    const pages: Uint8Array[] = []
    return {
      get length() {
        return pages.length
      },
      set: (page, bytes) => void (pages[page] = bytes),
      get: (page) => pages[page] as Uint8Array,
    }
  },
}

function indexed(tree: Tree): StateParts {
  const queue = new TimersAndTasks((tree.root['timers'] ?? {}) as StoredTimers)
  return { tree, records: new RecordIndex(tree, queue), callers: new CallerTables(tree) }
}

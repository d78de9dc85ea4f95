// The interface to the storage of a replica's state. `inMemory` keeps the whole state on the heap,
// and `DiskState` keeps the records in a database.
import type { MaybePromise, StateMachine } from '@quorate/core'
import { decodeTree, encodeTree } from '../../json/snapshot.ts'
import { Tree } from '../../json/tree.ts'
import { CallerTables } from '../store/callers/caller-tables.ts'
import { RecordIndex } from '../store/records/record-index.ts'
import { TimersAndTasks } from '../store/tasks/task-index.ts'
import type { StoredTimers } from '../store/timers/stored-timers.ts'
import { checkSnapshotFormat } from './formats.ts'

/** The JSON tree that holds a shard's data, and the indexes that a replica builds from the tree. */
export interface StateParts {
  readonly tree: Tree
  readonly records: RecordIndex
  readonly callers: CallerTables
}

/**
 * The pages (pieces) of a backup that is being restored. A shard receives them through its log, and
 * keeps them until the last page has arrived and the backup replaces the shard's state.
 */
export interface StagedPages {
  readonly length: number
  /** Stores the next page, or overwrites an earlier page. It may keep `bytes` without copying. */
  set(page: number, bytes: Uint8Array): MaybePromise<void>
  get(page: number): Uint8Array
}

/** A state machine that wraps a `ProgramMachine`, and adds restoring from a backup. */
export interface Restorable extends StateMachine {
  /** The progress of the restore and the pages received so far. The wrapper has no other state. */
  progress: { readonly json: unknown; readonly pages: StagedPages }
}

export interface StateStorage {
  /** Creates a state without records or timers. `fill` adds the tree's top-level properties. */
  partsOf(fill: (tree: Tree) => void): StateParts
  /**
   * Reads a snapshot into a new state. The caller must then call `load` on the returned `records`
   * and `callers`.
   */
  decode(chunks: AsyncIterable<Uint8Array>): Promise<StateParts>
  /**
   * Encodes a snapshot. `members` is its top-level object, and may share objects with `tree`. The
   * snapshot has the values from the time of this call, even if they change before it is read.
   */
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

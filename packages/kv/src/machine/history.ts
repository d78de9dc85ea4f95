// The recent changes of a shard, for watches. Each replica keeps them in memory within its own
// limits, so they are not part of the replicated state. A request for older changes is refused.
//
// The changes of one revision form a group, which is read and evicted as a whole. A watch resumes
// after a revision, so it would never get the rest of a partial group.
import type { Change } from './change.ts'
import { OpenPage } from './open-page.ts'
import { PackedHistory, groupsOf, pageOf, withoutBefore } from './packed-history.ts'
import type { HistoryPage } from './packed-history.ts'
import { valueLength } from './stored.ts'

/** A history within either limit evicts single commands. A longer history evicts whole pages. */
const SHORT = { changesMax: 256, bytesMax: 1_048_576 }
const PAGE_BYTES = 65_536

/** Limits of the watch history of a replica. */
export interface HistoryLimits {
  /** Maximum number of changes; with `Infinity`, only `bytesMax` applies. */
  readonly changesMax: number
  /** Maximum size of the keys and values. Replaced and deleted values can take as much again. */
  readonly bytesMax: number
}

/** The recent changes of one shard, in order. */
export interface History {
  /** Every change after this revision is retained. */
  readonly compacted: number
  /** Every change after this revision is retained with its previous value. */
  readonly bare: number
  /** Adds the changes of one command, which are later evicted together. */
  add(changes: readonly Change[]): void
  /**
   * Clears the history, because the state was replaced by the state at `revision`.
   *
   * @param pages The history of the new state, if it is known.
   */
  reset(revision: number, pages?: readonly HistoryPage[]): void
  /**
   * The current history, without previous values. Later changes are not visible in the result.
   *
   * @param isKnown - whether the caller already has a page; such a page is returned unchanged
   * @internal
   */
  capture(isKnown?: (page: HistoryPage) => boolean): Iterable<HistoryPage>
  /** Visits the changes after a revision, one whole command at a time, until `visit` returns `false`. */
  read(after: number, visit: (changes: readonly Change[]) => boolean): void
}

/** Makes a history that begins after `revision`. */
export function changeHistory(limits: HistoryLimits, revision = 0): History {
  const isLong = limits.bytesMax > SHORT.bytesMax && limits.changesMax > SHORT.changesMax
  return isLong ? new PagedHistory(limits, revision) : shortHistory(limits, revision)
}

class PagedHistory implements History {
  readonly #limits: HistoryLimits
  readonly #older = new PackedHistory()
  readonly #open = new OpenPage()

  constructor(limits: HistoryLimits, revision: number) {
    this.#limits = limits
    this.#open.reset(revision)
  }

  get compacted(): number {
    return (this.#older.pages[0] ?? this.#open).after
  }

  get bare(): number {
    return this.#older.bare ?? this.compacted
  }

  add(group: readonly Change[]): void {
    const open = this.#open
    const bytes = sizeOf(group) + oldSizeOf(group)
    if (open.changes > 0 && !this.#fits(group, bytes)) {
      this.#older.add(open.copy())
      open.reset(open.last)
    }
    if (this.#fits(group, bytes)) open.add(group)
    else this.#addAsOwnPage(group)
    const { changesMax, bytesMax } = this.#limits
    this.#older.trim({
      changesMax: changesMax - open.changes,
      bytesMax: bytesMax - (open.length - open.oldBytes),
      oldBytesMax: bytesMax - open.oldBytes,
    })
  }

  #fits(group: readonly Change[], bytes: number): boolean {
    const { length, changes } = this.#open
    return length + bytes <= PAGE_BYTES && changes + group.length <= SHORT.changesMax
  }

  /**
   * Adds a group that exceeds a page. One command can delete or touch gigabytes of values, so the
   * sizes are checked before anything is copied. If the group or its previous values cannot be
   * kept, the older ones go too: `compacted` and `bare` promise that nothing after them is missing.
   */
  #addAsOwnPage(group: readonly Change[]): void {
    const older = this.#older
    const { after } = this.#open
    const [bytes, oldBytes] = [sizeOf(group), oldSizeOf(group)]
    if (bytes > this.#limits.bytesMax) older.restore([])
    else if (oldBytes > this.#limits.bytesMax)
      older.restore([...older.pages.map(withoutBefore), pageOf(after, [group], false)])
    else older.add(pageOf(after, [group], true, bytes + oldBytes))
    this.#open.reset(revisionOf(group))
  }

  reset(revision: number, pages: readonly HistoryPage[] = []): void {
    this.#older.restore(pages)
    this.#open.reset(pages.at(-1)?.last ?? revision)
  }

  capture(isKnown?: (page: HistoryPage) => boolean): Iterable<HistoryPage> {
    const newest = this.#open.copy()
    return captured(this.#older.pages.slice(), newest.after, groupsOf(newest), isKnown)
  }

  read(after: number, visit: (changes: readonly Change[]) => boolean): void {
    if (after < this.#open.after && !this.#older.read(after, visit)) return
    if (after < this.#open.last) visitAfter(this.#open.groups(), 0, after, visit)
  }
}

function shortHistory(limits: HistoryLimits, revision: number): History {
  let groups: (readonly Change[])[] = []
  let first = 0
  let compacted = revision
  let changes = 0
  let bytes = 0
  /** The size of the previous values. Only the groups from index `whole` on still have them. */
  let oldBytes = 0
  let whole = 0
  let bare = revision

  /**
   * Previous values have their own budget, because few watches request them. With a shared budget,
   * deleting a few large values would evict changes, and end watches that never needed the values.
   */
  const dropPreviousValues = (): void => {
    const group = groups[whole] as readonly Change[]
    oldBytes -= oldSizeOf(group)
    groups[whole++] = group.map((change) => ({ ...change, before: undefined }))
    bare = revisionOf(group)
  }
  const drop = (): void => {
    const group = groups[first] as readonly Change[]
    if (whole === first) {
      whole++
      oldBytes -= oldSizeOf(group)
    }
    // The array is shortened only now and then; until then it must not keep the values in memory.
    groups[first++] = []
    changes -= group.length
    bytes -= sizeOf(group)
    compacted = revisionOf(group)
    if (first > 1024 && first * 2 > groups.length) {
      groups = groups.slice(first)
      whole -= first
      first = 0
    }
  }

  return {
    get compacted() {
      return compacted
    },
    get bare() {
      return Math.max(bare, compacted)
    },
    add(group) {
      groups.push(group)
      changes += group.length
      bytes += sizeOf(group)
      oldBytes += oldSizeOf(group)
      while (oldBytes > limits.bytesMax) dropPreviousValues()
      while (changes > limits.changesMax || bytes > limits.bytesMax) drop()
    },
    reset(at, pages = []) {
      groups = []
      first = 0
      bare = pages.at(-1)?.last ?? at
      compacted = pages[0]?.after ?? at
      changes = 0
      bytes = 0
      oldBytes = 0
      whole = 0
      for (const page of pages) for (const group of groupsOf(page)) this.add(group)
    },
    capture: () => captured([], compacted, groups.slice(first)),
    read: (after, visit) => visitAfter(groups, first, after, visit),
  }
}

function* captured(
  older: readonly HistoryPage[],
  after: number,
  recent: Iterable<readonly Change[]>,
  isKnown?: (page: HistoryPage) => boolean,
): Generator<HistoryPage> {
  for (const page of older) yield isKnown?.(page) === true ? page : withoutBefore(page)
  yield pageOf(after, recent, false)
}

function visitAfter(
  groups: readonly (readonly Change[])[],
  first: number,
  after: number,
  visit: (changes: readonly Change[]) => boolean,
): void {
  for (let at = lowerBound(groups, first, after); at < groups.length; at++) {
    if (!visit(groups[at] as readonly Change[])) return
  }
}

function lowerBound(groups: readonly (readonly Change[])[], first: number, after: number): number {
  let low = first
  let high = groups.length
  while (low < high) {
    const middle = (low + high) >>> 1
    if (revisionOf(groups[middle] as readonly Change[]) <= after) low = middle + 1
    else high = middle
  }
  return low
}

function revisionOf(group: readonly Change[]): number {
  return (group[0] as Change).revision
}

function sizeOf(group: readonly Change[]): number {
  let bytes = 0
  for (const { key, value } of group) bytes += key.length + (value?.length ?? 0) + 64
  return bytes
}

function oldSizeOf(group: readonly Change[]): number {
  let bytes = 0
  for (const { before } of group) bytes += valueLength(before)
  return bytes
}

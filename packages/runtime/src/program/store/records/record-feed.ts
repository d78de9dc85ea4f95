// Reads the records of a serving shard for a reshard: first all of them, and then those that have changed since.
//
// The feed keeps only the names of changed items, and reads each item when its turn comes. Its memory is thus bounded by
// the shard's keys, and a record that changes all the time is copied once per page.
import type { ShardId, Unsubscribe } from '@quorate/core'
import { deleteText, setText } from '../../../json/changes.ts'
import type { Tree } from '../../../json/tree.ts'
import { firstPage } from '../../state/entries.ts'
import type { Step } from '../../state/entries.ts'
import type { ProgramMachine } from '../../state/machine.ts'
import { TABLES, partsOf } from '../callers/caller-tables.ts'
import { ItemDigest, bucketOf } from './item-digests.ts'

const MEMBERS = ['state', ...TABLES] as const
const RECORDS_PATH = '["state"]'

type Item = readonly [member: (typeof MEMBERS)[number], id: string]

/** Selects what a feed yields instead of all items. Such a feed does not follow changes, so the shard must not be serving. */
export type FeedSelection =
  /** A text for `BucketSums` in place of each line of steps. */
  | { readonly type: 'digests' }
  /** The steps that copy, or that delete, the items of some buckets. */
  | { readonly type: 'copies' | 'deletions'; readonly buckets: readonly number[] }

export class RecordFeed {
  /** Whether the initial scan of all items is still running. */
  isScanning = true
  /** Set if the last read has ended early, because the next keys are on disk. The next read should wait for it. */
  loading: Promise<void> | undefined
  readonly close: Unsubscribe
  readonly #machine: ProgramMachine
  readonly #tree: Tree
  readonly #targetOf: (key: string) => ShardId
  readonly #selected: FeedSelection['type'] | undefined
  readonly #buckets: ReadonlySet<number> | undefined
  readonly #changed = {
    state: new Set<string>(),
    receipts: new Set<string>(),
    charges: new Set<string>(),
  }
  readonly #scan = this.#allItems()
  /** The part of a large record that did not fit the last page. */
  #unsent = ''

  /** @param targetOf - the new shard of a key */
  constructor(
    machine: ProgramMachine,
    targetOf: (key: string) => ShardId,
    selection?: FeedSelection,
  ) {
    this.#machine = machine
    this.#tree = machine.tree
    this.#targetOf = targetOf
    this.#selected = selection?.type
    this.#buckets = selection && 'buckets' in selection ? new Set(selection.buckets) : undefined
    const subscriptions = selection
      ? []
      : [
          machine.onRecord((key) => key === undefined || this.#changed.state.add(key)),
          machine.callers.onRow((table, id) => this.#changed[table].add(id)),
        ]
    this.close = () => subscriptions.forEach((unsubscribe) => unsubscribe())
  }

  /** Whether the whole state has been replaced, as by a snapshot or a restore. */
  get isLost(): boolean {
    return this.#machine.tree !== this.#tree
  }

  /** After the scan, the number of items to read until a copy equals the local state. */
  get backlog(): number {
    return MEMBERS.reduce((sum, member) => sum + this.#changed[member].size, this.#unsent ? 1 : 0)
  }

  /** The next text, which may end within a line. Each line has the number of a new shard, a space, and a line of steps. */
  read(lengthMax: number): string {
    let text = this.#unsent
    this.loading = undefined
    const changed = this.#changedItems()
    for (let length = text.length; length < lengthMax;) {
      const { done, value } = (this.isScanning ? this.#scan : changed).next()
      if (value instanceof Promise) {
        this.loading = value
        break
      }
      if (done !== true) {
        const [line, cost] = this.#lineOf(value)
        text += line
        length += Math.max(line.length, cost)
      } else if (this.isScanning) this.isScanning = false
      else break
    }
    const page = firstPage(text, lengthMax)
    this.#unsent = text.slice(page.length)
    return page
  }

  *#allItems(): Generator<Item | Promise<void>, void> {
    const { records, callers } = this.#machine
    for (const member of MEMBERS) {
      for (const id of member === 'state' ? records.scan() : callers.scan(member)) {
        if (typeof id !== 'string') yield id
        // Skip changed items, which are read after the scan. Otherwise the scan would chase new keys, and might never end.
        else if (!this.#changed[member].has(id)) yield [member, id]
      }
    }
  }

  *#changedItems(): Generator<Item, void> {
    for (const member of MEMBERS)
      for (const id of this.#changed[member]) {
        this.#changed[member].delete(id)
        yield [member, id]
      }
  }

  /**
   * The line of an item, and the minimum that it counts toward the page length. The minimum bounds the time for a page with
   * little text.
   */
  #lineOf(item: Item): readonly [line: string, cost: number] {
    const [member, id] = item
    if (this.#buckets?.has(bucketOf(id)) === false) return ['', id.length + 16]
    const target = this.#targetOf(member === 'state' ? id : (partsOf(id)[0] ?? ''))
    if (this.#selected !== 'digests') return [`${target} ${this.#stepsOf(item)}\n`, 0]
    const { records, callers } = this.#machine
    const digest = new ItemDigest(id).add(member)
    digest.add(member === 'state' ? records.get(id) : callers.get(member, id))
    return [`${target} ${digest.text}\n`, digest.length / 4]
  }

  #stepsOf([member, id]: Item): string {
    const { records, callers } = this.#machine
    const isDeleted = this.#selected === 'deletions'
    if (member !== 'state') {
      const step: Step = ['row', member, id, isDeleted ? null : callers.get(member, id)]
      return `[${JSON.stringify(step)}]`
    }
    const record = isDeleted ? undefined : records.get(id)
    return `[${record ? setText(RECORDS_PATH, id, JSON.stringify(record)) : deleteText(RECORDS_PATH, id)}]`
  }
}

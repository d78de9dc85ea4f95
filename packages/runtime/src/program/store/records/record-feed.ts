// During a reshard, a feed streams an old shard's data to the new shards while the old shard keeps
// serving. The data consists of items. An item is a record, or a row of one of the two tables about
// callers (`receipts` and `charges`). The feed first scans and sends all items. It then sends the
// items that have changed since the scan began.
//
// The feed remembers only the ids of changed items, and reads each item's value when it sends the
// item. Its memory use is therefore bounded by the number of ids, and an item that changes
// constantly is sent only once per page of output.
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

/**
 * Changes what a feed sends. Without a selection, a feed sends a copy of every item. A feed with a
 * selection does not track changes, so it may be used only on a shard that is not serving.
 */
export type FeedSelection =
  /** Sends the checksum of each item, in the format that `BucketSums` reads. */
  | { readonly type: 'digests' }
  /**
   * Sends only the items in `buckets`, as changes that either copy or delete those items. A bucket
   * is a group of items whose ids hash to the same number; see `item-digests.ts`.
   */
  | { readonly type: 'copies' | 'deletions'; readonly buckets: readonly number[] }

export class RecordFeed {
  /** Whether the initial scan of all items is still running. */
  isScanning = true
  /**
   * Set if the last `read` ended early because the next keys must be loaded from disk. Await it
   * before the next `read`.
   */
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
  /** The output that did not fit into the previous page, such as the rest of a large record. */
  #unsent = ''

  /** @param targetOf - returns the new shard that a key belongs to */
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

  /**
   * Whether the feed has become invalid, because a snapshot or restore has replaced the shard's
   * state.
   */
  get isLost(): boolean {
    return this.#machine.tree !== this.#tree
  }

  /**
   * The number of changed items that have not been sent yet. Once the scan has ended, 0 means that
   * the feed has sent the shard's entire current state.
   */
  get backlog(): number {
    return MEMBERS.reduce((sum, member) => sum + this.#changed[member].size, this.#unsent ? 1 : 0)
  }

  /**
   * Returns the next page of output, which may end in the middle of a line. Each line consists of
   * the number of a new shard, a space, and either the checksum of one item or the changes that
   * write or delete that item.
   */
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
        // Skip the items that have changed, because they are sent after the scan. New items count
        // as changed. A scan that included new items might never end.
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
   * Returns the output line of an item, and the item's cost. The cost is the minimum length that
   * the item counts for in a page. Skipping or hashing an item takes time but produces little
   * output, so without this minimum one page could take very long.
   */
  #lineOf(item: Item): readonly [line: string, cost: number] {
    const [member, id] = item
    if (this.#buckets?.has(bucketOf(id)) === false) return ['', id.length + 16]
    const target = this.#targetOf(member === 'state' ? id : (partsOf(id)[0] ?? ''))
    if (this.#selected !== 'digests') return [`${target} ${this.#stepsOf(item)}\n`, 0]
    const { records, callers } = this.#machine
    const digest = new ItemDigest(id).add(member)
    digest.add(member === 'state' ? records.peek(id)[0] : callers.get(member, id))
    return [`${target} ${digest.text}\n`, digest.length / 4]
  }

  #stepsOf([member, id]: Item): string {
    const { records, callers } = this.#machine
    const isDeleted = this.#selected === 'deletions'
    if (member !== 'state') {
      const step: Step = ['row', member, id, isDeleted ? null : callers.get(member, id)]
      return `[${JSON.stringify(step)}]`
    }
    const json = isDeleted ? undefined : records.jsonOf(id)
    return `[${json ? setText(RECORDS_PATH, id, json) : deleteText(RECORDS_PATH, id)}]`
  }
}

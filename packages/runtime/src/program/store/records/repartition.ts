// Converts the snapshots of a store with `perKey` into snapshots for a different set of shards. The
// conversion is streamed line by line, so no shard's state is ever held in memory. Each line is a
// JSON array of `[depth, key, value]` items; see `json/snapshot.ts`.
//
// Records are copied unchanged, with their versions, timers and tasks. The version of a shard or
// record is the version of the store's definition that its data belongs to. Every new shard gets
// the highest version of any old shard, and later migrates the records that have an older version.
//
// A snapshot can also contain two tables: `receipts` (stored responses to commands) and `charges`
// (the bytes that each user has added). Each row belongs to one record key, and goes to the new
// shard of that key.
//
// Client sessions are dropped, because a session is valid only in its old shard. Clients open new
// sessions, and a call that was in flight fails with `OUTCOME_UNKNOWN`.
import type { Partitioner, ShardId } from '@quorate/core'
import { ItemReader, LINE_SIZE } from '../../../json/snapshot.ts'
import type { Item } from '../../../json/snapshot.ts'
import { Shapes } from '../../../json/shapes.ts'
import { emptyLike, withoutPrototypes } from '../../../json/values.ts'
import type { Container } from '../../../json/values.ts'
import type { Ledger } from '../../state/machine.ts'
import { Sessions } from '../../state/sessions.ts'
import { TABLES, partsOf } from '../callers/caller-tables.ts'

/** The buffered output for one new shard. Its last line still lacks the closing bracket. */
interface Output {
  text: string
  lineStart: number
}

/**
 * Converts old snapshots into new ones. Pass in each old snapshot with `begin`, `read` and `end`.
 * To build the snapshot of a new shard, concatenate `firstLine()`, that shard's text from every
 * `take()`, and `lastLine()`.
 */
export class Repartition {
  /** For each new shard, the bytes that count toward the quota. Updated by `end`. */
  sizes: readonly number[]
  /** For each new shard, the number of records that it has received, excluding deleted keys. */
  readonly records: number[] = []
  /** The approximate number of characters that `take` would return. */
  bufferedLength = 0
  readonly #partitioner: Pick<Partitioner, 'shardOf'>
  readonly #outputs = new Map<ShardId, Output>()
  readonly #shapes = new Shapes()
  #ledger: Ledger | undefined
  #hasTables = false
  // The fields below describe the old snapshot that is being read.
  #reader = new ItemReader()
  #sizes: number[] = []
  /**
   * The object or array that is being read at each depth. Only the snapshot's `ledger` property,
   * which holds the shard's version, is reassembled from its items.
   */
  #parents: Container[] = []
  #rootMember = ''
  #shard: ShardId = 0
  /** For each new shard, the top-level property (`state` or a table) of the last item written. */
  readonly #members = new Map<ShardId, string>()

  constructor(partitioner: Pick<Partitioner, 'shards' | 'shardOf'>) {
    this.#partitioner = partitioner
    this.sizes = Array.from({ length: partitioner.shards }, () => 0)
  }

  firstLine(): string {
    return lineOf({ state: {} })
  }

  /**
   * Starts to read an old snapshot. If the previous snapshot was abandoned without a call of `end`,
   * the caller must discard everything that `take` has returned for that snapshot.
   */
  begin(): void {
    this.take()
    this.#members.clear()
    this.#reader = new ItemReader()
    this.#sizes = [...this.sizes]
    this.#parents = [emptyLike({})]
  }

  read(chunk: Uint8Array): void {
    for (const item of this.#reader.read(chunk)) this.#readItem(item)
  }

  /**
   * Finishes reading an old snapshot. Call `take` before the next `begin`, because `begin` discards
   * the buffered output.
   */
  end(): void {
    this.#reader.end()
    this.sizes = this.#sizes
    const ledger = this.#parents[0]?.['ledger'] as Ledger | undefined
    if (ledger === undefined || ledger.version <= (this.#ledger?.version ?? 0)) return
    this.#ledger = { version: ledger.version, revision: 0, initial: ledger.initial }
  }

  /** Returns the lines written for each new shard since the last call, and clears the buffer. */
  take(): (readonly [ShardId, string])[] {
    const taken = [...this.#outputs].map(([shard, { text }]) => [shard, `${text}]\n`] as const)
    this.#outputs.clear()
    this.bufferedLength = 0
    return taken
  }

  lastLine(): string {
    const [ledger, sessions] = [this.#ledger, new Sessions().save()]
    if (ledger === undefined) return lineOf({ format: 1, sessions, state: null })
    const tables = this.#hasTables && { format: 5, receipts: {}, charges: {} }
    return lineOf({ format: 3, sessions, ledger, timers: {}, ...tables })
  }

  #readItem(item: Item): void {
    const [depth, key, value] = item
    const parent = this.#parents[depth] as Container
    this.#parents[depth + 1] = value as Container
    if (depth === 0) this.#rootMember = key
    if (this.#rootMember === 'ledger') parent[key] = withoutPrototypes(value)
    const isTable = TABLES.some((table) => table === this.#rootMember)
    if (this.#rootMember !== 'state' && !isTable) return
    this.#hasTables ||= isTable
    if (depth === 0) {
      // A small state or table arrives as a single item. Split it into its records or rows.
      for (const record of Object.entries(value ?? {})) this.#readItem([1, ...record])
      return
    }
    // An item at depth 1 is a record or row, and selects the new shard. Any deeper items that
    // follow are its contents, and go to the same shard.
    if (depth === 1)
      this.#shard = this.#partitioner.shardOf(isTable ? (partsOf(key)[0] ?? '') : key)
    // Count only records that have a `state` property of their own. A deleted key can still have a
    // record, but without that property. In a large record, the property arrives as a separate item
    // at depth 2.
    if (!isTable && (depth === 1 ? 'state' in Object(value) : depth === 2 && key === 'state'))
      this.records[this.#shard] = (this.records[this.#shard] ?? 0) + 1
    if (this.#hasTables && this.#members.get(this.#shard) !== this.#rootMember) {
      this.#members.set(this.#shard, this.#rootMember)
      this.#write(JSON.stringify([0, this.#rootMember, {}] satisfies Item))
    }
    this.#sizes[this.#shard] =
      (this.#sizes[this.#shard] ?? 0) + this.#shapes.measure(parent, key, value)
    this.#write(JSON.stringify(item))
  }

  #write(item: string): void {
    const output = this.#outputs.get(this.#shard)
    this.bufferedLength += item.length
    if (output === undefined) this.#outputs.set(this.#shard, { text: `[${item}`, lineStart: 0 })
    else if (output.text.length - output.lineStart < LINE_SIZE) output.text += `,${item}`
    else {
      output.lineStart = output.text.length
      output.text += `]\n[${item}`
    }
  }
}

function lineOf(rootMembers: object): string {
  return `${JSON.stringify(Object.entries(rootMembers).map((member): Item => [0, ...member]))}\n`
}

// Turns the snapshots of a store with `perKey` into snapshots of other shards, line by line, without holding a state.
//
// Records are copied as they are, with their versions, timers and tasks. Every new shard gets the highest version among
// the old shards, and migrates older records as usual. Sessions are left out, since each belongs to an old shard: a client
// opens a new session, and a call that was in flight fails with `OUTCOME_UNKNOWN`. The rows of callers follow their keys.
import type { Partitioner, ShardId } from '@quorate/core'
import { ItemReader, LINE_SIZE } from '../../../json/snapshot.ts'
import type { Item } from '../../../json/snapshot.ts'
import { Shapes } from '../../../json/shapes.ts'
import { emptyLike, withoutPrototypes } from '../../../json/values.ts'
import type { Container } from '../../../json/values.ts'
import type { Ledger } from '../../state/machine.ts'
import { Sessions } from '../../state/sessions.ts'
import { TABLES, partsOf } from '../callers/caller-tables.ts'

/** The text for one new shard. Its last line is still open. */
interface Output {
  text: string
  lineStart: number
}

/** A new snapshot consists of `firstLine`, the shard's text from each `take`, and `lastLine`. */
export class Repartition {
  /** The bytes that the records of each new shard count against the quota, as of the last `end`. */
  sizes: readonly number[]
  /** The number of keys that each new shard has got. */
  readonly records: number[] = []
  /** The number of characters that `take` would return. */
  bufferedLength = 0
  readonly #partitioner: Pick<Partitioner, 'shardOf'>
  readonly #outputs = new Map<ShardId, Output>()
  readonly #shapes = new Shapes()
  #ledger: Ledger | undefined
  #hasTables = false
  // The other fields belong to the snapshot that is being read.
  #reader = new ItemReader()
  #sizes: number[] = []
  /** The container at each depth. Only those of the ledger are filled. */
  #parents: Container[] = []
  #rootMember = ''
  #shard: ShardId = 0
  /** The member of the root that each new shard's last item belongs to. */
  readonly #members = new Map<ShardId, string>()

  constructor(partitioner: Pick<Partitioner, 'shards' | 'shardOf'>) {
    this.#partitioner = partitioner
    this.sizes = Array.from({ length: partitioner.shards }, () => 0)
  }

  firstLine(): string {
    return lineOf({ state: {} })
  }

  /** Starts an old snapshot. If the previous one has not ended, the caller must discard what it has taken of it. */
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

  /** Ends an old snapshot. Call `take` before the next `begin`. */
  end(): void {
    this.#reader.end()
    this.sizes = this.#sizes
    const ledger = this.#parents[0]?.['ledger'] as Ledger | undefined
    if (ledger === undefined || ledger.version <= (this.#ledger?.version ?? 0)) return
    this.#ledger = { version: ledger.version, revision: 0, initial: ledger.initial }
  }

  /** The whole lines that each new shard has got since the last call. */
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
      // A small state is a single item.
      for (const record of Object.entries(value ?? {})) this.#readItem([1, ...record])
      return
    }
    // Deeper items are the members of a large record, and follow it.
    if (depth === 1)
      this.#shard = this.#partitioner.shardOf(isTable ? (partsOf(key)[0] ?? '') : key)
    // A deleted key can have a record without `state`. The members of a large record follow it.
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

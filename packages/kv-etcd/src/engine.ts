// The engine that a store on etcd runs on: reads at one revision, and the other parts put together.
import type { CallOptions } from '@quorate/core'
import type {
  EngineCall,
  EngineChanges,
  EnginePage,
  EngineRead,
  EngineResult,
  EngineValues,
  EngineWatch,
  FoundValue,
  KvEngine,
  RangeQuery,
  TransactionBody,
} from '@quorate/kv/engine'
import type { KvStatus } from '@quorate/kv'
import type { CallTime } from './call-time.ts'
import { changesOf } from './changes.ts'
import type { Client } from './client.ts'
import type { Keys } from './keys.ts'
import { remainingMs } from './leases.ts'
import type { KeyValue } from './messages.ts'
import { RANGE, TXN } from './methods.ts'
import { statusOf } from './status.ts'
import { REQUEST_BYTES_MAX, Transactions, foundOf } from './transactions.ts'

/** etcd's default for `--max-txn-ops`. */
const OPS_MAX = 128
/** A page has at least so many entries, however large they are. */
const ENTRIES_MIN = 16
const ANSWER_BYTES = 1_048_576
const NO_VALUE = new Uint8Array(0)

/** etcd as the engine of a store. */
export class EtcdEngine implements KvEngine {
  /** Touches and puts that keep a TTL are nested transactions, for which etcd needs one spare operation. */
  readonly opsMax: number = OPS_MAX - 1
  readonly transactionBytesMax: number = REQUEST_BYTES_MAX
  readonly supports: KvEngine['supports'] = { ranges: true, integers: true }
  readonly #client: Client
  readonly #keys: Keys
  readonly #transactions: Transactions
  /** Bytes of an entry in the last answer: etcd limits answers by their number alone. */
  #entryBytes = 4_096

  constructor(client: Client, keys: Keys) {
    this.#client = client
    this.#keys = keys
    this.#transactions = new Transactions(client, keys)
  }

  transact(body: TransactionBody, call: EngineCall): Promise<EngineResult> {
    return this.#transactions.run(body, call)
  }

  get(keys: readonly Uint8Array[], read: EngineRead): Promise<EngineValues> {
    const { local, revision = 0 } = read
    return this.#client.within(read, async (time) => {
      const asked = keys.slice(0, Math.min(OPS_MAX, this.#entriesIn(ANSWER_BYTES)))
      const success = asked.map((key) => ({
        range: { key: this.#keys.full(key), serializable: local, revision },
      }))
      const { header, responses } = await this.#client.call(TXN, { success }, time, { local })
      const entries = responses.map(({ range }) => range?.entries[0])
      this.#learn(entries.filter((entry) => entry !== undefined))
      const lifetimes = await this.#lifetimes(entries, read, time)
      const found = entries.map((entry) => entry && { ...foundOf(entry), ...lifetimes(entry) })
      return { revision: revision || (header?.revision ?? 0), found }
    })
  }

  range(range: RangeQuery, read: EngineRead): Promise<EnginePage> {
    const { local, revision = 0 } = read
    const { start, end, reverse, bytesMax } = range
    // etcd 3.7 omits leases from responses without values.
    const keysOnly = range.keysOnly && !read.lifetimes
    const within = this.#keys.range(start, end)
    if (within === undefined) return Promise.resolve({ revision, entries: [], more: false })
    return this.#client.within(read, async (time) => {
      if (range.countOnly === true) {
        const counting = { ...within, countOnly: true, serializable: local, revision }
        const { header, count } = await this.#client.call(RANGE, counting, time, { local })
        return {
          revision: revision || (header?.revision ?? 0),
          entries: [],
          more: false,
          omitted: count,
        }
      }
      const limit = keysOnly ? range.limit : Math.min(range.limit, this.#entriesIn(bytesMax))
      const order = reverse ? { order: 2 } : {}
      const request = { ...within, ...order, limit, keysOnly, serializable: local, revision }
      const page = await this.#client.call(RANGE, request, time, { local })
      if (!keysOnly) this.#learn(page.entries)
      const lifetimes = await this.#lifetimes(page.entries, read, time)
      return {
        revision: revision || (page.header?.revision ?? 0),
        entries: page.entries.map((entry) => {
          const value = range.keysOnly ? NO_VALUE : entry.value
          return { key: this.#keys.own(entry.key), ...foundOf(entry), value, ...lifetimes(entry) }
        }),
        more: page.more,
      }
    })
  }

  revision(prefix: Uint8Array, call: EngineCall): Promise<number> {
    const request = { ...this.#keys.prefixed(prefix), limit: 1, keysOnly: true }
    return this.#client.within(call, async (time) => {
      const { header } = await this.#client.call(RANGE, request, time)
      return header?.revision ?? 0
    })
  }

  watch(watch: EngineWatch): AsyncIterable<EngineChanges> {
    const newest = (): Promise<number> => this.revision(watch.prefix, { what: 'the watch' })
    return changesOf({ client: this.#client, keys: this.#keys, newest }, watch)
  }

  status(options: CallOptions): Promise<KvStatus> {
    return this.#client.within({ ...options, what: 'status' }, (time) =>
      statusOf(this.#client, this.#keys, time),
    )
  }

  close(): Promise<void> {
    return this.#client.close()
  }

  #entriesIn(bytes: number): number {
    return Math.max(ENTRIES_MIN, Math.floor(bytes / this.#entryBytes))
  }

  #learn(entries: readonly KeyValue[]): void {
    if (entries.length === 0) return
    const bytes = entries.reduce((sum, { key, value }) => sum + key.length + value.length, 0)
    this.#entryBytes = Math.max(64, bytes / entries.length)
  }

  /** The remaining lifetimes of entries, where a read asks for them. */
  async #lifetimes(
    entries: readonly (KeyValue | undefined)[],
    { lifetimes }: EngineRead,
    time: CallTime,
  ): Promise<(entry: KeyValue) => Pick<FoundValue, 'ttlMs'>> {
    if (!lifetimes) return () => ({})
    const left = await remainingMs(
      this.#client,
      entries.map((entry) => entry?.lease ?? 0n),
      time,
    )
    return ({ lease }) => ({ ttlMs: left.get(lease) ?? 0 })
  }
}

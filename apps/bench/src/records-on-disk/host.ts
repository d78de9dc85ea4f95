// One host of the suite `records-on-disk`. The callers of a single host run in its process.
import assert from 'node:assert/strict'
import { createReadStream, createWriteStream } from 'node:fs'
import { pipeline } from 'node:stream/promises'
import { createRandom, encodeUtf8 } from '@quorate/core'
import type { Random } from '@quorate/core'
import { sharedState } from '@quorate/core/internal'
import { openStore } from 'quorate'
import type { RunningStore, StoreOptions } from 'quorate'
import { SLOW, fail } from '../custom-store/processes.ts'
import { atFixedRate } from '../growth/fixed-rate.ts'
import { edit, inParallel, keyOf, newTally, stateOf, ticketsOf, verify } from './tickets.ts'
import type { Tally } from './tickets.ts'

/** The JSON argument `--host` of a host's process. */
export interface Settings {
  readonly data: string
  readonly storage: 'memory' | 'disk'
  readonly records: number
  readonly seed: number
  /** The limit of each order and step. */
  readonly timeoutMs: number
  readonly version?: number
  readonly member?: Pick<StoreOptions, 'id' | 'peers' | 'clients'>
}

type Cluster = NonNullable<RunningStore['kv']['cluster']>
export type Status = Awaited<ReturnType<Cluster['status']>>['sets'][number]

export const WORKLOADS = ['hotCommands', 'hotQueries', 'randomQueries', 'randomCommands'] as const
const HOT_KEYS = 1_000
/** A tally of all records would add to the measured heap. */
const TALLIED_MAX = 20_000
const IMPORT_RECORDS = 2_000

/** The internal request behind `quorate stores import`. */
interface Importer {
  records(op: 'write', request: Uint8Array, timeoutMs: number): Promise<unknown>
}

/** What the parent process can ask of a host. */
export class Orders {
  readonly #settings: Settings
  readonly #definition
  readonly #random: Random
  #store!: RunningStore
  #tally = newTally()
  readonly #ticket = (n: number) => this.#store.use(this.#definition).key(keyOf(n), SLOW)

  constructor(settings: Settings) {
    this.#settings = settings
    this.#definition = ticketsOf(settings.version ?? 1)
    this.#random = createRandom(settings.seed)
  }

  async open(): Promise<void> {
    const { data, storage, member } = this.#settings
    const options = storage === 'disk' ? { records: storage } : { quotaBytes: Infinity }
    this.#store = await openStore({ data, stores: [this.#definition], ...member, ...options })
    this.#store.failed.then(fail, fail)
  }

  ready(): Promise<void> {
    return this.#store.ready()
  }

  close(): Promise<void> {
    return this.#store.close()
  }

  /** A command and a query on enough keys to reach all shards. */
  callAllShards(): Promise<void> {
    return inParallel(200, async (n) => {
      await this.#ticket(n).postpone()
      await this.#query(n)
    })
  }

  /** Writes through the store's own link, because `importRecords` would first check every record. */
  async fill(from: number, to: number): Promise<void> {
    const links = sharedState('cluster/admin-links', () => new WeakMap<object, Importer>())
    const importer = links.get(this.#store.use(this.#definition))!
    await inParallel(3, async () => {
      while (from < to) {
        const documents: object[] = []
        for (; from < to && documents.length < IMPORT_RECORDS; from++)
          documents.push({ key: keyOf(from), state: stateOf(from) })
        const request = encodeUtf8(JSON.stringify({ op: 'write', documents, overwrite: true }))
        const write = () => importer.records('write', request, SLOW.timeoutMs)
        // The store does not retry an import after a change of leader.
        await write().catch(write).catch(write)
      }
    })
  }

  async snapshot(): Promise<void> {
    for (const replica of this.#store.host.replicas()) await replica.takeSnapshot()
  }

  /** Resolves with the number of calls that 64 callers have made. Any failed call fails the order. */
  async run(workload: (typeof WORKLOADS)[number], seconds: number): Promise<number> {
    const { records } = this.#settings
    const keys = workload.startsWith('hot') ? HOT_KEYS : records
    const [stride, hasCommands] = [Math.floor(records / keys), workload.endsWith('Commands')]
    const untilMs = performance.now() + 1_000 * seconds
    let calls = 0
    await inParallel(64, async () => {
      for (; performance.now() < untilMs; calls++) {
        const n = this.#random.below(keys) * stride
        await (hasCommands ? this.#edit(n) : this.#query(n))
      }
    })
    return calls
  }

  /** The milliseconds of random commands in an open loop, from the time when each was due. */
  async latencies(perSecond: number, seconds: number): Promise<number[]> {
    const times: number[] = []
    await atFixedRate(perSecond, perSecond * seconds, async (dueMs) => {
      await this.#edit(this.#random.below(this.#settings.records)).catch(fail)
      times.push(performance.now() - dueMs)
    })
    return times
  }

  /** Ends the current tally, and begins the next. */
  takeTally(): Tally {
    const tally = this.#tally
    this.#tally = newTally()
    return tally
  }

  /** The tally so far, while commands continue. */
  peekTally(): Tally {
    return this.#tally
  }

  verify(tally: Tally): Promise<void> {
    return verify(this.#ticket, tally)
  }

  heapBytes(collects: boolean): number {
    if (collects) globalThis.gc!()
    return process.memoryUsage().heapUsed
  }

  async status(): Promise<Status | undefined> {
    const { sets } = await this.#store.kv.cluster!.status({ timeoutMs: 30_000 })
    return sets.find(({ name }) => name === this.#definition.name)
  }

  async reshard(shards: number): Promise<void> {
    await this.#store.kv.admin.reshard(shards, { store: this.#definition.name })
  }

  /** With the default timeouts, like `restore`, because an operator would meet those. */
  backup(file: string): Promise<void> {
    return pipeline(this.#store.kv.backup(), createWriteStream(file, { flush: true }))
  }

  async restore(file: string): Promise<void> {
    await this.#store.kv.restore(() => createReadStream(file), { overwrite: true })
  }

  #edit(n: number): Promise<void> {
    return edit(this.#ticket, this.#tally, n, TALLIED_MAX)
  }

  async #query(n: number): Promise<void> {
    const title = await this.#ticket(n).title()
    if (Number.parseInt(title) !== n) assert.fail(`record ${n} has the title "${title}"`)
  }
}

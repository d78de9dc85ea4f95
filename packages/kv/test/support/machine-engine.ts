// An engine on the state machine of one shard, by a manual clock: it records its calls, and a test can fail them.
import { abortError, createRandom, decodeUtf8, offAbort, onAbort } from '@quorate/core'
import type { CallOptions } from '@quorate/core'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { engineStore } from '../../src/engine/index.ts'
import type {
  EngineCall,
  EngineChanges,
  EnginePage,
  EngineRead,
  EngineResult,
  EngineStore,
  EngineStoreOptions,
  EngineValues,
  EngineWatch,
  FoundEntry,
  KvEngine,
  RangeQuery,
  TransactionBody,
} from '../../src/engine/index.ts'
import type { KvStatus } from '../../src/index.ts'
import { Log } from './machine.ts'

/** One call of an engine. */
export interface Called extends Partial<EngineRead> {
  readonly call: 'transact' | 'get' | 'range' | 'revision' | 'status'
  readonly atMs: number
  readonly body?: TransactionBody
}

export class MachineEngine implements KvEngine {
  opsMax = 128
  transactionBytesMax = 1_500_000
  readonly clock = new ManualClock()
  readonly calls: Called[] = []
  /** All streams of changes that were opened. */
  readonly watches: EngineWatch[] = []
  closes = 0
  /** Whether changes are looked for, which reads all keys after each write. */
  isWatched = true
  /** Awaited before each call; it fails the call by an error. */
  before: (called: Called) => Promise<void> | void = () => {}
  /** The same after a transaction was applied. */
  after: (called: Called) => Promise<void> | void = () => {}
  readonly #log = new Log()
  #session = this.#log.open()
  #seq = 0
  #stores = 0
  #entries = new Map<string, FoundEntry>()
  readonly #reports: EngineChanges[] = []
  readonly #waiting = new Set<() => void>()

  /** A store on it, as of another process. */
  store(options: Partial<EngineStoreOptions> = {}): EngineStore {
    const own = { clock: this.clock, random: createRandom(++this.#stores) }
    return engineStore(this, { name: 'memo', backupBy: 'memo dump', ...own, ...options })
  }

  /** The keys that have not expired. */
  keys(): readonly string[] {
    this.#tick()
    return this.#log.all().map(({ key }) => decodeUtf8(key))
  }

  async transact(body: TransactionBody, options: EngineCall): Promise<EngineResult> {
    const called = await this.#begin({ call: 'transact', body, ...options })
    const { success, ...rest } = body
    let result = this.#log.run(this.#session, ++this.#seq, success, rest)
    if (!result.ok && result.code === 'SESSION_EXPIRED') {
      this.#session = this.#log.open()
      result = this.#log.run(this.#session, (this.#seq = 1), success, rest)
    }
    if (!result.ok) throw new Error(result.message)
    this.#report()
    await this.after(called)
    return result
  }

  async get(keys: readonly Uint8Array[], options: EngineRead): Promise<EngineValues> {
    await this.#begin({ call: 'get', ...options })
    const { revision, found } = this.#log.query({
      type: options.lifetimes ? 'lasting-get' : 'get',
      keys,
    })
    return { revision, found }
  }

  async range(range: RangeQuery, options: EngineRead): Promise<EnginePage> {
    await this.#begin({ call: 'range', ...options })
    const type = options.lifetimes ? 'lasting' : 'range'
    const { revision, entries, more } = this.#log.query({ ...range, type, countOnly: false })
    return { revision, entries, more }
  }

  async revision(_prefix: Uint8Array, options: EngineCall): Promise<number> {
    await this.#begin({ call: 'revision', ...options })
    return this.#log.machine.revision
  }

  async *watch(watch: EngineWatch): AsyncGenerator<EngineChanges> {
    this.watches.push(watch)
    const { after, exact, signal } = watch
    const prefix = decodeUtf8(watch.prefix)
    for (let at = 0; !signal.aborted;) {
      const report = this.#reports[at]
      if (report === undefined) {
        await this.#changed(signal)
        continue
      }
      at++
      const changes = report.changes.filter(({ key }) =>
        exact ? decodeUtf8(key) === prefix : decodeUtf8(key).startsWith(prefix),
      )
      if (report.revision > after && changes.length > 0) yield { ...report, changes }
    }
  }

  async status(options: CallOptions): Promise<KvStatus> {
    await this.#begin({ call: 'status', ...options })
    return { hosts: [], shards: [] } as unknown as KvStatus
  }

  async close(): Promise<void> {
    this.closes++
  }

  async #begin(call: Omit<Called, 'atMs'>): Promise<Called> {
    const called = { ...call, atMs: this.clock.now() }
    this.calls.push(called)
    await this.before(called)
    if (call.signal?.aborted === true) throw abortError(call.signal, 'the call')
    this.#tick()
    return called
  }

  #tick(): void {
    const timeMs = 1_000 + Math.floor(this.clock.wallNow())
    if (timeMs === this.#log.timeMs) return
    this.#log.tick(timeMs)
    this.#report()
  }

  #report(): void {
    if (!this.isWatched) return
    const old = this.#entries
    this.#entries = new Map(this.#log.all().map((entry) => [decodeUtf8(entry.key), entry]))
    const { revision } = this.#log.machine
    const changes = [...new Map([...old, ...this.#entries])].flatMap(([name, { key }]) => {
      const [before, now] = [old.get(name), this.#entries.get(name)]
      return before?.version === now?.version ? [] : [{ revision, key, value: now?.value, before }]
    })
    if (changes.length > 0) this.#reports.push({ revision, changes })
    for (const wake of this.#waiting) wake()
  }

  #changed(signal: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      const wake = (): void => {
        this.#waiting.delete(wake)
        offAbort(signal, wake)
        resolve()
      }
      this.#waiting.add(wake)
      onAbort(signal, wake)
    })
  }
}

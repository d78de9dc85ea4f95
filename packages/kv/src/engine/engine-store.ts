// A store on another database: the operations, locks and checks of every store, with an engine in the place
// of shards.
import { operationNames } from '@quorate/cluster/internal'
import { QuorateError, createRandom, systemClock } from '@quorate/core'
import type { Clock, Lifecycle, Random } from '@quorate/core'
import { checkOptionNames, randomSeed } from '@quorate/core/internal'
import type { OptionNames } from '@quorate/core/internal'
import type { BackupOptions, KvBackups } from '../backup/backup.ts'
import type { KvLifetime } from '../kv.ts'
import type { KvView } from '../kv-view.ts'
import { LockingOperations } from '../locks/locks.ts'
import type { KvEngine } from './engine.ts'
import { EngineRouter } from './engine-router.ts'

/** Options of {@link engineStore}. */
export interface EngineStoreOptions {
  /** Name of the database in error messages, such as `etcd`. */
  readonly name: string
  /** How to back up the database, for the error message of `backup`. */
  readonly backupBy: string
  /**
   * Source of time and timers.
   *
   * @defaultValue the system clock
   */
  readonly clock?: Clock | undefined
  /**
   * Random source for the ids of locks and their owners.
   *
   * Each process needs its own seed.
   *
   * @defaultValue seeded from the platform's entropy
   */
  readonly random?: Random | undefined
  /**
   * Maximum number of calls in flight; further calls fail with `LIMIT_EXCEEDED`.
   *
   * @defaultValue 65,536
   */
  readonly callsMax?: number | undefined
  /** @hidden */
  readonly strictHelpers?: true | undefined
}

/**
 * A store on another database.
 *
 * `backup` is refused with `NOT_SUPPORTED`; `restore` works.
 */
export interface EngineStore extends KvView, KvBackups, KvLifetime {}

const OPTIONS: OptionNames<EngineStoreOptions> = {
  name: true,
  backupBy: true,
  clock: true,
  random: true,
  callsMax: true,
  strictHelpers: true,
}

/**
 * Creates a store with the key-value API on top of another database.
 *
 * Closing the store closes the engine.
 *
 * @example
 * ```ts
 * import { engineStore, type KvEngine } from '@quorate/kv/engine'
 *
 * declare const engine: KvEngine
 *
 * const kv = engineStore(engine, { name: 'PostgreSQL', backupBy: 'pg_dump' })
 * await kv.put('greeting', 'hello')
 * ```
 *
 * @throws `INVALID_OPTIONS` if an option is unknown or invalid.
 */
export function engineStore(engine: KvEngine, options: EngineStoreOptions): EngineStore {
  checkOptionNames('engineStore', options, OPTIONS)
  return new StoreOnEngine(engine, options)
}

class StoreOnEngine extends LockingOperations implements EngineStore {
  readonly #engine: KvEngine
  readonly #router: EngineRouter
  readonly #options: EngineStoreOptions
  #lifecycle: Lifecycle = 'open'
  #closing: Promise<void> | undefined

  constructor(engine: KvEngine, options: EngineStoreOptions) {
    const { name, callsMax = 65_536, clock = systemClock() } = options
    const random = options.random ?? createRandom(randomSeed())
    const router = new EngineRouter({ engine, clock, name, callsMax })
    super({
      router,
      origin: { cluster: name, store: name },
      status: (call) => engine.status(call),
      commandBytesMax: engine.transactionBytesMax,
      partOpsMax: engine.opsMax,
      newName: operationNames(clock, random.fork('locks')),
    })
    this.#engine = engine
    this.#router = router
    this.#options = options
  }

  get lifecycle(): Lifecycle {
    return this.#lifecycle
  }

  // oxlint-disable-next-line require-yield
  override async *backup(_options?: BackupOptions): AsyncGenerator<Uint8Array> {
    const { name, backupBy } = this.#options
    const message = `a store on ${name} has no backups of its own: use ${backupBy}`
    throw new QuorateError('NOT_SUPPORTED', message)
  }

  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #close(): Promise<void> {
    this.#lifecycle = 'closing'
    this.#router.close()
    await this.#engine.close()
    this.#lifecycle = 'closed'
  }
}

// A storage adapter for Keyv, so that programs which use Keyv, or a library on top of it, can keep their
// values in a store.
/**
 * A storage adapter for Keyv 5 and 6, and so for `cache-manager`.
 *
 * @packageDocumentation
 */
import { QuorateError, flatPrefix } from '@quorate/core'
import { rejectUnknownOptions, requirePart } from '@quorate/core/internal'
import type { AdapterKv, Consistency, KeyPart, WriteStep } from '@quorate/kv'

/** Options of a {@link KeyvStore}. */
export interface KeyvStoreOptions<Prefix = string> {
  /**
   * Non-empty prefix of the adapter's keys: a string or a tuple.
   *
   * @defaultValue `'keyv/'`
   */
  readonly prefix?: Prefix | undefined
  /**
   * Read consistency, as in `@quorate/kv`.
   *
   * @defaultValue `'linearizable'`
   */
  readonly consistency?: Consistency | undefined
}

/** An entry for {@link KeyvStore.setMany}. */
export interface KeyvStoreEntry {
  /** The key as Keyv passes it. */
  readonly key: string
  /** Value as serialized by Keyv, which must be a string. */
  readonly value: unknown
  /**
   * TTL in milliseconds.
   *
   * @defaultValue No expiry.
   */
  readonly ttl?: number | undefined
}

const OPTIONS: readonly (keyof KeyvStoreOptions)[] = ['prefix', 'consistency']
/** What one batch has at most: below what a store accepts, even if all its keys are in one shard. */
const BATCH = { steps: 1_000, characters: 262_144 }

/**
 * A Keyv storage adapter backed by a Quorate store.
 *
 * Use one adapter per `Keyv` instance. A failed call rejects with the store's `QuorateError`, which
 * Keyv emits as `error`.
 *
 * @example
 * ```ts
 * import { Keyv } from 'keyv'
 * import { KeyvStore } from '@quorate/keyv'
 * import type { KvView } from '@quorate/kv'
 *
 * declare const kv: KvView
 * const users = new Keyv({ store: new KeyvStore(kv), namespace: 'users' })
 * await users.set('ada', { name: 'Ada' }, 3_600_000)
 * ```
 */
export class KeyvStore {
  /**
   * Namespace set by Keyv.
   *
   * The adapter sees and clears the keys of this namespace only.
   */
  namespace: string | undefined = undefined
  /** Declares the `redis` dialect, because Keyv 5 provides `iterator` only for known dialects. */
  readonly opts: { readonly dialect: string; readonly url: string } = { dialect: 'redis', url: '' }
  readonly #kv: AdapterKv
  readonly #prefix: string
  readonly #reads: { readonly consistency?: Consistency | undefined }
  #isKeyv6 = false

  /**
   * Creates the adapter.
   *
   * @param kv The `kv` of `openStore`, or a client from `connect`. The adapter never closes it.
   * @throws `INVALID_OPTIONS` if an option is unknown or invalid.
   */
  constructor(kv: AdapterKv, options: KeyvStoreOptions<string | readonly KeyPart[]> = {}) {
    requirePart('the store of KeyvStore', kv, ['batch', 'deleteRange'], 'store.kv of openStore')
    rejectUnknownOptions(options, OPTIONS, 'KeyvStore')
    const { prefix: given = 'keyv/', consistency } = options
    const prefix = flatPrefix(given)
    if (typeof prefix !== 'string' || prefix === '') {
      const message =
        'the prefix of KeyvStore must be a non-empty string: clear removes all below it'
      throw new QuorateError('INVALID_OPTIONS', message)
    }
    this.#kv = kv
    this.#prefix = prefix
    this.#reads = { consistency }
  }

  /**
   * Declares no capabilities.
   *
   * Only Keyv 6 reads this property, which tells the adapter what {@link deleteMany} must return.
   */
  get capabilities(): undefined {
    this.#isKeyv6 = true
    return undefined
  }

  /** Reads a serialized value, or returns `undefined` if the key does not exist. */
  async get(key: string): Promise<string | undefined> {
    return (await this.#kv.get(this.#keyOf(key), this.#reads))?.text()
  }

  /** Reads several values, in the order of `keys`. */
  async getMany(keys: readonly string[]): Promise<(string | undefined)[]> {
    const found = await this.#kv.getMany(keys.map(this.#keyOf), this.#reads)
    return found.map((entry) => entry?.text())
  }

  /**
   * Stores a value.
   *
   * @param ttl TTL in milliseconds. Without a TTL, the key does not expire.
   * @throws `INVALID_ARGUMENT` if the value is not a string. Keep Keyv's serialization enabled.
   */
  async set(key: string, value: unknown, ttl?: number): Promise<boolean> {
    await this.#kv.put(this.#keyOf(key), checkedValue(value), { ttlMs: lifetime(ttl) })
    return true
  }

  /** Stores several values, in batches. */
  async setMany(entries: readonly KeyvStoreEntry[]): Promise<boolean[]> {
    const steps = entries.map(({ key, value, ttl }) => {
      const text = checkedValue(value)
      return { type: 'put', key: this.#keyOf(key), value: text, ttlMs: lifetime(ttl) } as const
    })
    for (const part of batches(steps)) await this.#kv.batch(part)
    return entries.map(() => true)
  }

  /** Deletes a key, and returns whether it existed. */
  async delete(key: string): Promise<boolean> {
    return this.#kv.delete(this.#keyOf(key))
  }

  /**
   * Deletes several keys, and returns whether all of them existed.
   *
   * Keyv 6 gets one result per key instead.
   */
  deleteMany(keys: readonly string[]): Promise<boolean>
  async deleteMany(keys: readonly string[]): Promise<boolean | boolean[]> {
    const steps = keys.map((key) => ({ type: 'delete', key: this.#keyOf(key) }) as const)
    const wereThere: boolean[] = []
    for (const part of batches(steps)) {
      const results = await this.#kv.batch(part)
      wereThere.push(...results.map(({ existed }) => existed === true))
    }
    // Keyv 5 returns this to its caller unchanged, where an array would always be truthy.
    return this.#isKeyv6 ? wereThere : wereThere.every(Boolean)
  }

  /** Returns whether a key exists. */
  async has(key: string): Promise<boolean> {
    return (await this.get(key)) !== undefined
  }

  /** Returns whether each key exists. */
  async hasMany(keys: readonly string[]): Promise<boolean[]> {
    return (await this.getMany(keys)).map((value) => value !== undefined)
  }

  /** Removes all keys of the namespace. */
  async clear(): Promise<void> {
    await this.#kv.deleteRange({ prefix: this.#keyOf('') })
  }

  /** Iterates over the keys and serialized values of a namespace, in byte order of the keys. */
  async *iterator(
    namespace: string | undefined = this.namespace,
  ): AsyncGenerator<[string, string]> {
    const prefix = this.#below(namespace)
    for await (const entry of this.#kv.scan({ prefix, ...this.#reads }))
      yield [entry.keyText().slice(prefix.length), entry.text()]
  }

  /** Does nothing; the store stays open until its owner closes it. */
  async disconnect(): Promise<void> {}

  readonly #keyOf = (key: string): string => this.#below(this.namespace) + key

  /** No namespace has a `/` in it here, so none is the beginning of another. */
  #below(namespace = ''): string {
    return `${this.#prefix}${namespace.replace(/[%/]/g, encodeURIComponent)}/`
  }
}

function checkedValue(value: unknown): string {
  if (typeof value === 'string') return value
  const message = `KeyvStore keeps text, not ${typeof value}: leave the serialization of Keyv switched on`
  throw new QuorateError('INVALID_ARGUMENT', message)
}

/** Keyv passes fractions of milliseconds, and what has expired by now. */
function lifetime(ttl = Number.POSITIVE_INFINITY): number | undefined {
  return ttl === Number.POSITIVE_INFINITY ? undefined : Math.max(1, Math.ceil(ttl))
}

function* batches(steps: readonly WriteStep<string>[]): Generator<readonly WriteStep<string>[]> {
  let part: WriteStep<string>[] = []
  let characters = 0
  for (const step of steps) {
    const added = step.key.length + (step.type === 'put' ? step.value.length : 0)
    if (part.length === BATCH.steps || (part.length > 0 && characters + added > BATCH.characters)) {
      yield part
      part = []
      characters = 0
    }
    part.push(step)
    characters += added
  }
  if (part.length > 0) yield part
}

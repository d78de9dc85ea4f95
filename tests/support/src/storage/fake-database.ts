// A database in a map, whose writes a test can delay, fail and lose.
import type {
  KvDatabase,
  KvDatabaseRange,
  KvDatabaseWrite,
} from '../../../../packages/runtime/src/disk/database.ts'

export class FakeDatabase implements KvDatabase {
  readonly values: Map<string, Uint8Array>
  /** Bytes of all values that were read. */
  readBytes = 0
  /** Bytes of the keys and values of all batches. */
  writtenBytes = 0
  /** Awaited before each write. */
  beforeWrite: () => Promise<void> = () => Promise.resolve()

  constructor(values: Iterable<readonly [string, Uint8Array]> = []) {
    this.values = new Map(values)
  }

  /** What a new process would find: no write that has not ended. */
  afterCrash(): FakeDatabase {
    return new FakeDatabase(this.values)
  }

  open(): Promise<void> {
    return Promise.resolve()
  }

  getSync(key: string): Uint8Array | undefined {
    const value = this.values.get(key)
    this.readBytes += value?.length ?? 0
    return value?.slice()
  }

  async batch(writes: KvDatabaseWrite[]): Promise<void> {
    await this.beforeWrite()
    for (const write of writes) {
      this.writtenBytes += write.key.length + (write.type === 'put' ? write.value.length : 0)
      this.store(write.key, write.type === 'put' ? write.value.slice() : undefined)
    }
  }

  async clear(range: KvDatabaseRange): Promise<void> {
    await this.beforeWrite()
    for (const key of this.#keys(range).slice(0, range.limit)) this.store(key, undefined)
  }

  compactRange(): Promise<void> {
    return Promise.resolve()
  }

  keys(range: KvDatabaseRange): { all(): Promise<string[]> } {
    return { all: () => Promise.resolve(this.#keys(range).slice(0, range.limit)) }
  }

  /** The keys that begin with a prefix. */
  under(prefix: string): string[] {
    return this.#keys({ gte: prefix, lt: `${prefix}~`, keyEncoding: 'utf8' })
  }

  protected store(key: string, value: Uint8Array | undefined): void {
    if (value === undefined) this.values.delete(key)
    else this.values.set(key, value)
  }

  #keys({ gte, lt }: KvDatabaseRange): string[] {
    return [...this.values.keys()].filter((key) => key >= gte && key < lt).sort()
  }
}

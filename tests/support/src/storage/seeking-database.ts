// A fake database that passes for a large LevelDB, so that shards preload their reads through its iterators.
import type { KvDatabaseWrite } from '../../../../packages/runtime/src/disk/database.ts'
import { FakeDatabase } from './fake-database.ts'

type Row = [key: string, value: Uint8Array]

interface IteratorOptions {
  readonly gte?: string
  readonly lt?: string
  readonly lte?: string
  readonly limit?: number
  readonly highWaterMarkBytes?: number
}

/** What an open iterator sees in place of the keys that have changed since it was opened. */
interface Snapshot {
  readonly before: Map<string, Uint8Array | undefined>
  writes: number
}

export class SeekingDatabase extends FakeDatabase {
  readonly supports: object = {}
  /** The size that it reports. */
  mebibytes = 16_384
  /** The calls of `getSync`. */
  gets = 0
  seeks = 0
  iterators = 0
  /** The most batches that have ended while one iterator was open. */
  overlappedWritesMax = 0
  /** Called within each seek. The row arrives once its result has resolved. */
  onSeek: (key: string) => unknown = () => undefined
  readonly #snapshots = new Set<Snapshot>()

  override afterCrash(): SeekingDatabase {
    return new SeekingDatabase(this.values)
  }

  /** Sets the counts of calls to 0. */
  resetCounts(): void {
    this.gets = this.seeks = this.iterators = 0
  }

  override getSync(key: string): Uint8Array | undefined {
    this.gets++
    return super.getSync(key)
  }

  override async batch(writes: KvDatabaseWrite[]): Promise<void> {
    await super.batch(writes)
    for (const snapshot of this.#snapshots)
      this.overlappedWritesMax = Math.max(this.overlappedWritesMax, ++snapshot.writes)
  }

  getProperty(name: string): string {
    return name === 'leveldb.stats' ? `  3 500 ${this.mebibytes}\n` : ''
  }

  approximateSize(): Promise<number> {
    return Promise.resolve(0)
  }

  /** Supports either seeks, each followed by one `next`, or one pass over the range. */
  iterator({ gte = '', lt, lte, limit, highWaterMarkBytes = 16_384 }: IteratorOptions): object {
    const snapshot: Snapshot = { before: new Map(), writes: 0 }
    this.#snapshots.add(snapshot)
    this.iterators++
    const valueOf = (key: string): Uint8Array | undefined =>
      (snapshot.before.has(key) ? snapshot.before : this.values).get(key)
    const rowOf = (key: string): Row => [key, (valueOf(key) as Uint8Array).slice()]
    const keysFrom = (first: string): string[] =>
      [...this.values.keys(), ...[...snapshot.before.keys()].filter((key) => !this.values.has(key))]
        .filter((key) => key >= first && (lt === undefined || key < lt))
        .filter((key) => (lte === undefined || key <= lte) && valueOf(key) !== undefined)
    const close = async (): Promise<void> => void this.#snapshots.delete(snapshot)
    let [target, seeking]: [string, unknown] = [gte, undefined]
    let rest: string[] | undefined
    const unread = (): string[] => (rest ??= keysFrom(gte).sort().slice(0, limit))
    return {
      seek: (key: string): void => {
        this.seeks++
        ;[target, seeking] = [key, this.onSeek(key)]
      },
      async next(): Promise<Row | undefined> {
        await seeking
        const keys = valueOf(target) === undefined ? keysFrom(target) : [target]
        return keys.length === 0 ? undefined : rowOf(keys.reduce((a, b) => (b < a ? b : a)))
      },
      async nextv(size: number): Promise<Row[]> {
        const rows: Row[] = []
        for (let bytes = 0; bytes <= highWaterMarkBytes && rows.length < size;) {
          const key = unread().shift()
          if (key === undefined) break
          rows.push(rowOf(key))
          bytes += key.length + (valueOf(key)?.length ?? 0)
        }
        return rows
      },
      async all(): Promise<Row[]> {
        const rows = unread().map(rowOf)
        await close()
        return rows
      },
      close,
    }
  }

  protected override store(key: string, value: Uint8Array | undefined): void {
    for (const { before } of this.#snapshots)
      if (!before.has(key)) before.set(key, this.values.get(key))
    super.store(key, value)
  }
}

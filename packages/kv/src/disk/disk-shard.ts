// The state machine of a shard whose keys are in a database. It runs the same code as one in memory and has the same
// snapshots, so the replicas of a shard can be of both kinds.
import { ByteReader, ByteWriter, isQuorateError } from '@quorate/core'
import type { Command, DurableStateMachine, LogIndex, MaybePromise } from '@quorate/core'
import type { KeyRange } from '../machine/key-range.ts'
import { keyspace } from '../machine/keyspace.ts'
import { orderedMap } from '../machine/ordered-map.ts'
import { Machine } from '../machine/shard-machine.ts'
import type { ShardMachineOptions } from '../machine/shard-machine.ts'
import { decodeSnapshot, encodeSnapshot } from '../machine/snapshot.ts'
import type { CapturedBlocks } from '../machine/snapshot.ts'
import type { Stored } from '../machine/stored.ts'
import { DiskKeys, readSavedKeys, writeSavedKeys } from './disk-keys.ts'
import type { PageCache } from './page-cache.ts'
import type { Records } from './records.ts'
import { SavedHistory } from './saved-history.ts'

/**
 * The state is committed after this many commands or bytes of them, which bounds what a restart replays, and after as
 * many bytes of replaced values, whose records only a commit deletes.
 */
const COMMIT_COMMANDS = 4_096
const COMMIT_BYTES = 8_388_608

/** A shard on disk. */
export class DiskShard extends Machine {
  readonly #records: Records
  readonly #cache: PageCache
  readonly #savedHistory: SavedHistory
  #keys: DiskKeys
  #index: LogIndex = 0
  #commandsSince = 0
  #bytesSince = 0
  #snapshot: CapturedBlocks | undefined
  #closed = false

  private constructor(options: ShardMachineOptions, records: Records, cache: PageCache) {
    let first: DiskKeys | undefined
    super(options, (range) => (first = new DiskKeys(records, cache, range)).keyspace)
    this.#keys = first as DiskKeys
    this.#records = records
    this.#cache = cache
    this.#savedHistory = new SavedHistory(records)
    cache.shards++
  }

  /** Opens a shard with the state of its last commit. */
  static async open(
    options: ShardMachineOptions,
    records: Records,
    cache: PageCache,
  ): Promise<DiskShard> {
    const saved = records.open()
    const shard = new DiskShard(options, records, cache)
    try {
      if (saved !== undefined) await shard.#load(new ByteReader(saved))
    } catch (error) {
      await shard.close()
      throw error
    }
    return shard
  }

  /** What its replica runs. */
  durable(): DurableStateMachine {
    return {
      snapshots: 'on-demand',
      appliedIndex: this.#index,
      restoresAtomically: true,
      apply: (commands) => this.#applyInTurn(commands),
      query: (query) => {
        // Pages in the cache could answer, but keys would not expire any more.
        this.#records.check()
        return this.query(query)
      },
      snapshot: () => this.snapshot(),
      restore: (chunks) => this.restore(chunks),
      flush: (index) => this.#flush(index),
    }
  }

  /** Its replica has started with this state: what was written after it is deleted. */
  claim(): void {
    this.#records.claim()
  }

  /** Calls `listener` when the database has failed, and at each use from then on. It must not throw. */
  onFailure(listener: () => void): void {
    this.#records.onFailure = listener
    // A write may have failed already, while the log was replayed.
    orElse(() => this.#records.check(), undefined)
  }

  // Timers ask these three. After a failed read they answer without the disk, and the next command stops the replica.
  override get nextExpiryMs(): number {
    return orElse(() => super.nextExpiryMs, Number.POSITIVE_INFINITY)
  }

  override dueBy(timeMs: number, max: number): number {
    return orElse(() => super.dueBy(timeMs, max), 0)
  }

  override showsDue(query: Uint8Array, timeMs: number): boolean {
    return orElse(() => super.showsDue(query, timeMs), true)
  }

  override snapshot(): CapturedBlocks {
    this.#snapshot?.release()
    this.#snapshot = super.snapshot()
    return this.#snapshot
  }

  /** Builds the new state beside the old one, which answers queries until then and survives a crash. */
  override async restore(chunks: AsyncIterable<Uint8Array>): Promise<void> {
    const firstId = this.#records.nextId
    let keys: DiskKeys | undefined
    const newKeys = (range: KeyRange | undefined): DiskKeys['keyspace'] =>
      (keys = new DiskKeys(this.#records, this.#cache, range)).keyspace
    const paced = this.#paced(chunks, firstId, () => keys)
    try {
      const state = await decodeSnapshot(paced, newKeys)
      this.adopt(state)
    } catch (error) {
      keys?.close()
      throw error
    }
    this.#keys.close()
    this.#keys = keys as DiskKeys
    this.#savedHistory.forget()
    this.#records.freeBefore(firstId)
  }

  /** Ends its use of the database. */
  close(): Promise<void> {
    if (!this.#closed) this.#cache.shards--
    this.#closed = true
    this.#keys.close()
    return this.#records.close()
  }

  async *#paced(
    chunks: AsyncIterable<Uint8Array>,
    firstId: number,
    filled: () => DiskKeys | undefined,
  ): AsyncGenerator<Uint8Array> {
    for await (const chunk of chunks) {
      const keys = filled()
      if (keys !== undefined && this.#isFull(keys)) {
        await this.#records.writing
        this.#records.check()
        keys.save()
        // Times of expiry come in any order, so their pages are replaced again and again.
        this.#records.deleteFreedFrom(firstId)
        this.#records.spill()
      }
      yield chunk
    }
  }

  /** Commands wait only if more has to be written while the last write has not ended. */
  #applyInTurn(commands: readonly Command[]): MaybePromise<readonly Uint8Array[]> {
    this.#records.check()
    const bytes = Math.max(this.#bytesSince, this.#records.freedBytes)
    const isDue = this.#commandsSince >= COMMIT_COMMANDS || bytes >= COMMIT_BYTES
    if (isDue || this.#isFull(this.#keys)) {
      const { writing } = this.#records
      if (writing !== undefined) return writing.then(() => this.#applyInTurn(commands))
      if (isDue) this.#commit()
      else this.#spill()
    }
    const results = this.applyUntil(commands, () => this.#isFull(this.#keys))
    for (const { index, payload } of commands.slice(0, results.length)) {
      this.#index = index
      this.#commandsSince++
      this.#bytesSince += payload.length
    }
    // No other command may follow to free the space.
    if (results.length === commands.length && this.#records.freedBytes < COMMIT_BYTES)
      return results
    const rest = this.#applyInTurn(commands.slice(results.length))
    return 'then' in rest ? rest.then((more) => results.concat(more)) : results.concat(rest)
  }

  #isFull({ changedBytes }: DiskKeys): boolean {
    return changedBytes > this.#cache.changedBytesMax
  }

  #spill(): void {
    this.#keys.save()
    this.#records.spill()
  }

  async #flush(index: LogIndex): Promise<void> {
    // No snapshot is read during a flush, and one that was never begun has not released itself.
    this.#snapshot?.release()
    this.#snapshot = undefined
    this.#index = index
    this.#commit()
    await this.#records.writing
    this.#records.check()
  }

  #commit(): void {
    this.#commandsSince = 0
    this.#bytesSince = 0
    const writer = new ByteWriter(1_024)
    writer.varint(this.#index)
    writeSavedKeys(writer, this.#keys.save())
    this.#savedHistory.write(writer, this.history)
    // The rest of the state has the format of a snapshot without entries.
    const rest = encodeSnapshot({ ...this.state(), entries: orderedMap<Stored>() })
    for (const block of rest) writer.raw(block)
    this.#records.commit(writer.view())
  }

  async #load(reader: ByteReader): Promise<void> {
    this.#index = reader.varint()
    const saved = readSavedKeys(reader)
    const history = this.#savedHistory.read(reader)
    const rest = await decodeSnapshot([reader.raw(reader.remaining)], (range) =>
      keyspace([], range),
    )
    this.#keys.close()
    this.#keys = new DiskKeys(this.#records, this.#cache, rest.ownership.owned, saved)
    this.adopt({ ...rest, entries: this.#keys.keyspace, history })
  }
}

function orElse<T>(read: () => T, fallback: T): T {
  try {
    return read()
  } catch (error) {
    if (!isQuorateError(error)) throw error
    return fallback
  }
}

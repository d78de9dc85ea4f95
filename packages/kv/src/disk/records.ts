// The numbered records of one shard in a database. A record never changes, and one root names the state that
// survives a crash. Records are deleted once neither that root nor a capture needs them.
import { ByteReader, ByteWriter, QuorateError } from '@quorate/core'
import { damaged, sealedPut, unsealed } from './database.ts'
import type { CheckedDatabase, KvDatabaseWrite } from './database.ts'

const ROOT_VERSION = 1
const ID_DIGITS = 12
/** Half of what the digits hold: no shard gets there by counting. */
const UNREACHED_ID = 2 ** 47
/** Follows every digit. */
const AFTER_DIGITS = '~'
/** A commit takes no further list once it deletes so many listed records: a capture can hold millions. */
const LISTED_MAX = 16_384

/** Records that are no part of the state any more. */
interface Garbage {
  /** The record that lists them; for a replaced state, the first record of the new one. */
  readonly id: number
  /** Captures that were made before this many commits may still read them. */
  readonly commits: number
}

/** The keys of the roots of a store begin with this. */
export function rootPrefix(store: string): string {
  return `${store}/root/`
}

/** Deletes the records of all shards but these. A loss of power can undo a `clear` and keep the deletion of the root. */
export async function clearOtherShards(
  database: CheckedDatabase,
  store: string,
  kept: readonly number[],
): Promise<void> {
  let from = `${store}/0`
  for (const prefix of kept.map((shard) => recordPrefix(store, shard)).sort()) {
    await database.clear(from, prefix)
    from = prefix + AFTER_DIGITS
  }
  await database.clear(from, `${store}/9${AFTER_DIGITS}`)
}

function recordPrefix(store: string, shard: number): string {
  return `${store}/${shard}/`
}

/** The records of one shard. */
export class Records {
  /** Called when a read or a write fails, and by each {@link check} after that. */
  onFailure: (() => void) | undefined
  readonly #database: CheckedDatabase
  readonly #rootKey: string
  /**
   * Has the next number, which outlives a crash and {@link destroy}. With one damaged key LevelDB can find the deleted
   * record of a number that was used twice, and its checksum is right.
   */
  readonly #nextKey: string
  readonly #prefix: string
  #nextId = 1
  #staged: KvDatabaseWrite[] = []
  /** The records that the database does not have yet. */
  readonly #unwritten = new Map<string, Uint8Array>()
  #freed: number[] = []
  #freedBytes = 0
  #lists: Garbage[] = []
  /** Every later root names it, and each start clears it once: a loss of power can undo a `clear`. */
  #replaced: Garbage | undefined
  #cleared: Garbage | undefined
  #commits = 0
  readonly #holds = new Set<{ readonly commits: number }>()
  #claim: (() => Promise<void>) | undefined
  #writing: Promise<void> | undefined
  #failure: QuorateError | undefined

  constructor(database: CheckedDatabase, store: string, shard: number) {
    this.#database = database
    this.#rootKey = `${rootPrefix(store)}${shard}`
    this.#nextKey = `${store}/next/${shard}`
    this.#prefix = recordPrefix(store, shard)
  }

  /** Returns what the last commit was given, `undefined` without one. It changes nothing. */
  open(): Uint8Array | undefined {
    const root = this.#database.get(this.#rootKey)
    const state = root === undefined || root.length === 0 ? undefined : this.#readRoot(root)
    const firstUnused = this.#key(this.#nextId)
    this.#nextId = Math.max(this.#nextId, this.#readNext())
    // Those of a dropped state, should a loss of power undo its `destroy`.
    if (state === undefined && this.#nextId > 1) this.#replaced = { id: this.#nextId, commits: 0 }
    this.#claim = async () => {
      await this.#deleteFrom(firstUnused)
      // By its root a shard is found again, should its log be dropped before the first commit.
      if (root === undefined) await this.#database.write([sealedPut(this.#rootKey, NO_BYTES)])
    }
    return state
  }

  /**
   * Begins to delete the records that were added after the last commit; the first write does so too. Only once the log
   * has accepted the state: with one damaged key LevelDB can find an older root, or none.
   */
  claim(): void {
    if (this.#claim !== undefined) this.#queue(this.#claim)
    this.#claim = undefined
  }

  /** Deletes all numbered records and the root. The log of the shard must be gone, and they must not be in use. */
  async destroy(): Promise<void> {
    await this.#database.clear(this.#prefix, this.#prefix + AFTER_DIGITS)
    await this.#database.write([{ type: 'del', key: this.#rootKey }])
  }

  /** The number of the next record. */
  get nextId(): number {
    return this.#nextId
  }

  /** The bytes of the values that were freed since the last commit. */
  get freedBytes(): number {
    return this.#freedBytes
  }

  /** Resolves at the end of the current writes, also after a failure; `undefined`: there are none. */
  get writing(): Promise<void> | undefined {
    return this.#writing
  }

  /** Throws once a read or a write has failed: the state is then incomplete. */
  check(): void {
    if (this.#failure === undefined) return
    this.onFailure?.()
    throw this.#failure
  }

  /** Adds a record with a copy of the bytes, and returns its number. */
  add(bytes: Uint8Array): number {
    const write = sealedPut(this.#key(this.#nextId), bytes)
    this.#staged.push(write)
    this.#unwritten.set(write.key, write.value)
    return this.#nextId++
  }

  /** @throws QuorateError `STORAGE_CORRUPT`, `STORAGE_FAILED`, `CLOSED` */
  read(id: number): Uint8Array {
    this.check()
    const key = this.#key(id)
    const unwritten = this.#unwritten.get(key)
    try {
      const bytes = unwritten ? unsealed(key, unwritten) : this.#database.get(key)
      if (bytes === undefined) throw damaged(key, 'is missing')
      return bytes
    } catch (error) {
      this.onFailure?.()
      this.#failure = error as QuorateError
      throw error
    }
  }

  /** A record is no part of the state any more; `bytes` counts towards {@link freedBytes}. */
  free(id: number, bytes = 0): void {
    this.#freed.push(id)
    this.#freedBytes += bytes
  }

  /** Has the next write delete the records from this one on that were freed last. No root or capture may name them. */
  deleteFreedFrom(firstId: number): void {
    const freed = this.#freed.splice(this.#freed.findLastIndex((id) => id < firstId) + 1)
    for (const id of freed) this.#staged.push({ type: 'del', key: this.#key(id) })
  }

  /** No record before this one is part of the state any more. */
  freeBefore(id: number): void {
    this.#replaced = { id, commits: this.#commits + 1 }
    this.#lists = []
  }

  /** Keeps the records of the current state until the result is called. */
  hold(): () => void {
    const hold = { commits: this.#commits }
    this.#holds.add(hold)
    return () => void this.#holds.delete(hold)
  }

  /** Begins to write the added records. They count after a crash only once a commit follows. */
  spill(): void {
    this.#write(this.#staged.splice(0))
  }

  /** Begins to write the added records and a new root, all or none. `state` names the records that are needed. */
  commit(state: Uint8Array): void {
    this.#commits++
    const deletions = this.#collect()
    const root = sealedPut(this.#rootKey, this.#root(state))
    this.#write([...this.#staged.splice(0), ...deletions, root])
    const replaced = this.#replaced
    if (replaced === this.#cleared || replaced === undefined || this.#isHeld(replaced)) return
    this.#cleared = replaced
    this.#queue(() => this.#database.clear(this.#prefix, this.#key(replaced.id)))
  }

  /** Refuses further reads, begins no more writes, and waits for the current one. */
  async close(): Promise<void> {
    this.onFailure = undefined
    this.#failure ??= new QuorateError('CLOSED', 'the replica is closed')
    await this.#writing
  }

  /** Deletes records in synced batches: after the next commit no start would repeat a `clear` that was undone. */
  async #deleteFrom(first: string): Promise<void> {
    const end = this.#prefix + AFTER_DIGITS
    // A part at a time: a restore can leave more keys than fit into memory.
    for (let from: string | undefined = first; from !== undefined;) {
      // A damaged block fails the whole list, and `clear` deletes what is before it.
      const keys: readonly string[] = await this.#database
        .keys(from, end, LISTED_MAX)
        .catch(() => [])
      if (keys.length > 0) await this.#database.write(keys.map((key) => ({ type: 'del', key })))
      from = keys[LISTED_MAX - 1]
    }
    await this.#database.clear(first, end)
  }

  /** The deletions that can go with this commit. Records that a capture holds are listed for a later one. */
  #collect(): KvDatabaseWrite[] {
    const due: (readonly number[])[] = []
    const freed = this.#freed.splice(0)
    this.#freedBytes = 0
    if (this.#holds.size === 0) due.push(freed)
    else if (freed.length > 0) {
      const writer = new ByteWriter()
      writeIds(writer, freed)
      this.#lists.push({ id: this.add(writer.view()), commits: this.#commits })
    }
    let listed = 0
    while (listed < LISTED_MAX && this.#lists[0] !== undefined && !this.#isHeld(this.#lists[0])) {
      const { id } = this.#lists.shift() as Garbage
      const ids = readIds(new ByteReader(this.read(id)))
      due.push(ids, [id])
      listed += ids.length
    }
    return due.flat().map((id) => ({ type: 'del', key: this.#key(id) }))
  }

  #isHeld(garbage: Garbage): boolean {
    return [...this.#holds].some(({ commits }) => commits < garbage.commits)
  }

  #root(state: Uint8Array): Uint8Array {
    const writer = new ByteWriter(state.length + 64)
    writer.uint8(ROOT_VERSION)
    writer.varint(this.#nextId)
    writer.varint(this.#replaced?.id ?? 0)
    writeIds(
      writer,
      this.#lists.map(({ id }) => id),
    )
    writer.raw(state)
    return writer.view()
  }

  #readRoot(root: Uint8Array): Uint8Array {
    const reader = new ByteReader(root)
    const version = reader.uint8()
    if (version !== ROOT_VERSION) {
      const message = `the database has format ${version}, which a later release has written: install that one`
      throw new QuorateError('NOT_SUPPORTED', message)
    }
    this.#nextId = reader.varint()
    const replaced = reader.varint()
    if (replaced > 0) this.#replaced = { id: replaced, commits: 0 }
    this.#lists = readIds(reader).map((id) => ({ id, commits: 0 }))
    return reader.raw(reader.remaining)
  }

  /** Damage to it must not keep a shard from this host for good: no state needs it, and the next write replaces it. */
  #readNext(): number {
    try {
      const next = this.#database.get(this.#nextKey)
      return next === undefined ? 0 : new ByteReader(next).varint()
    } catch {
      return UNREACHED_ID
    }
  }

  #write(writes: KvDatabaseWrite[]): void {
    if (writes.length === 0) return
    this.claim()
    const next = new ByteWriter(8)
    next.varint(this.#nextId)
    writes.push(sealedPut(this.#nextKey, next.view()))
    this.#queue(async () => {
      await this.#database.write(writes)
      for (const { type, key } of writes) if (type === 'put') this.#unwritten.delete(key)
    })
  }

  /** One after the other, and none after a failure: a root must not be written without its records. */
  #queue(work: () => Promise<void>): void {
    const run = async (before: Promise<void> | undefined): Promise<void> => {
      await before
      try {
        if (this.#failure === undefined) await work()
      } catch (error) {
        this.onFailure?.()
        this.#failure ??= error as QuorateError
      }
      if (this.#writing === writing) this.#writing = undefined
    }
    const writing = run(this.#writing)
    this.#writing = writing
  }

  #key(id: number): string {
    return this.#prefix + id.toString(16).padStart(ID_DIGITS, '0')
  }
}

const NO_BYTES = new Uint8Array(0)

function writeIds(writer: ByteWriter, ids: readonly number[]): void {
  writer.varint(ids.length)
  for (const id of ids) writer.varint(id)
}

function readIds(reader: ByteReader): number[] {
  return Array.from({ length: reader.count(1) }, () => reader.varint())
}

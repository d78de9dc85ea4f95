// The watch history of a shard as records. A shard on disk replays almost nothing after a restart, so its watches
// could not resume without them. A change refers to the entry that has its value; the value moves into the history
// only if that entry is replaced while the change is retained.
import { ByteReader, ByteWriter } from '@quorate/core'
import { damaged, sealedPut, sortable } from '@quorate/runtime/internal'
import type { Batch, Generation, ShardStorage } from '@quorate/runtime/internal'
import { rawKey } from '../key.ts'
import type { RawKey } from '../key.ts'
import { readChange, writeChange } from '../machine/change.ts'
import type { Change } from '../machine/change.ts'
import type { History } from '../machine/history.ts'
import { pageOf } from '../machine/packed-history.ts'
import type { HistoryPage } from '../machine/packed-history.ts'
import type { Stored } from '../machine/stored.ts'
import type { DiskEntries } from './disk-entries.ts'

/** Values up to this length are copied: each reference costs a read at every restart. */
const COPIED_BYTES_MAX = 256
/** A record ends once its changes have this many bytes, counting referenced values. */
const RECORD_BYTES = 65_536

/** A whole change. */
const COPY = 0
/** A change without its value. */
const REFERENCE = 1
/** The value of a reference in an earlier record. */
const REPLACED = 2

/** The history records of a generation. Each is written once. */
export class SavedHistory {
  readonly #records: ShardStorage
  readonly #prefix: string
  readonly #entries: DiskEntries
  #firstId = 0
  /** For each record, the revision of the last change in it or before it. */
  readonly #lasts: number[] = []
  /** The versions of the entries that records refer to, oldest first. */
  readonly #referenced = new Map<RawKey, number>()
  readonly #replaced = new Map<RawKey, Stored>()

  constructor(records: ShardStorage, generation: Generation, entries: DiskEntries) {
    this.#records = records
    this.#prefix = `${generation.prefix}h`
    this.#entries = entries
    entries.onReplaced = (key, before) => {
      if (this.#referenced.delete(key)) this.#replaced.set(key, before)
    }
  }

  /** Adds new changes to a batch, deletes those that are no longer retained, and appends its part of the root. */
  save(history: History, batch: Batch, root: ByteWriter): void {
    let oldest = Number.MAX_SAFE_INTEGER
    history.read(0, (changes) => {
      oldest = (changes[0] as Change).revision
      return false
    })
    this.#dropBefore(oldest, batch)
    const writer = new ByteWriter(4_096)
    let [last, bytes] = [this.#lasts.at(-1) ?? 0, 0]
    const endRecord = (): void => {
      if (writer.length === 0) return
      batch.writes.push(sealedPut(this.#key(this.#lasts.length), writer.view()))
      this.#lasts.push(last)
      writer.reset()
      bytes = 0
    }
    for (const [key, stored] of this.#replaced) {
      if (stored.version < oldest) continue
      writeItem(writer, REPLACED, { revision: stored.version, key, value: stored.value })
    }
    this.#replaced.clear()
    endRecord()
    history.read(last, (changes) => {
      for (const change of changes) {
        this.#writeChange(writer, change)
        bytes += change.key.length + (change.value?.length ?? 0)
        last = change.revision
      }
      if (bytes >= RECORD_BYTES) endRecord()
      return true
    })
    endRecord()
    for (const field of [history.compacted, oldest, this.#firstId, this.#lasts.length])
      root.varint(field)
  }

  /** Reads its part of the root, and the history that it names. */
  load(root: ByteReader): HistoryPage[] {
    let after = root.varint()
    const oldest = root.varint()
    this.#firstId = root.varint()
    const records = Array.from({ length: root.varint() }, (_, at) =>
      this.#records.read(this.#key(at)),
    )
    const replaced = new Map<string, Change>()
    for (const record of records.filter(([kind]) => kind === REPLACED)) {
      for (const [, change] of itemsOf(record)) replaced.set(nameOf(change), change)
    }
    const pages: HistoryPage[] = []
    for (const record of records) {
      const changes: Change[] = []
      for (const [kind, change] of itemsOf(record)) {
        if (kind === REPLACED || change.revision < oldest) continue
        changes.push(
          kind === COPY ? change : (replaced.get(nameOf(change)) ?? this.#resolve(change)),
        )
      }
      if (changes.length > 0) pages.push(pageOf(after, [changes], false))
      after = changes.at(-1)?.revision ?? after
      this.#lasts.push(after)
    }
    return pages.length > 0 ? pages : [pageOf(after, [], false)]
  }

  #writeChange(writer: ByteWriter, change: Change): void {
    const { revision, key, value } = change
    const isLong = value !== undefined && value.length > COPIED_BYTES_MAX
    if (!isLong || this.#entries.peek(key)?.version !== revision)
      return writeItem(writer, COPY, change)
    writeItem(writer, REFERENCE, { revision, key, value: undefined })
    this.#referenced.set(key, revision)
  }

  #resolve({ revision, key }: Change): Change {
    const stored = this.#entries.get(key)
    if (stored?.version !== revision)
      throw damaged(this.#prefix, `refers to a missing value of revision ${revision}`)
    this.#referenced.set(key, revision)
    return { revision, key, value: stored.value }
  }

  #dropBefore(oldest: number, { writes }: Batch): void {
    while ((this.#lasts[0] ?? oldest) < oldest) {
      writes.push({ type: 'del', key: this.#key(0) })
      this.#lasts.shift()
      this.#firstId++
    }
    for (const [key, version] of this.#referenced) {
      if (version >= oldest) break
      this.#referenced.delete(key)
    }
  }

  #key(position: number): string {
    return this.#prefix + sortable(this.#firstId + position)
  }
}

function writeItem(writer: ByteWriter, kind: number, change: Change): void {
  writer.uint8(kind)
  writeChange(writer, change, false)
}

function* itemsOf(record: Uint8Array): Generator<readonly [kind: number, Change]> {
  const reader = new ByteReader(record)
  while (reader.remaining > 0) {
    const kind = reader.uint8()
    const { revision, key, value, handover } = readChange(reader)
    yield [kind, { revision, key: rawKey(key), value, handover }]
  }
}

function nameOf({ revision, key }: Change): string {
  return `${revision} ${key}`
}

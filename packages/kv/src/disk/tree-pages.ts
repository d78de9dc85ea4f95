// The nodes of one tree as records. A long value has a record of its own, so that a change of a key does not copy
// the values of its neighbours, and a scan of keys reads none.
import { ByteReader, ByteWriter } from '@quorate/core'
import { rawKey } from '../key.ts'
import type { PageId, Pages, TreeNode } from '../machine/ordered-map.ts'
import { SHORT_BYTES_MAX, StoredOnDisk, storedOf, valueLength } from '../machine/stored.ts'
import type { Stored } from '../machine/stored.ts'
import type { CachedPages, PageCache } from './page-cache.ts'
import type { Records } from './records.ts'

/** The memory of an entry besides the characters of its key and value, roughly. */
const ENTRY_BYTES = 112

/** How the values of a tree are kept. */
export interface ValueFormat<V> {
  /** Appends a value, and returns what stands for it from now on. */
  write(writer: ByteWriter, value: V): V
  read(reader: ByteReader): V
  /** The bytes that it has in memory. */
  bytes(value: V): number
  /** A value is replaced; `after` is `undefined` where it is removed. */
  replaced(before: V, after: V | undefined): void
}

/** For a tree that has only keys. */
export const NO_VALUES: ValueFormat<true> = {
  write: () => true,
  read: () => true,
  bytes: () => 0,
  replaced() {},
}

/** For the entries of a shard. */
export function storedValues(records: Records): ValueFormat<Stored> {
  return {
    write(writer, stored) {
      const { version, expiresMs } = stored
      const length = valueLength(stored)
      writer.varint(version)
      writer.varint(expiresMs)
      writer.varint(length)
      if (length <= SHORT_BYTES_MAX) {
        writer.raw(stored.value)
        return stored
      }
      const written =
        stored instanceof StoredOnDisk
          ? stored
          : new StoredOnDisk(records, records.add(stored.value), length, version, expiresMs)
      writer.varint(written.id)
      return written
    },
    read(reader) {
      const [version, expiresMs, length] = [reader.varint(), reader.varint(), reader.varint()]
      return length <= SHORT_BYTES_MAX
        ? storedOf(reader.raw(length), version, expiresMs)
        : new StoredOnDisk(records, reader.varint(), length, version, expiresMs)
    },
    bytes: (stored) => (stored instanceof StoredOnDisk ? 0 : valueLength(stored)),
    replaced(before, after) {
      if (!(before instanceof StoredOnDisk)) return
      const { id, length } = before
      // A new lifetime keeps the record.
      if (!(after instanceof StoredOnDisk && after.id === before.id)) records.free(id, length)
    },
  }
}

const writer = new ByteWriter(8_192)

export class TreePages<V> implements Pages<V> {
  /** The memory of the nodes that have changed since the tree was saved, roughly. */
  changedBytes = 0
  readonly #records: Records
  readonly #format: ValueFormat<V>
  readonly #cache: PageCache
  readonly #cached: CachedPages<TreeNode<V>>

  constructor(records: Records, format: ValueFormat<V>, cache: PageCache) {
    this.#records = records
    this.#format = format
    this.#cache = cache
    this.#cached = cache.join()
  }

  read(id: PageId): TreeNode<V> {
    const young = this.#cached.young.get(id)
    if (young !== undefined) return young
    const node = this.#cached.old.get(id) ?? this.#decode(id)
    this.#cache.add(this.#cached, id, node, this.#bytesOf(node))
    return node
  }

  write(node: TreeNode<V>): PageId {
    writer.reset()
    writer.uint8(node.leaf ? 1 : 0)
    writeKeys(node.keys)
    if (node.leaf) {
      const { values } = node
      for (const [at, value] of values.entries()) values[at] = this.#format.write(writer, value)
    } else for (const child of node.children) writer.varint(child as PageId)
    const id = this.#records.add(writer.view())
    this.#cache.add(this.#cached, id, node, this.#bytesOf(node))
    return id
  }

  free(id: PageId, node: TreeNode<V>): void {
    this.#records.free(id)
    this.#cached.young.delete(id)
    this.#cached.old.delete(id)
    // A copy takes its place.
    this.changedBytes += this.#bytesOf(node)
  }

  changed(key: string, before: V | undefined, after: V | undefined): void {
    if (before !== undefined) this.#format.replaced(before, after)
    if (after === undefined) return
    this.changedBytes += ENTRY_BYTES + key.length + this.#format.bytes(after)
  }

  hold(): () => void {
    return this.#records.hold()
  }

  /** Gives its room in the cache back. */
  close(): void {
    this.#cache.leave(this.#cached)
  }

  #decode(id: PageId): TreeNode<V> {
    const reader = new ByteReader(this.#records.read(id))
    const isLeaf = reader.uint8() === 1
    const keys = readKeys(reader)
    if (isLeaf) {
      return { leaf: true, owner: id, keys, values: keys.map(() => this.#format.read(reader)) }
    }
    const children = Array.from({ length: keys.length + 1 }, () => reader.varint())
    return { leaf: false, owner: id, keys, children }
  }

  #bytesOf(node: TreeNode<V>): number {
    let bytes = ENTRY_BYTES * (node.keys.length + 1)
    for (const key of node.keys) bytes += key.length
    if (node.leaf) for (const value of node.values) bytes += this.#format.bytes(value)
    return bytes
  }
}

function writeKeys(keys: readonly string[]): void {
  writer.varint(keys.length)
  for (const key of keys) {
    writer.varint(key.length)
    for (let at = 0; at < key.length; at++) writer.uint8(key.charCodeAt(at))
  }
}

function readKeys(reader: ByteReader): string[] {
  const keys: string[] = []
  for (let left = reader.count(1); left > 0; left--) keys.push(rawKey(reader.bytes()))
  return keys
}

// The bytes that a backend stores: a CRC-32C, a format version and a value. The checksum also covers the key, so that a
// record of another group is detected.
import type { Codec, Entry, GroupId, LogIndex, StorageIdentity } from '@quorate/core'
import {
  ByteReader,
  ByteWriter,
  QuorateError,
  crc32c,
  decode,
  encodeUtf8,
  entryCodec,
  snapshotMetaCodec,
} from '@quorate/core'
import { isBytes } from '@quorate/core/internal'
import type { LogBackend } from './backend.ts'
import { corrupt } from './errors.ts'
import type { GroupState } from './group-state.ts'

const FORMAT = 1
const CHECKSUM_BYTES = 4
/** The most bytes that a record adds to the payload of an entry. */
export const ENTRY_OVERHEAD_BYTES = 32
/** The key of the host's state. No group id contains a dot. */
export const HOST_KEY = '.host'

/** The owner and identity of a storage. */
export interface HostState extends StorageIdentity {
  readonly cluster: string
  readonly host: string
  /** The number of groups, which reveals a lost state. */
  readonly groups: number
}

export const hostCodec: Codec<HostState> = {
  write(writer, { cluster, host, store, epoch, groups }) {
    for (const text of [cluster, host, store]) writer.text(text)
    writer.varint(epoch)
    writer.varint(groups)
  },
  read: (reader) => ({
    cluster: reader.text(),
    host: reader.text(),
    store: reader.text(),
    epoch: reader.varint(),
    groups: reader.varint(),
  }),
}

export const groupCodec: Codec<GroupState> = {
  write(writer, { algorithm, first, last, epochs, memberships, hardState, snapshot }) {
    writer.text(algorithm.name)
    for (const value of [algorithm.format, first, last, epochs.length]) writer.varint(value)
    for (const { from, epoch } of epochs) {
      writer.varint(from)
      writer.varint(epoch)
    }
    writer.varint(memberships.length)
    for (const index of memberships) writer.varint(index)
    writer.uint8(hardState === undefined ? 0 : 1)
    if (hardState !== undefined) writer.bytes(hardState)
    writer.uint8(snapshot === undefined ? 0 : 1)
    if (snapshot === undefined) return
    writer.text(snapshot.name)
    snapshotMetaCodec.write(writer, snapshot.meta)
  },
  read: (reader) => ({
    algorithm: { name: reader.text(), format: reader.varint() },
    first: reader.varint(),
    last: reader.varint(),
    epochs: Array.from({ length: reader.varint() }, () => ({
      from: reader.varint(),
      epoch: reader.varint(),
    })),
    memberships: Array.from({ length: reader.varint() }, () => reader.varint()),
    hardState: reader.uint8() === 0 ? undefined : reader.bytes(),
    snapshot:
      reader.uint8() === 0
        ? undefined
        : { name: reader.text(), meta: snapshotMetaCodec.read(reader) },
  }),
}

/** Encodes the state of a key. */
export function encodeState<T>(codec: Codec<T>, key: string, state: T): Uint8Array {
  return encodeRecord(codec, seedOf(key), state)
}

/** Verifies and decodes the state of a key. */
export function decodeState<T>(codec: Codec<T>, key: string, record: Uint8Array): T {
  const state = typeof key === 'string' ? decodeRecord(codec, seedOf(key), record) : undefined
  if (state === undefined) throw corrupt(`the stored state ${JSON.stringify(key)} is damaged`)
  return state
}

/** Encodes entries of a group. */
export function encodeEntries(group: GroupId, entries: readonly Entry[]): Uint8Array[] {
  const seed = seedOf(group)
  return entries.map((entry) =>
    encodeRecord(entryCodec, seed, entry, entry.payload.length + ENTRY_OVERHEAD_BYTES),
  )
}

/** Reads and verifies committed entries. The range may be empty. */
export async function readEntries(
  backend: LogBackend,
  group: GroupId,
  first: LogIndex,
  last: LogIndex,
): Promise<Entry[]> {
  if (last < first) return []
  const records = await backend.read(group, first, last)
  if (records.length !== last - first + 1)
    throw corrupt(
      `reading entries ${first} to ${last} of group "${group}" returned ${records.length} entries (in a new backend, check that read() compares indexes as numbers and includes both ends)`,
    )
  const seed = seedOf(group)
  return records.map((record, at) => {
    const entry = decodeRecord(entryCodec, seed, record)
    if (entry?.index === first + at) return entry
    const problem = entry === undefined ? 'is damaged' : `was read as entry ${entry.index}`
    throw corrupt(`entry ${first + at} of group "${group}" ${problem}`)
  })
}

function seedOf(key: string): number {
  return crc32c(encodeUtf8(key))
}

function encodeRecord<T>(codec: Codec<T>, seed: number, value: T, capacity?: number): Uint8Array {
  const writer = new ByteWriter(capacity)
  writer.uint32(0)
  writer.uint8(FORMAT)
  codec.write(writer, value)
  const record = writer.view()
  writer.setUint32(0, crc32c(record, seed, CHECKSUM_BYTES))
  return record
}

/** Returns `undefined` if the record is damaged. */
function decodeRecord<T>(codec: Codec<T>, seed: number, stored: unknown): T | undefined {
  if (!isBytes(stored) || stored.length <= CHECKSUM_BYTES) return undefined
  // Drivers return Buffers, whose `slice` does not copy.
  const record = new Uint8Array(stored.buffer, stored.byteOffset, stored.length)
  const header = new ByteReader(record)
  if (header.uint32() !== crc32c(record, seed, CHECKSUM_BYTES)) return undefined
  const format = header.uint8()
  if (format === FORMAT) return decode(codec, record.subarray(CHECKSUM_BYTES + 1))
  throw new QuorateError(
    'STORAGE_VERSION_MISMATCH',
    `the storage has format ${format}, and this release reads format ${FORMAT}: use the release that wrote it`,
  )
}

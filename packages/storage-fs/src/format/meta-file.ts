// The file `meta`: the durable position of the log, and a second copy of the newest hard states, which no peer can
// restore. The file has two slots, fixed places that each hold a whole version of this content. Writes alternate
// between them, so a torn write leaves the previous version intact.
import { ByteReader, ByteWriter, crc32c, isQuorateError } from '@quorate/core'
import type { Fs, FsFile } from '../files/fs.ts'
import { readFully, writeAll } from '../files/fs.ts'
import { META_FILE } from './layout.ts'

/** Bytes of one slot: one page. */
export const META_SLOT_BYTES = 4096
const MAGIC = 0x54454d51
const HEADER_BYTES = 48
/** Most bytes of a hard state's header. */
const HARD_STATE_HEADER_BYTES = 24
/** A larger hard state is copied only if space remains after all smaller ones. */
const LARGE_BYTES = 512

/** The copy of a group's hard state. */
export interface MetaHardState {
  readonly group: number
  /** The position in the log of the frame that holds it. */
  readonly position: number
  readonly bytes: Uint8Array
}

/** The content of a slot. */
export interface MetaSlot {
  /** The store that it belongs to. */
  readonly store: Uint8Array
  /** Grows with each write; the slot with the higher number is current. A new store has 0. */
  readonly seq: number
  /** Everything before this position of the log is durable. */
  readonly durable: number
  /** The latest hard states, the newest first, as many as fit. */
  readonly hardStates: readonly MetaHardState[]
  /** How often the store has been opened. */
  readonly starts: number
}

/** The bytes of a slot, and where in the file they go. */
export function encodeMetaSlot(slot: MetaSlot): {
  readonly bytes: Uint8Array
  readonly position: number
} {
  const writer = new ByteWriter(META_SLOT_BYTES)
  writer.uint32(0)
  writer.uint32(MAGIC)
  writer.raw(slot.store)
  writer.uint53(slot.seq)
  writer.uint53(slot.durable)
  const fitting = fittingHardStates(slot.hardStates)
  writer.uint32(fitting.length)
  for (const { group, position, bytes } of fitting) {
    writer.uint32(group)
    writer.uint53(position)
    writer.bytes(bytes)
  }
  writer.uint32(slot.starts)
  const bytes = new Uint8Array(META_SLOT_BYTES)
  bytes.set(writer.view())
  new DataView(bytes.buffer).setUint32(0, crc32c(bytes, 0, 4), true)
  return { bytes, position: (slot.seq % 2) * META_SLOT_BYTES }
}

/** As many as fit, the newest first; very large ones come last. */
function fittingHardStates(hardStates: readonly MetaHardState[]): readonly MetaHardState[] {
  let room = META_SLOT_BYTES - HEADER_BYTES
  const isLarge = ({ bytes }: MetaHardState): boolean => bytes.length > LARGE_BYTES
  const inTurn = [...hardStates.filter((one) => !isLarge(one)), ...hardStates.filter(isLarge)]
  return inTurn.filter(({ bytes }) => {
    const size = HARD_STATE_HEADER_BYTES + bytes.length
    if (size > room) return false
    room -= size
    return true
  })
}

/** The valid slots of the file, the newest first. */
function readSlots(file: FsFile): readonly MetaSlot[] {
  const bytes = new Uint8Array(2 * META_SLOT_BYTES)
  readFully(file, bytes, 0)
  return [0, 1]
    .map((at) => decodeSlot(bytes.subarray(at * META_SLOT_BYTES, (at + 1) * META_SLOT_BYTES), at))
    .filter((slot) => slot !== undefined)
    .sort((a, b) => b.seq - a.seq)
}

/** The newest valid slot of the file, `undefined` where both are bad. */
export function readMeta(file: FsFile): MetaSlot | undefined {
  return readSlots(file)[0]
}

/** The valid slots in a directory, the newest first. */
export function slotsOf(fs: Fs, directory: string): readonly MetaSlot[] {
  if (!fs.readdir(directory).includes(META_FILE)) return []
  const file = fs.open(`${directory}/${META_FILE}`, 'r')
  try {
    return readSlots(file)
  } finally {
    file.close()
  }
}

/** Returns the slot only if it belongs to `store`. Group numbers and positions mean nothing in another store. */
export function ownSlot(slot: MetaSlot | undefined, store: Uint8Array): MetaSlot | undefined {
  return slot !== undefined && Buffer.compare(slot.store, store) === 0 ? slot : undefined
}

/**
 * Replaces both slots after a repair of the log, so that none refers to the old log; one after the
 * other, so that one is always valid. Fields that are not given stay, if they are of this store.
 */
export function replaceMeta(
  fs: Fs,
  directory: string,
  slot: Pick<MetaSlot, 'store' | 'durable'> & Partial<Pick<MetaSlot, 'hardStates'>>,
): void {
  const isThere = fs.readdir(directory).includes(META_FILE)
  const file = fs.open(`${directory}/${META_FILE}`, isThere ? 'r+' : 'wx+')
  try {
    const found = readMeta(file)
    const before = ownSlot(found, slot.store)
    const hardStates = slot.hardStates ?? before?.hardStates ?? []
    const starts = before?.starts ?? startsUnknown()
    const seq = (found?.seq ?? 0) + 1
    for (const next of [seq, seq + 1]) {
      const { bytes, position } = encodeMetaSlot({ ...slot, hardStates, seq: next, starts })
      writeAll(file, bytes, position)
      file.sync()
    }
  } finally {
    file.close()
  }
  fs.syncDir(directory)
}

/**
 * The start count for a store that has lost its own. Peers refuse a host whose count has not grown,
 * as a copy of an older disk. Seconds since 1970 are more than any count, and more than the last
 * value of this function.
 */
function startsUnknown(): number {
  return Math.floor(Date.now() / 1000)
}

function decodeSlot(bytes: Uint8Array, parity: number): MetaSlot | undefined {
  const reader = new ByteReader(bytes)
  const crc = reader.uint32()
  if (reader.uint32() !== MAGIC || crc !== crc32c(bytes, 0, 4)) return undefined
  try {
    const store = reader.raw(16).slice()
    const seq = reader.uint53()
    const durable = reader.uint53()
    const hardStates = Array.from({ length: reader.uint32() }, () => ({
      group: reader.uint32(),
      position: reader.uint53(),
      bytes: reader.bytes().slice(),
    }))
    const starts = reader.uint32()
    return seq % 2 === parity ? { store, seq, durable, hardStates, starts } : undefined
  } catch (error) {
    if (isQuorateError(error, 'MALFORMED')) return undefined
    throw error
  }
}

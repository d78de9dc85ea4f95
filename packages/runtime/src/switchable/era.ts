// An era is the part of a log that one algorithm writes. This file defines eras and their seals.
import { ByteReader, ByteWriter, QuorateError } from '@quorate/core'
import type {
  Codec,
  ConsensusFactory,
  ConsensusRecovery,
  Entry,
  Epoch,
  LogIndex,
} from '@quorate/core'

export interface Algorithm extends ConsensusFactory {
  readonly recovery: Required<ConsensusRecovery>
}

/** The first is that of era 0. */
export type Algorithms = readonly [Algorithm, ...Algorithm[]]

export interface Era {
  readonly number: number
  readonly algorithm: string
  /** The position of the seal, which is the last entry of the previous era. */
  readonly index: LogIndex
  readonly epoch: Epoch
}

export const eraCodec: Codec<Era> = {
  write(writer, era) {
    writer.varint(era.number)
    writer.text(era.algorithm)
    writer.varint(era.index)
    writer.varint(era.epoch)
  },
  read: (reader) => ({
    number: reader.varint(),
    algorithm: reader.text(),
    index: reader.varint(),
    epoch: reader.varint(),
  }),
}

export function algorithmOf(algorithms: Algorithms, name: string): Algorithm {
  const found = algorithms.find((each) => each.name === name)
  if (found !== undefined) return found
  throw new QuorateError(
    'STORAGE_ALGORITHM_MISMATCH',
    `the group has changed its algorithm to ${name}; add it to the arguments of switchable()`,
  )
}

/** Begins a seal, and each message and hard state that is not the first algorithm's own. */
export const MARK: Uint8Array = Uint8Array.of(0xff, 0x71, 0x73, 0x77, 0x01)

export function isMarked(bytes: Uint8Array | undefined): boolean {
  if (bytes === undefined || bytes.length < MARK.length) return false
  for (let at = 0; at < MARK.length; at++) if (bytes[at] !== MARK[at]) return false
  return true
}

export function sealCommand(algorithm: string): Uint8Array {
  const writer = new ByteWriter()
  writer.raw(MARK)
  writer.text(algorithm)
  return writer.finish()
}

export function isSeal({ kind, payload }: Entry): boolean {
  return isMarked(payload) && kind !== 'membership'
}

/** The era that follows `era` if this seal commits. */
export function eraAfter(era: Era, { index, epoch, payload }: Entry): Era {
  const algorithm = new ByteReader(payload.subarray(MARK.length)).text()
  return { number: era.number + 1, algorithm, index, epoch }
}

/** A core takes the seal for a command. It is stored as a no-op, so that no state machine gets it. */
export function asStored(entry: Entry): Entry {
  return isSeal(entry) ? { ...entry, kind: 'noop' } : entry
}

// The stored state of a replica: its era, around the hard state of that era's algorithm.
import { ByteReader, ByteWriter, QuorateError, membershipCodec } from '@quorate/core'
import type { CommittedLog } from '@quorate/core'
import { MARK, algorithmOf, eraCodec, isMarked } from './era.ts'
import type { Algorithms, Era } from './era.ts'

/** A later era that has begun, and whose seal this replica lacks. */
export interface Target {
  readonly era: Era
  /** The prefix of the log that is known to be committed, and what the next algorithm takes over with it. */
  readonly committed: CommittedLog
  /** Whether the log was damaged or incomplete, so that further entries would not help. */
  readonly needsSnapshot: boolean
}

export interface EraState {
  readonly era: Era
  /** The era that begins if the seal in this log commits. */
  readonly seal?: Era | undefined
  readonly target?: Target | undefined
}

const [RUNNING, SEALED, NEEDS_ENTRIES, NEEDS_SNAPSHOT] = [0, 1, 2, 3]

/** Whether the replica has seen nothing of a swap, and so has the bytes of its first algorithm (rule 9). */
export function isPlain({ era, seal, target }: EraState): boolean {
  return era.number === 0 && seal === undefined && target === undefined
}

export function encodeHardState(
  algorithms: Algorithms,
  state: EraState,
  inner: Uint8Array,
): Uint8Array {
  if (isPlain(state)) return inner
  const { era, seal, target } = state
  const writer = new ByteWriter()
  writer.raw(MARK)
  eraCodec.write(writer, era)
  writer.varint(algorithmOf(algorithms, era.algorithm).format)
  writer.bytes(inner)
  if (target !== undefined) {
    writer.uint8(target.needsSnapshot ? NEEDS_SNAPSHOT : NEEDS_ENTRIES)
    eraCodec.write(writer, target.era)
    const { index, epoch, isJoining, initial } = target.committed
    writer.varint(index)
    writer.varint(epoch)
    writer.uint8(Number(isJoining))
    if (initial !== undefined) membershipCodec.write(writer, initial)
  } else if (seal !== undefined) {
    writer.uint8(SEALED)
    eraCodec.write(writer, seal)
  } else writer.uint8(RUNNING)
  return writer.finish()
}

/** @throws `STORAGE_ALGORITHM_MISMATCH` if the replica needs an algorithm that is not among `algorithms` */
export function decodeHardState(
  algorithms: Algorithms,
  bytes: Uint8Array | undefined,
): EraState & { readonly inner: Uint8Array | undefined } {
  if (bytes === undefined || !isMarked(bytes))
    return { era: { number: 0, algorithm: algorithms[0].name, index: 0, epoch: 0 }, inner: bytes }
  const reader = new ByteReader(bytes.subarray(MARK.length))
  const [era, format, inner, stage] = [
    eraCodec.read(reader),
    reader.varint(),
    reader.bytes(),
    reader.uint8(),
  ]
  if (format !== algorithmOf(algorithms, era.algorithm).format || stage > NEEDS_SNAPSHOT) {
    const message = `the group's state has another format than this version of ${era.algorithm}; start with the version that wrote it`
    throw new QuorateError('STORAGE_ALGORITHM_MISMATCH', message)
  }
  if (stage === RUNNING) return { era, inner }
  const next = eraCodec.read(reader)
  algorithmOf(algorithms, next.algorithm)
  if (stage === SEALED) return { era, inner, seal: next }
  const committed = {
    index: reader.varint(),
    epoch: reader.varint(),
    isJoining: reader.uint8() > 0,
    initial: reader.remaining > 0 ? membershipCodec.read(reader) : undefined,
  }
  return {
    era,
    inner,
    target: { era: next, committed, needsSnapshot: stage === NEEDS_SNAPSHOT },
  }
}

// The messages of `switchable`, and their codec. Until a replica sees a seal, it sends the messages of
// its first algorithm unchanged.
import { ByteReader, QuorateError, decode, membershipCodec, snapshotMetaCodec } from '@quorate/core'
import { assertNever, readEntries, writeEntries } from '@quorate/core/internal'
import type { ByteWriter, Codec, Entry, LogIndex, Membership, SnapshotMeta } from '@quorate/core'
import { MARK, algorithmOf, eraCodec, isMarked } from './era.ts'
import type { Algorithm, Algorithms, Era } from './era.ts'

/** A message of the era's algorithm. */
interface Inner {
  readonly swapType: 'inner'
  readonly algorithm: string
  readonly inner: unknown
}

/** The sender's latest era, in response to any message of another era. */
interface Announce {
  readonly swapType: 'announce'
  readonly latest: Era
  /** The group's first membership, which is in no entry. */
  readonly initial: Membership | undefined
}

/** The leader asks whether a member is ready for an algorithm. */
export interface Check {
  readonly swapType: 'check'
  readonly round: number
  readonly algorithm: string
  readonly wireVersion: number
  /** The member's log must reach this index. */
  readonly index: LogIndex
}

export interface CheckReply {
  readonly swapType: 'checkReply'
  readonly round: number
  readonly isJoining: boolean
  readonly isBehind: boolean
  /** Why the member cannot run the algorithm; empty if it can. */
  readonly refusal: string
}

/** A replica that lacks the seal asks for the log from `first` on. */
export interface Fetch {
  readonly swapType: 'fetch'
  readonly first: LogIndex
  readonly needsSnapshot: boolean
  /** The ID of the last snapshot that could not be fetched, or empty. */
  readonly failedId: string
}

/** Committed entries, at most up to the seal. */
export interface Entries {
  readonly swapType: 'entries'
  readonly prevIndex: LogIndex
  readonly entries: readonly Entry[]
}

export interface Offer {
  readonly swapType: 'offer'
  readonly snapshot: SnapshotMeta
}

export type Body = Inner | Announce | Check | CheckReply | Fetch | Entries | Offer

/** `era` is the number of the latest era that the sender knows. */
export type SwapMessage = Body & { readonly era: number }

const TYPES: readonly Body['swapType'][] = [
  'inner',
  'announce',
  'check',
  'checkReply',
  'fetch',
  'entries',
  'offer',
]

export function isSwapMessage(m: unknown): m is SwapMessage {
  return (m as Partial<SwapMessage> | undefined)?.swapType !== undefined
}

/** The message of an algorithm, if `m` only wraps one; otherwise `m`. */
export function innerMessage(m: unknown): unknown {
  return isSwapMessage(m) && m.swapType === 'inner' ? m.inner : m
}

export function messageCodec(algorithms: Algorithms): Codec<unknown> {
  return {
    write(writer, m) {
      if (!isSwapMessage(m)) return algorithms[0].codec.write(writer, m)
      writer.raw(MARK)
      writer.uint8(TYPES.indexOf(m.swapType))
      writer.varint(m.era)
      writeBody(writer, m, algorithms)
    },
    read(outer) {
      const bytes = outer.raw(outer.remaining)
      if (!isMarked(bytes)) return decode(algorithms[0].codec, bytes)
      const reader = new ByteReader(bytes)
      while (reader.offset < MARK.length) reader.uint8()
      const m = readMessage(reader, algorithms)
      reader.end()
      return m
    },
  }
}

function writeBody(writer: ByteWriter, m: Body, algorithms: Algorithms): void {
  switch (m.swapType) {
    case 'inner': {
      const { name, wireVersion, codec } = algorithmOf(algorithms, m.algorithm)
      writer.text(name)
      writer.varint(wireVersion)
      return codec.write(writer, m.inner)
    }
    case 'announce':
      eraCodec.write(writer, m.latest)
      return m.initial && membershipCodec.write(writer, m.initial)
    case 'check':
      writer.uint32(m.round)
      writer.text(m.algorithm)
      writer.varint(m.wireVersion)
      return writer.varint(m.index)
    case 'checkReply':
      writer.uint32(m.round)
      writer.uint8(Number(m.isJoining))
      writer.uint8(Number(m.isBehind))
      return writer.text(m.refusal)
    case 'fetch':
      writer.varint(m.first)
      writer.uint8(Number(m.needsSnapshot))
      return writer.text(m.failedId)
    case 'entries':
      writer.varint(m.prevIndex)
      return writeEntries(writer, m.entries, 0)
    case 'offer':
      return snapshotMetaCodec.write(writer, m.snapshot)
    default:
      return assertNever(m, 'an unknown message')
  }
}

function readMessage(reader: ByteReader, algorithms: Algorithms): SwapMessage {
  const [swapType, era] = [TYPES[reader.uint8()], reader.varint()]
  switch (swapType) {
    case 'inner': {
      const { name, wireVersion, codec } = known(algorithms, reader.text())
      if (reader.varint() !== wireVersion) throw malformed(`another wire version of ${name}`)
      return { swapType, era, algorithm: name, inner: codec.read(reader) }
    }
    case 'announce': {
      const latest = eraCodec.read(reader)
      known(algorithms, latest.algorithm)
      if (latest.number !== era) throw malformed('an announcement of two eras')
      return {
        swapType,
        era,
        latest,
        initial: reader.remaining > 0 ? membershipCodec.read(reader) : undefined,
      }
    }
    case 'check':
      return {
        swapType,
        era,
        round: reader.uint32(),
        algorithm: reader.text(),
        wireVersion: reader.varint(),
        index: reader.varint(),
      }
    case 'checkReply':
      return {
        swapType,
        era,
        round: reader.uint32(),
        isJoining: reader.uint8() > 0,
        isBehind: reader.uint8() > 0,
        refusal: reader.text(),
      }
    case 'fetch':
      return {
        swapType,
        era,
        first: reader.varint(),
        needsSnapshot: reader.uint8() > 0,
        failedId: reader.text(),
      }
    case 'entries': {
      const prevIndex = reader.varint()
      const entries = readEntries(reader, prevIndex, 0, Number.MAX_SAFE_INTEGER)
      for (const { kind, payload } of entries)
        if (kind === 'membership') decode(membershipCodec, payload)
      return { swapType, era, prevIndex, entries }
    }
    case 'offer':
      return { swapType, era, snapshot: snapshotMetaCodec.read(reader) }
    default:
      throw malformed('an unknown type of message')
  }
}

function known(algorithms: Algorithms, name: string): Algorithm {
  const found = algorithms.find((each) => each.name === name)
  if (found === undefined)
    throw malformed(
      `the algorithm ${JSON.stringify(name.slice(0, 64))}, which this host must add to switchable()`,
    )
  return found
}

function malformed(what: string): QuorateError {
  return new QuorateError('MALFORMED', `a peer has sent ${what}`)
}

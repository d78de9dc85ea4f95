// The messages of a log of single-decree Paxos instances, and what a replica stores besides its log.
import type { ByteReader, ByteWriter, Codec, Entry, Epoch } from '@quorate/core'
import type { LogIndex, Membership, SnapshotMeta } from '@quorate/core'
import { QuorateError, entryCodec, membershipCodec, snapshotMetaCodec } from '@quorate/core'
import type { SynodAcceptor, SynodBallot, SynodMessage, SynodProposal } from '@quorate/paxos'

/** A message of the instance that chooses the entry at `slot`. */
export type SlotMessage = SynodMessage<Entry> & { readonly slot: LogIndex }

export type Message =
  | SlotMessage
  /** Asks whether the sender may lead an epoch. */
  | { readonly type: 'ask'; readonly epoch: Epoch; readonly last: LogIndex }
  | { readonly type: 'answer'; readonly epoch: Epoch }
  | { readonly type: 'heartbeat'; readonly epoch: Epoch }
  /** `token` is 0, or names this start of a replica that waits for `admit`. */
  | {
      readonly type: 'heartbeatReply'
      readonly epoch: Epoch
      readonly last: LogIndex
      readonly token: number
    }
  /** The receiver cannot have voted in this slot or a later one. */
  | { readonly type: 'admit'; readonly token: number; readonly slot: LogIndex }
  /** The leader asks the receiver to succeed it. */
  | { readonly type: 'takeOver'; readonly epoch: Epoch }
  /** Chosen entries; with the first one of the log come the members that chose it. */
  | {
      readonly type: 'decide'
      readonly entries: readonly Entry[]
      readonly founders: Membership | undefined
    }
  | { readonly type: 'offer'; readonly snapshot: SnapshotMeta }

/** The hard state. */
export interface Stored {
  founders: Membership | undefined
  /** The largest epoch of a leader. */
  epoch: Epoch
  /** The largest attempt that this replica has made or seen refused. */
  attempt: number
  /** The slot of `acceptor`; it votes in no earlier one. 0: it started without data, and does not vote. */
  slot: LogIndex
  acceptor: SynodAcceptor<Entry>
}

const number: Codec<number> = {
  write: (writer, value) => writer.varint(value),
  read: (reader) => reader.varint(),
}
const text: Codec<string> = {
  write: (writer, value) => writer.text(value),
  read: (reader) => reader.text(),
}
const entries: Codec<readonly Entry[]> = {
  write(writer, all) {
    writer.varint(all.length)
    for (const entry of all) entryCodec.write(writer, entry)
  },
  read: (reader) => Array.from({ length: reader.count(4) }, () => entryCodec.read(reader)),
}

function optional<T>(codec: Codec<T>): Codec<T | undefined> {
  return {
    write(writer, value) {
      writer.uint8(Number(value !== undefined))
      if (value !== undefined) codec.write(writer, value)
    },
    read(reader) {
      const flag = reader.uint8()
      if (flag > 1) throw new QuorateError('MALFORMED', `${flag} is no flag`)
      return flag === 0 ? undefined : codec.read(reader)
    },
  }
}

type Fields<T> = { readonly [K in keyof T]: Codec<T[K]> }

/** The fields of an object, one after the other. */
function record<T>(fields: Fields<T>): Codec<T> {
  const names = Object.keys(fields) as (keyof T)[]
  return {
    write(writer: ByteWriter, value) {
      for (const name of names) fields[name].write(writer, value[name])
    },
    read: (reader: ByteReader) =>
      Object.fromEntries(names.map((name) => [name, fields[name].read(reader)])) as T,
  }
}

const ballot = record<SynodBallot>({ attempt: number, proposer: text })
const accepted = optional(record<SynodProposal<Entry>>({ ballot, value: entryCodec }))
const founders = optional(membershipCodec)

const FIELDS: { readonly [M in Message as M['type']]: Fields<Omit<M, 'type'>> } = {
  prepare: { slot: number, ballot },
  promise: { slot: number, ballot, accepted },
  accept: { slot: number, ballot, value: entryCodec },
  accepted: { slot: number, ballot },
  refuse: { slot: number, ballot, promised: ballot },
  ask: { epoch: number, last: number },
  answer: { epoch: number },
  heartbeat: { epoch: number },
  heartbeatReply: { epoch: number, last: number, token: number },
  admit: { token: number, slot: number },
  takeOver: { epoch: number },
  decide: { entries, founders },
  offer: { snapshot: snapshotMetaCodec },
}
const TYPES = Object.keys(FIELDS)
const BODIES = Object.values(FIELDS).map((fields) => record<object>(fields))

/** A message: the number of its type, then its fields. */
export const messageCodec: Codec<Message> = {
  write(writer, message) {
    const type = TYPES.indexOf(message.type)
    writer.uint8(type)
    BODIES[type]?.write(writer, message)
  },
  read(reader) {
    const type = reader.uint8()
    const body = BODIES[type]
    if (body === undefined) throw new QuorateError('MALFORMED', `there is no message ${type}`)
    return { type: TYPES[type], ...body.read(reader) } as Message
  },
}

/** The hard state as bytes. */
export const storedCodec = record<Stored>({
  founders,
  epoch: number,
  attempt: number,
  slot: number,
  acceptor: record<SynodAcceptor<Entry>>({ promised: optional(ballot), accepted }),
})

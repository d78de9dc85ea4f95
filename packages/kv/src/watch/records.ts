// The messages of a watch stream: sequences of records, each about one shard.
import { ByteReader, QuorateError } from '@quorate/core'
import type { ByteWriter, ShardId } from '@quorate/core'
import type { SubscriptionFilter } from './subscription.ts'

const CLIENT_TYPES = ['subscribe', 'cancel', 'leave'] as const
const HOST_TYPES = ['page', 'fetch', 'refused', 'progress', 'unavailable'] as const
const EXACT = 1
const BEFORE = 2

/** A record for the host. Subscription IDs increase within a stream. */
export type ClientRecord = { readonly shard: ShardId } & (
  | {
      readonly type: 'subscribe'
      readonly id: number
      readonly after: number
      readonly filter: SubscriptionFilter
    }
  | { readonly type: 'cancel'; readonly id: number }
  /** Cancels all subscriptions of the shard. */
  | { readonly type: 'leave' }
)

/** A record for the client. `page`, `fetch` and `refused` end the subscription `id`. */
export type HostRecord = { readonly shard: ShardId } & (
  | { readonly type: 'page'; readonly id: number; readonly page: Uint8Array }
  /** The client must poll for the changes after `revision`. */
  | { readonly type: 'fetch'; readonly id: number; readonly revision: number }
  | { readonly type: 'refused'; readonly id: number }
  /** The remaining subscriptions of the shard up to `id` have no changes up to `revision`. */
  | { readonly type: 'progress'; readonly id: number; readonly revision: number }
  /** The host has dropped all subscriptions of the shard, since it has no working replica. */
  | { readonly type: 'unavailable' }
)

/** Appends a record for the host. */
export function writeClientRecord(writer: ByteWriter, record: ClientRecord): void {
  writer.uint8(CLIENT_TYPES.indexOf(record.type))
  writer.varint(record.shard)
  if (record.type !== 'leave') writer.varint(record.id)
  if (record.type !== 'subscribe') return
  const { prefix, exact, before } = record.filter
  writer.varint(record.after)
  writer.uint8((exact === true ? EXACT : 0) + (before === true ? BEFORE : 0))
  writer.bytes(prefix)
}

/** Decodes a client's message, or throws `MALFORMED`. */
export function* clientRecords(message: Uint8Array): Generator<ClientRecord> {
  for (const reader = new ByteReader(message); reader.remaining > 0;) {
    const [type, shard] = [readType(reader, CLIENT_TYPES), reader.varint()]
    if (type === 'leave') yield { type, shard }
    else if (type === 'cancel') yield { type, shard, id: reader.varint() }
    else {
      const [id, after, flags] = [reader.varint(), reader.varint(), reader.uint8()]
      const filter = {
        prefix: reader.bytes(),
        exact: (flags & EXACT) > 0,
        before: (flags & BEFORE) > 0,
      }
      yield { type, shard, id, after, filter }
    }
  }
}

/** Appends a record for the client. */
export function writeHostRecord(writer: ByteWriter, record: HostRecord): void {
  writer.uint8(HOST_TYPES.indexOf(record.type))
  writer.varint(record.shard)
  if ('id' in record) writer.varint(record.id)
  if ('revision' in record) writer.varint(record.revision)
  if ('page' in record) writer.bytes(record.page)
}

/** Decodes a host's message, or throws `MALFORMED`. */
export function* hostRecords(message: Uint8Array): Generator<HostRecord> {
  for (const reader = new ByteReader(message); reader.remaining > 0;) {
    const [type, shard] = [readType(reader, HOST_TYPES), reader.varint()]
    if (type === 'unavailable') yield { type, shard }
    else if (type === 'refused') yield { type, shard, id: reader.varint() }
    else if (type === 'page') yield { type, shard, id: reader.varint(), page: reader.bytes() }
    else yield { type, shard, id: reader.varint(), revision: reader.varint() }
  }
}

function readType<Type>(reader: ByteReader, types: readonly Type[]): Type {
  const type = types[reader.uint8()]
  if (type === undefined) throw new QuorateError('MALFORMED', 'unknown record in a watch stream')
  return type
}

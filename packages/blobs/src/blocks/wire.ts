// The requests between hosts: a version byte, a kind byte, and the fields. Hashes travel as 32 bytes, so a request
// cannot name any other file.
import type { Codec } from '@quorate/core'
import { QuorateError } from '@quorate/core'
import { CHUNK_BYTES } from './verified.ts'

const VERSION = 1
const KINDS = ['read', 'store', 'confirm', 'has', 'drained', 'maintain', 'full'] as const
const HASH_BYTES = 32
const HASHES_MAX = 1024

/** A request, with its reply in the comment. */
export type BlockRequest =
  /** The bytes; fewer than `length` at the end of the block. */
  | {
      readonly kind: 'read'
      readonly hash: string
      readonly offset: number
      readonly length: number
    }
  /** Empty, once the receiver has a durable replica; it reads the block from the sender if necessary. */
  | { readonly kind: 'store'; readonly hash: string }
  /** One byte: 1 if the replica is intact and durable. */
  | { readonly kind: 'confirm'; readonly hash: string }
  /** One byte for each hash: 1 if there is a replica. */
  | { readonly kind: 'has'; readonly hashes: readonly string[] }
  /** One byte: 1 if the receiver has no block and accepts none. */
  | { readonly kind: 'drained' }
  /** Empty; the receiver runs a maintenance pass soon. */
  | { readonly kind: 'maintain' }
  /** One byte: 1 if the receiver's disk cannot take more blocks. */
  | { readonly kind: 'full' }

export const requestCodec: Codec<BlockRequest> = {
  write(writer, request) {
    writer.uint8(VERSION)
    writer.uint8(KINDS.indexOf(request.kind))
    if (request.kind === 'drained' || request.kind === 'maintain' || request.kind === 'full') return
    if (request.kind === 'has') writer.varint(request.hashes.length)
    for (const hash of request.kind === 'has' ? request.hashes : [request.hash]) {
      writer.raw(Buffer.from(hash, 'hex'))
    }
    if (request.kind === 'read') {
      writer.varint(request.offset)
      writer.varint(request.length)
    }
  },
  read(reader) {
    const kind = reader.uint8() === VERSION ? KINDS[reader.uint8()] : undefined
    if (kind === undefined) {
      throw new QuorateError(
        'NOT_SUPPORTED',
        'unknown block request; upgrade @quorate/blobs on this host',
      )
    }
    if (kind === 'drained' || kind === 'maintain' || kind === 'full') return { kind }
    const hash = (): string => Buffer.from(reader.raw(HASH_BYTES)).toString('hex')
    const upTo = (max: number): number => {
      const size = reader.varint()
      if (size > max)
        throw new QuorateError('MALFORMED', `a block request has size ${size}, above ${max}`)
      return size
    }
    if (kind === 'has') return { kind, hashes: Array.from({ length: upTo(HASHES_MAX) }, hash) }
    if (kind === 'read')
      return { kind, hash: hash(), offset: reader.varint(), length: upTo(CHUNK_BYTES) }
    return { kind, hash: hash() }
  },
}

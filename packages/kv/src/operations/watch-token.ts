// The position of a watch in each shard, as text that the caller can store. Hash slots are
// identified by their order. Ranges, and hash slots after a reshard, are identified by their number,
// since they can be added and removed.
import { ByteReader, ByteWriter, QuorateError } from '@quorate/core'
import type { ShardId } from '@quorate/core'
import type { Router } from '../routing/router.ts'

const SLOTS = 1
const RANGES = 2
const RESHARDED = 3

/** The last revision that was shown, by shard. */
export type Positions = Map<ShardId, number>

/** Positions as text. */
export function tokenOf(router: Router, positions: Positions): string {
  const { layouts, serving } = router.routes
  if (router.ranged) return encodeNumbered([RANGES], positions)
  if (layouts !== undefined) return encodeNumbered([RESHARDED, layouts.version], positions)
  return encodeToken(Array.from(serving, ({ shard }) => positions.get(shard) ?? 0))
}

/**
 * The positions of a text.
 *
 * @throws QuorateError `INVALID_ARGUMENT` where it is none of such a store
 */
export function positionsOf(router: Router, token: string): Positions {
  if (router.ranged) return read(token, 'a store of sorted ranges', RANGES, readNumbered)
  const { layouts, serving } = router.routes
  if (isResharded(token)) {
    const { version, positions } = readResharded(token)
    const isKnown = [...positions.keys()].every((shard) => layouts?.layoutOf(shard) !== undefined)
    if (isKnown && version <= (layouts?.version ?? 0)) return positions
    const message = 'the watch token names a reshard that this store has not had'
    throw new QuorateError('INVALID_ARGUMENT', message)
  }
  return new Map(decodeToken(token, layouts?.reshards[0]?.from.shards ?? serving.length).entries())
}

/** Whether a token comes from a client that knew of more reshard steps than this one does. */
export function isAhead({ ranged, routes }: Router, token: string): boolean {
  if (ranged || !isResharded(token)) return false
  return readResharded(token).version > (routes.layouts?.version ?? 0)
}

function isResharded(token: string): boolean {
  return typeof token === 'string' && token.startsWith(`0${RESHARDED}`)
}

function readResharded(token: string): { readonly version: number; readonly positions: Positions } {
  return read(token, 'a store of hash shards', RESHARDED, (reader) => {
    const [version, positions] = [reader.varint(), readNumbered(reader)]
    if (positions.size > 0) return { version, positions }
    throw new QuorateError('MALFORMED', 'no position')
  })
}

/** A position in every slot, as text. */
export function encodeToken(positions: readonly number[]): string {
  const writer = new ByteWriter(positions.length * 3 + 4)
  writer.uint8(SLOTS)
  for (const position of positions) writer.varint(position)
  return digitsOf(writer)
}

/**
 * Reads a token.
 *
 * @throws QuorateError `INVALID_ARGUMENT` if it does not belong to a store with this number of
 * shards
 */
export function decodeToken(token: string, shards: number): number[] {
  return read(token, `a store with ${shards} shards`, SLOTS, (reader) =>
    Array.from({ length: shards }, () => readPosition(reader)),
  )
}

function encodeNumbered(head: readonly number[], positions: Positions): string {
  const writer = new ByteWriter(positions.size * 5 + 4)
  for (const field of head) writer.varint(field)
  writer.varint(positions.size)
  for (const [shard, position] of positions) {
    writer.varint(shard)
    writer.varint(position)
  }
  return digitsOf(writer)
}

function readNumbered(reader: ByteReader): Positions {
  const positions: Positions = new Map()
  for (let left = reader.count(2); left > 0; left--) {
    positions.set(reader.varint(), readPosition(reader))
  }
  return positions
}

/** Requests name the position after it, which has to be an integer too. */
function readPosition(reader: ByteReader): number {
  const position = reader.varint()
  if (position < Number.MAX_SAFE_INTEGER) return position
  throw new QuorateError('MALFORMED', 'a position that no shard reaches')
}

function read<T>(
  token: string,
  store: string,
  version: number,
  content: (reader: ByteReader) => T,
): T {
  try {
    if (!/^([0-9a-f]{2})+$/.test(token)) throw new QuorateError('MALFORMED', 'not hexadecimal')
    const reader = new ByteReader(
      Uint8Array.from({ length: token.length / 2 }, (_, at) =>
        Number.parseInt(token.slice(at * 2, at * 2 + 2), 16),
      ),
    )
    if (reader.uint8() !== version) throw new QuorateError('MALFORMED', 'another version')
    const found = content(reader)
    reader.end()
    return found
  } catch (cause) {
    const message = `the watch token does not belong to ${store}`
    throw new QuorateError('INVALID_ARGUMENT', message, { cause })
  }
}

function digitsOf(writer: ByteWriter): string {
  return Array.from(writer.view(), (byte) => byte.toString(16).padStart(2, '0')).join('')
}

// A ring as bytes: six for each point, read back without hashing anything.
import { QuorateError } from '@quorate/core'
import { checkInteger } from '@quorate/core/internal'
import { checkHash } from '../hashes/hash.ts'
import { ringOfParts, ringPartsOf } from './hash-ring.ts'
import type { HashRing, HashRingOptions } from './hash-ring.ts'
import { murmur3 } from '../hashes/murmur3.ts'
import { indexPoints } from './points.ts'
import type { Points } from './points.ts'
import { closeFrame, malformed, openFrame, readFrame } from '../snapshot-frame.ts'
import { randomTokens } from './tokens.ts'

const KIND = 1

/**
 * Serializes a hash ring to checksummed bytes for {@link decodeRing}.
 *
 * @throws `TypeError` if the ring was not created by this package.
 *
 * @example
 * ```ts
 * import { encodeRing, hashRing } from '@quorate/ring'
 *
 * const bytes = encodeRing(hashRing({ members: ['a', 'b', 'c'] }))
 * ```
 */
export function encodeRing(ring: HashRing): Uint8Array {
  const parts = ringPartsOf(ring)
  const { points } = parts
  const writer = openFrame(KIND, { ...parts, hash: parts.hash.name })
  writer.varint(parts.virtualNodes)
  writer.uint8(parts.hashTags ? 1 : 0)
  writer.text(parts.tokens.name)
  writer.varint(points.count)
  const body = new Uint8Array(points.count * 6)
  const view = new DataView(body.buffer)
  for (let i = 0; i < points.count; i++) view.setUint32(i * 4, points.position[i]!, true)
  for (let i = 0; i < points.count; i++) {
    view.setUint16(points.count * 4 + i * 2, points.owner[i]!, true)
  }
  writer.raw(body)
  return closeFrame(writer)
}

/**
 * Restores a hash ring from the output of {@link encodeRing}.
 *
 * @param options The original `hash` and `tokens`, if they were not the defaults.
 * @throws `MALFORMED` if the bytes are corrupt, or were written with another hash or token
 *   allocator.
 *
 * @example
 * ```ts
 * import { decodeRing, encodeRing, hashRing } from '@quorate/ring'
 *
 * const ring = hashRing({ members: ['a', 'b', 'c'] })
 * const copy = decodeRing(encodeRing(ring))
 * console.log(copy.fingerprint === ring.fingerprint) // → true
 * ```
 */
export function decodeRing(
  bytes: Uint8Array,
  options: Pick<HashRingOptions, 'hash' | 'tokens'> = {},
): HashRing {
  const hash = checkHash(options.hash ?? murmur3)
  const tokens = options.tokens ?? randomTokens
  const { head, body } = readFrame(bytes, KIND, hash.name)
  const virtualNodes = checkInteger('virtualNodes', body.varint(), 1, 65_536)
  const hashTags = body.uint8() === 1
  const name = body.text()
  if (name !== tokens.name) throw malformed(`it has ${name} tokens, not ${tokens.name}`)
  const count = body.count(6)
  const points = readPoints(body.raw(count * 6), count, head.members.length)
  body.end()
  return ringOfParts({ ...head, hash, virtualNodes, hashTags, tokens, points })
}

function readPoints(bytes: Uint8Array, count: number, members: number): Points {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  const position = new Uint32Array(count + 1)
  const owner = new Uint16Array(count + 1)
  for (let i = 0; i < count; i++) position[i] = view.getUint32(i * 4, true)
  for (let i = 0; i < count; i++) owner[i] = view.getUint16(count * 4 + i * 2, true)
  for (let i = 0; i < count; i++) {
    const ordered = i === 0 || position[i - 1]! <= position[i]!
    if (ordered && owner[i]! < members) continue
    throw new QuorateError('MALFORMED', `Point ${i} is out of order or has no member`)
  }
  return indexPoints(position, owner)
}

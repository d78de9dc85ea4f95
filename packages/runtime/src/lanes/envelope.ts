// A proposal's identity travels inside its entry, so that a proposer recognises its own commands
// when they are applied, at any index and after any change of leader.
import { assert, QuorateError } from '@quorate/core'
import type { Entry, Random } from '@quorate/core'
import type { BytePool } from '@quorate/core/internal'

const VERSION = 1
/** The version of an envelope that also has a batch size (ADR 66). */
const BATCH_VERSION = 2
const HEADER_BYTES = 9
/** The largest batch size, which has two bytes. */
export const BATCH_SIZE_MAX = 0xffff

/**
 * One incarnation of a replica: 64 bits, so that no other incarnation recognises its proposals as
 * its own.
 */
export interface Origin {
  /** The first 32 bits. */
  readonly high: number
  /** The last 32 bits. */
  readonly low: number
}

export function drawOrigin(random: Random): Origin {
  return { high: random.fork('high').uint32(), low: random.fork('low').uint32() }
}

/** The payload of an entry: version, origin, sequence number (varint), batch size if any, command. */
export function wrapCommand(
  origin: Origin,
  sequence: number,
  command: Uint8Array,
  batchSize?: number,
  pool?: BytePool,
): Uint8Array {
  let varintBytes = 1
  for (let rest = sequence; rest >= 0x80; rest = Math.floor(rest / 0x80)) varintBytes++
  const length = HEADER_BYTES + varintBytes + (batchSize === undefined ? 0 : 2) + command.length
  const payload = pool?.allocate(length) ?? new Uint8Array(length)
  payload[0] = batchSize === undefined ? VERSION : BATCH_VERSION
  for (let byte = 0; byte < 4; byte++) {
    payload[1 + byte] = origin.high >>> (8 * byte)
    payload[5 + byte] = origin.low >>> (8 * byte)
  }
  let at = HEADER_BYTES
  let rest = sequence
  for (; rest >= 0x80; rest = Math.floor(rest / 0x80)) payload[at++] = (rest % 0x80) | 0x80
  payload[at++] = rest
  assert(at === HEADER_BYTES + varintBytes, 'the header has the length that was computed')
  if (batchSize !== undefined) {
    payload[at++] = batchSize
    payload[at++] = batchSize >>> 8
  }
  payload.set(command, at)
  return payload
}

/** Whether a payload has a batch of operations. */
export function hasBatch(payload: Uint8Array): boolean {
  return payload[0] === BATCH_VERSION
}

/** The first 32 bits of the origin of an entry; 0 unless it is a command. */
export function proposerOf({ kind, payload }: Entry): number {
  return kind === 'command' ? word(payload, 1) : 0
}

/** What an entry's payload holds. */
export interface Unwrapped {
  /** The sequence number where `origin` proposed it, otherwise −1. */
  readonly sequence: number
  /** The command: a view into the payload. */
  readonly command: Uint8Array
  /** How many operations the command has, if it is a batch. */
  readonly batchSize: number | undefined
}

/**
 * Splits a payload.
 *
 * @throws QuorateError `STATE_MACHINE_FAILED` where a newer version wrote it: applying it wrongly
 * would make replicas differ
 */
export function unwrapCommand(origin: Origin | undefined, payload: Uint8Array): Unwrapped {
  const isBatch = hasBatch(payload)
  if ((payload[0] !== VERSION && !isBatch) || payload.length <= HEADER_BYTES) {
    throw new QuorateError(
      'STATE_MACHINE_FAILED',
      `an entry of unknown version ${payload[0]}; upgrade this host`,
    )
  }
  const own =
    origin !== undefined && word(payload, 1) === origin.high && word(payload, 5) === origin.low
  let at = HEADER_BYTES
  let sequence = 0
  for (let scale = 1; ; scale *= 0x80) {
    const byte = payload[at++]
    assert(byte !== undefined, 'the sequence number of a proposal ends within its entry')
    sequence += (byte & 0x7f) * scale
    if (byte < 0x80) break
  }
  const batchSize = isBatch
    ? (payload[at++] as number) | ((payload[at++] as number) << 8)
    : undefined
  return { sequence: own ? sequence : -1, command: payload.subarray(at), batchSize }
}

function word(bytes: Uint8Array, at: number): number {
  return (
    ((bytes[at] as number) |
      ((bytes[at + 1] as number) << 8) |
      ((bytes[at + 2] as number) << 16) |
      ((bytes[at + 3] as number) << 24)) >>>
    0
  )
}

// Encodes and decodes the messages that hosts exchange with each other. Each protocol message is
// one WebSocket message. The decoder checks every length before it allocates memory, and throws
// MALFORMED for any input that the encoders cannot produce.
import { ByteReader, ByteWriter, isId, QuorateError, type ErrorCode } from '@quorate/core'

/** Version of this protocol. Hosts with a different version are refused. */
const PROTOCOL_VERSION = 1
/** Sizes of the fixed-length fields of {@link Hello}, in bytes. */
export const NONCE_BYTES = 32
export const INSTANCE_BYTES = 8
export const KEY_NAME_BYTES = 8
export const PROOF_BYTES = 32
/**
 * Maximum number of shared secrets that a host may hold at a time. Hosts use these secrets to
 * authenticate each other.
 */
export const KEYS_MAX = 4
/** Maximum size of a handshake message. */
export const HANDSHAKE_BYTES_MAX = 1_024
const REASON_BYTES_MAX = 256
const MAGIC = 0x45545251 // "QRTE", little-endian

/** The kinds of messages. The first byte of each message is its kind. */
export const kind = {
  hello: 1,
  proof: 2,
  accept: 3,
  refuse: 4,
  /**
   * A batch of frames (payloads passed to the transport's `send`) from the fast lane. That lane
   * carries consensus messages and calls.
   */
  fast: 16,
  /**
   * One frame from the bulk lane, which carries snapshots. The receiver must acknowledge the frame.
   */
  bulk: 17,
  /** Acknowledges a bulk frame. The peer may then send its next bulk frame. */
  bulkArrived: 18,
} as const

/** Added to the first byte of a message if the message ends with an authentication tag. */
export const SEALED = 64

/**
 * The first handshake message of each side. The dialer (the host that opened the connection) sends
 * its hello first, and the acceptor (the other host) responds with its own hello.
 */
export interface Hello {
  readonly cluster: string
  /** The sender's host ID. */
  readonly from: string
  /** The host ID of the intended receiver. */
  readonly to: string
  readonly wireVersion: number
  /** A random ID that the sender generates each time it starts. A new ID reveals a restart. */
  readonly instance: Uint8Array
  readonly nonce: Uint8Array
  /** ID of the sender's storage, or the empty string if the sender has none. */
  readonly store: string
  /** How many times the sender has opened its storage, or 0 if the sender does not count this. */
  readonly epoch: number
  /** Whether the sender declares that it has lost its previous storage. */
  readonly rejoin: boolean
  /**
   * Fingerprints of the sender's shared secrets. The dialer lists all its secrets, and the acceptor
   * lists only the secret that it chose from them.
   */
  readonly keys: readonly Uint8Array[]
  /**
   * The acceptor's proof that it knows the chosen secret. It is always empty in the dialer's hello.
   * It is also empty if the hosts use no secret.
   */
  readonly proof: Uint8Array
}

/** Why a handshake failed. */
export interface Refusal {
  readonly code: ErrorCode
  readonly reason: string
}

export type HandshakeMessage =
  | { readonly kind: 'hello'; readonly hello: Hello }
  | { readonly kind: 'proof'; readonly proof: Uint8Array }
  | { readonly kind: 'accept' }
  | { readonly kind: 'refuse'; readonly refusal: Refusal }

export function encodeHello(hello: Hello): Uint8Array {
  const writer = new ByteWriter(512)
  writer.uint8(kind.hello)
  writer.uint32(MAGIC)
  writer.uint8(PROTOCOL_VERSION)
  writer.text(hello.cluster)
  writer.text(hello.from)
  writer.text(hello.to)
  writer.varint(hello.wireVersion)
  writer.raw(hello.instance)
  writer.raw(hello.nonce)
  writer.text(hello.store)
  writer.varint(hello.epoch)
  writer.uint8(hello.rejoin ? 1 : 0)
  writer.varint(hello.keys.length)
  for (const key of hello.keys) writer.raw(key)
  writer.bytes(hello.proof)
  return writer.finish()
}

export function encodeProof(proof: Uint8Array): Uint8Array {
  const writer = new ByteWriter(64)
  writer.uint8(kind.proof)
  writer.bytes(proof)
  return writer.finish()
}

export function encodeAccept(): Uint8Array {
  return Uint8Array.of(kind.accept)
}

export function encodeRefusal(refusal: Refusal): Uint8Array {
  const writer = new ByteWriter(128)
  writer.uint8(kind.refuse)
  writer.text(refusal.code)
  writer.text(shortened(refusal.reason))
  return writer.finish()
}

/**
 * Reads a message of the handshake.
 *
 * @throws QuorateError `MALFORMED`, or `WIRE_VERSION_MISMATCH` if a hello has a different protocol
 *   version
 */
export function decodeHandshake(bytes: Uint8Array): HandshakeMessage {
  if (bytes.length > HANDSHAKE_BYTES_MAX) throw malformed('a handshake message over its limit')
  const reader = new ByteReader(bytes)
  const message = readHandshake(reader)
  reader.end()
  return message
}

function readHandshake(reader: ByteReader): HandshakeMessage {
  const first = reader.uint8()
  switch (first) {
    case kind.hello:
      return { kind: 'hello', hello: readHello(reader) }
    case kind.proof:
      return { kind: 'proof', proof: proofOf(reader) }
    case kind.accept:
      return { kind: 'accept' }
    case kind.refuse:
      return { kind: 'refuse', refusal: readRefusal(reader) }
    default:
      throw malformed(`message ${first} in a handshake`)
  }
}

function readHello(reader: ByteReader): Hello {
  if (reader.uint32() !== MAGIC) throw malformed('no hello of this protocol')
  const version = reader.uint8()
  if (version !== PROTOCOL_VERSION) {
    throw new QuorateError(
      'WIRE_VERSION_MISMATCH',
      `the peer speaks version ${version} of the transport's protocol, this host ${PROTOCOL_VERSION}`,
    )
  }
  const cluster = idOf(reader)
  const from = idOf(reader)
  const to = idOf(reader)
  const wireVersion = reader.varint()
  const instance = reader.raw(INSTANCE_BYTES)
  const nonce = reader.raw(NONCE_BYTES)
  const store = reader.text()
  if (store !== '' && !isId(store)) throw malformed('an invalid storage id')
  const epoch = reader.varint()
  const rejoin = reader.uint8()
  if (rejoin > 1) throw malformed('neither yes nor no')
  const count = reader.count(KEY_NAME_BYTES)
  if (count > KEYS_MAX) throw malformed(`${count} secrets`)
  const keys = Array.from({ length: count }, () => reader.raw(KEY_NAME_BYTES))
  return {
    cluster,
    from,
    to,
    wireVersion,
    instance,
    nonce,
    store,
    epoch,
    rejoin: rejoin === 1,
    keys,
    proof: proofOf(reader),
  }
}

function readRefusal(reader: ByteReader): Refusal {
  const code = reader.text()
  const reason = reader.text()
  if (!/^[A-Z_]{1,40}$/.test(code)) throw malformed('a refusal without a code')
  return { code: code as ErrorCode, reason: printable(reason) }
}

function idOf(reader: ByteReader): string {
  const id = reader.text()
  if (!isId(id)) throw malformed('an invalid name')
  return id
}

function proofOf(reader: ByteReader): Uint8Array {
  const proof = reader.bytes()
  if (proof.length !== 0 && proof.length !== PROOF_BYTES) throw malformed('a proof of odd length')
  return proof
}

/**
 * Makes untrusted text safe to log. Truncates the text, and escapes every character that is not
 * printable ASCII.
 */
export function printable(text: string): string {
  // Unescaped, such characters could forge a log line, move a terminal's cursor or reverse the
  // text.
  return shortened(text).replace(
    /[^\x20-\x7e]/g,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`,
  )
}

function shortened(text: string): string {
  const wellFormed = text.slice(0, REASON_BYTES_MAX).toWellFormed()
  return wellFormed
}

function malformed(what: string): QuorateError {
  return new QuorateError('MALFORMED', `malformed handshake: ${what}`)
}

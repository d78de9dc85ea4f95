// Lets two hosts prove that they know a shared secret without sending it. Each host opens the
// handshake with a message called a hello. A proof is an HMAC-SHA-256 over both hellos, so it
// cannot be replayed on another connection. The dialing host and the accepting host include
// different labels in the HMAC, so an attacker cannot pass off a host's own proof as the reply.
import { createHash, createHmac, timingSafeEqual } from 'node:crypto'
import { QuorateError } from '@quorate/core'
import { KEY_NAME_BYTES, KEYS_MAX, PROOF_BYTES } from './wire.ts'

/** Size of the authentication tag appended to each message between hosts that share a secret. */
export const TAG_BYTES = 16
const SECRET_BYTES_MIN = 16

/** One of the shared secrets that a host is configured with. */
export interface SharedKey {
  /** A fingerprint by which hosts refer to the secret without revealing it. */
  readonly name: Uint8Array
  readonly bytes: Uint8Array
}

/**
 * Validates and copies a host's secrets. Keeps their order, because earlier secrets are preferred.
 */
export function sharedKeys(
  secret: string | Uint8Array | readonly (string | Uint8Array)[] | undefined,
): readonly SharedKey[] {
  if (secret === undefined) return []
  const secrets = Array.isArray(secret)
    ? (secret as readonly (string | Uint8Array)[])
    : [secret as string | Uint8Array]
  if (secrets.length === 0 || secrets.length > KEYS_MAX) {
    throw new QuorateError('INVALID_OPTIONS', `give one to ${KEYS_MAX} secrets`)
  }
  return secrets.map((each) => {
    // `new Uint8Array(n)` would turn a number into a secret of n zero bytes.
    if (typeof each === 'number') {
      throw new QuorateError('INVALID_OPTIONS', 'a secret is a string or bytes, not a number')
    }
    // Copy the bytes, because the caller may later overwrite its secret with zeros. Do not use
    // `slice`: it returns a view if the secret is a Buffer.
    const bytes = typeof each === 'string' ? new TextEncoder().encode(each) : new Uint8Array(each)
    if (bytes.length < SECRET_BYTES_MIN) {
      throw new QuorateError(
        'INVALID_OPTIONS',
        `a secret needs at least ${SECRET_BYTES_MIN} bytes; draw 32 at random`,
      )
    }
    return { bytes, name: hmac(bytes, 'quorate key name', []).subarray(0, KEY_NAME_BYTES) }
  })
}

/** Computes the proof with which the dialing or the accepting host shows that it knows `key`. */
export function proofOf(
  key: SharedKey,
  role: 'dialer' | 'acceptor',
  dialerHello: Uint8Array,
  acceptorHello: Uint8Array,
): Uint8Array {
  return hmac(key.bytes, `quorate ${role} proof`, [digest(dialerHello), digest(acceptorHello)])
}

/** Compares two proofs in constant time. */
export function sameProof(given: Uint8Array, expected: Uint8Array): boolean {
  return given.length === PROOF_BYTES && timingSafeEqual(given, expected)
}

/**
 * Creates or verifies the authentication tags for one direction of one connection. Each tag also
 * covers the message's sequence number, so a reordered or replayed message fails verification.
 */
export class Seal {
  readonly #key: Uint8Array
  readonly #count = new Uint8Array(8)
  readonly #view = new DataView(this.#count.buffer)
  #sequence = 0

  constructor(
    key: SharedKey,
    sender: 'dialer' | 'acceptor',
    dialerHello: Uint8Array,
    acceptorHello: Uint8Array,
  ) {
    this.#key = hmac(key.bytes, `quorate ${sender} messages`, [
      digest(dialerHello),
      digest(acceptorHello),
    ])
  }

  /**
   * Computes the tag of an outgoing message, and writes it into the message's last `TAG_BYTES`
   * bytes. The caller must have reserved those bytes.
   */
  write(message: Uint8Array): void {
    const body = message.subarray(0, message.length - TAG_BYTES)
    message.set(this.#next(body), body.length)
  }

  /** Verifies the tag of the next incoming message, and advances the sequence number. */
  check(message: Uint8Array): boolean {
    if (message.length <= TAG_BYTES) return false
    const end = message.length - TAG_BYTES
    return timingSafeEqual(message.subarray(end), this.#next(message.subarray(0, end)))
  }

  #next(body: Uint8Array): Uint8Array {
    this.#view.setUint32(0, Math.floor(this.#sequence / 0x100000000))
    this.#view.setUint32(4, this.#sequence >>> 0)
    this.#sequence++
    const mac = createHmac('sha256', this.#key).update(this.#count).update(body).digest()
    return mac.subarray(0, TAG_BYTES)
  }
}

function digest(bytes: Uint8Array): Uint8Array {
  return createHash('sha256').update(bytes).digest()
}

function hmac(key: Uint8Array, label: string, parts: readonly Uint8Array[]): Uint8Array {
  const mac = createHmac('sha256', key).update(label).update(Uint8Array.of(0))
  for (const part of parts) mac.update(part)
  return new Uint8Array(mac.digest())
}

// The handshake between two hosts, as a state machine without I/O. The dialer is the host that
// opened the connection, and the acceptor is the other host. A handshake has four messages:
//
// 1. The dialer sends a hello, which names the dialer and lists fingerprints of its shared secrets.
// 2. The acceptor sends its own hello, with a proof that it knows one of those secrets.
// 3. The dialer sends its proof.
// 4. The acceptor sends an accept message.
//
// If no secret is configured, the proofs are empty. Either side can send a refusal instead of its
// next message. A refusal includes the reason, so that both hosts can log it.
import { randomBytes } from 'node:crypto'
import {
  isQuorateError,
  QuorateError,
  type ErrorCode,
  type NodeId,
  type TransportContext,
} from '@quorate/core'
import { proofOf, sameProof, Seal, type SharedKey } from './secret.ts'
import {
  decodeHandshake,
  encodeAccept,
  encodeHello,
  encodeProof,
  encodeRefusal,
  INSTANCE_BYTES,
  NONCE_BYTES,
  printable,
  type Hello,
  type Refusal,
} from './wire.ts'

/** The information that a host presents in its handshakes. */
export interface Identity {
  readonly context: TransportContext
  /**
   * A random ID that is generated each time the host starts. Peers detect a restart by a change of
   * this ID.
   */
  readonly instance: Uint8Array
  /**
   * Returns the current shared secrets. They can change when the transport's settings are reloaded.
   */
  keys(): readonly SharedKey[]
}

/** The checks that the transport adds to a handshake. */
export interface Judge {
  /**
   * Checks that a host is allowed as a peer. Called after the cluster ID, wire version and host IDs
   * in its hello have been validated.
   *
   * @throws QuorateError if the host is not allowed
   */
  checkPeer(hello: Hello): void
  /**
   * Decides whether to accept the connection. Called only on the acceptor, as the last step, after
   * the peer has authenticated.
   *
   * @throws QuorateError if the connection cannot be accepted
   */
  admit(hello: Hello): void
}

/** An authenticated peer. */
export interface Peer {
  readonly id: NodeId
  readonly hello: Hello
  /**
   * `send` adds an authentication tag to each outgoing message, and `receive` verifies the tag of
   * each incoming message. `undefined` if no shared secret is configured.
   */
  readonly seals: { readonly send: Seal; readonly receive: Seal } | undefined
}

/**
 * The result of handling one handshake message. `send` holds the responses to send. When the
 * handshake ends, `peer` is set if it succeeded, and `refusal` is set if it failed.
 */
export interface HandshakeStep {
  readonly send: readonly Uint8Array[]
  readonly peer?: Peer | undefined
  readonly refusal?: (Refusal & { readonly by: 'us' | 'them' }) | undefined
}

/** Generates the random ID for {@link Identity.instance}. */
export function drawInstance(): Uint8Array {
  return new Uint8Array(randomBytes(INSTANCE_BYTES))
}

/** One side of one handshake. */
export class Handshake {
  readonly #role: 'dialer' | 'acceptor'
  readonly #identity: Identity
  readonly #judge: Judge
  readonly #expected: NodeId | undefined
  #state: 'hello' | 'proof' | 'accept' | 'done' = 'hello'
  #mine: Uint8Array = new Uint8Array(0)
  #theirs: Uint8Array = new Uint8Array(0)
  #key: SharedKey | undefined
  #peer: Hello | undefined

  /** @param expected - the peer that the dialer expects; `undefined` for the acceptor */
  constructor(identity: Identity, expected: NodeId | undefined, judge: Judge) {
    this.#role = expected === undefined ? 'acceptor' : 'dialer'
    this.#identity = identity
    this.#expected = expected
    this.#judge = judge
  }

  /** The peer's host ID, if known. The peer may not have authenticated yet. */
  get peerName(): NodeId | undefined {
    return this.#expected ?? this.#peer?.from
  }

  /** The peer's hello, if it has arrived. The peer may not have authenticated yet. */
  get peerHello(): Hello | undefined {
    return this.#peer
  }

  /** Returns the hello with which the dialer starts the handshake. */
  start(): Uint8Array {
    this.#mine = encodeHello(this.#hello(this.#expected as NodeId, this.#identity.keys(), EMPTY))
    return this.#mine
  }

  receive(bytes: Uint8Array): HandshakeStep {
    try {
      return this.#receive(bytes)
    } catch (error) {
      if (!isQuorateError(error)) throw error
      return this.#refuse({ code: error.code, reason: error.message })
    }
  }

  #refuse(refusal: Refusal): HandshakeStep {
    this.#state = 'done'
    return { send: [encodeRefusal(refusal)], refusal: { ...refusal, by: 'us' } }
  }

  #receive(bytes: Uint8Array): HandshakeStep {
    const message = decodeHandshake(bytes)
    if (message.kind === 'refuse' && this.#state !== 'done') {
      this.#state = 'done'
      return { send: [], refusal: { ...message.refusal, by: 'them' } }
    }
    if (message.kind === 'hello' && this.#state === 'hello') {
      // Keep a copy of the encoded hello. It is an input to the proofs, and to the keys that
      // authenticate later messages.
      this.#theirs = bytes.slice()
      return this.#role === 'dialer' ? this.#answered(message.hello) : this.#greeted(message.hello)
    }
    if (message.kind === 'proof' && this.#state === 'proof') return this.#proven(message.proof)
    if (message.kind === 'accept' && this.#state === 'accept') return this.#done([])
    throw new QuorateError('MALFORMED', `a ${message.kind} message out of turn`)
  }

  /** Acceptor: handles the dialer's hello. */
  #greeted(hello: Hello): HandshakeStep {
    this.#check(hello)
    const keys = this.#identity.keys()
    this.#key = keys.find((key) => hello.keys.some((name) => sameName(name, key.name)))
    if (this.#key === undefined && (keys.length > 0 || hello.keys.length > 0)) {
      throw new QuorateError('UNAUTHORIZED', secretReason(keys.length, hello.keys.length))
    }
    const chosen = this.#key === undefined ? [] : [this.#key]
    const bare = this.#hello(hello.from, chosen, EMPTY)
    this.#mine = encodeHello(bare)
    this.#state = 'proof'
    const proof = this.#key && proofOf(this.#key, 'acceptor', this.#theirs, this.#mine)
    return { send: [encodeHello({ ...bare, proof: proof ?? EMPTY })] }
  }

  /** Dialer: handles the acceptor's hello, which carries the acceptor's proof. */
  #answered(hello: Hello): HandshakeStep {
    this.#check(hello)
    const keys = this.#identity.keys()
    if (hello.keys.length > 1) throw new QuorateError('MALFORMED', 'more than one chosen secret')
    const chosen = hello.keys[0]
    this.#key = chosen && keys.find((key) => sameName(key.name, chosen))
    if (this.#key === undefined && (keys.length > 0 || chosen !== undefined)) {
      throw new QuorateError('UNAUTHORIZED', secretReason(keys.length, hello.keys.length))
    }
    // The acceptor computed its proof from an encoding of its hello in which `proof` was empty.
    // Rebuild that encoding to verify the proof.
    this.#theirs = encodeHello({ ...hello, proof: EMPTY })
    if (this.#key === undefined) {
      if (hello.proof.length > 0) throw new QuorateError('MALFORMED', 'a proof of no secret')
      this.#state = 'accept'
      return { send: [encodeProof(EMPTY)] }
    }
    if (!sameProof(hello.proof, proofOf(this.#key, 'acceptor', this.#mine, this.#theirs))) {
      throw new QuorateError('UNAUTHORIZED', 'the peer does not hold the secret')
    }
    this.#state = 'accept'
    return { send: [encodeProof(proofOf(this.#key, 'dialer', this.#mine, this.#theirs))] }
  }

  /** Acceptor: verifies the dialer's proof. */
  #proven(proof: Uint8Array): HandshakeStep {
    const expected = this.#key && proofOf(this.#key, 'dialer', this.#theirs, this.#mine)
    const good = expected === undefined ? proof.length === 0 : sameProof(proof, expected)
    if (!good) throw new QuorateError('UNAUTHORIZED', 'the peer does not hold the secret')
    this.#judge.admit(this.#peer as Hello)
    return this.#done([encodeAccept()])
  }

  #done(send: readonly Uint8Array[]): HandshakeStep {
    this.#state = 'done'
    const hello = this.#peer as Hello
    const ours = this.#role
    const theirs = ours === 'dialer' ? 'acceptor' : 'dialer'
    const hellos =
      ours === 'dialer'
        ? ([this.#mine, this.#theirs] as const)
        : ([this.#theirs, this.#mine] as const)
    const key = this.#key
    const seals = key && {
      send: new Seal(key, ours, ...hellos),
      receive: new Seal(key, theirs, ...hellos),
    }
    return { send, peer: { id: hello.from, hello, seals } }
  }

  #hello(to: NodeId, keys: readonly SharedKey[], proof: Uint8Array): Hello {
    const { context, instance } = this.#identity
    return {
      cluster: context.cluster,
      from: context.host,
      to,
      wireVersion: context.wireVersion,
      instance,
      nonce: new Uint8Array(randomBytes(NONCE_BYTES)),
      store: context.store ?? '',
      epoch: context.epoch ?? 0,
      rejoin: context.rejoin ?? false,
      keys: keys.map((key) => key.name),
      proof,
    }
  }

  /**
   * Validates the peer's hello, on both the dialer and the acceptor. The checks with the most
   * informative errors come first.
   */
  #check(hello: Hello): void {
    this.#peer = hello
    const { context } = this.#identity
    if (hello.cluster !== context.cluster) {
      throw refused('CLUSTER_MISMATCH', `cluster ${hello.cluster}, not ${context.cluster}`)
    }
    if (hello.wireVersion !== context.wireVersion) {
      throw refused(
        'WIRE_VERSION_MISMATCH',
        `wire version ${hello.wireVersion}, not ${context.wireVersion}`,
      )
    }
    if (hello.to !== context.host) {
      throw refused('UNAUTHORIZED', `a connection for ${hello.to} reached ${context.host}`)
    }
    if (hello.from === context.host) {
      throw refused(
        'UNAUTHORIZED',
        `another host calls itself ${hello.from}, or this one dialed itself`,
      )
    }
    if (this.#expected !== undefined && hello.from !== this.#expected) {
      throw refused('UNAUTHORIZED', `${hello.from} answered where ${this.#expected} was dialed`)
    }
    this.#judge.checkPeer(hello)
  }
}

const EMPTY = new Uint8Array(0)

function sameName(a: Uint8Array, b: Uint8Array): boolean {
  return a.length === b.length && a.every((byte, at) => byte === b[at])
}

function secretReason(ours: number, theirs: number): string {
  if (ours === 0) return 'the peer asks for a secret, this host has none'
  return theirs === 0 ? 'the peer has no secret, this host asks for one' : 'no secret in common'
}

function refused(code: ErrorCode, reason: string): QuorateError {
  return new QuorateError(code, printable(reason))
}

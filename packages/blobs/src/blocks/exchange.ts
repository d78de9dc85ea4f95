// Moves blocks between hosts. The receiver always pulls, a chunk at a time, so it needs no buffer for a block and
// a block that it already has is not transferred.
import type { NodeId, Unsubscribe } from '@quorate/core'
import { QuorateError, decode, encode, isQuorateError } from '@quorate/core'
import type { LeaderCallOptions } from '@quorate/runtime/internal'
import type { Settings } from '../options.ts'
import type { Tasks } from '../tasks.ts'
import { checkSignal } from '../tasks.ts'
import type { LocalBlocks } from './local-blocks.ts'
import { CHUNK_BYTES, verifiedChunks } from './verified.ts'
import type { BlockRequest } from './wire.ts'
import { requestCodec } from './wire.ts'

/** Why each host that was asked has failed. */
export type Failures = Map<NodeId, QuorateError>

/** The failures as a part of a message. */
export function describeFailures(failures: Failures): string {
  return [...failures].map(([id, error]) => `; ${id}: ${error.message}`).join('')
}

/** Both sides of the block service. Requests to this host take the same path as those to others. */
export class Exchange {
  /** Hosts that have missed blocks or changes, and have not been told yet. Regular passes cover a lost hint. */
  readonly needsPass: Set<NodeId> = new Set()
  /** Called when a host asks this host for a maintenance pass. */
  onPassNeeded: () => void = () => {}
  readonly #acceptsBlocks: () => boolean
  readonly #settings: Settings
  readonly #local: LocalBlocks
  readonly #service: string
  /** The blocks that uploads on this host have in memory, once for each open `store` request. */
  readonly #offers = new Map<string, Uint8Array[]>()

  constructor(settings: Settings, local: LocalBlocks, acceptsBlocks: () => boolean) {
    this.#acceptsBlocks = acceptsBlocks
    this.#settings = settings
    this.#local = local
    this.#service = `blobs-${settings.name}`
  }

  /** Answers requests once `isReady` says so. */
  serve(tasks: Tasks, isReady: () => boolean): Unsubscribe {
    return this.#settings.host.serve(this.#service, (bytes, { from, signal: outer }) => {
      if (!isReady()) throw new QuorateError('UNAVAILABLE', 'its blob store is not open')
      return tasks.run(outer, (signal) => this.#answer(decode(requestCodec, bytes), from, signal))
    })
  }

  /**
   * Has a host store a block; returns the error if it has not.
   *
   * @param alternatives - the request fails early if these hosts find that host silent too
   */
  async store(
    to: NodeId,
    hash: string,
    block: Uint8Array,
    signal: AbortSignal,
    alternatives?: readonly NodeId[],
  ): Promise<QuorateError | undefined> {
    const offers = this.#offers.get(hash) ?? []
    this.#offers.set(hash, offers)
    offers.push(block)
    try {
      await this.#call(to, { kind: 'store', hash }, signal, alternatives)
      return undefined
    } catch (error) {
      return hostFailure(error, signal)
    } finally {
      offers.splice(offers.indexOf(block), 1)
      if (offers.length === 0) this.#offers.delete(hash)
    }
  }

  /** The verified chunks of a block from the first of `hosts` that has it intact. */
  async fetch(
    hosts: readonly NodeId[],
    hash: string,
    failures: Failures,
    signal: AbortSignal,
  ): Promise<Uint8Array[] | undefined> {
    const stalled = (id: NodeId): number => Number(hasStalled(failures, id))
    for (const from of hosts.toSorted((a, b) => stalled(a) - stalled(b))) {
      try {
        const chunks: Uint8Array[] = []
        // A host that was left once is the last resort, and gets the full time.
        const alternatives = hasStalled(failures, from) ? undefined : hosts
        for await (const chunk of this.#pull(from, hash, signal, alternatives)) chunks.push(chunk)
        return chunks
      } catch (error) {
        const failure = hostFailure(error, signal)
        failures.set(from, failure)
        // The host verifies its replica, and schedules the repair.
        if (failure.code.startsWith('STORAGE_')) await this.confirm(from, hash, failures, signal)
      }
    }
    return undefined
  }

  /** Whether a host has an intact, durable replica. A host that has timed out before is not asked again. */
  async confirm(
    to: NodeId,
    hash: string,
    failures: Failures,
    signal: AbortSignal,
  ): Promise<boolean> {
    if (hasStalled(failures, to)) return false
    try {
      return (await this.#call(to, { kind: 'confirm', hash }, signal))[0] === 1
    } catch (error) {
      failures.set(to, hostFailure(error, signal))
      return false
    }
  }

  /** Which of the blocks a host has; `undefined` if it does not answer. */
  async has(
    to: NodeId,
    hashes: readonly string[],
    signal: AbortSignal,
  ): Promise<ReadonlySet<string> | undefined> {
    const flags = await this.#ask(to, { kind: 'has', hashes }, signal)
    return flags && new Set(hashes.filter((_, at) => flags[at] === 1))
  }

  async isUp(to: NodeId, signal: AbortSignal): Promise<boolean> {
    return (await this.has(to, [], signal)) !== undefined
  }

  /** Whether a host has no block and accepts none; `undefined` if it does not answer. */
  async isDrained(to: NodeId, signal: AbortSignal): Promise<boolean | undefined> {
    const reply = await this.#ask(to, { kind: 'drained' }, signal)
    return reply && reply[0] === 1
  }

  /** Whether a host reports that its disk cannot take more blocks. */
  async isFull(to: NodeId, signal: AbortSignal): Promise<boolean> {
    return (await this.#ask(to, { kind: 'full' }, signal))?.[0] === 1
  }

  /** Notifies the hosts in `needsPass`. A host that is down runs a pass when it starts or reconnects. */
  async requestPasses(signal: AbortSignal): Promise<void> {
    const hosts = [...this.needsPass]
    this.needsPass.clear()
    await Promise.all(hosts.map((id) => this.#ask(id, { kind: 'maintain' }, signal)))
  }

  async #answer(request: BlockRequest, from: NodeId, signal: AbortSignal): Promise<Uint8Array> {
    switch (request.kind) {
      case 'read': {
        const { hash, offset, length } = request
        return (
          this.#offers.get(hash)?.[0]?.slice(offset, offset + length) ??
          this.#local.read(hash, offset, length)
        )
      }
      case 'store':
        // The sender's layout is out of date, and this host may be stopped as soon as it is empty.
        if (!this.#acceptsBlocks()) throw new QuorateError('UNAVAILABLE', 'it is being drained')
        await this.#local.store(request.hash, this.#pull(from, request.hash, signal))
        return new Uint8Array(0)
      case 'drained':
        return Uint8Array.of(Number(!this.#acceptsBlocks() && (await this.#local.isEmpty())))
      case 'full':
        return Uint8Array.of(Number(await this.#local.isFull()))
      case 'maintain':
        this.onPassNeeded()
        return new Uint8Array(0)
      case 'confirm':
        return Uint8Array.of(Number(await this.#local.confirm(request.hash)))
      case 'has': {
        const flags: number[] = []
        for (const hash of request.hashes) flags.push(Number(await this.#local.has(hash)))
        return Uint8Array.from(flags)
      }
    }
  }

  #pull(
    from: NodeId,
    hash: string,
    signal: AbortSignal,
    alternatives?: readonly NodeId[],
  ): AsyncIterable<Uint8Array> {
    return verifiedChunks(
      hash,
      (offset, length) =>
        this.#call(from, { kind: 'read', hash, offset, length }, signal, alternatives),
      Math.min(CHUNK_BYTES, this.#settings.host.limits.messageBytesMax),
    )
  }

  #ask(to: NodeId, request: BlockRequest, signal: AbortSignal): Promise<Uint8Array | undefined> {
    return this.#call(to, request, signal).catch(
      (error: unknown) => void hostFailure(error, signal),
    )
  }

  async #call(
    to: NodeId,
    request: BlockRequest,
    signal: AbortSignal,
    alternatives?: readonly NodeId[],
  ): Promise<Uint8Array> {
    const { host, stepTimeoutMs } = this.#settings
    if (!host.reachable(to)) throw new QuorateError('UNAVAILABLE', 'it is unreachable')
    // A chunk times out before its block does, which leaves time for another replica.
    const timeoutMs =
      request.kind === 'read' || request.kind === 'maintain' || request.kind === 'full'
        ? Math.ceil(stepTimeoutMs / 4)
        : stepTimeoutMs
    const options: LeaderCallOptions = { signal, timeoutMs, alternatives }
    return host.call(to, this.#service, encode(requestCodec, request), options)
  }
}

function hasStalled(failures: Failures, id: NodeId): boolean {
  return failures.get(id)?.code === 'OUTCOME_UNKNOWN'
}

/** Returns the failure of a host; throws for an abort and for a bug. */
function hostFailure(error: unknown, signal: AbortSignal): QuorateError {
  checkSignal(signal)
  if (isQuorateError(error)) return error
  throw error
}

// Keeps a cluster's restore state in the records of its hosts, and tells each host which requests to refuse.
//
// The state is in no log, because not every cluster has a shard map, and shards come and go. A change is one round of
// single-decree Paxos among all hosts. A host that has missed a change learns it from the record of any peer, and its
// consensus messages are ignored until then: see `HostIdentity`.
import { QuorateError } from '@quorate/core'
import type { CallOptions, NodeId, Unsubscribe } from '@quorate/core'
import { finishesWithin } from '@quorate/core/internal'
import type { Host } from '@quorate/runtime'
import { retry } from '@quorate/runtime/internal'
import { laterMark } from '../protocol/restore-state.ts'
import type {
  AskRestores,
  RestoreChange,
  RestoreMark,
  RestoreState,
  UnfinishedRestore,
} from '../protocol/restore-state.ts'
import { fromJson, toJson } from '../protocol/sections.ts'

/** Once a majority has responded, the other hosts get this long. */
const STRAGGLER_MS = 500
const NEVER_RESTORED: RestoreState = { version: 0 }
/** Registers are kept on the host: `quorate` bundles its own copy of this module, and a program may load both. */
const REGISTERS = Symbol.for('@quorate/restores')

/** The remedy for an interrupted restore. */
export const REPEAT_OR_ABANDON =
  'repeat it, or keep the partial data with "quorate restore --abandon" (admin.abandonRestore)'

/** The fields of the host record. */
export interface StoredRestore {
  /** The newest known state of the cluster's restores; absent before the first. Release 0.8.0 ignores it. */
  readonly restoreMark?: RestoreMark | undefined
  /** The highest ballot that this host has promised for `restoreMark`. */
  readonly restoreBallot?: number | undefined
}

/** What a register needs from the host's identity. */
export interface RegisterContext {
  readonly host: Host
  readonly name: string
  /** The hosts of which a change needs a majority. */
  hosts(): readonly NodeId[]
  /** Whether a connected peer runs release 0.8.0. */
  isOutdated(peer: NodeId): boolean
  /** Whether this host belongs to a cluster, of which `peer` may be a host. */
  serves(peer: NodeId): boolean
  stored(): StoredRestore | undefined
  /** Changes the record at once, and resolves when it is durable. */
  save(fields: StoredRestore): Promise<void>
}

/** With a ballot, it asks for a promise, and with a mark too, for its acceptance. */
type PeerRequest = Partial<RestoreMark>

interface PeerResponse {
  readonly isGranted: boolean
  readonly promised: number
  readonly mark: RestoreMark | undefined
}

/** The restore state of one cluster on one host. */
export class RestoreRegister {
  readonly #context: RegisterContext
  readonly #service: string
  readonly #stopServing: Unsubscribe
  /** The highest ballot that this host has used or heard of. */
  #ballot = 0

  constructor(context: RegisterContext) {
    const { host, name } = context
    this.#context = context
    this.#service = `kvrestore-${name}`
    this.#stopServing = host.serve(this.#service, async (request, { from }) =>
      toJson(await this.#answer(fromJson(request) as PeerRequest, from)),
    )
    registersOf(host).set(name, this)
  }

  /** The newest mark that this host knows. */
  get mark(): RestoreMark | undefined {
    return this.#context.stored()?.restoreMark
  }

  /** Says what is closed, and what to do; `undefined` if nothing is. */
  get notice(): string | undefined {
    const restore = this.mark?.state.restore
    return restore && closedError(restore).message
  }

  /**
   * The error for a request to a section, if it must not run.
   *
   * @param pass - set if the request belongs to a restore
   * @param isWithin - whether the request touches the part of the section that is closed
   */
  refusal(
    section: string,
    pass?: number,
    isWithin?: (restore: UnfinishedRestore) => boolean,
  ): QuorateError | undefined {
    const { version, restore } = this.mark?.state ?? NEVER_RESTORED
    if (pass === undefined) {
      const isClosed = restore?.sections.includes(section) === true && (isWithin?.(restore) ?? true)
      return isClosed ? closedError(restore) : undefined
    }
    if (pass === restore?.pass) return undefined
    if (pass <= version) return supersededError()
    const message = `host ${this.#context.host.id} has not learned of the restore yet`
    return new QuorateError('UNAVAILABLE', message)
  }

  /** Throws the error of {@link refusal}. */
  check(section: string, pass?: number): void {
    const refusal = this.refusal(section, pass)
    if (refusal !== undefined) throw refusal
  }

  readonly ask: AskRestores = (change, options) =>
    retry(this.#context.host.clock, 'a step of the restore', options, async (left) =>
      change === undefined ? newest(await this.#round({}, left)) : this.#change(change, left),
    )

  close(): void {
    this.#stopServing()
    const registers = registersOf(this.#context.host)
    if (registers.get(this.#context.name) === this) registers.delete(this.#context.name)
  }

  async #change({ from, to }: RestoreChange, options: CallOptions): Promise<RestoreState> {
    const { host, hosts, isOutdated, stored } = this.#context
    const outdated = hosts().filter(isOutdated)
    if (to.restore?.pass === to.version && outdated.length > 0) {
      const message = `a restore closes the store, which release 0.8.0 cannot do; nothing was restored: upgrade or stop ${outdated.join(', ')}`
      throw new QuorateError('NOT_SUPPORTED', message)
    }
    const ballot = (this.#ballot = Math.max(this.#ballot, promisedBy(stored())) + 1)
    const current = JSON.stringify(newest(await this.#round({ ballot }, options)))
    if (current !== JSON.stringify(from) && current !== JSON.stringify(to)) throw supersededError()
    await this.#round({ ballot, atMs: Math.floor(host.clock.wallNow()), state: to }, options)
    return to
  }

  /** Asks all hosts. A read needs one response, and a request with a ballot needs a majority. */
  async #round(request: PeerRequest, options: CallOptions): Promise<readonly PeerResponse[]> {
    const { host } = this.#context
    const hosts = this.#context.hosts()
    const majority = Math.floor(hosts.length / 2) + 1
    const granted: PeerResponse[] = []
    let onMajority: () => void
    const hasMajority = new Promise<void>((resolve) => (onMajority = resolve))
    const ask = async (id: NodeId): Promise<void> => {
      const reply = await host.call(id, this.#service, toJson(request), options)
      const response = fromJson(reply) as PeerResponse
      this.#ballot = Math.max(this.#ballot, response.promised)
      if (response.isGranted && granted.push(response) === majority) onMajority()
    }
    const reachable = hosts.filter((id) => id === host.id || host.reachable(id))
    const all = Promise.allSettled(reachable.map(ask)).then(() => {})
    await Promise.race([all, hasMajority.then(() => finishesWithin(host.clock, all, STRAGGLER_MS))])
    if (granted.length >= (request.ballot === undefined ? 1 : majority)) return granted
    const message = `a restore needs ${majority} of the hosts ${hosts.join(', ')}, and ${granted.length} have agreed: start or remove the others`
    throw new QuorateError('UNAVAILABLE', message)
  }

  async #answer({ ballot, atMs = 0, state }: PeerRequest, from: NodeId): Promise<PeerResponse> {
    const { host, serves, stored, save } = this.#context
    if (!serves(from))
      throw new QuorateError('UNAVAILABLE', `host ${host.id} is not in a cluster with ${from}`)
    const [promised, mark] = [promisedBy(stored()), this.mark]
    if (ballot === undefined) return { isGranted: true, promised, mark }
    const isGranted = state === undefined ? ballot > promised : ballot >= promised
    if (isGranted)
      await save({ restoreBallot: ballot, restoreMark: state ? { ballot, atMs, state } : mark })
    return { isGranted, promised, mark }
  }
}

/** The register of the cluster or key-value store with this name. */
export function restoresOf(host: Host, name: string): RestoreRegister {
  const register = registersOf(host).get(name)
  if (register === undefined) throw new QuorateError('CLOSED', 'the store is closed')
  return register
}

/**
 * Refuses a call to a service while a restore writes the service's backup section.
 *
 * Call it before each read, and immediately before each write, but not in the section's `check`
 * and `import`. Custom stores, topics and blobs already do so.
 *
 * @param section The name of the section.
 * @throws `UNAVAILABLE` with `details.reason` `restoring`, from the start of the restore until it
 * has finished or is abandoned.
 *
 * @example
 * ```ts
 * import { checkNotRestoring } from '@quorate/cluster'
 * import type { Host } from '@quorate/runtime'
 *
 * declare const host: Host
 *
 * checkNotRestoring(host, 'queues')
 * ```
 */
export function checkNotRestoring(host: Host, section: string): void {
  for (const register of registersOf(host).values()) register.check(section)
}

/** The error for a request to data that a restore has closed. */
export function closedError({ sections, prefix }: UnfinishedRestore): QuorateError {
  const part = prefix ? ` with the prefix ${JSON.stringify(prefix)}` : ''
  const message = `a restore has closed ${sections.join(', ')}${part}: retry when it has finished; if it was interrupted, ${REPEAT_OR_ABANDON}`
  return new QuorateError('UNAVAILABLE', message, { details: { reason: 'restoring' } })
}

function supersededError(): QuorateError {
  return new QuorateError('CONFLICT', 'another restore has begun, or this one was abandoned')
}

function registersOf(host: Host): Map<string, RestoreRegister> {
  if (!(REGISTERS in host)) Object.defineProperty(host, REGISTERS, { value: new Map() })
  return Reflect.get(host, REGISTERS) as Map<string, RestoreRegister>
}

function promisedBy(stored: StoredRestore | undefined): number {
  return Math.max(stored?.restoreBallot ?? 0, stored?.restoreMark?.ballot ?? 0)
}

function newest(responses: readonly PeerResponse[]): RestoreState {
  return responses.map(({ mark }) => mark).reduce(laterMark)?.state ?? NEVER_RESTORED
}

// Exchanges host records with connected peers, so that each host learns which cluster and release the others have.
import { isQuorateError } from '@quorate/core'
import type { GroupId, NodeId, Unsubscribe } from '@quorate/core'
import { backoffMs, sleep } from '@quorate/core/internal'
import type { PlacedStore } from '../hosts/placed-store.ts'
import { decodeHello, encodeIdentity } from './record.ts'
import type { Hello } from './record.ts'

/** Each change compares the records of all peers, and each record lists all hosts. With more peers, hellos are batched. */
const UNBATCHED_PEERS_MAX = 8
const BATCH_MS = 20
const CALL = { timeoutMs: 30_000 }
const RETRY_MIN_MS = 50
const RETRY_MAX_MS = 1_000

/** What is known about a peer on its current connection. */
export interface Contact {
  /** The ticks of the host's identity since the peer was first asked or heard. */
  ticks: number
  /** Whether it has responded, if only to say that it does not run the store. */
  hasResponded?: boolean
  hello?: Hello | undefined
  /** Whether it is known to run a release that can share a cluster with this one. */
  isSupported?: boolean
  /** Whether its consensus messages are delivered. */
  isAdmitted?: boolean
  /** Whether its messages for the shard map are dropped until one side has a snapshot of the map. */
  hasOtherInitialMap?: boolean
  /** Whether its data belongs elsewhere. */
  isRejected?: boolean
  retryAtMs: number
  retries: number
}

type Update = readonly [Contact, Hello | undefined]

/** What an exchange works with. */
export interface ExchangeContext {
  readonly store: PlacedStore
  /** This host's hello for a peer, once its record is loaded. It includes the history of `groups`. */
  hello(
    peer: NodeId,
    contact: Contact,
    groups: readonly GroupId[],
  ): Promise<{ readonly hello: Hello; readonly onReceived: () => void }>
  /** Checks a peer's hello before it can admit that peer. */
  check(hello: Hello, contact: Contact): Promise<void>
  onChange(): void
}

/** The record exchange of one store. */
export class Exchange {
  /** A new connection gets a new contact, so that late responses of an earlier process are discarded. */
  readonly contacts: Map<NodeId, Contact> = new Map()
  readonly #context: ExchangeContext
  readonly #service: string
  readonly #cleanup: Unsubscribe[] = []
  readonly #batch: Update[] = []
  #batchDone: Promise<void> = Promise.resolve()

  constructor(context: ExchangeContext) {
    const { host, name } = context.store
    this.#context = context
    this.#service = `kvhost-${name}`
    this.#cleanup = [
      host.serve(this.#service, async (request, { from }) => {
        const [contact, hello] = [this.#contact(from), decodeHello(request, from)]
        await context.check(hello, contact)
        if (this.#isCrowded) await this.#updateInBatch(contact, hello)
        else this.#update([[contact, hello]])
        const groups = hello.history?.groups.map(([group]) => group) ?? []
        return encodeIdentity((await context.hello(from, contact, groups)).hello)
      }),
      host.on('peer', ({ peer, state }) => {
        this.contacts.delete(peer)
        if (state === 'reachable') this.#greet(peer)
        else context.onChange()
      }),
    ]
  }

  /** Sends this host's record to every connected peer. */
  broadcast(): void {
    const { host } = this.#context.store
    for (const peer of host.reachablePeers()) this.#greet(peer)
  }

  /** Asks a peer again, with backoff. */
  retry(peer: NodeId): void {
    const contact = this.#contact(peer)
    if (this.#context.store.host.clock.now() < contact.retryAtMs) return
    contact.retries++
    this.#greet(peer)
  }

  close(): void {
    for (const cleanup of this.#cleanup.splice(0)) cleanup()
  }

  #contact(peer: NodeId): Contact {
    const contact = this.contacts.get(peer) ?? { ticks: 0, retryAtMs: 0, retries: 0 }
    this.contacts.set(peer, contact)
    return contact
  }

  get #isCrowded(): boolean {
    return this.contacts.size > UNBATCHED_PEERS_MAX
  }

  #update(updates: readonly Update[]): void {
    for (const [contact, hello] of updates) {
      contact.hasResponded = true
      contact.hello = hello ?? contact.hello
    }
    this.#context.onChange()
  }

  /** The hello takes effect, and is answered, as if the network had delayed it. */
  #updateInBatch(...update: Update): Promise<void> {
    if (this.#batch.push(update) === 1) {
      const { clock } = this.#context.store.host
      this.#batchDone = sleep(clock, BATCH_MS).then(() => this.#update(this.#batch.splice(0)))
    }
    return this.#batchDone
  }

  #greet(peer: NodeId): void {
    this.greet(peer).catch(() => {})
  }

  /** Exchanges hellos that include the history of `groups`. Resolves with whether the peer runs the store and has responded. */
  async greet(peer: NodeId, groups: readonly GroupId[] = []): Promise<boolean> {
    if (this.#cleanup.length === 0) return false
    const { clock, logger } = this.#context.store.host
    const contact = this.#contact(peer)
    contact.retryAtMs = clock.now() + backoffMs(contact.retries, RETRY_MIN_MS, RETRY_MAX_MS)
    try {
      const hello = await this.#askRecord(peer, contact, groups)
      if (this.#isCrowded) await this.#updateInBatch(contact, hello)
      else this.#update([[contact, hello]])
      return hello !== undefined
    } catch (error) {
      logger.debug({ peer, error }, 'a peer did not send its host record')
      return false
    }
  }

  async #askRecord(
    peer: NodeId,
    contact: Contact,
    groups: readonly GroupId[],
  ): Promise<Hello | undefined> {
    const own = await this.#context.hello(peer, contact, groups)
    const response = await this.#call(peer, encodeIdentity(own.hello))
    if (response === undefined) return undefined
    own.onReceived()
    const hello = decodeHello(response, peer)
    await this.#context.check(hello, contact)
    return hello
  }

  /** Resolves with `undefined` if the peer does not run the store. */
  async #call(peer: NodeId, request: Uint8Array): Promise<Uint8Array | undefined> {
    try {
      return await this.#context.store.host.call(peer, this.#service, request, CALL)
    } catch (error) {
      if (isQuorateError(error, 'UNAVAILABLE')) return undefined
      throw error
    }
  }
}

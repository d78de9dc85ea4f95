// The addresses that `addMember` or a cluster's `join` was given. Each host stores them in a host record, and connected hosts exchange them.
//
// They are not in a group's log, because a host needs them to obtain that log. Suppose that c is down while d is added
// and becomes the leader. When c returns it refuses d, which it does not know, and no other host sends it entries.
// With the exchange, c learns d's address from the first host that it connects to.
//
// A stored address can be outdated, so it never replaces one that the operator has given this host, in the transport's
// options or with `setPeer`. Only such a call that is in flight does.
import { QuorateError, decodeUtf8, encodeUtf8, isId, isMember, membersOf } from '@quorate/core'
import type {
  CallOptions,
  Clock,
  ConsensusFactory,
  GroupId,
  Logger,
  NodeId,
  Replica,
  Timer,
  Transport,
} from '@quorate/core'
import type { GuardHandle } from '../api/guard.ts'
import type { Calls } from '../rpc/calls.ts'
import type { Obstructed } from '../time/retry.ts'

/** The name of the service and of the host record. */
export const ADDRESSES = 'quorate-addresses'
const RETRY_MS = 1_000

/** Of two entries for a host, the one with the higher version wins. */
interface Entry {
  readonly id: NodeId
  readonly version: number
  readonly address: string
  /** Whether the host was removed. Its address is then used only while a local group still names it. */
  readonly isRetired: boolean
}

/** The host record, and the request and response of an exchange. */
interface Book {
  readonly format: number
  readonly entries: readonly Entry[]
  /** The host for which `addMember` is in flight on the sender. */
  readonly adding?: NodeId | undefined
}

export interface MemberReplica extends Replica, Obstructed {
  readonly consensusFactory: ConsensusFactory
  /** As `ConsensusCore.changeAlgorithm`. */
  requestAlgorithm(name: string | undefined): void
}

/** What the address book needs of its host. */
export interface AddressContext {
  readonly id: NodeId
  readonly clock: Clock
  readonly logger: Logger
  readonly calls: Pick<Calls, 'call' | 'serve'>
  readonly transport: Pick<Transport, 'setPeer' | 'knowsPeer' | 'probePeer'>
  readonly record: Pick<GuardHandle, 'read' | 'write'>
  /** The connected hosts. */
  readonly peers: ReadonlySet<NodeId>
  readonly replicas: ReadonlyMap<GroupId, MemberReplica>
}

interface BookContext extends AddressContext {
  /** The hosts that the stores on this host need, including those that share no group with it. */
  readonly storeHosts: () => readonly NodeId[]
}

export class AddressBook {
  readonly #context: BookContext
  readonly #entries = new Map<NodeId, Entry>()
  /** The addresses that the transport has from this book. */
  readonly #passed = new Map<NodeId, string>()
  /** The peers among them that the transport did not know before. */
  readonly #introduced = new Set<NodeId>()
  /** What the operator has last passed to `setPeer`. */
  readonly #given = new Map<NodeId, string | undefined>()
  readonly #retries = new Map<NodeId, Timer>()
  /** The write of the current entries; `undefined` if they have yet to be written. */
  #saving: Promise<void> | undefined = Promise.resolve()
  #isClosed = false

  constructor(context: BookContext) {
    this.#context = context
  }

  /** Reads the stored addresses, and answers other hosts from now on. */
  async load(): Promise<void> {
    const { calls, record } = this.#context
    const stored = await record.read()
    for (const entry of stored === undefined ? [] : decodeBook(stored).entries)
      this.#entries.set(entry.id, entry)
    calls.serve(ADDRESSES, async (request) => {
      const { entries, adding } = decodeBook(request)
      await this.#merge(entries)
      const entry = entries.find(({ id, address }) => id === adding && address === this.get(id))
      if (entry !== undefined && !this.#isInUse(entry.id, entry.address)) this.#tryConnect(entry)
      return this.#encode()
    })
  }

  /** Passes the addresses to the started transport. An address in the transport's options takes precedence. */
  start(): void {
    for (const entry of this.#entries.values()) if (!entry.isRetired) this.#connectIfUnknown(entry)
  }

  close(): void {
    this.#isClosed = true
    for (const timer of this.#retries.values()) timer.cancel()
  }

  /** The address of a host that has not been removed. */
  get(id: NodeId): string | undefined {
    const entry = this.#entries.get(id)
    return entry?.isRetired === false ? entry.address : undefined
  }

  /** Those of `ids` that the transport would neither dial nor accept. */
  unknownAmong(ids: readonly NodeId[]): readonly NodeId[] {
    const { id: self, transport } = this.#context
    return ids.filter((id) => id !== self && transport.knowsPeer?.(id) === false)
  }

  /** Stores an address on this host. Throws if the transport refuses the address. */
  async set(id: NodeId, address: string): Promise<void> {
    if (this.get(id) === address && this.#isInUse(id, address)) return this.#save()
    const entry = this.#nextEntry(id, address)
    this.#connect(entry)
    await this.#merge([entry])
  }

  /** The operator has set or removed the address of `id`. */
  onSetPeer(id: NodeId, address: string | undefined): void {
    this.#given.set(id, address)
    this.#passed.delete(id)
    this.#introduced.delete(id)
  }

  /** Stores the address that `setPeer` was given for a host since its entry last changed. Resolves with whether there was one. */
  async keepGiven(id: NodeId): Promise<boolean> {
    const address = this.#given.get(id)
    if (!address || this.get(id) === address) return false
    await this.#merge([this.#nextEntry(id, address)])
    return true
  }

  /** Accepts the dials of a host that shares a group with this one, unless the operator has removed that host. */
  accept(id: NodeId): void {
    if (this.#given.has(id) || this.unknownAmong([id]).length === 0) return
    // The empty address is never dialed. The first exchange replaces it, if the book has the host.
    this.#tryConnect({ id, address: '' })
  }

  /** Gives up the address of a host that is not in `group`, unless another local group or a store has that host. */
  async retire(id: NodeId, group: GroupId): Promise<void> {
    const entry = this.#entries.get(id)
    if (entry === undefined || entry.isRetired || this.#isNamed(id, group)) return
    await this.#merge([{ ...entry, version: entry.version + 1, isRetired: true }])
  }

  /** Resolves once this host and `peer` have each other's entries, and `peer` uses the address of `adding`. */
  async exchange(peer: NodeId, options?: CallOptions, adding?: NodeId): Promise<void> {
    const response = await this.#context.calls.call(peer, ADDRESSES, this.#encode(adding), options)
    await this.#merge(decodeBook(response).entries)
  }

  /** A connection was made or lost. */
  onPeer(peer: NodeId): void {
    this.#offer(peer)
    this.#dropRetired()
  }

  /** A replica has opened, or its members have changed. */
  onMembers(replica: Replica): void {
    if (this.#entries.size === 0) return
    for (const id of membersOf(replica.consensus().membership)) {
      const entry = this.#entries.get(id)
      if (entry?.isRetired === true) this.#connectIfUnknown(entry)
    }
    this.#dropRetired()
    this.#save().catch((error: unknown) =>
      this.#context.logger.warn({ error }, 'the addresses of members could not be stored'),
    )
  }

  #nextEntry(id: NodeId, address: string): Entry {
    return { id, version: (this.#entries.get(id)?.version ?? 0) + 1, address, isRetired: false }
  }

  #merge(entries: readonly Entry[]): Promise<void> {
    const news = entries.filter((entry) => supersedes(entry, this.#entries.get(entry.id)))
    for (const entry of news) {
      this.#entries.set(entry.id, entry)
      if (this.#given.get(entry.id) !== undefined) this.#given.delete(entry.id)
      if (!entry.isRetired && this.#passed.has(entry.id)) this.#tryConnect(entry)
      else if (!entry.isRetired || this.#isNamed(entry.id)) this.#connectIfUnknown(entry)
    }
    if (news.length > 0) {
      this.#saving = undefined
      this.#dropRetired()
      for (const peer of this.#context.peers) this.#offer(peer)
    }
    return this.#save()
  }

  async #save(): Promise<void> {
    // A store recognises a new disk by its empty storage, so nothing is written before a replica or store has started.
    const { replicas, storeHosts } = this.#context
    if ((replicas.size === 0 && storeHosts().length === 0) || this.#isClosed) return
    await (this.#saving ??= this.#context.record.write(this.#encode()).catch((error: unknown) => {
      this.#saving = undefined
      throw error
    }))
  }

  /** Repeats a failed exchange, because a transport may lose a frame without losing its connection. */
  #offer(peer: NodeId): void {
    const { clock, logger, peers } = this.#context
    if (this.#entries.size === 0 || !peers.has(peer)) return
    this.exchange(peer).catch((error: unknown) => {
      if (this.#isClosed) return
      logger.debug({ peer, error }, 'the exchange of addresses will be retried')
      this.#retries.get(peer)?.cancel()
      this.#retries.set(
        peer,
        clock.setTimer(RETRY_MS, () => this.#offer(peer)),
      )
    })
  }

  #isInUse(id: NodeId, address: string): boolean {
    return this.#passed.get(id) === address && this.unknownAmong([id]).length === 0
  }

  #connect({ id, address }: Pick<Entry, 'id' | 'address'>): void {
    const isNew = this.unknownAmong([id]).length > 0
    this.#context.transport.setPeer(id, address)
    this.#passed.set(id, address)
    if (isNew) this.#introduced.add(id)
  }

  /** A needless `setPeer` would make the transport forget the peer's disk, and accept the peer after a loss of data. */
  #connectIfUnknown(entry: Entry): void {
    const isKnown = this.#context.transport.knowsPeer?.(entry.id) ?? this.#passed.has(entry.id)
    if (!isKnown) this.#tryConnect(entry)
  }

  #tryConnect(entry: Pick<Entry, 'id' | 'address'>): void {
    try {
      if (entry.id !== this.#context.id) this.#connect(entry)
    } catch (error) {
      this.#context.logger.warn({ peer: entry.id, error }, 'the transport refuses a stored address')
    }
  }

  /** An open connection stays, because the removed host learns of its removal through it. */
  #dropRetired(): void {
    const { peers, transport } = this.#context
    for (const id of this.#introduced) {
      if (this.#entries.get(id)?.isRetired !== true || peers.has(id) || this.#isNamed(id)) continue
      this.#introduced.delete(id)
      transport.setPeer(id, undefined)
    }
  }

  #isNamed(id: NodeId, except?: GroupId): boolean {
    for (const replica of this.#context.replicas.values())
      if (replica.group !== except && isMember(replica.consensus().membership, id)) return true
    return this.#context.storeHosts().includes(id)
  }

  #encode(adding?: NodeId): Uint8Array {
    const book: Book = { format: 1, entries: [...this.#entries.values()], adding }
    return encodeUtf8(JSON.stringify(book))
  }
}

/** Concurrent changes can have the same version. All hosts must then choose the same entry. */
function supersedes(entry: Entry, known: Entry | undefined): boolean {
  if (entry.version !== known?.version) return entry.version > (known?.version ?? 0)
  return entry.isRetired === known.isRetired ? entry.address > known.address : known.isRetired
}

function decodeBook(bytes: Uint8Array): Book {
  const book = JSON.parse(decodeUtf8(bytes)) as Book
  const isValid = ({ id, version, address, isRetired }: Entry): boolean =>
    isId(id) &&
    Number.isSafeInteger(version) &&
    typeof address === 'string' &&
    typeof isRetired === 'boolean'
  if (book.format === 1 && book.entries.every(isValid)) return book
  throw new QuorateError(
    'MALFORMED',
    'the addresses of members have an unknown format; upgrade this host',
  )
}

// The members of the cluster, on one host: admits new ones, reports them to the other hosts, and
// passes their addresses to the transport.
import { keepsOwnAddresses } from '@quorate/cluster/internal'
import type { NodeId, Timer } from '@quorate/core'
import { QuorateError, decodeUtf8, encodeUtf8, isQuorateError } from '@quorate/core'
import { shownAddress } from '@quorate/core/internal'
import type { KvAdmin } from '@quorate/kv'
import type { Host } from '@quorate/runtime'
import { guardLeave } from '@quorate/runtime/internal'
import type { ClusterPlan, ExpectedPlan, HostEntry, HostFile } from './host-table.ts'
import { checkExpected, isHostEntry, mergeHosts, writeHostFile } from './host-table.ts'

const SERVICE = 'playground-hosts'
const TIMEOUT_MS = 2_000
/** Between two exchanges with a host whose table differs. */
const RETRY_MS = 2_000
/** An attempt gets a quarter of it: the 12 seconds that a host has for its own read of a large map on a slow line. */
const MAP_TIMEOUT_MS = 48_000

/** The request of a joining host. */
export interface JoinRequest {
  readonly id: NodeId
  /** Its address for hosts. */
  readonly peer: string
  /** Whether it holds nothing yet. */
  readonly fresh: boolean
  /** Whether it was started with `rejoin`, and so replaces the disk of a known host. */
  readonly rejoin: boolean
  /** The options that it expects of the cluster. */
  readonly expected: ExpectedPlan
}

export interface JoinAnswer {
  readonly plan: ClusterPlan
  /** The host that answers, and its port for hosts. */
  readonly from: { readonly id: NodeId; readonly peerPort: number }
  /** All hosts, with where they are reached. */
  readonly hosts: readonly HostEntry[]
}

/** What a directory is made of. */
export interface DirectoryContext {
  readonly host: Host
  /** The stored state at its start. */
  readonly file: HostFile
  /** The address to dial for a host. Default: that of its entry. */
  readonly route?: ((entry: HostEntry) => string) | undefined
  /** Whether this host has started with topics that the shard map does not place yet. */
  readonly hasTopics?: boolean | undefined
  readonly areTopicsMigrated?: (() => Promise<boolean>) | undefined
  /** The hosts in the placement. */
  placed(): Promise<readonly NodeId[]>
  /** Rejects if the cluster must not add this host yet. */
  readonly checkGrowth?: ((id: NodeId) => Promise<void>) | undefined
}

/** One host's directory of the cluster. */
export interface HostDirectory {
  /** All hosts, those that have left among them. */
  readonly hosts: readonly HostEntry[]
  /** Whether a host belongs to the cluster and can be reached. */
  answers(id: NodeId): boolean
  /**
   * Admits a host.
   *
   * @throws QuorateError `CONFLICT` where its name belongs to another host, or to one that has
   * left, `INVALID_OPTIONS` if it expects other options of the cluster, or the transport refuses its address
   */
  join(request: JoinRequest): Promise<JoinAnswer>
  /**
   * Removes a host that has left the placement.
   *
   * @throws QuorateError `CONFLICT` where it has not
   */
  forget(id: NodeId): Promise<void>
  /** Writes the table to a file, now and after each change. */
  saveTo(path: string): Promise<void>
  /** Records a changed replication factor or algorithm. */
  setPlan(plan: ClusterPlan): void
  /** Waits for current requests. */
  close(): Promise<void>
}

/** The hosts in the placement of a majority. */
export async function placedHosts(admin: Pick<KvAdmin, 'placement'>): Promise<readonly NodeId[]> {
  return Object.keys((await admin.placement({ timeoutMs: MAP_TIMEOUT_MS })).hosts)
}

/**
 * Passes an address of the table to the transport. One from before the cluster had certificates is dialed with TLS.
 * After any other refusal the peer is not dialed, but it can connect.
 */
export function setRecordedPeer(host: Host, id: NodeId, address: string): void {
  try {
    host.setPeer(id, address)
  } catch (error) {
    if (!isQuorateError(error, 'INVALID_OPTIONS')) throw error
    if (address.startsWith('ws:')) return setRecordedPeer(host, id, address.replace('ws:', 'wss:'))
    host.logger.warn({ peer: id, error }, 'the address of a host cannot be used: it is not dialed')
    host.setPeer(id, '')
  }
}

/** Starts a host's directory. */
export function hostDirectory(context: DirectoryContext): HostDirectory {
  return new Directory(context)
}

class Directory implements HostDirectory {
  readonly #context: DirectoryContext
  #hosts: readonly HostEntry[]
  /** Files are written and other hosts notified in this order. */
  #lane: Promise<void> = Promise.resolve()
  /** Hosts that have this very table. */
  readonly #agreed = new Set<NodeId>()
  readonly #topicHosts: Set<NodeId>
  readonly #stopGuarding: () => void
  #plan: ClusterPlan
  #path: string | undefined
  #saving: Promise<void> = Promise.resolve()
  #retry: Timer | undefined
  #closed = false

  constructor(context: DirectoryContext) {
    this.#context = context
    this.#plan = context.file.plan
    this.#hosts = context.file.hosts
    const { host } = context
    keepsOwnAddresses(host)
    this.#topicHosts = new Set(context.file.topicHosts)
    this.#stopGuarding = guardLeave(host, (id) => this.#leaveObjection(id))
    host.serve(SERVICE, (request, { from }) => {
      this.#receive(readTable(request), from)
      return this.#encode(this.#hosts)
    })
    host.on('peer', ({ peer, state }) => {
      this.#agreed.delete(peer)
      if (state !== 'reachable' || this.#closed) return
      // A host that rejoins accepts every host that remembers it, even a removed one.
      const hasLeft = this.#hosts.some(({ id, gone }) => id === peer && gone === true)
      if (hasLeft && host.status === 'open') host.setPeer(peer, undefined)
      else this.#later(() => this.#agree())
    })
    // Connections may be older than this directory.
    this.#later(() => this.#agree())
  }

  get hosts(): readonly HostEntry[] {
    return this.#hosts
  }

  answers(id: NodeId): boolean {
    const known = this.#hosts.find((entry) => entry.id === id)
    return known !== undefined && known.gone !== true && this.#context.host.reachable(id)
  }

  async join(request: JoinRequest): Promise<JoinAnswer> {
    const { id, peer } = request
    const { host, file } = this.#context
    this.#check(request)
    // A refused host must not stay in the table. Another may take its name meanwhile.
    if (request.fresh) await this.#context.checkGrowth?.(id)
    this.#check(request)
    const isNew = request.fresh && !request.rejoin && !file.plan.members.includes(id)
    const known = this.#hosts.find((entry) => entry.id === id)
    // A new entry reaches all hosts, whose transports then forget the previous disk of this name.
    if (isNew || known?.peer !== peer) {
      const entry = {
        id,
        peer,
        stamp: Math.max(Math.floor(host.clock.wallNow()), (known?.stamp ?? 0) + 1),
      }
      // Throws for an address that the transport cannot use, before the table has it.
      host.setPeer(id, this.#route(entry))
      this.#merge([entry])
    } else if (request.fresh) {
      // The transport forgets the previous disk. For a host with data it must not: that may be an older copy.
      host.setPeer(id, this.#route(known))
    }
    await this.#lane
    const { peerPort } = file
    return { plan: this.#plan, from: { id: host.id, peerPort }, hosts: this.#hosts }
  }

  async forget(id: NodeId): Promise<void> {
    const known = this.#hosts.find((entry) => entry.id === id)
    if (known === undefined || known.gone === true) return
    if ((await this.#context.placed()).includes(id)) {
      throw new QuorateError('CONFLICT', `host ${id} still belongs to the cluster`)
    }
    const { host } = this.#context
    const left = {
      id,
      peer: '',
      stamp: Math.max(Math.floor(host.clock.wallNow()), known.stamp + 1),
      gone: true,
    }
    // It is notified first, while it can be reached.
    const news = this.#encode(mergeHosts(this.#hosts, [left]).hosts)
    await host.call(id, SERVICE, news, { timeoutMs: TIMEOUT_MS }).catch(() => {})
    this.#merge([left])
    await this.#lane
  }

  saveTo(path: string): Promise<void> {
    this.#path = path
    return this.#save()
  }

  setPlan(plan: ClusterPlan): void {
    if (JSON.stringify(plan) === JSON.stringify(this.#plan)) return
    this.#plan = plan
    this.#later(() => this.#save())
  }

  async close(): Promise<void> {
    this.#closed = true
    this.#stopGuarding()
    this.#retry?.cancel()
    await this.#lane
  }

  #route(entry: HostEntry): string {
    return this.#context.route?.(entry) ?? entry.peer
  }

  #check({ id, peer, fresh, expected }: JoinRequest): void {
    const { host } = this.#context
    checkExpected(expected, this.#plan)
    const known = this.#hosts.find((entry) => entry.id === id)
    if (known === undefined) return
    if (known.gone === true && !fresh) {
      throw new QuorateError(
        'CONFLICT',
        `host ${id} has left the cluster: to add it again, start it with an empty data directory`,
      )
    }
    if (id === host.id || (known.peer !== peer && host.reachable(id))) {
      throw new QuorateError('CONFLICT', `the cluster already has a host ${id}`)
    }
  }

  /** A topic host that runs knows the topics, and objects by itself. */
  async #leaveObjection(id: NodeId): Promise<string | undefined> {
    if (!this.#topicHosts.has(id) || this.#context.hasTopics === true) return undefined
    if ([...this.#topicHosts].some((other) => this.answers(other))) return undefined
    if (await this.#context.areTopicsMigrated?.()) return undefined
    return `it may hold topics, and no topic host is running; start ${id} and retry. If its disk is lost, start it once with an empty data directory, --join and without --topics`
  }

  #encode(hosts: readonly HostEntry[]): Uint8Array {
    const { host, hasTopics: topics } = this.#context
    const table = hosts.map((entry) => (entry.id === host.id ? { ...entry, topics } : entry))
    return encodeUtf8(JSON.stringify(table))
  }

  #receive(table: readonly HostEntry[], from: NodeId): void {
    const hasTopics = table.some(({ id, topics }) => id === from && topics === true)
    if (hasTopics !== this.#topicHosts.has(from)) {
      if (hasTopics) this.#topicHosts.add(from)
      else this.#topicHosts.delete(from)
      this.#later(() => this.#save())
    }
    this.#merge(table, from)
  }

  /** Merges news, and sends them to hosts that may not have them. */
  #merge(news: readonly HostEntry[], from?: NodeId): void {
    const { host } = this.#context
    const { hosts, changed } = mergeHosts(this.#hosts, news)
    if (changed.length === 0 || this.#closed) return
    this.#hosts = hosts
    this.#agreed.clear()
    if (from !== undefined && mergeHosts(news, hosts).changed.length === 0) this.#agreed.add(from)
    for (const entry of changed) {
      const { id, peer, gone } = entry
      if (id === host.id) {
        if (gone === true) host.logger.warn({}, 'this host has left the cluster: stop it')
        continue
      }
      if (gone === true) host.setPeer(id, undefined)
      else setRecordedPeer(host, id, this.#route(entry))
      const fields = { peer: id, address: shownAddress(peer) }
      host.logger.info(fields, gone === true ? 'a host has left' : 'a host belongs to the cluster')
    }
    this.#later(async () => {
      await this.#save()
      await this.#agree()
    })
  }

  /**
   * Exchanges tables with every host that can be reached and may have another one, again and again until
   * all have the same: a host that is starting does not answer yet, and a busy one not in time.
   */
  async #agree(): Promise<void> {
    const { host } = this.#context
    this.#retry?.cancel()
    const others = this.#hosts.filter(({ id }) => id !== host.id && host.reachable(id))
    const differing = others.filter(({ id }) => !this.#agreed.has(id))
    const ends = await Promise.allSettled(differing.map(({ id }) => this.#exchange(id)))
    if (this.#closed || differing.every(({ id }) => this.#agreed.has(id))) return
    const error = ends.find((end) => end.status === 'rejected')?.reason as unknown
    host.logger.debug({ error }, 'the table of hosts has not reached all hosts yet')
    this.#retry = host.clock.setTimer(RETRY_MS, () => this.#later(() => this.#agree()))
  }

  /** Exchanges the tables of this host and another. */
  async #exchange(peer: NodeId): Promise<void> {
    const { host } = this.#context
    const options = { timeoutMs: TIMEOUT_MS }
    const answer = await host.call(peer, SERVICE, this.#encode(this.#hosts), options)
    const table = readTable(answer)
    this.#receive(table, peer)
    if (mergeHosts(table, this.#hosts).changed.length === 0) this.#agreed.add(peer)
  }

  /** Not in the lane, where a start would wait for exchanges with slow peers. */
  #save(): Promise<void> {
    const write = async (): Promise<void> => {
      const current = { plan: this.#plan, hosts: this.#hosts, topicHosts: [...this.#topicHosts] }
      if (this.#path !== undefined)
        await writeHostFile(this.#path, { ...this.#context.file, ...current })
    }
    return (this.#saving = this.#saving.then(write, write))
  }

  #later(job: () => Promise<void>): void {
    if (this.#closed) return
    this.#lane = this.#lane.then(job).catch((error: unknown) => {
      this.#context.host.logger.warn({ error }, 'the table of hosts could not be saved')
    })
  }
}

function readTable(bytes: Uint8Array): readonly HostEntry[] {
  const value: unknown = JSON.parse(decodeUtf8(bytes))
  if (!Array.isArray(value) || !value.every(isHostEntry)) {
    throw new QuorateError('MALFORMED', 'the table of hosts cannot be read')
  }
  return value
}

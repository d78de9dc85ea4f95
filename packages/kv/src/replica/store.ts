// A host's part of a store: its replicas, the service by which other hosts reach them, and the
// router by which programs on this host reach all of them.
import {
  ClusterTime,
  HostFeatures,
  SHORT_ANSWER_MS,
  Suspicion,
  fingerprint,
  foreignHost,
  isCutOff,
  isRanged,
  serveOmittedGroups,
  watchRedundancy,
} from '@quorate/cluster/internal'
import type { Administration, PlacedStore } from '@quorate/cluster/internal'
import { ByteReader, ByteWriter, QuorateError, compareIds, createEmitter } from '@quorate/core'
import type {
  CallOptions,
  Emitter,
  NodeId,
  Partitioner,
  Replica,
  ShardId,
  Unsubscribe,
} from '@quorate/core'
import type { Host } from '@quorate/runtime'
import { Access } from '../access/access.ts'
import { HostGuard } from '../access/host-guard.ts'
import { SessionOwners } from '../access/session-owners.ts'
import type { KvEvents, KvStatus } from '../kv.ts'
import { isBatch } from '../machine/command-batch.ts'
import { keyCountOfGet } from '../machine/query.ts'
import { answerBatch } from '../protocol/batch-reply.ts'
import type { CommandRequest } from '../protocol/batch-reply.ts'
import { peekHeader } from '../machine/command.ts'
import { rangeOfBytes } from '../machine/key-range.ts'
import type { KeyRange } from '../machine/key-range.ts'
import type { ReplicaMachine } from '../machine/shard-machine.ts'
import type { Exchange } from '../routing/call-types.ts'
import { RequestBatcher } from '../routing/request-batcher.ts'
import { createRouter } from '../routing/router.ts'
import type { Router } from '../routing/router.ts'
import { encodeMap, routeTable } from '../routing/routes.ts'
import type { ClusterMap, RouteTable } from '../routing/routes.ts'
import {
  errorReply,
  isIdlePoll,
  okReply,
  readReply,
  readRequest,
  writeReply,
  writeRequest,
} from '../protocol/wire.ts'
import type { KvReply, KvRequest } from '../protocol/wire.ts'
import { FEATURES } from './features.ts'
import type { Feature } from './features.ts'
import { IdlePolls } from './idle-polls.ts'
import { withLatePolls, withLateReads } from './late-reads.ts'
import type { Forward } from './late-reads.ts'
import { neededFeature } from './needed-feature.ts'
import { Quota } from './quota.ts'
import { decodeReport, encodeJson, replicaReport, statusOf } from './report.ts'
import type { HostReport } from './report.ts'
import { RequestTimes } from './request-times.ts'
import { ShardReplica } from './shard-replica.ts'
import { sendable } from '../protocol/watch-page.ts'
import { TransactionRecovery } from './transaction-recovery.ts'

/** Bytes that a command's wrapping may need on its way through the layers below. */
const COMMAND_OVERHEAD_BYTES = 1_024
const REPORT_TIMEOUT_MS = 1_000
const scratch = new ByteWriter(4_096)

type Respond = (reply: KvReply) => void

/** What a host's part of a store is made of. */
export interface StoreContext {
  readonly host: Host
  readonly name: string
  /** Keys to shards, and shards to hosts at the start. */
  readonly partitioner: Partitioner
  /** The version of the first routes. Default: that of the partitioner. */
  readonly version?: number | undefined
  /** A host that was not reached for this many milliseconds is suspect. */
  readonly suspectAfterMs?: number | undefined
  /** The most data on this host, in bytes. Default: no limit. */
  readonly quotaBytes?: number | undefined
  /** Whether this host keeps its keys on disk. */
  readonly onDisk?: boolean | undefined
  /** The hosts that hold only the map now. Their features are learned like those of the others. */
  readonly unlistedHosts: () => readonly NodeId[]
  /** Whether a peer's data belongs to another cluster, or to a retired disk. */
  readonly rejects?: ((peer: NodeId) => boolean) | undefined
  /** The ids of the disks that bootstrapped the cluster; empty while unknown. */
  readonly clusterIds?: (() => readonly string[]) | undefined
  /** Makes what answers for its placement; called before the store can be reached. */
  readonly administration: (store: Store) => Administration
}

/** A host's part of a store. */
export class Store implements PlacedStore {
  readonly host: Host
  readonly name: string
  readonly partitioner: Partitioner
  readonly routes: RouteTable
  readonly router: Router
  readonly events: Emitter<KvEvents>
  readonly fingerprint: number
  /** What its hosts know beyond the first release. */
  readonly features: HostFeatures
  /** The users of the store, and the check of their rights. */
  readonly access: Access
  /** Limits the data on each host. */
  readonly quota: Quota
  /** The lists of two hosts overlap if they belong to one cluster. */
  readonly clusterIds: () => readonly string[]
  /** Which user has opened which session. */
  readonly owners: SessionOwners
  /** Does a request of a client on another host. */
  readonly passOn: Forward
  /** The polls of idle watches, of clients and of this host. */
  readonly idlePolls: IdlePolls
  /** Most bytes of one command. */
  readonly commandBytesMax: number
  /** Most bytes of a page of entries that is sure to fit into a frame. */
  readonly pageBytesMax: number
  /** Where this host serves clients in other ways, by name. */
  readonly services: Map<string, string> = new Map()
  /** Hosts of the store that have sent requests here: they may know more of it than this host was given. */
  readonly callers: Set<NodeId> = new Set()
  readonly #shards = new Map<ShardId, ShardReplica>()
  /** The shards whose replica here has stopped, until it is removed or restarted. */
  readonly #failed = new Map<ShardId, Replica>()
  readonly #addresses = new Map<NodeId, string>()
  #hosts: readonly NodeId[]
  readonly #onDisk: boolean
  readonly #administration: Administration
  readonly #rejects: StoreContext['rejects']
  readonly #time: ClusterTime
  readonly #suspicion: Suspicion
  readonly #guard: HostGuard
  readonly #times: RequestTimes
  readonly #recovery: TransactionRecovery
  readonly #cleanup: Unsubscribe[] = []
  #learning: Promise<void> | undefined

  constructor(context: StoreContext) {
    const { host, name, partitioner, version, suspectAfterMs, administration } = context
    this.#onDisk = context.onDisk === true
    this.host = host
    this.name = name
    this.clusterIds = context.clusterIds ?? (() => [])
    this.#rejects = context.rejects
    this.partitioner = partitioner
    this.fingerprint = fingerprint(partitioner)
    this.commandBytesMax = host.limits.commandBytesMax - COMMAND_OVERHEAD_BYTES
    this.pageBytesMax = Math.floor(host.limits.frameBytesMax / 2)
    this.events = createEmitter(host.logger)
    const { clock, logger } = host
    this.access = new Access({ clock, logger, timeMs: () => this.timeMs() })
    this.passOn = withLatePolls(host, this.forward.bind(this))
    this.idlePolls = new IdlePolls(clock, this.forward.bind(this))
    this.#cleanup.push(() => this.idlePolls.close())
    this.#cleanup.push(this.access.onChange(() => this.idlePolls.wakeAll()))
    const ask = this.ask.bind(this)
    this.#guard = new HostGuard({ access: this.access, host, ask })
    this.#cleanup.push(() => this.#guard.close())
    const reached = (ids: readonly NodeId[]): readonly NodeId[] =>
      ids.filter((id) => id !== host.id && host.reachable(id))
    this.owners = new SessionOwners({
      ask,
      // A client can know of a new range before this host does.
      others: (shard) => reached(this.routes.all[shard]?.members ?? this.#hosts),
      all: () => reached(this.#hosts),
    })
    this.#administration = administration(this)
    const shards = shardsOf(partitioner)
    this.#hosts = hostsOf(partitioner)
    this.routes = routeTable({
      version: version ?? partitioner.version,
      ranged: isRanged(partitioner),
      shards: shards.map(({ owners, range }) => ({
        epoch: 1,
        leader: undefined,
        members: owners,
        range,
      })),
      addresses: new Map(),
    })
    this.router = createRouter({
      clock: host.clock,
      random: host.random.fork(`kv/${name}`),
      exchange: new RequestBatcher({
        clock,
        exchange: this.#exchange(),
        commandBytesMax: this.commandBytesMax,
        own: host.id,
      }),
      own: host.id,
      routes: this.routes,
      shardOf: (key) => partitioner.shardOf(key),
      refresh: () => {
        this.#believeReplicas()
        this.#administration.refresh()
      },
    })
    const { router, commandBytesMax } = this
    this.#recovery = new TransactionRecovery({
      router,
      logger,
      commandBytesMax,
      served: () => this.served(),
      hosts: () => this.#hosts,
      ask,
    })
    this.#cleanup.push(() => this.#recovery.close())
    const hosts = (): readonly NodeId[] => this.#hosts
    const replicas = (): number => this.#replicationFactor
    const held = (): readonly Replica[] => this.replicas()
    // This comes first, since it fails if the name is in use: nothing else has started by then.
    this.#cleanup.push(host.serve(this.service, (request, { from }) => this.#serve(request, from)))
    try {
      this.#times = new RequestTimes(host, name)
      this.#suspicion = new Suspicion({ host, store: name, suspectAfterMs, hosts })
      this.#cleanup.push(() => this.#suspicion.close())
      this.features = new HostFeatures({ own: FEATURES, ask, clock, suspicion: this.#suspicion })
      // The prefix of its service differs from those of all stores, whatever their names.
      this.#time = new ClusterTime({ host, store: name, service: `kvtime-${name}`, hosts })
      this.#cleanup.push(() => this.#time.close())
      this.#cleanup.push(serveOmittedGroups({ host, name }))
      this.quota = new Quota({
        host,
        store: name,
        quotaBytes: context.quotaBytes ?? Infinity,
        routes: this.routes,
        replicas: this.#shards,
        hosts,
        reportOf: (peer) => this.#reportOf(peer, SHORT_ANSWER_MS),
      })
      this.#cleanup.push(() => this.quota.close())
      this.#cleanup.push(watchRedundancy({ host, store: name, replicas, held }))
      this.#cleanup.push(
        host.on('peer', ({ peer, state }) => {
          // Clients may find it at another address since its last start.
          if (state === 'reachable') this.#addresses.delete(peer)
        }),
      )
      const all = (): readonly NodeId[] => [...this.#hosts, ...context.unlistedHosts()]
      this.#cleanup.push(this.features.learnEarly({ host, hosts: all }))
    } catch (error) {
      // The metrics are the caller's, and may refuse a name.
      this.close()
      throw error
    }
  }

  /** The name of the service by which other hosts reach this one's replicas. */
  get service(): string {
    return `kv-${this.name}`
  }

  /** This host's version of the shard map, in a managed store. */
  get placement(): Administration['placement'] {
    return this.#administration.placement
  }

  /** The replication factor in this host's shard map, if it was changed. */
  get replicasOverride(): number | undefined {
    return this.#administration.placement?.replicationFactor
  }

  get #replicationFactor(): number {
    return this.replicasOverride ?? this.partitioner.replicas
  }

  /** The current hosts of the store. */
  get hosts(): readonly NodeId[] {
    return this.#hosts
  }

  /** The name of a shard's group. */
  group(shard: ShardId): string {
    return `${this.name}-${shard}`
  }

  /** The replica of a shard, where this host has one. */
  replica(shard: ShardId): ShardReplica | undefined {
    return this.#shards.get(shard)
  }

  /** Whether this host's replica of a shard has stopped for good. */
  hasFailed(shard: ShardId): boolean {
    return this.#failed.has(shard)
  }

  add(shard: ShardId, replica: Replica, machine: ReplicaMachine): void {
    const { clock } = this.host
    const served = new ShardReplica({
      replica,
      machine,
      clock,
      time: this.#time,
      send: (to, request, respond) => this.#send(to, request, respond),
      isCutOff: () => isCutOff(this.host, replica),
      commandBytesMax: this.commandBytesMax,
      quota: this.quota,
      sampled: this.routes.ranged,
      mapVersion: () => this.routes.version,
      mayBatch: () => this.allHave('batches'),
      featureOf: (payload) => neededFeature(payload, this.commandBytesMax),
      refusal: async (feature, timeoutMs) => {
        // All hosts knew such commands when a shard has applied the first one.
        const isKnown = this.served().some((other) => other.machine.hasNewerCommands)
        if (isKnown && feature === 'lifetimes') return undefined
        const hasPhases = this.served().some((other) => other.machine.transactions.isUsed)
        if (hasPhases && feature === 'transactions') return undefined
        return this.features.refusal(feature, this.#hosts, timeoutMs)
      },
    })
    this.#shards.set(shard, served)
    this.#recovery.notice(served)
    this.#failed.delete(shard)
    this.#believe(shard, replica.consensus().leader)
    this.routes.learn(shard, machine.epoch, machine.range)
    const onFailed = (error: Error): void => {
      this.markFailed(shard, replica)
      this.events.emit('replicaFailed', { shard, error })
    }
    // It may have stopped while it replayed its log, before anything could listen. Each call then has the reason.
    if (replica.status !== 'open') replica.readBarrier('local').catch(onFailed)
    served.onClose(
      replica.on('leadership', ({ leader, epoch }) => {
        this.#believe(shard, leader)
        this.events.emit('leadership', { shard, leader, term: epoch })
      }),
      replica.on('failed', onFailed),
      machine.onApplied(() => {
        this.routes.learn(shard, machine.epoch, machine.range)
        this.#recovery.notice(served)
        this.events.emit('applied', { shard, revision: machine.revision })
      }),
    )
  }

  /** Whether all hosts are known to have a feature. */
  allHave(feature: Feature): boolean {
    return this.features.allHave(feature, this.#hosts)
  }

  /** The hosts that cannot be reached from here, for a while by now. */
  suspects(): ReadonlySet<NodeId> {
    return this.#suspicion.suspects()
  }

  awayFor(ms: number): ReadonlySet<NodeId> {
    return this.#suspicion.awayFor(ms)
  }

  /** The median time of all hosts; 0, which changes no log time, until it is known. */
  timeMs(): number {
    return this.#time.now() ?? 0
  }

  /** Whether that time is based on a majority of the clocks. */
  isTimeAgreed(): boolean {
    return this.#time.isAgreed
  }

  /** What answers requests to this host's replicas. */
  served(): readonly ShardReplica[] {
    return [...this.#shards.values()]
  }

  /** The replicas in service. */
  replicas(): readonly Replica[] {
    return this.served().map(({ replica }) => replica)
  }

  /** The replicas that have stopped for good and still hold their logs. */
  stopped(): readonly Replica[] {
    return [...this.#failed.values()]
  }

  /** Removes a replica; its group continues. */
  remove(shard: ShardId): void {
    this.#shards.get(shard)?.close()
    this.#shards.delete(shard)
  }

  /** Redirects the requests of a shard to its other replicas, and reports this one as stopped. */
  markFailed(shard: ShardId, replica: Replica): void {
    this.#failed.set(shard, replica)
    this.remove(shard)
  }

  /** The data of a shard's replica is deleted here, so that a new one may start. */
  dropped(shard: ShardId): void {
    this.#failed.delete(shard)
  }

  /** Uses a newer map, with its hosts. */
  install(map: ClusterMap, hosts: readonly NodeId[]): void {
    this.routes.install(map)
    this.#hosts = hosts
    // Clients would dial a removed host, with their credentials.
    for (const id of this.#addresses.keys()) {
      if (id !== this.host.id && !hosts.includes(id)) this.#addresses.delete(id)
    }
  }

  /** Handles a request from any source, and calls `respond` once. */
  handle(request: KvRequest, respond: (reply: KvReply) => void): void {
    try {
      this.#dispatch(request, respond)
    } catch (error) {
      respond(errorReply(this.routes.version, error))
    }
  }

  /** Does a request on this host, or on another one, which has `waitMs` or the request's timeout to answer. */
  forward(to: NodeId, request: KvRequest, respond: Respond, waitMs?: number): void {
    if (to === this.host.id) this.handle(request, respond)
    else this.#send(to, request, respond, waitMs)
  }

  /** The state of this host's replicas. */
  report(): HostReport {
    const replicas = [...this.#shards]
      .sort(([a], [b]) => a - b)
      .map(([shard, served]) => replicaReport(this.host.id, shard, served))
    const clockOffsetMs = this.#time.deviationMs
    const address = this.#addresses.get(this.host.id)
    const services = this.services.size === 0 ? undefined : Object.fromEntries(this.services)
    const { votesInMap } = this.#administration
    const spaceLow =
      this.host.health().reasons.some(({ code }) => code === 'SPACE_LOW') || undefined
    const quotaBytes = this.quota.bytes === Infinity ? undefined : this.quota.bytes
    return {
      host: this.host.id,
      votesInMap,
      address,
      quotaBytes,
      onDisk: this.#onDisk || undefined,
      services,
      replicas,
      clockOffsetMs,
      spaceLow,
    }
  }

  /** The status of the whole store, from all hosts that answer. */
  async status(options: CallOptions = {}): Promise<KvStatus> {
    const [keys, others] = await Promise.all([
      this.keyStatus(options),
      this.#administration.setStatus?.(options),
    ])
    if (others === undefined) return keys
    const failuresTolerated = Math.min(keys.failuresTolerated ?? Infinity, others.failuresTolerated)
    return { ...keys, ...others, failuresTolerated }
  }

  /** The status without sets and services. */
  async keyStatus(options: CallOptions): Promise<KvStatus> {
    const timeoutMs = Math.min(options.timeoutMs ?? REPORT_TIMEOUT_MS, REPORT_TIMEOUT_MS)
    const mapVoters = this.#administration.placement?.map?.hosts
    const reports = await Promise.all(
      [...new Set([...this.#hosts, ...(mapVoters ?? [])])].map(async (host) => {
        if (host === this.host.id) return this.report()
        return this.#reportOf(host, timeoutMs)
      }),
    )
    return statusOf({
      name: this.name,
      cluster: this.host.cluster,
      mapVersion: this.routes.version,
      hosts: this.#hosts,
      suspects: this.suspects(),
      reports: reports.filter((report) => report !== undefined),
      replicas: this.#replicationFactor,
      mapVoters,
      shards: this.routes.all,
      ranged: this.routes.ranged,
      group: (shard) => this.group(shard),
    })
  }

  /** Does a request on a host and resolves with the reply, also where it is an error. */
  ask(to: NodeId, request: KvRequest): Promise<KvReply> {
    return new Promise((resolve) => this.forward(to, request, resolve))
  }

  /** Sets the address of this host for clients; `undefined`: none. */
  announce(address: string | undefined): void {
    if (address === undefined) this.#addresses.delete(this.host.id)
    else this.#addresses.set(this.host.id, address)
  }

  /** This host's version of the map. */
  map(): ClusterMap {
    const { version, ranged, all } = this.routes
    const shards = all.map(({ epoch, leader, members, range }) => ({
      epoch,
      leader,
      members,
      range,
    }))
    return { version, ranged, shards, addresses: this.#addresses }
  }

  /** Calls what is given when this ends. */
  onClose(cleanup: Unsubscribe): void {
    this.#cleanup.push(cleanup)
  }

  /** Ends everything but the replicas' groups. */
  close(): void {
    this.router.close()
    for (const cleanup of this.#cleanup.splice(0)) cleanup()
    for (const shard of this.#shards.values()) shard.close()
    this.#shards.clear()
    this.events.clear()
  }

  #dispatch(request: KvRequest, respond: (reply: KvReply) => void): void {
    const { timeoutMs } = request
    switch (request.kind) {
      case 'command': {
        if (isBatch(request.payload)) return this.#dispatchBatch(request, respond)
        const { shard, epoch } = peekHeader(request.payload)
        const timed = this.#times.timed('command', respond)
        return this.#served(shard).command(
          request.payload,
          epoch,
          timeoutMs,
          timed,
          request.isBatched,
        )
      }
      case 'query':
        return this.#served(request.shard).query(
          request,
          this.#times.timed('query', respond, keyCountOfGet(request.payload) || 1),
        )
      case 'watch':
        return this.#served(request.shard).watch(request, respond)
      case 'barrier':
        return this.#served(request.shard).barrier(request.epoch, timeoutMs, respond)
      case 'map':
        return void Promise.all([this.#learnAddresses(), this.#administration.beforeMap()]).then(
          () => respond(this.#ok(encodeMap(this.map()))),
          (error: unknown) => respond(errorReply(this.routes.version, error)),
        )
      case 'report':
        return respond(this.#ok(encodeJson(this.report())))
      case 'status':
        return void this.status({ timeoutMs }).then(
          (status) => respond(this.#ok(encodeJson(status))),
          (error: unknown) => respond(errorReply(this.routes.version, error)),
        )
      case 'admin':
        return void this.#administration.answer(request.payload, timeoutMs).then(
          (body) => respond(this.#ok(body)),
          (error: unknown) => respond(errorReply(this.routes.version, error)),
        )
    }
  }

  /** The commands of a batch arrive together, so they share one log time and one latency measurement. */
  #dispatchBatch(batch: CommandRequest, respond: Respond): void {
    let served: ShardReplica | undefined
    let timeMs: number | undefined
    const handle = ({ payload, timeoutMs }: CommandRequest, then: Respond): void => {
      try {
        const { shard, epoch } = peekHeader(payload)
        if (served?.machine.shard !== shard) {
          served = this.#served(shard)
          timeMs = served.nowMs
        }
        served.command(payload, epoch, timeoutMs, then, true, timeMs)
      } catch (error) {
        then(errorReply(this.routes.version, error))
      }
    }
    const measure = this.#times.ofBatch()
    answerBatch(batch, this.commandBytesMax, handle, (reply, replies) => {
      if (served !== undefined) measure?.(replies)
      respond(reply)
    })
  }

  async #reportOf(host: NodeId, timeoutMs: number): Promise<HostReport | undefined> {
    const reply = await this.ask(host, { kind: 'report', timeoutMs })
    return reply.ok ? decodeReport(reply.body) : undefined
  }

  #ok(body: Uint8Array): KvReply {
    return okReply(this.routes.version, body)
  }

  #served(shard: ShardId): ShardReplica {
    const served = this.#shards.get(shard)
    if (served !== undefined) return served
    const route = this.routes.all[shard]
    // Not a former member: two of them could name each other for ever.
    const leader = route?.members.find((id) => id === route.leader)
    throw new QuorateError('NOT_LEADER', `host ${this.host.id} has no replica of shard ${shard}`, {
      details: leader === undefined || leader === this.host.id ? {} : { leader },
    })
  }

  #exchange(): Exchange {
    const send = withLateReads(this.host, this.forward.bind(this))
    return {
      send: (to, request, respond, attempts) => {
        if (!isIdlePoll(request)) return send(to, request, respond, attempts)
        this.idlePolls.park(to, request, {
          mayWait: () => attempts?.hasEnded !== true,
          run: (poll) => send(to, poll, respond, attempts),
          fail: respond,
        })
      },
      nearest: (hosts) => {
        if (hosts.includes(this.host.id)) return this.host.id
        return hosts.find((host) => this.host.reachable(host))
      },
    }
  }

  #send(to: NodeId, request: KvRequest, respond: Respond, timeoutMs = request.timeoutMs): void {
    scratch.reset()
    scratch.uint32(this.fingerprint)
    writeRequest(scratch, request)
    const response = this.#rejects?.(to)
      ? Promise.reject(foreignHost(to))
      : this.host.call(to, this.service, scratch.finish(), { timeoutMs })
    response.then(
      (bytes) => {
        let reply: KvReply
        try {
          reply = readReply(bytes)
        } catch (cause) {
          // It was asked and it has answered: whatever it did is done.
          const message = `host ${to} sent a malformed response`
          reply = errorReply(0, new QuorateError('OUTCOME_UNKNOWN', message, { cause }))
        }
        respond(reply)
      },
      (error: unknown) => respond(errorReply(0, error)),
    )
  }

  #serve(bytes: Uint8Array, from: NodeId): Promise<Uint8Array> {
    return new Promise((resolve) => {
      const respond = (reply: KvReply): void => {
        scratch.reset()
        writeReply(scratch, reply)
        resolve(scratch.finish())
      }
      try {
        if (this.#rejects?.(from)) throw foreignHost(from)
        const reader = new ByteReader(bytes)
        this.checkFingerprint(reader.uint32())
        this.callers.add(from)
        const request = readRequest(bytes.subarray(4))
        const { frameBytesMax } = this.host.limits
        const handle = (): void =>
          this.handle(request, (reply) => respond(sendable(request, reply, frameBytesMax)))
        if (this.#guard.isOpen(from, request)) return handle()
        this.#guard.refusal(from).then(
          (refusal) => {
            if (refusal === undefined) handle()
            else respond(errorReply(this.routes.version, refusal))
          },
          (error: unknown) => respond(errorReply(this.routes.version, error)),
        )
      } catch (error) {
        respond(errorReply(this.routes.version, error))
      }
    })
  }

  /** Throws unless the other side sends keys to the same shards. */
  checkFingerprint(theirs: number): void {
    if (theirs === this.fingerprint) return
    throw new QuorateError(
      'INVALID_OPTIONS',
      `store "${this.name}" is partitioned in another way here: compare shards and partitioner`,
    )
  }

  /** Local replicas have the best information about leaders. */
  #believeReplicas(): void {
    for (const [shard, { replica }] of this.#shards) {
      const { leader } = replica.consensus()
      // A hibernating replica does not notice the loss of its leader: after a failed request to the
      // leader, this replica gets the request itself.
      if (leader !== this.routes.route(shard).failed) this.#believe(shard, leader)
    }
  }

  #believe(shard: ShardId, leader: NodeId | undefined): void {
    if (leader !== undefined) this.routes.route(shard).leader = leader
  }

  /** Requests missing addresses of hosts. */
  #learnAddresses(): Promise<void> {
    this.#learning ??= this.#askAddresses().finally(() => {
      this.#learning = undefined
    })
    return this.#learning
  }

  async #askAddresses(): Promise<void> {
    const unknown = this.#hosts.filter(
      (host) => !this.#addresses.has(host) && host !== this.host.id,
    )
    await Promise.all(
      unknown.map(async (host) => {
        const address = (await this.#reportOf(host, REPORT_TIMEOUT_MS))?.address
        if (address !== undefined) this.#addresses.set(host, address)
      }),
    )
  }
}

/** A shard as a partitioner has it. */
export interface PlacedShard {
  /** The hosts that should hold it; none where there is no shard of that number. */
  readonly owners: readonly NodeId[]
  /** The keys in it, where shards are sorted ranges. */
  readonly range?: KeyRange | undefined
}

/** The shards of a partitioner, by number. */
export function shardsOf(partitioner: Partitioner): readonly PlacedShard[] {
  if (!isRanged(partitioner)) {
    return Array.from({ length: partitioner.shards }, (_, shard) => ({
      owners: partitioner.owners(shard),
    }))
  }
  const shards: PlacedShard[] = []
  for (const { shard, start, end, owners } of partitioner.ranges) {
    while (shards.length <= shard) shards.push({ owners: [] })
    const range = rangeOfBytes({ start, end: end ?? NO_BYTES })
    shards[shard] = { owners, range }
  }
  return shards
}

interface WithMembers {
  readonly members?: readonly { readonly id: NodeId }[]
}

/** The hosts of a new store, in order: also those that have no shard yet. */
export function hostsOf(partitioner: Partitioner): readonly NodeId[] {
  const { members = [] } = partitioner as Partitioner & WithMembers
  const named = members.map(({ id }) => id)
  const owners = shardsOf(partitioner).flatMap((shard) => shard.owners)
  return [...new Set([...named, ...owners])].sort(compareIds)
}

const NO_BYTES = new Uint8Array(0)

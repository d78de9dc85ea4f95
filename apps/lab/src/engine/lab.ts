// A lab: a whole store with clients and a checker, the commands that break it, and what can be seen of it.
import type { Clock, NodeId, Role } from '@quorate/core'
import { QuorateError, isQuorateError } from '@quorate/core'
import type { KvClient } from '@quorate/kv'
import { Ailments } from './ailments.ts'
import type { Cluster, ClusterFactory } from './cluster.ts'
import type { Command, FaultName, NetworkName, TimedCommand } from './commands.ts'
import { COMMANDS_MAX, FAULTS, checkCommand } from './commands.ts'
import { Flights } from './flights.ts'
import type { Happening } from './happenings.ts'
import { Happenings, groupOf } from './happenings.ts'
import type { Verdict } from './judge.ts'
import { Judge } from './judge.ts'
import type { KeySearch } from './keys.ts'
import { searchKeys } from './keys.ts'
import { Links } from './links.ts'
import type { Cut } from './links.ts'
import type { LoadState } from './load.ts'
import { Load } from './load.ts'
import type { ReplicaDetails, ReplicaReport } from './replica-probe.ts'
import type { LabOptions, LabSettings, Reads } from './settings.ts'
import { HOST_NAMES, settingsOf } from './settings.ts'
import { simulatedCluster } from './simulated.ts'
import type { Flight } from './traffic.ts'

/** A host as the page shows it. */
export interface HostView {
  readonly id: NodeId
  readonly state: 'up' | 'starting' | 'down'
  /** How many shards it leads. */
  readonly leads: number
  /** Its current faults in words, such as `paused`, and `draining` or `drained`. */
  readonly notes: readonly string[]
}

/** One replica of a shard. */
export interface ReplicaView extends ReplicaDetails {
  readonly host: NodeId
  readonly role: Role
  /** The term in Raft, the ballot in Paxos. */
  readonly epoch: number
  readonly lastIndex: number
  readonly commitIndex: number
  readonly appliedIndex: number
}

/** A shard as the page shows it. */
export interface ShardView {
  readonly shard: number
  /** The leader with the largest epoch that is up. */
  readonly leader: NodeId | undefined
  readonly epoch: number
  /** The hosts that hold it, as its newest leader knows them, up or not. */
  readonly members: readonly NodeId[]
  /** The members that got their replica in the last ten seconds. */
  readonly arrived: readonly NodeId[]
  /** The replicas that are up. */
  readonly replicas: readonly ReplicaView[]
  /** The members that are not up, with the entries on their disks. */
  readonly stopped: readonly ReplicaView[]
}

/** Everything that is to be seen of a lab at one time. */
export interface LabState {
  readonly nowMs: number
  readonly hosts: readonly HostView[]
  readonly shards: readonly ShardView[]
  readonly cuts: readonly Cut[]
  /** The faults that can be injected. */
  readonly faults: readonly FaultName[]
  /** The result of the last `scan`; `undefined` while it runs. */
  readonly search: KeySearch | undefined
  readonly network: NetworkName
  /** The newest first. */
  readonly happenings: readonly Happening[]
  readonly load: LoadState
}

/** A running store. */
export interface Lab {
  readonly settings: LabSettings
  /** What has been done to it, and what will be. */
  readonly script: readonly TimedCommand[]
  /** Milliseconds since the start. */
  readonly nowMs: number
  /** The hash of everything that happened: equal runs have equal ones. */
  readonly traceHash: string
  /** Lets whole milliseconds pass. */
  advance(ms: number): Promise<void>
  /**
   * Does something now.
   *
   * @param isKept - whether it becomes part of the script even if it is refused, since another store has done it
   * @throws QuorateError `INVALID_ARGUMENT`, `CONFLICT`: nothing was done; the message says why
   */
  command(command: Command, isKept?: boolean): Promise<void>
  state(): LabState
  /** Frames between hosts that were in flight during an interval; by default, now. */
  flights(fromMs?: number, toMs?: number): readonly Flight[]
  /** What the checker says about the clients' answers. It searches, so ask some times a second at most. */
  verdict(): Verdict
  close(): void
}

/**
 * Starts a store; its script is done as its time comes.
 *
 * @throws QuorateError `INVALID_OPTIONS`
 */
export async function createLab(
  options: LabOptions,
  script: readonly TimedCommand[] = [],
  createCluster: ClusterFactory = simulatedCluster,
): Promise<Lab> {
  const settings = settingsOf(options)
  const founders = HOST_NAMES.slice(0, settings.hosts)
  const now = (): number => cluster.nowMs
  const happenings = new Happenings(settings.consensus, now)
  const flights = new Flights()
  const links = new Links()
  const cluster: Cluster = await createCluster(settings, {
    onEvent: (...event) => happenings.traced(...event),
    onRestart: (host) =>
      happenings.add('order', `${host} is restarted after the fault of its disk`),
    onFlight(flight) {
      const isLost = links.isCut(flight.from, flight.to) || cluster.stateOf(flight.to) === 'down'
      flights.add(isLost ? { ...flight, arrivesMs: undefined } : flight)
    },
  })
  const judge = new Judge(Math.max(4, Math.min(settings.shards, 12)), now)
  const load = new Load(cluster, founders, judge, settings.reads)
  const lab = new RunningLab({ settings, cluster, links, happenings, flights, judge, load }, script)
  for (const id of founders) cluster.start(id)
  load.start(settings.clients)
  return lab
}

interface Parts {
  readonly settings: LabSettings
  readonly cluster: Cluster
  readonly links: Links
  readonly happenings: Happenings
  readonly flights: Flights
  readonly judge: Judge
  readonly load: Load
}

class RunningLab implements Lab {
  readonly settings: LabSettings
  readonly #parts: Parts
  readonly #cluster: Cluster
  #script: readonly TimedCommand[]
  /** How many commands of the script have been done. */
  #done = 0
  /** How many clients of its own it has had. */
  #asked = 0
  /** One client makes all writes by hand: only its first one in a shard needs an entry for a session. */
  #writer: Promise<Own> | undefined
  readonly #hosts: NodeId[]
  readonly #ailments = new Ailments()
  readonly #drained = new Set<NodeId>()
  /** Each search has its own holder, so that a late result cannot replace a newer one. */
  #search: { result?: KeySearch } = {}
  #network: NetworkName = 'calm'

  constructor(parts: Parts, script: readonly TimedCommand[]) {
    this.#parts = parts
    this.settings = parts.settings
    this.#cluster = parts.cluster
    this.#script = script
    this.#hosts = HOST_NAMES.slice(0, parts.settings.hosts)
  }

  get script(): readonly TimedCommand[] {
    return this.#script
  }

  get nowMs(): number {
    return this.#cluster.nowMs
  }

  get traceHash(): string {
    return this.#cluster.traceHash
  }

  async advance(ms: number): Promise<void> {
    const untilMs = this.nowMs + Math.max(0, Math.floor(ms))
    for (;;) {
      const next = this.#script[this.#done]
      if (next === undefined || next.atMs > untilMs) break
      await this.#cluster.run(next.atMs)
      this.#done++
      try {
        await this.#perform(next.command)
      } catch (error) {
        // A script may have been written by hand, or for other settings.
        if (!isQuorateError(error)) throw error
        this.#parts.happenings.add('order', `not done: ${error.message}`)
      }
    }
    await this.#cluster.run(untilMs)
  }

  async command(command: Command, isKept = false): Promise<void> {
    checkCommand(command)
    if (this.#done >= COMMANDS_MAX)
      throw new QuorateError(
        'LIMIT_EXCEEDED',
        `a run has at most ${COMMANDS_MAX} commands; start it anew`,
      )
    if (isKept) this.#keep(command)
    await this.#perform(command)
    if (!isKept) this.#keep(command)
  }

  #keep(command: Command): void {
    // What was still to come belongs to another run.
    this.#script = [...this.#script.slice(0, this.#done), { atMs: this.nowMs, command }]
    this.#done++
  }

  state(): LabState {
    const { happenings, load, settings } = this.#parts
    const shards = Array.from({ length: settings.shards }, (_, shard) => this.#shard(shard))
    return {
      nowMs: this.nowMs,
      hosts: this.#hosts.map((id) => ({
        id,
        state: this.#cluster.stateOf(id),
        leads: shards.filter(({ leader }) => leader === id).length,
        notes: this.#notesOf(id, shards),
      })),
      shards,
      cuts: this.#parts.links.cuts(),
      faults: this.#cluster.faults,
      search: this.#search.result,
      network: this.#network,
      happenings: happenings.newest(30),
      load: load.state(),
    }
  }

  flights(fromMs = this.nowMs, toMs = fromMs): readonly Flight[] {
    return this.#parts.flights.between(fromMs, toMs)
  }

  verdict(): Verdict {
    const { failure } = this.#cluster
    const verdict = this.#parts.judge.verdict()
    if (failure === undefined) return verdict
    return { ...verdict, state: 'stopped', why: String(failure.error) }
  }

  close(): void {
    this.#cluster.close()
  }

  #notesOf(host: NodeId, shards: readonly ShardView[]): readonly string[] {
    const faults = this.#ailments.of(host, this.nowMs)
    if (!this.#drained.has(host)) return faults
    return [
      ...faults,
      shards.some(({ members }) => members.includes(host)) ? 'draining' : 'drained',
    ]
  }

  #shard(shard: number): ShardView {
    const group = groupOf(shard)
    const all = this.#hosts.flatMap((host) => {
      const report = this.#cluster.reportOf(host, group)
      return report === undefined ? [] : [report]
    })
    const up = all.filter(({ status }) => this.#cluster.stateOf(status.id) === 'up')
    const newest = up.toSorted(
      (a, b) =>
        Number(b.status.role === 'leader') - Number(a.status.role === 'leader') ||
        b.status.epoch - a.status.epoch,
    )[0]?.status
    return {
      shard,
      leader: newest?.role === 'leader' ? newest.id : undefined,
      epoch: newest?.epoch ?? 0,
      members: newest?.membership.voters ?? [],
      arrived: this.#parts.happenings.moves.arrived(group, this.nowMs),
      replicas: up.map(viewOf),
      stopped: all
        .filter((report) => !up.includes(report))
        .filter(({ status }) => (newest ?? status).membership.voters.includes(status.id))
        .map(stoppedViewOf),
    }
  }

  /** Does something as an event of its own, with all its immediate consequences. */
  async #perform(command: Command): Promise<void> {
    await this.#cluster.perform(this.#actOf(command))
  }

  #actOf(command: Command): () => void {
    const { happenings } = this.#parts
    const cluster = this.#cluster
    switch (command.kind) {
      case 'kill': {
        const { host } = command
        if (cluster.stateOf(host) === 'down') throw conflict(`${host} does not run`)
        happenings.add('order', `${host} is killed`)
        this.#ailments.ended(host)
        return () => cluster.kill(host)
      }
      case 'restart': {
        const { host } = command
        if (!this.#member(host) || cluster.stateOf(host) !== 'down')
          throw conflict(`${host} is not down`)
        happenings.add('order', `${host} is started again`)
        return () => cluster.start(host)
      }
      case 'drain':
        return this.#drain(command.host)
      case 'fault':
        return this.#fault(command.host, command.name)
      case 'scan':
        return () => this.#background(this.#scan(command.prefix))
      case 'block':
      case 'cut':
      case 'heal':
        return this.#link(command.from, command.to, command.kind)
      case 'network':
        happenings.add('order', `the network is ${command.name}`)
        this.#network = command.name
        return () => cluster.setNetwork(command.name)
      case 'drop':
        return this.#drop(command.frame)
      case 'add':
        return this.#join()
      case 'put':
        return () => this.#background(this.#put(command.key, command.value, command.ttlMs))
      case 'get': {
        const { host, key, reads } = command
        this.#checkUp(host)
        return () => this.#background(this.#get(host, key, reads))
      }
    }
  }

  #fault(host: NodeId, name: FaultName): () => void {
    this.#checkUp(host)
    if (!this.#cluster.faults.includes(name)) throw conflict(`these hosts do not support ${name}`)
    if (this.#ailments.isRunning(host, name, this.nowMs))
      throw conflict(`${host} still has this fault; wait until it ends`)
    this.#ailments.add(host, name, this.nowMs)
    if (name === 'corrupt-disk') this.#ailments.ended(host)
    this.#parts.happenings.add('order', `${host}: ${FAULTS[name]}`)
    return () => this.#cluster.inject(host, name)
  }

  #drop(frame: number): () => void {
    const flight = this.flights().find(({ id }) => id === frame)
    if (flight?.arrivesMs === undefined) throw conflict(`message ${frame} is not in flight`)
    this.#parts.flights.lose(flight)
    this.#parts.happenings.add('order', `a message ${flight.from}→${flight.to} is dropped`)
    return () => this.#cluster.drop?.(flight)
  }

  #member(host: NodeId): boolean {
    return this.#hosts.includes(host)
  }

  #checkUp(host: NodeId): void {
    if (this.#cluster.stateOf(host) !== 'up') throw conflict(`${host} does not run`)
  }

  #link(from: NodeId, to: NodeId, change: 'block' | 'cut' | 'heal'): () => void {
    const { links, happenings } = this.#parts
    const name = change === 'block' ? `${from}→${to}` : [from, to].toSorted().join('–')
    const cut = change !== 'heal'
    if (!this.#member(from) || !this.#member(to))
      throw conflict(`${name} are not both in the store`)
    const changed = [links.set(from, to, cut), change !== 'block' && links.set(to, from, cut)]
    if (!changed.includes(true)) throw conflict(`${name} is ${cut ? 'cut already' : 'not cut'}`)
    happenings.add('order', `the link ${name} is ${cut ? 'cut' : 'healed'}`)
    return () => {
      this.#cluster.setCut(from, to, cut)
      if (change !== 'block') this.#cluster.setCut(to, from, cut)
    }
  }

  #drain(host: NodeId): () => void {
    if (!this.settings.managed) throw conflict('hosts drain only where the store moves its shards')
    if (!this.#member(host)) throw conflict(`${host} is not in the store`)
    this.#parts.happenings.add('placement', `${host} is being drained`)
    const drain = async (client: KvClient): Promise<void> => {
      await client.admin.drain(host, { timeoutMs: 5_000 })
      this.#drained.add(host)
    }
    return () => this.#background(this.#ask(drain))
  }

  async #scan(prefix: string): Promise<void> {
    this.#search = {}
    const search = this.#search
    search.result = await this.#ask((client) => searchKeys(client, prefix))
  }

  #join(): () => void {
    const host = HOST_NAMES[this.#hosts.length]
    if (!this.settings.managed) throw conflict('hosts join only where the store moves its shards')
    if (this.settings.hosts < 3)
      throw conflict('hosts join only a store that began with three or more')
    if (host === undefined) throw conflict(`there are at most ${HOST_NAMES.length} hosts`)
    this.#hosts.push(host)
    this.#parts.happenings.add('placement', `${host} joins, and will get some of the shards`)
    return () => {
      this.#cluster.start(host)
      this.#background(this.#ask((client) => client.admin.join(host, { timeoutMs: 5_000 })))
    }
  }

  async #put(key: string, value: string, ttlMs: number | undefined): Promise<void> {
    this.#writer ??= this.#connect()
    const { version } = await untilAnswered(await this.#writer, (client) =>
      client.put(key, value, { ttlMs, timeoutMs: 5_000 }),
    )
    this.#parts.happenings.add('key', `"${key}" is "${value}", version ${version}`)
  }

  async #get(host: NodeId, key: string, consistency: Reads): Promise<void> {
    const what = consistency === 'local' ? `its own copy of "${key}"` : `the newest "${key}"`
    const answer = await this.#cluster.read(host, key, consistency)
    this.#parts.happenings.add('key', `${host} reads ${what}: ${answer}`)
  }

  /** Asks the store something as a client of its own, until it answers. */
  async #ask<T>(what: (client: KvClient) => Promise<T>): Promise<T> {
    const own = await this.#connect()
    try {
      return await untilAnswered(own, what)
    } finally {
      await own.client.close()
    }
  }

  async #connect(): Promise<Own> {
    const platform = this.#cluster.client(`you ${++this.#asked}`)
    return { clock: platform.clock, client: await this.#parts.load.connect(platform) }
  }

  #background(work: Promise<unknown>): void {
    work.catch((error: unknown) => {
      if (isQuorateError(error)) this.#parts.happenings.add('order', `refused: ${error.message}`)
      else this.#cluster.fail(error)
    })
  }
}

function viewOf({
  status,
  timerMs,
  votedFor,
  votes,
  isPreVote,
  entries,
}: ReplicaReport): ReplicaView {
  const { id: host, role, epoch, lastIndex, commitIndex, appliedIndex } = status
  return {
    host,
    role,
    epoch,
    lastIndex,
    commitIndex,
    appliedIndex,
    timerMs,
    votedFor,
    votes,
    isPreVote,
    entries,
  }
}

function stoppedViewOf(report: ReplicaReport): ReplicaView {
  const { synced: entries, status } = report
  const lastIndex = entries.at(-1)?.index ?? status.firstIndex - 1
  return { ...viewOf(report), role: 'follower', entries, lastIndex, timerMs: undefined, votes: [] }
}

/** A client that does what the reader asks for. */
interface Own {
  readonly client: KvClient
  readonly clock: Clock
}

async function untilAnswered<T>(
  { client, clock }: Own,
  what: (client: KvClient) => Promise<T>,
): Promise<T> {
  for (;;) {
    try {
      return await what(client)
    } catch (error) {
      if (!isQuorateError(error) || !(error.retryable || isQuorateError(error, 'OUTCOME_UNKNOWN')))
        throw error
      await new Promise<void>((resolve) => void clock.setTimer(200, resolve))
    }
  }
}

function conflict(message: string): QuorateError {
  return new QuorateError('CONFLICT', message)
}

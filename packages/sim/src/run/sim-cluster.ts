// Hosts with any program, on a virtual clock, network and disk, controlled by a test: `simulate`
// decides everything about a run itself, here the test does.
import type {
  Clock,
  ClientDialer,
  ClientListener,
  GroupId,
  Limits,
  Logger,
  NodeId,
  Random,
  Transport,
} from '@quorate/core'
import { createRandom, isQuorateError, membershipOf, silentLogger } from '@quorate/core'
import type { Host, ReplicaOptions } from '@quorate/runtime'
import type { Promises } from '../model/history.ts'
import { defaultPromises } from '../model/history.ts'
import { InvariantViolation } from '../model/violation.ts'
import { ClientNetwork } from './client-network.ts'
import type { DiskFaults, DiskWatcher } from './disk.ts'
import { SimDisk } from './disk.ts'
import type { Distances } from './distances.ts'
import { drawLines } from './distances.ts'
import type { Fault, FaultKind } from './faults.ts'
import { GroupWatch } from './group-watch.ts'
import type { HostScope } from './host-clock.ts'
import { HostOscillator, hostClock } from './host-clock.ts'
import type { MachineFiles } from './machine-files.ts'
import type { StorageFactory } from './machine-storage.ts'
import { Nemesis } from './nemesis.ts'
import type { NetworkCounts, NetworkFaults } from './network.ts'
import { SimNetwork } from './network.ts'
import { calmDisk, calmNetwork } from './options.ts'
import type { RecordedFrame } from './recording.ts'
import { SimHost } from './sim-host.ts'
import { Timeline } from './timeline.ts'
import { createTurn } from './turn.ts'
import type { HostWatcher, WatchedState } from './watched-host.ts'
import { watchedHost } from './watched-host.ts'

/**
 * A write or group deletion that is becoming durable.
 *
 * The `onDurable` hook may stop any host.
 */
export interface DurableEvent {
  /** Host that owns the disk. */
  readonly host: NodeId
  /**
   * Stage of the change.
   *
   * - `reaching`: not durable yet, and lost if the host stops now.
   * - `reached`: durable, but not yet reported to the host.
   */
  readonly when: 'reaching' | 'reached'
  /** Whether the change writes entries and state, or deletes a group. */
  readonly what: 'write' | 'drop'
  /** Writes by group, or the deleted group. */
  readonly writes: readonly DurableWrite[]
}

/** One group's part of a durable write. */
export interface DurableWrite {
  /** Group ID. */
  readonly group: GroupId
  /** The kinds of the entries appended, in order. */
  readonly entries: readonly string[]
  /** Whether the write records a snapshot. */
  readonly snapshot: boolean
}

/**
 * Options of a cluster.
 *
 * There are no faults until the test causes them.
 */
export interface SimClusterOptions {
  /** Determines delays, elections and all other random choices: an integer from 0 to 2^32 − 1. */
  readonly seed: number
  /**
   * The hosts.
   *
   * They are down until they are started.
   */
  readonly hosts: readonly NodeId[]
  /** Runs at each start of a host; the host is up once it has resolved. */
  readonly program: (host: Host, start: HostStart, files: MachineFiles) => Promise<void>
  /** Groups that faults can target; `'leader'` means the first group's leader. */
  readonly groups?: readonly GroupId[] | undefined
  /**
   * Guarantees to check.
   *
   * @defaultValue All guarantees.
   */
  readonly promises?: Promises | undefined
  /**
   * Network faults.
   *
   * @defaultValue No loss or duplication, and short delays.
   */
  readonly network?: Partial<NetworkFaults> | undefined
  /**
   * Puts the hosts into regions, as in `simulate`; clients are close to all of them.
   *
   * @defaultValue All hosts are close.
   */
  readonly distances?: Distances | undefined
  /**
   * Disk latency.
   *
   * @defaultValue Fast writes without stalls.
   */
  readonly disk?: Partial<DiskFaults> | undefined
  /**
   * Whether all wall clocks are correct until a fault changes them.
   *
   * @defaultValue `false`
   */
  readonly rightDates?: boolean | undefined
  /**
   * Whether hosts learn that a crashed peer, or a `refuse` fault, refuses connections. This enables
   * fast failover.
   *
   * @defaultValue `false`
   */
  readonly reportsGonePeers?: boolean | undefined
  /** Limits that replace the defaults of hosts. */
  readonly limits?: Partial<Limits> | undefined
  /**
   * Creates a storage on simulated files at each host start, with the same requirements as in
   * `simulate`.
   *
   * @defaultValue The simulator's built-in log.
   */
  readonly storage?: StorageFactory | undefined
  /**
   * Wraps the transport of each start of a host, which connects it to all hosts.
   *
   * @defaultValue No wrapper.
   */
  readonly wrapTransport?: ((transport: Transport) => Transport) | undefined
  /**
   * The option `bootstrap` of a host, asked at each of its starts.
   *
   * @defaultValue `() => true`
   */
  readonly mayBootstrap?: ((host: NodeId) => boolean) | undefined
  /** Called when data becomes durable; with a `storage`, only for removals. */
  readonly onDurable?: ((event: DurableEvent) => void) | undefined
  /**
   * Returns a host's logger.
   *
   * @defaultValue No logging.
   */
  readonly loggerOf?: ((host: NodeId) => Logger) | undefined
  /**
   * Called when a frame is sent between hosts.
   *
   * `arrivedMs` is the scheduled arrival time. The frame is lost if the link is cut or the
   * destination is down at that time.
   */
  readonly onFrame?: ((frame: RecordedFrame) => void) | undefined
}

/** Additional resources passed to a simulated host's program. */
export interface HostStart {
  /** Accepts clients; its address is the host's name. */
  readonly listener: ClientListener
}

/** A simulated client. */
export interface SimClient {
  /** Client name on the network. */
  readonly name: string
  /** An accurate simulated clock. */
  readonly clock: Clock
  /** The client's random number generator, forked from that of the run. */
  readonly random: Random
  /** Connects to hosts: an address is a host's name. */
  readonly dialer: ClientDialer
  /** Crashes the client and breaks its connections. */
  vanish(): void
}

/** A simulated cluster. */
export interface SimCluster {
  /** Milliseconds since the start. */
  readonly nowMs: number
  /** Number of simulated events. */
  readonly events: number
  /** The hash of everything that happened. */
  readonly traceHash: string
  /** Invariant violation or other error that ended the run, if any. */
  readonly failure: { readonly error: unknown } | undefined
  /** Faults of {@link SimCluster.plan} that took effect, by kind. */
  readonly faults: Readonly<Partial<Record<FaultKind, number>>>
  /** Frame counts of the network between hosts. */
  readonly network: Readonly<NetworkCounts>
  /** Advances time until `untilMs`, until `done` returns `true`, or until the run fails. */
  run(untilMs: number, done?: () => boolean): Promise<void>
  /** Schedules a callback after a simulated delay. */
  after(delayMs: number, run: () => void): void
  /** Fails the run with an error. */
  fail(error: unknown): void
  /** Folds a number into the trace hash. */
  trace(value: number): void
  /** Starts a host that is down. */
  start(id: NodeId): void
  /**
   * Kills a host's process.
   *
   * @param power Whether to simulate power loss, which also affects unsynced data.
   */
  crash(id: NodeId, power?: boolean): void
  /**
   * Ends a host's process and gives it an empty disk.
   *
   * It stays down.
   */
  wipe(id: NodeId): void
  /** Hangs a host's disk: writes that begin in the next `forMs` milliseconds complete only after that time. */
  hangDisk(id: NodeId, forMs: number): void
  /** Stops a host permanently. */
  destroy(id: NodeId): void
  /** Returns whether a host has a process, ready or not. */
  isOn(id: NodeId): boolean
  /** Returns a host, or `undefined` if it is not up. */
  host(id: NodeId): Host | undefined
  /**
   * Runs a callback in a host's process once the process is not paused.
   *
   * The callback is dropped if the process ends first.
   */
  enter(id: NodeId, run: () => void): void
  /** Returns the groups that a host's disk holds, in order. */
  stored(id: NodeId): readonly GroupId[]
  /** Returns the leader of a group with the largest epoch. */
  leaderOf(group: GroupId): NodeId | undefined
  /** Returns how many entries of a group have been applied by any replica. */
  committed(group: GroupId): number
  /** Cuts or heals the link between two hosts, in one direction. */
  setCut(from: NodeId, to: NodeId, cut: boolean): void
  /**
   * Drops a frame that `onFrame` has reported.
   *
   * Has no effect once the frame has arrived.
   */
  dropFrame(frame: RecordedFrame): void
  /**
   * Replaces the network faults of hosts and clients; omitted fields return to fault-free values.
   */
  setNetwork(faults: Partial<NetworkFaults>): void
  /** Schedules faults; their times count from now. */
  plan(faults: readonly Fault[]): void
  /** Ends every fault, heals every link, and starts every host that is down and not destroyed. */
  mend(): void
  /** Creates a simulated client. */
  client(name: string): SimClient
  /** Cuts or heals the link between a client and a host. */
  setClientCut(client: string, host: NodeId, cut: boolean): void
  /** Breaks all connections of clients to a host, which may dial again. */
  resetClients(host: NodeId): void
  /**
   * Compares the state machines of replicas that have applied the same entries, byte for byte.
   *
   * Durable state machines are left out: reading their files takes simulated time.
   *
   * @throws `InvariantViolation` with `state-machine-safety` if the states differ.
   */
  compareStates(): Promise<void>
  /** Stops the simulation. */
  close(): void
}

/**
 * Creates a simulated cluster that runs your program on each host.
 *
 * Hosts stay down until they are started.
 *
 * @example
 * ```ts
 * import { raft } from '@quorate/raft'
 * import { registerMap, simCluster } from '@quorate/sim'
 *
 * const hosts = ['a', 'b', 'c']
 * const cluster = await simCluster({
 *   seed: 1,
 *   hosts,
 *   async program(host) {
 *     await host.createReplica({
 *       group: 'registers',
 *       consensus: raft(),
 *       stateMachine: registerMap(),
 *       members: { voters: hosts },
 *     })
 *   },
 * })
 * for (const id of hosts) cluster.start(id)
 * await cluster.run(10_000)
 * console.log(cluster.leaderOf('registers'), cluster.failure)
 * cluster.close()
 * ```
 */
export async function simCluster(options: SimClusterOptions): Promise<SimCluster> {
  return new Cluster(options, new Timeline(await createTurn(), options.hosts.length))
}

/** The state of one host across its restarts. */
interface Known extends HostWatcher {
  readonly host: SimHost
  readonly dropped: Set<GroupId>
}

class Cluster implements SimCluster {
  readonly #options: SimClusterOptions
  readonly #timeline: Timeline
  readonly #network: SimNetwork
  readonly #drops = new WeakMap<RecordedFrame, (() => void) | undefined>()
  readonly #clients: ClientNetwork
  readonly #nemesis: Nemesis
  readonly #root: Random
  readonly #known = new Map<NodeId, Known>()
  readonly #watches = new Map<GroupId, GroupWatch>()
  readonly #hostsOf = new Map<GroupId, Set<NodeId>>()
  readonly #calm: { readonly network: NetworkFaults; readonly disk: DiskFaults }

  constructor(options: SimClusterOptions, timeline: Timeline) {
    this.#options = options
    this.#timeline = timeline
    this.#root = createRandom(options.seed)
    this.#calm = {
      network: { ...calmNetwork, reorder: options.network?.reorder ?? false },
      disk: calmDisk,
    }
    const faults = { ...calmNetwork, ...options.network }
    const random = this.#root.fork('network')
    this.#network = new SimNetwork(timeline, random, options.hosts, faults)
    this.#network.reportsGonePeers = options.reportsGonePeers ?? false
    const { onFrame, distances } = options
    if (distances !== undefined) {
      this.#network.setLines(drawLines(this.#root.fork('lines'), options.hosts, distances))
    }
    if (onFrame !== undefined) {
      this.#network.watcher = {
        sent: (from, to, { length }, arrivedMs, drop) => {
          const frame = { sentMs: timeline.nowMs, arrivedMs, from, to, bytes: length }
          this.#drops.set(frame, drop)
          onFrame(frame)
        },
      }
    }
    this.#clients = new ClientNetwork(timeline, this.#root.fork('clients'), {
      delayMinMs: faults.delayMinMs,
      delayMeanMs: faults.delayMeanMs,
    })
    for (const id of options.hosts) this.#known.set(id, this.#makeHost(id))
    this.#nemesis = new Nemesis({
      timeline,
      hosts: [...this.#known.values()].map(({ host }) => host),
      network: this.#network,
      disk: calmDisk,
      groups: options.groups ?? [],
      leaderOf: (group) => this.#leaderHost(group),
      crash: (host, power) => this.crash(host.id, power),
      wipe: ({ id }) => this.wipe(id),
      happened: () => {},
    })
  }

  get nowMs(): number {
    return this.#timeline.nowMs
  }

  get events(): number {
    return this.#timeline.events
  }

  get traceHash(): string {
    return this.#timeline.traceHash
  }

  get failure(): { readonly error: unknown } | undefined {
    return this.#timeline.failure
  }

  get faults(): Readonly<Partial<Record<FaultKind, number>>> {
    return this.#nemesis.counts
  }

  get network(): Readonly<NetworkCounts> {
    return this.#network.counts
  }

  run(untilMs: number, done?: () => boolean): Promise<void> {
    return this.#timeline.run(untilMs, done)
  }

  after(delayMs: number, run: () => void): void {
    this.#timeline.after(delayMs, run)
  }

  fail(error: unknown): void {
    this.#timeline.fail(error)
  }

  trace(value: number): void {
    this.#timeline.trace(6, value)
  }

  start(id: NodeId): void {
    this.#host(id).start()
  }

  crash(id: NodeId, power = false): void {
    const host = this.#host(id)
    const { scope } = host
    if (scope === undefined) return
    host.crash(power)
    this.#clients.drop(scope)
    for (const watch of this.#watches.values()) watch.down(id)
    this.#known.get(id)?.machines.clear()
    this.#timeline.trace(4, this.#options.hosts.indexOf(id))
  }

  wipe(id: NodeId): void {
    this.crash(id, true)
    const { disk } = this.#host(id)
    for (const [group, { image }] of disk.groups) this.#watches.get(group)?.wiped(id, image)
    disk.wipe()
    // A group that never ran on another host ends with this disk, and may be created again.
    for (const [group, hosts] of this.#hostsOf) {
      if (hosts.size === 1 && hosts.has(id)) this.#watches.delete(group)
    }
  }

  hangDisk(id: NodeId, forMs: number): void {
    if (!Number.isFinite(forMs) || forMs < 0)
      throw new TypeError(`forMs must be a finite number of at least 0, got ${forMs}`)
    const untilMs = this.nowMs + forMs
    this.#host(id).disk.hangMs = () => Math.max(0, untilMs - this.nowMs)
  }

  destroy(id: NodeId): void {
    this.#host(id).destroyed = true
    this.crash(id, true)
  }

  isOn(id: NodeId): boolean {
    return this.#host(id).on
  }

  host(id: NodeId): Host | undefined {
    return this.#host(id).host
  }

  enter(id: NodeId, run: () => void): void {
    this.#host(id).enter(run)
  }

  stored(id: NodeId): readonly GroupId[] {
    return [...this.#host(id).disk.groups]
      .filter(([, { image }]) => image.hardState !== undefined || image.lastIndex > 0)
      .map(([group]) => group)
      .sort()
  }

  leaderOf(group: GroupId): NodeId | undefined {
    return this.#leaderHost(group)?.id
  }

  committed(group: GroupId): number {
    return this.#watches.get(group)?.history.length ?? 0
  }

  setCut(from: NodeId, to: NodeId, cut: boolean): void {
    for (const id of [from, to]) this.#host(id)
    this.#network.setCut(from, to, cut)
  }

  dropFrame(frame: RecordedFrame): void {
    this.#drops.get(frame)?.()
  }

  setNetwork(faults: Partial<NetworkFaults>): void {
    const all = { ...this.#calm.network, ...faults }
    this.#network.setFaults(all)
    this.#clients.delays = all
  }

  plan(faults: readonly Fault[]): void {
    this.#nemesis.start(faults)
  }

  mend(): void {
    this.#network.setFaults(this.#calm.network)
    this.#clients.mend()
    this.#clients.delays = calmNetwork
    this.#nemesis.stop()
  }

  client(name: string): SimClient {
    const scope = new ClientScope()
    const oscillator = new HostOscillator(this.#timeline, 0, 0)
    return {
      name,
      clock: hostClock(this.#timeline, oscillator, scope),
      random: this.#root.fork(`client/${name}`),
      dialer: this.#clients.dialer(name, scope),
      vanish: () => {
        scope.over = true
        this.#clients.drop(scope)
      },
    }
  }

  setClientCut(client: string, host: NodeId, cut: boolean): void {
    this.#clients.setCut(client, host, cut)
  }

  resetClients(host: NodeId): void {
    this.#clients.reset((link) => link.host === host)
  }

  async compareStates(): Promise<void> {
    for (const group of this.#watches.keys()) {
      const first = new Map<number, { readonly id: NodeId; readonly text: string }>()
      for (const [id, { machines }] of this.#known) {
        const machine = machines.get(group)
        if (machine?.index === undefined || machine.snapshots === 'on-demand') continue
        const { index } = machine
        let text = ''
        for await (const chunk of machine.snapshot()) text += chunk.join()
        const other = first.get(index)
        if (other === undefined) first.set(index, { id, text })
        else if (other.text !== text) {
          const what = `${other.id} and ${id} differ at ${index} of ${group}`
          throw new InvariantViolation('state-machine-safety', what)
        }
      }
    }
  }

  close(): void {
    for (const { host } of this.#known.values()) host.leave()
  }

  #host(id: NodeId): SimHost {
    const known = this.#known.get(id)
    if (known === undefined) throw new TypeError(`there is no host ${id}`)
    return known.host
  }

  #makeHost(id: NodeId): Known {
    const root = this.#root
    const disk = { ...calmDisk, ...this.#options.disk }
    const clock = root.fork(`clock/${id}`)
    const skew = clock.below(600_000) - 300_000
    const localMs = clock.below(1_000_000)
    const wallOffsetMs = this.#options.rightDates === true ? -localMs : skew
    const oscillator = new HostOscillator(this.#timeline, localMs, wallOffsetMs)
    const dropped = new Set<GroupId>()
    const simDisk = new SimDisk(id, root.fork(`disk/${id}`), disk, this.#diskWatcher(dropped))
    const host: SimHost = new SimHost(id, simDisk, oscillator, {
      timeline: this.#timeline,
      network: this.#network,
      limits: this.#options.limits,
      membersOf: () => undefined,
      storage: this.#options.storage,
      wrapTransport: this.#options.wrapTransport,
      mayBootstrap: this.#options.mayBootstrap,
      groups: [],
      snapshots: { everyEntries: 0, keepEntries: 0 },
      program: (running, files) => this.#program(known, running, files),
      randomOf: (start) => root.fork(`host/${id}/${start}`),
      consensusOf: noGroups,
      machineOf: noGroups,
      tracer: { enabled: false, event: () => {}, mark: () => {} },
      logger: this.#options.loggerOf?.(id) ?? silentLogger,
      onUp: () => {},
      onFailed: (error) => this.#onFailed(host, error),
      onStartFailed: (error) => this.#onFailed(host, error),
    })
    const known: Known = {
      host,
      dropped,
      machines: new Map<GroupId, WatchedState>(),
      holds: (group) => this.stored(id).includes(group),
      watchOf: (group, options) => {
        this.#hostsOf.set(group, new Set(this.#hostsOf.get(group)).add(id))
        return this.#watchOf(group, options)
      },
      dropReplica: (group) => this.#watches.get(group)?.down(id),
      fail: (error) => this.#timeline.fail(error),
    }
    return known
  }

  async #program(known: Known, running: Host, files: MachineFiles): Promise<void> {
    const { id, scope } = known.host
    if (scope === undefined) return
    const listener = this.#clients.listener(id, scope)
    await this.#options.program(watchedHost(running, known), { listener }, files)
  }

  #diskWatcher(dropped: Set<GroupId>): DiskWatcher {
    const { onDurable } = this.#options
    const watcher: DiskWatcher = {
      persisting: (id, group, image, batch) =>
        this.#watches.get(group)?.persisting(id, image, batch),
      persisted: (id, group, image, batch) => this.#watches.get(group)?.persisted(id, image, batch),
      dropping: (id, group, done) => {
        // One that held no entry was still waiting for its group, and may begin it after all.
        const { image } = this.#host(id).disk.groups.get(group) ?? {}
        if (!done && image !== undefined && image.lastIndex > 0) dropped.add(group)
        const writes = [{ group, entries: [], snapshot: false }]
        onDurable?.({ host: id, when: done ? 'reached' : 'reaching', what: 'drop', writes })
      },
    }
    if (onDurable === undefined) return watcher
    const told =
      (when: DurableEvent['when']): NonNullable<DiskWatcher['reached']> =>
      (host, batches) => {
        const writes = batches.map(({ group, batch: { append, snapshot } }) => ({
          group,
          entries: append.map(({ kind }) => kind),
          snapshot: snapshot !== undefined,
        }))
        onDurable({ host, when, what: 'write', writes })
      }
    return { ...watcher, reaching: told('reaching'), reached: told('reached') }
  }

  #watchOf(group: GroupId, { members }: ReplicaOptions): GroupWatch {
    let watch = this.#watches.get(group)
    if (watch === undefined) {
      watch = new GroupWatch({
        group,
        promises: { ...defaultPromises, ...this.#options.promises } as typeof defaultPromises,
        disks: new Map([...this.#known].map(([id, { host }]) => [id, host.disk])),
        writtenOf: (id) => this.#host(id).written(group),
        fail: (error) => this.#timeline.fail(error),
        changed: () => {},
      })
      this.#watches.set(group, watch)
    }
    // A replica that joins a group can be started before its founders.
    if (members !== undefined) watch.history.found(membershipOf(members))
    return watch
  }

  #leaderHost(group: GroupId): SimHost | undefined {
    let best: { readonly host: SimHost; readonly epoch: number } | undefined
    const cores = this.#watches.get(group)?.cores() ?? new Map()
    for (const [id, core] of cores) {
      const status = core.status()
      if (status.role !== 'leader') continue
      if (best === undefined || status.epoch > best.epoch) {
        best = { host: this.#host(id), epoch: status.epoch }
      }
    }
    return best?.host
  }

  /** A host whose disk has failed is restarted by its operator; any other failure is a bug. */
  #onFailed(host: SimHost, error: unknown): void {
    const codes = ['STORAGE_FAILED', 'NO_SPACE'] as const
    if (!codes.some((code) => isQuorateError(error, code))) return this.#timeline.fail(error)
    const { scope } = host
    this.#timeline.after(100, () => {
      // Whoever has ended the process meanwhile decides on its restart.
      if (scope?.over === true) return
      this.crash(host.id)
      this.#timeline.after(400, () => host.start())
    })
  }
}

class ClientScope implements HostScope {
  over = false

  enter(run: () => void): void {
    if (!this.over) run()
  }
}

function noGroups(): never {
  throw new TypeError('the host itself has no groups here')
}

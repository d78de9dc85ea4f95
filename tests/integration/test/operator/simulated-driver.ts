// Runs the operator test in the simulator, which also checks the safety of every group after each event.
// Hosts are composed from parts as `quorate serve` composes them, and know only the peers in their address tables.
import { setImmediate } from 'node:timers/promises'
import type { Clock, Logger, NodeId } from '@quorate/core'
import { QuorateError, isQuorateError, silentLogger } from '@quorate/core'
import type { KvClient } from '@quorate/kv'
import { connect, createKv, serveKv } from '@quorate/kv'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { hashRing } from '@quorate/ring'
import type { Host } from '@quorate/runtime'
import type { HostStart, MachineFiles, SimClient, SimCluster } from '@quorate/sim'
import { simCluster } from '@quorate/sim'
import { joinPlacement } from '../../../../packages/quorate/src/membership/join.ts'
import { SilentLosses } from '../support/silent-losses.ts'
import { AddressTables } from './address-tables.ts'
import { dialingNetwork } from './dialing-network.ts'
import type { Deviation, Driver, HostState, Settings, Setup, WithCluster } from './driver.ts'
import { PendingCalls, settingsOf, withClient } from './driver.ts'
import { isRefusal } from './exits.ts'
import type { DiskFault } from './schedule.ts'
import { ALL_HOSTS } from './schedule.ts'
import type { CallService, Services } from './services.ts'
import { invoke } from './services.ts'
import { openServices } from './simulated-services.ts'

const RUN_MS_MAX = 3_600_000
/** A sync of a slow disk takes 300 ms on average. */
const SLOW_FACTOR = 600
const RESTART_MS = 1_000

export const inSimulator: WithCluster = async (setup, work) => {
  const [losses, dialing] = [new SilentLosses(), dialingNetwork()]
  const cluster: SimCluster = await simCluster({
    seed: setup.seed,
    hosts: ALL_HOSTS,
    rightDates: true,
    promises:
      setup.algorithm === 'paxos' ? { leaderPerEpoch: false, epochsAgree: false } : undefined,
    wrapTransport: (transport) => dialing(losses.wrap(transport)),
    program: (...parts) => driver.boot(...parts),
    loggerOf: (host) =>
      loggerOf((line) => lines.push(`${Math.round(cluster.nowMs)} ms ${host}: ${line}`)),
  })
  const lines: string[] = []
  const driver = new SimulatedDriver(cluster, setup, lines, losses)
  let hasEnded = false
  const violation = new AbortController()
  const result = work(driver, violation.signal).finally(() => (hasEnded = true))
  const simulation = cluster
    .run(RUN_MS_MAX, () => hasEnded)
    .then(async () => {
      if (hasEnded && cluster.failure === undefined) return
      const error =
        (cluster.failure?.error as Error | undefined) ?? new Error('the simulation did not end')
      violation.abort(error)
      // A running schedule fails first, with its steps.
      await setImmediate()
      throw error
    })
  try {
    const [value] = await Promise.all([result, simulation])
    await cluster.compareStates()
    return value
  } finally {
    cluster.close()
  }
}

class SimulatedDriver implements Driver {
  readonly clock: Clock
  disablesBootstrap = false
  readonly #cluster: SimCluster
  readonly #client: SimClient
  readonly #setup: Setup
  readonly #lines: string[]
  readonly #settings = new Map<NodeId, Settings>()
  readonly #states = new Map<NodeId, HostState>()
  readonly #tables = new AddressTables()
  readonly #served = new Map<
    NodeId,
    { readonly services: Services; readonly calls: PendingCalls }
  >()
  /** The hosts whose disk has ever hung. */
  readonly #hung = new Set<NodeId>()
  readonly #losses: SilentLosses
  #clients = 0

  constructor(cluster: SimCluster, setup: Setup, lines: string[], losses: SilentLosses) {
    this.#losses = losses
    this.#cluster = cluster
    this.#setup = setup
    this.#lines = lines
    this.#client = cluster.client('operator')
    this.clock = this.#client.clock
  }

  start(host: NodeId, deviation?: Deviation): void {
    this.#settings.set(host, settingsOf(this.#setup, this, host, deviation))
    this.#states.set(host, 'starting')
    this.#cluster.start(host)
  }

  /** The program of a host. */
  async boot(host: Host, { listener }: HostStart, files: MachineFiles): Promise<void> {
    const settings = this.#settings.get(host.id) as Settings
    const { consensus, peers, shards, replicas, bootstrap, joins } = settings
    const replication = {
      // Heartbeats are most of the cost of a run.
      consensus: { raft, paxos }[consensus]({ heartbeatIntervalMs: 250 }),
      snapshots: this.#setup.seed % 2 === 0 ? { everyEntries: 40, keepEntries: 5 } : undefined,
    }
    const exit = (error: unknown): void => this.#exit(host.id, error)
    host.on('replicaFailed', ({ error }) => {
      if (isQuorateError(error, 'STORAGE_FAILED')) host.clock.setTimer(0, () => exit(error))
    })
    try {
      const table = await this.#tables.load(host, settings)
      if (table === undefined) return this.#stop(host.id, 'unavailable')
      const kv = await createKv({
        host,
        ...replication,
        partitioner: hashRing({ members: [...peers], shards, replicas }),
        managed: { intervalMs: 400 },
        bootstrap: bootstrap && !table.exists,
        bootstrapFlag: { name: '--no-bootstrap', isSet: !bootstrap || joins },
      })
      kv.identity.refused.then(exit, exit)
      this.#tables.serve(host, kv, table.file)
      if (this.#setup.hasServices) {
        const services = await openServices(kv, files, replication)
        this.#served.set(host.id, { services, calls: new PendingCalls() })
      }
      await serveKv({ kv, listener, advertise: host.id })
      this.#states.set(host.id, 'running')
      // As in `quorate serve`, only a host that was told to join adds itself to the shard map.
      if (joins && kv.identity.status().state !== 'member')
        joinPlacement(kv, host, Infinity).catch((error: unknown) => {
          if (kv.lifecycle === 'open') exit(error)
        })
    } catch (error) {
      exit(error)
    }
  }

  #exit(host: NodeId, error: unknown): void {
    // A start on a disk that still hangs can also time out.
    const isStartLate = this.state(host) === 'starting' && isQuorateError(error, 'TIMEOUT')
    const hasDiskFailed =
      this.#hung.has(host) && (isStartLate || isQuorateError(error, 'STORAGE_FAILED'))
    if (!hasDiskFailed && !isRefusal(error)) return this.#cluster.fail(error)
    this.#lines.push(`${Math.round(this.#cluster.nowMs)} ms ${host} exits: ${String(error)}`)
    if (!hasDiskFailed) return this.#stop(host, 'refused')
    this.#stop(host, 'starting')
    this.#cluster.after(RESTART_MS, () => {
      if (this.state(host) === 'starting') this.#cluster.start(host)
    })
  }

  #stop(host: NodeId, state: HostState): void {
    this.#cluster.crash(host, state === 'stopped')
    this.#tables.stopped(host)
    this.#served.get(host)?.calls.hostStopped()
    this.#served.delete(host)
    this.#states.set(host, state)
  }

  state(host: NodeId): HostState {
    return this.#states.get(host) ?? 'stopped'
  }

  async kill(host: NodeId): Promise<void> {
    this.#stop(host, 'stopped')
  }

  vanish(host: NodeId): Promise<void> {
    this.#losses.vanish(host)
    return this.kill(host)
  }

  async wipe(host: NodeId): Promise<void> {
    this.#cluster.wipe(host)
    this.#tables.wipe(host)
  }

  disturbDisk({ type, host, forMs }: DiskFault): void {
    if (type === 'slow-disk')
      return this.#cluster.plan([{ kind: type, atMs: 0, host, forMs, factor: SLOW_FACTOR }])
    this.#hung.add(host)
    this.#cluster.hangDisk(host, forMs)
  }

  async leave(host: NodeId, through: readonly NodeId[]): Promise<boolean> {
    try {
      await withClient(this, through, ({ admin }) => admin.leave(host))
      await this.#tables.forget(host, through)
      return true
    } catch (error) {
      if (isQuorateError(error, 'CONFLICT')) return false
      throw error
    }
  }

  connect(addresses: readonly NodeId[]): Promise<KvClient> {
    const { clock, dialer, random } = this.#client
    return connect({
      addresses,
      clock,
      dialer,
      random: random.fork(String(this.#clients++)),
      timeoutMs: 2_000,
    })
  }

  readonly call = (async (host, name, ...args) => {
    const served = this.#served.get(host)
    if (served === undefined) throw new QuorateError('UNAVAILABLE', `host ${host} does not run`)
    return served.calls.track(this.clock, invoke(served.services, name, args))
  }) as CallService

  backUp(through: readonly NodeId[]): Promise<Uint8Array> {
    return withClient(this, through, async (client) => {
      const chunks: Uint8Array[] = []
      // Compression would run outside simulated time.
      for await (const chunk of client.backup({ compress: false })) chunks.push(chunk)
      return new Uint8Array(Buffer.concat(chunks))
    })
  }

  async restore(through: readonly NodeId[], backup: Uint8Array): Promise<void> {
    await withClient(this, through, (client) =>
      client.restore(async function* () {
        yield backup
      }),
    )
  }

  logs(): string {
    return this.#lines.slice(-15).join('\n')
  }
}

function loggerOf(write: (line: string) => void): Logger {
  const log = (fields: object, message: string): void =>
    write(`${message} ${JSON.stringify(fields)}`)
  return { ...silentLogger, warn: log, error: log }
}

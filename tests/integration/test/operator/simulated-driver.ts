// Runs the operator test in the simulator, which also checks the safety of every group after each event.
// Hosts are composed from parts, so the address table and the join endpoint are covered only on processes.
import type { Clock, Logger, NodeId } from '@quorate/core'
import { isQuorateError, silentLogger } from '@quorate/core'
import type { HostedKv, KvClient } from '@quorate/kv'
import { connect, createKv, serveKv } from '@quorate/kv'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { hashRing } from '@quorate/ring'
import type { Host } from '@quorate/runtime'
import type { HostStart, SimClient, SimCluster } from '@quorate/sim'
import { simCluster } from '@quorate/sim'
import type { Algorithm, Deviation, Driver, HostState, Settings } from './driver.ts'
import { settingsOf, withClient } from './driver.ts'
import { runSchedule } from './operator.ts'
import type { Schedule } from './schedule.ts'
import { HOSTS } from './schedule.ts'

const REFUSALS = ['INVALID_OPTIONS', 'CLUSTER_MISMATCH', 'STORAGE_ALGORITHM_MISMATCH'] as const
const RUN_MS_MAX = 3_600_000

export async function runInSimulator(algorithm: Algorithm, schedule: Schedule): Promise<void> {
  const cluster: SimCluster = await simCluster({
    seed: schedule.seed,
    hosts: HOSTS,
    rightDates: true,
    promises: algorithm === 'paxos' ? { leaderPerEpoch: false, epochsAgree: false } : undefined,
    program: (host, start) => driver.boot(host, start),
    loggerOf: (host) =>
      loggerOf((line) => lines.push(`${Math.round(cluster.nowMs)} ms ${host}: ${line}`)),
  })
  const lines: string[] = []
  const driver = new SimulatedDriver(cluster, algorithm, schedule, lines)
  let hasEnded = false
  const violation = new AbortController()
  const result = runSchedule(driver, schedule, violation.signal).finally(() => (hasEnded = true))
  const simulation = cluster
    .run(RUN_MS_MAX, () => hasEnded)
    .then(() => violation.abort(cluster.failure?.error))
  try {
    await Promise.all([result, simulation])
    if (cluster.failure !== undefined) throw cluster.failure.error
    await cluster.compareStates()
  } finally {
    cluster.close()
  }
}

class SimulatedDriver implements Driver {
  readonly clock: Clock
  readonly #cluster: SimCluster
  readonly #client: SimClient
  readonly #algorithm: Algorithm
  readonly #schedule: Schedule
  readonly #lines: string[]
  readonly #settings = new Map<NodeId, Settings>()
  readonly #states = new Map<NodeId, HostState>()
  #clients = 0

  constructor(cluster: SimCluster, algorithm: Algorithm, schedule: Schedule, lines: string[]) {
    this.#cluster = cluster
    this.#algorithm = algorithm
    this.#schedule = schedule
    this.#lines = lines
    this.#client = cluster.client('operator')
    this.clock = this.#client.clock
  }

  start(host: NodeId, deviation?: Deviation): void {
    this.#settings.set(host, settingsOf(this.#algorithm, this.#schedule, host, deviation))
    this.#states.set(host, 'starting')
    this.#cluster.start(host)
  }

  /** The program of a host. */
  async boot(host: Host, { listener }: HostStart): Promise<void> {
    const { consensus, peers, shards, replicas, joins } = this.#settings.get(host.id) as Settings
    const exit = (error: unknown): void => this.#exit(host.id, error)
    try {
      const kv = await createKv({
        host,
        // Heartbeats are most of the cost of a run.
        consensus: { raft, paxos }[consensus]({ heartbeatIntervalMs: 250 }),
        partitioner: hashRing({ members: [...peers], shards, replicas }),
        managed: { intervalMs: 400 },
        snapshots: this.#schedule.seed % 2 === 0 ? { everyEntries: 40, keepEntries: 5 } : undefined,
        bootstrap: !joins,
      })
      kv.identity.refused.then(exit, exit)
      await serveKv({ kv, listener, advertise: host.id })
      this.#states.set(host.id, 'running')
      joinPlacement(kv, host).catch(exit)
    } catch (error) {
      exit(error)
    }
  }

  #exit(host: NodeId, error: unknown): void {
    if (!REFUSALS.some((code) => isQuorateError(error, code))) return this.#cluster.fail(error)
    this.#lines.push(`${Math.round(this.#cluster.nowMs)} ms ${host} exits: ${String(error)}`)
    this.#cluster.crash(host)
    this.#states.set(host, 'refused')
  }

  state(host: NodeId): HostState {
    return this.#states.get(host) ?? 'stopped'
  }

  async kill(host: NodeId): Promise<void> {
    this.#cluster.crash(host, true)
    this.#states.delete(host)
  }

  async wipe(host: NodeId): Promise<void> {
    this.#cluster.wipe(host)
  }

  async leave(host: NodeId, through: readonly NodeId[]): Promise<boolean> {
    try {
      await withClient(this, through, ({ admin }) => admin.leave(host))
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

  logs(): string {
    return this.#lines.slice(-15).join('\n')
  }
}

/** Adds a host with a new disk to the placement, as `quorate serve` does. */
async function joinPlacement({ admin, identity }: HostedKv, { id, clock }: Host): Promise<void> {
  if ((await identity.decided) === 'resume') return
  for (;;) {
    try {
      if (!(id in (await admin.placement()).hosts)) await admin.join(id)
      return
    } catch (error) {
      if (!isQuorateError(error)) throw error
      await new Promise<void>((resolve) => void clock.setTimer(250, resolve))
    }
  }
}

function loggerOf(write: (line: string) => void): Logger {
  const log = (fields: object, message: string): void =>
    write(`${message} ${JSON.stringify(fields)}`)
  return { ...silentLogger, warn: log, error: log }
}

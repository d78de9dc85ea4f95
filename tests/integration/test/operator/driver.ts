// What the operator test needs of a cluster and of a workload.
import type { Clock, NodeId } from '@quorate/core'
import { QuorateError } from '@quorate/core'
import type { KvClient } from '@quorate/kv'
import type { DiskFault, Mistake, Schedule } from './schedule.ts'
import { HOSTS, REPLICAS, SHARDS } from './schedule.ts'
import type { CallService } from './services.ts'

const CALL_TIMEOUT_MS = 15_000

export type Algorithm = 'raft' | 'paxos'

/** The algorithms to run: both, or the one that `OPERATOR_ALGORITHM` names. */
export function algorithms(): Algorithm[] {
  const name = process.env['OPERATOR_ALGORITHM']
  if (name === undefined) return ['raft', 'paxos']
  if (name === 'raft' || name === 'paxos') return [name]
  throw new TypeError(`OPERATOR_ALGORITHM must be raft or paxos, got ${name}`)
}

/** A deviation from a host's usual command: a mistake, or `--join` to add a removed initial member again. */
export type Deviation = Mistake | 'join'

/** `refused`: the host has stopped with a configuration error. `unavailable`: it has found no host to join. */
export type HostState = 'stopped' | 'starting' | 'running' | 'refused' | 'unavailable'

/** What a cluster is created with. */
export interface Setup extends Pick<Schedule, 'seed' | 'initial'> {
  readonly algorithm: Algorithm
  /** Whether hosts run topics, blobs and the example store beside the keys. */
  readonly hasServices: boolean
}

/** Runs `work` on a new cluster of stopped hosts. `signal` reports a violation that the driver itself has found. */
export type WithCluster = <T>(
  setup: Setup,
  work: (driver: Driver, signal?: AbortSignal) => Promise<T>,
) => Promise<T>

/** A cluster of simulated hosts or of processes. */
export interface Driver {
  readonly clock: Clock
  /** Whether the usual command of the initial members has `--no-bootstrap`. */
  disablesBootstrap: boolean
  /** Starts a host with its usual command, and does not wait for it. */
  start(host: NodeId, deviation?: Deviation): void
  /** Throws if the host has crashed. */
  state(host: NodeId): HostState
  /** Kills a host, if it runs. */
  kill(host: NodeId): Promise<void>
  /** Kills a host without closing its connections, in the simulator only. */
  vanish?(host: NodeId): Promise<void>
  /** Deletes all files of a stopped host. */
  wipe(host: NodeId): Promise<void>
  /** Slows or hangs a disk, in the simulator only. A host that fails because of it is restarted. */
  disturbDisk?(fault: DiskFault): void
  /** Replaces the time after which a step counts as hung. */
  readonly stepMs?: number
  /** Runs `members leave`; resolves with `false` if the cluster refuses. */
  leave(host: NodeId, through: readonly NodeId[]): Promise<boolean>
  /** A new client that first connects to one of these hosts. */
  connect(hosts: readonly NodeId[]): Promise<KvClient>
  readonly call: CallService
  backUp(through: readonly NodeId[]): Promise<Uint8Array>
  restore(through: readonly NodeId[], backup: Uint8Array): Promise<void>
  /** The last log lines of the hosts. */
  logs(): string
}

/** Checked load on one service of the cluster. */
export interface Workload {
  /** The pause between requests through one host. */
  readonly pauseMs: number
  /** Makes a few requests through a host, which may be in any state. A `QuorateError` is no wrong answer. */
  request(driver: Driver, host: NodeId): Promise<void>
  /** Checks on the healthy cluster that nothing acknowledged is missing. */
  verify(driver: Driver, members: readonly NodeId[]): Promise<void>
}

/** Lets time pass on the driver's clock. */
export function pause({ clock }: Driver, ms: number): Promise<void> {
  return new Promise((resolve) => void clock.setTimer(ms, resolve))
}

/** The service calls in flight on one run of a host. */
export class PendingCalls {
  readonly #rejects = new Set<(error: Error) => void>()

  /** Settles like `call`, unless the host stops or hangs first. */
  track<T>(clock: Clock, call: Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      const timer = clock.setTimer(CALL_TIMEOUT_MS, () =>
        reject(new QuorateError('TIMEOUT', 'the host did not respond')),
      )
      this.#rejects.add(reject)
      call
        .finally(() => {
          timer.cancel()
          this.#rejects.delete(reject)
        })
        .then(resolve, reject)
    })
  }

  hostStopped(): void {
    for (const reject of this.#rejects)
      reject(new QuorateError('UNAVAILABLE', 'the host has stopped'))
  }
}

/** Runs `work` with a new client. */
export async function withClient<T>(
  driver: Driver,
  hosts: readonly NodeId[],
  work: (client: KvClient) => Promise<T>,
): Promise<T> {
  const client = await driver.connect(hosts)
  try {
    return await work(client)
  } finally {
    await client.close()
  }
}

/** The command of a host. */
export interface Settings {
  readonly consensus: Algorithm
  readonly shards: number
  readonly replicas: number
  /** The initial members. */
  readonly peers: readonly NodeId[]
  readonly joins: boolean
  readonly bootstrap: boolean
}

/** The command of a host, which is the same at every start unless there is a deviation or the bootstrap was disabled. */
export function settingsOf(
  { algorithm, initial }: Setup,
  { disablesBootstrap }: Driver,
  host: NodeId,
  deviation?: Deviation,
): Settings {
  const usual = {
    consensus: algorithm,
    shards: SHARDS,
    replicas: REPLICAS,
    peers: initial,
    joins: !initial.includes(host),
    bootstrap: !(disablesBootstrap && initial.includes(host)),
  }
  const wrongPeers =
    initial.length < HOSTS.length
      ? [...new Set([...HOSTS, host])]
      : [host, ...HOSTS.filter((id) => id !== host).slice(0, 2)]
  const deviations: Record<Deviation, Partial<Settings>> = {
    consensus: { consensus: algorithm === 'raft' ? 'paxos' : 'raft' },
    shards: { shards: SHARDS + 2 },
    replicas: { replicas: 1 },
    peers: { peers: wrongPeers, joins: false },
    join: { joins: true },
  }
  return { ...usual, ...(deviation && deviations[deviation]) }
}

// Runs a scenario against a log on simulated hosts, in simulated time.
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import type { CrashFs, SimClient, SimCluster } from '@quorate/sim'
import { simCluster } from '@quorate/sim'
import { connectLogOn } from '../../src/client/connect-log.ts'
import { createLogOn } from '../../src/host/create-log.ts'
import type { Log } from '../../src/index.ts'
import { serveLog } from '../../src/index.ts'
import { simFiles } from './sim-files.ts'

export interface World {
  readonly cluster: SimCluster
  readonly hosts: readonly string[]
  readonly disks: Map<string, CrashFs>
  /** The hosts that start with `rejoin`. */
  readonly rejoining: Set<string>
  /** The groups of the replicas that have installed a snapshot. */
  readonly installed: string[]
  readonly log: Log
  readonly connect: (name: string) => Promise<SimClient & { readonly log: Log }>
  readonly pass: (ms: number) => Promise<void>
}

export interface Setup {
  readonly seed?: number
  /** Keeps hosts running: the simulator otherwise restarts one whose replica has failed. */
  readonly staysUp?: boolean
  readonly maintenanceMs?: number
  readonly algorithm?: 'raft' | 'paxos'
  readonly hosts?: readonly string[]
  /** The error with which hosts answer a request of another host. */
  readonly refusal?: (request: Uint8Array) => Error | undefined
}

export async function simulated(
  {
    seed = 1,
    algorithm = 'raft',
    hosts = ['a', 'b', 'c'],
    maintenanceMs = 500,
    staysUp = false,
    refusal,
  }: Setup,
  scenario: (world: World) => Promise<void>,
): Promise<void> {
  const disks = new Map<string, CrashFs>()
  const rejoining = new Set<string>()
  const installed: string[] = []
  let ids = 0
  const newId = (): string => `id${++ids}`
  const cluster = await simCluster({
    seed,
    hosts,
    rightDates: true,
    promises: algorithm === 'paxos' ? { leaderPerEpoch: false, epochsAgree: false } : {},
    async program(host, { listener }, files) {
      disks.set(host.id, files.fs)
      const createReplica: typeof host.createReplica = async (options) => {
        const replica = await host.createReplica(options)
        replica.on(
          'snapshot',
          ({ cause }) => cause === 'installed' && installed.push(replica.group),
        )
        return replica
      }
      const serve: typeof host.serve = (service, handler) =>
        host.serve(service, (request, from) => {
          const error = refusal?.(request)
          if (error !== undefined) throw error
          return handler(request, from)
        })
      const log = await createLogOn(simFiles(files), newId, {
        host: new Proxy(host, {
          get: (_, name) => Reflect.get({ createReplica, serve }, name) ?? Reflect.get(host, name),
        }),
        consensus: (algorithm === 'raft' ? raft : paxos)({
          electionTimeoutMs: 500,
          heartbeatIntervalMs: 150,
        }),
        members: hosts,
        directory: '/records',
        rejoin: rejoining.has(host.id),
        maintenanceMs,
        snapshots: { everyEntries: 10, keepEntries: 5 },
      })
      await serveLog({ log, listener })
    },
  })
  if (staysUp) cluster.crash = () => {}
  const pass = (ms: number): Promise<void> => new Promise((resolve) => cluster.after(ms, resolve))
  const connect: World['connect'] = async (name) => {
    const client = cluster.client(name)
    const options = {
      addresses: hosts,
      dialer: client.dialer,
      bufferBytes: 2_097_152,
      timeoutMs: 100_000,
    }
    return { ...client, log: await connectLogOn({ ...client, newId }, options) }
  }
  for (const id of hosts) cluster.start(id)
  let isDone = false
  connect('main')
    .then(({ log }) =>
      scenario({ cluster, hosts, disks, rejoining, installed, log, connect, pass }),
    )
    .then(
      () => (isDone = true),
      (error: unknown) => cluster.fail(error),
    )
  await cluster.run(300_000, () => isDone)
  cluster.close()
  if (cluster.failure !== undefined) throw cluster.failure.error
  if (!isDone) throw new Error('the scenario did not end')
}

// Runs a scenario against a log on simulated hosts, in simulated time.
import type { BackupSection } from '@quorate/cluster'
import { createCluster } from '@quorate/cluster'
import { backupSections } from '@quorate/cluster/internal'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import type { CrashFs, SimClient, SimCluster } from '@quorate/sim'
import { simCluster } from '@quorate/sim'
import { simFiles } from '@quorate/test-support/log/sim-files'
import { connectLogOn } from '../../src/client/connect-log.ts'
import { createLogOn } from '../../src/host/create-log.ts'
import type { Log } from '../../src/index.ts'
import { serveLog } from '../../src/index.ts'

type Member = Awaited<ReturnType<typeof createCluster>>

export interface World {
  /** The hosts that start with a cluster. */
  readonly managed: Set<string>
  /** Each one's part of it. */
  readonly members: Map<string, Member>
  readonly cluster: SimCluster
  readonly hosts: readonly string[]
  readonly disks: Map<string, CrashFs>
  /** The hosts that start with `rejoin`. */
  readonly rejoining: Set<string>
  /** The groups of the replicas that have installed a snapshot. */
  readonly installed: string[]
  readonly sections: Map<string, BackupSection>
  /** Lets time pass until a condition holds. */
  readonly until: (holds: () => boolean | Promise<boolean>) => Promise<void>
  readonly log: Log
  readonly connect: (
    name: string,
    addresses?: readonly string[],
  ) => Promise<SimClient & { readonly log: Log }>
  readonly pass: (ms: number) => Promise<void>
}

export interface Setup {
  readonly seed?: number
  /** Keeps hosts running: the simulator otherwise restarts one whose replica has failed. */
  readonly staysUp?: boolean
  readonly maintenanceMs?: number
  readonly algorithm?: 'raft' | 'paxos'
  readonly hosts?: readonly string[]
  /** Further hosts, which a scenario may start. */
  readonly spares?: readonly string[]
  /** Whether a cluster places the topics from the start. */
  readonly isManaged?: boolean
  /** Hosts that run the cluster, but do not pass it to their log. */
  readonly unmigrated?: readonly string[]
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
    spares = [],
    unmigrated = [],
    isManaged = false,
  }: Setup,
  scenario: (world: World) => Promise<void>,
): Promise<void> {
  const disks = new Map<string, CrashFs>()
  const rejoining = new Set<string>()
  const installed: string[] = []
  const managed = new Set(isManaged ? [...hosts, ...spares] : spares)
  const members = new Map<string, Member>()
  const sections = new Map<string, BackupSection>()
  let ids = 0
  const newId = (): string => `id${++ids}`
  const cluster = await simCluster({
    seed,
    hosts: [...hosts, ...spares],
    rightDates: true,
    promises: algorithm === 'paxos' ? { leaderPerEpoch: false, epochsAgree: false } : {},
    async program(host, { listener }, files) {
      disks.set(host.id, files.fs)
      const hooks: Pick<typeof host, 'createReplica' | 'serve' | 'diskId'> = {
        // The simulator's storage has no identity.
        diskId: `disk-${host.id}`,
        async createReplica(options) {
          const replica = await host.createReplica(options)
          replica.on(
            'snapshot',
            ({ cause }) => cause === 'installed' && installed.push(replica.group),
          )
          return replica
        },
        serve: (service, handler) =>
          host.serve(service, (request, from) => {
            const error = refusal?.(request)
            if (error !== undefined) throw error
            return handler(request, from)
          }),
      }
      const hooked = new Proxy(host, {
        get: (_, name) => Reflect.get(hooks, name) ?? Reflect.get(host, name),
      })
      const consensus = (algorithm === 'raft' ? raft : paxos)({
        electionTimeoutMs: 500,
        heartbeatIntervalMs: 150,
      })
      const member = managed.has(host.id)
        ? await createCluster({
            host: hooked,
            consensus,
            members: hosts,
            bootstrap: !host.stores('cluster-map'),
            suspectAfterMs: 2_000,
            replaceAfterMs: 8_000,
          })
        : undefined
      if (member !== undefined) members.set(host.id, member)
      const log = await createLogOn(simFiles(files), newId, {
        host: hooked,
        consensus,
        cluster: unmigrated.includes(host.id) ? undefined : member,
        members: hosts,
        directory: '/records',
        rejoin: rejoining.has(host.id),
        maintenanceMs,
        snapshots: { everyEntries: 10, keepEntries: 5 },
      })
      sections.set(
        host.id,
        backupSections(hooked).find(({ name }) => name === 'topics') as BackupSection,
      )
      await serveLog({ log, listener, advertise: host.id })
    },
  })
  if (staysUp) cluster.crash = () => {}
  const pass = (ms: number): Promise<void> => new Promise((resolve) => cluster.after(ms, resolve))
  const until: World['until'] = async (holds) => {
    for (const endMs = cluster.nowMs + 90_000; !(await holds()); await pass(250))
      if (cluster.nowMs > endMs) throw new Error(`never true: ${holds.toString()}`)
  }
  const connect: World['connect'] = async (name, addresses = [...hosts, ...spares]) => {
    const client = cluster.client(name)
    const options = {
      addresses,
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
      scenario({
        cluster,
        hosts,
        disks,
        rejoining,
        installed,
        log,
        connect,
        pass,
        until,
        managed,
        members,
        sections,
      }),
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

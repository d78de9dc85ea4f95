// The assemblies that have a call for recovery from quorum loss, behind one interface, so that a scenario runs against each.
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { clusterRecoveryReport, createCluster, hostStore, recoverCluster } from '@quorate/cluster'
import type {
  Cluster,
  ClusterRecoveryResult,
  RecoverClusterOptions,
  StandaloneCluster,
} from '@quorate/cluster'
import { silentLogger } from '@quorate/core'
import type { ConsensusFactory, HostStorage, Logger } from '@quorate/core'
import { createKv, kvRecoveryReport, recoverKv } from '@quorate/kv'
import type { HostedKv, KvDatabase, KvRecoveryResult, StoppedKvOptions } from '@quorate/kv'
import { hashRing } from '@quorate/ring'
import { createHost } from '@quorate/runtime'
import { fsStorage } from '@quorate/storage-fs'
import { webSockets } from '@quorate/transport-ws'
import { openStore, recoverStore, recoveryReport } from 'quorate'
import type { Store, StoreOptions } from 'quorate'

export const RECOVERABLE = ['openStore', 'createKv', 'createCluster'] as const
export type Recoverable = (typeof RECOVERABLE)[number]

/** The options of a host. Every assembly gets the name `kv`, so that its groups have the same names. */
export interface HostSetup {
  readonly assembly: Recoverable
  readonly id: string
  readonly data: string
  /** The addresses of the initial members. */
  readonly peers: Readonly<Record<string, string>>
  readonly consensus: ConsensusFactory
  /** Of the keys. */
  readonly shards: number
  readonly replicas: number
  readonly intervalMs: number
  readonly stores: NonNullable<StoreOptions['stores']>
  /** Whether the keys are in a database. */
  readonly onDisk?: boolean
  readonly logger?: Logger
}

export interface OpenHost extends Pick<Store, 'use'>, Pick<StandaloneCluster, 'identity'> {
  readonly cluster: Cluster
  /** `undefined` under `createCluster`. */
  readonly kv: HostedKv | undefined
  close(): Promise<void>
}

export type Decisions = Pick<
  RecoverClusterOptions,
  'lost' | 'reports' | 'dryRun' | 'allowEmpty'
> & {
  /** Replaces the storage of a composed host. */
  readonly storage?: HostStorage
}

const { ClassicLevel } = createRequire(
  new URL('../../../../packages/quorate/package.json', import.meta.url),
)('classic-level') as {
  ClassicLevel: new (directory: string) => KvDatabase & { close(): Promise<void> }
}

export async function openHost(setup: HostSetup): Promise<OpenHost> {
  const { assembly, id, data, peers, consensus, shards, replicas, intervalMs, stores } = setup
  const { onDisk = false, logger = silentLogger } = setup
  const snapshots = onDisk ? { everyEntries: 4, keepEntries: 1 } : undefined
  const ofKv = { snapshots, managed: { intervalMs } }
  const ofHost = { logger, drainTimeoutMs: 0 }
  if (assembly === 'openStore') {
    const state = onDisk ? 'disk' : 'memory'
    const layout = { id, data, peers, consensus, shards, replicas, stores }
    const store = await openStore({ ...layout, state, kv: ofKv, host: ofHost })
    const kv = store.kv as HostedKv
    const { identity, cluster } = kv
    return {
      kv,
      identity,
      cluster: cluster!,
      use: store.use.bind(store),
      close: () => store.close(),
    }
  }
  const transport = webSockets({ listen: Number(new URL(peers[id]!).port), peers })
  const host = await createHost({ id, transport, storage: fsStorage(join(data, id)), ...ofHost })
  const open: { close(): Promise<void> }[] = [host]
  async function close(): Promise<void> {
    for (const part of open.splice(0).toReversed()) await part.close()
  }
  try {
    const database =
      onDisk && assembly === 'createKv' ? new ClassicLevel(join(data, 'keys')) : undefined
    if (database !== undefined) open.unshift(database)
    const members = Object.keys(peers)
    const part =
      assembly === 'createKv'
        ? await createKv({ host, consensus, partitioner: ringOf(setup), database, ...ofKv })
        : await createCluster({ host, consensus, name: 'kv', members, replicas, intervalMs })
    open.push(part)
    const kv = 'put' in part ? part : undefined
    const cluster = 'put' in part ? part.cluster! : part
    const hosted = new Map(
      [stores].flat().map((store) => [store, hostStore(cluster, store as never)]),
    )
    open.push(...hosted.values())
    return {
      kv,
      cluster,
      identity: part.identity,
      use: (store) => hosted.get(store) as never,
      close,
    }
  } catch (error) {
    await close()
    throw error
  }
}

export function recover(
  setup: HostSetup,
  decisions: Decisions,
): Promise<ClusterRecoveryResult & Partial<KvRecoveryResult>> {
  const { assembly, data, consensus } = setup
  if (assembly === 'openStore')
    return recoverStore({ data, consensus, ...decisions, storage: undefined })
  const options = { ...stopped(setup), ...decisions }
  return assembly === 'createKv'
    ? withKeys(setup, (ofKv) => recoverKv({ ...options, ...ofKv }))
    : recoverCluster(options)
}

export function reportOf(setup: HostSetup): Promise<string> {
  const { assembly, data } = setup
  if (assembly === 'openStore') return recoveryReport({ data })
  return assembly === 'createKv'
    ? withKeys(setup, (ofKv) => kvRecoveryReport({ ...stopped(setup), ...ofKv }))
    : clusterRecoveryReport(stopped(setup))
}

/** Runs `work` with the options that only a stopped host of `createKv` has. */
async function withKeys<T>(
  setup: HostSetup,
  work: (options: Pick<StoppedKvOptions, 'partitioner' | 'database'>) => Promise<T>,
): Promise<T> {
  const database = setup.onDisk ? new ClassicLevel(join(setup.data, 'keys')) : undefined
  try {
    return await work({ partitioner: ringOf(setup), database })
  } finally {
    await database?.close()
  }
}

function stopped({ id, data, consensus }: HostSetup) {
  return { id, name: 'kv', consensus, storage: fsStorage(join(data, id)) }
}

function ringOf({ peers, shards, replicas }: HostSetup) {
  return hashRing({ members: Object.keys(peers), shards, replicas })
}

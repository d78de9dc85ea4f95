// Starts a log on a host: checks the options, and composes its placement, broker, client and backup section.
import { randomUUID } from 'node:crypto'
import { resolve } from 'node:path'
import type { Cluster } from '@quorate/cluster'
import { registerBackupSection } from '@quorate/cluster'
import type { Lineage } from '@quorate/cluster/internal'
import { ClusterTime, SharedTimers, readinessRuleOf } from '@quorate/cluster/internal'
import type { Closeable, ConsensusFactory, NodeId } from '@quorate/core'
import { defaultLimits, membershipOf, QuorateError } from '@quorate/core'
import {
  addHostedStore,
  checkInteger,
  closeAll,
  rejectUnknownOptions,
  requirePart,
  sharedState,
} from '@quorate/core/internal'
import type { Host, SnapshotPolicy } from '@quorate/runtime'
import { TopicsSection } from '../backup/topics-section.ts'
import { bufferBytesOf, LogClient } from '../client/log-client.ts'
import { LogCalls } from '../client/log-calls.ts'
import type { Files } from '../disk/files.ts'
import { nodeFiles } from '../disk/node-files.ts'
import type { Log } from '../log.ts'
import { ClusterPlacement } from '../placement/cluster-placement.ts'
import { catalogGroupOf } from '../stored-formats/catalog.ts'
import { FixedPlacement } from '../placement/fixed-placement.ts'
import { LogTime } from '../replica/log-time.ts'
import { settleAll } from '../tasks.ts'
import { Peers } from '../wire/peers.ts'
import { Broker } from './broker.ts'
import { maintain } from './maintenance.ts'

/** Options of {@link createLog} for a fixed set of hosts, whose partitions never move. */
export interface LogOptions {
  /** The host that runs the log. Close the host after the log. */
  readonly host: Host
  /** Consensus algorithm, which must be the same on every host. */
  readonly consensus: ConsensusFactory
  /** All hosts of the log. The list must be the same on every host, and must never change. */
  readonly members: readonly NodeId[]
  /**
   * Directory for the records, which are stored under `<host>/<name>`.
   *
   * Must be outside the directory of the host's storage.
   */
  readonly directory: string
  /**
   * Distinguishes logs on the same hosts: 1 to 32 letters, digits and `_`.
   *
   * @defaultValue `'log'`
   */
  readonly name?: string | undefined
  /**
   * Declares that this host has lost its data, together with `rejoin` of `createHost`.
   *
   * @defaultValue `false`
   */
  readonly rejoin?: boolean | undefined
  /**
   * The pause between rounds of retention and compaction, in milliseconds.
   *
   * @defaultValue 10,000
   */
  readonly maintenanceMs?: number | undefined
  /**
   * When a partition is flushed and its consensus log truncated.
   *
   * @defaultValue every 8 MiB or 10,000 entries
   */
  readonly snapshots?: Omit<SnapshotPolicy, 'initial'> | undefined
  /**
   * Maximum size of this client's unacknowledged appends, in bytes; at least 2,097,152.
   *
   * @defaultValue 33,554,432 (32 MiB)
   */
  readonly bufferBytes?: number | undefined
}

/** Options of {@link createLog} for a cluster, which places, moves and repairs the partitions. */
export interface ClusterLogOptions extends Omit<LogOptions, 'members' | 'rejoin'> {
  /** `kv.cluster` of a managed store, or a result of `createCluster`. Close it after the log. */
  readonly cluster: Cluster
  /**
   * Limits the replicas of new topics, for a log that runs on fewer hosts than the cluster's
   * replication factor.
   *
   * @defaultValue no limit
   */
  readonly replicasMax?: number | undefined
  /**
   * The former `members` of a log on fixed hosts.
   *
   * Its topics migrate to the shard map.
   *
   * @defaultValue none
   */
  readonly members?: readonly NodeId[] | undefined
  /**
   * Whether this host has lost its data; used only before the migration.
   *
   * A function is called when the value is needed.
   */
  readonly rejoin?: boolean | (() => boolean) | undefined
}

type NamedCluster = { lineage(): Lineage }
type AnyOptions = Omit<ClusterLogOptions, 'cluster'> & { readonly cluster?: Cluster | undefined }

const OPTIONS: readonly (keyof ClusterLogOptions)[] = [
  'cluster',
  'replicasMax',
  'host',
  'consensus',
  'members',
  'directory',
  'name',
  'rejoin',
  'maintenanceMs',
  'snapshots',
  'bufferBytes',
]

/** The brokers of logs, for `serveLog`. */
export const brokers: WeakMap<object, Broker> = sharedState(
  'log/brokers',
  () => new WeakMap<object, Broker>(),
)

/**
 * Starts a replicated log of topics on a host.
 *
 * Resolves without waiting for the other hosts. A partition starts once a majority of its hosts is
 * running.
 *
 * @example
 * ```ts
 * import type { Cluster } from '@quorate/cluster'
 * import { createLog } from '@quorate/log'
 * import { raft } from '@quorate/raft'
 *
 * declare const cluster: Cluster
 *
 * const log = await createLog({
 *   host: cluster.host,
 *   cluster,
 *   consensus: raft(),
 *   directory: './topics',
 * })
 * await log.createTopic('orders')
 * await log.append('orders', [{ key: 'ada', value: 'tea' }])
 * ```
 *
 * @throws `INVALID_OPTIONS` if an option is unknown or invalid.
 * @throws `CLUSTER_MISMATCH` if the directory belongs to another cluster.
 * @throws `CONFLICT` if the host already runs a log of this name.
 * @throws `STORAGE_CORRUPT` if the log's data is in the directory but not in the host's storage, or
 * the reverse.
 * @throws `STORAGE_FAILED` if the directory cannot be read or written.
 */
export function createLog(options: LogOptions | ClusterLogOptions): Promise<Log> {
  return createLogOn(nodeFiles, randomUUID, options)
}

/** {@link createLog} with any file system and source of ids. */
export async function createLogOn(
  files: Files,
  newId: () => string,
  options: AnyOptions,
): Promise<Log> {
  checkOptions(options)
  const { host, consensus, cluster, members = [], name = 'log', rejoin = false } = options
  const maintenanceMs = checkInteger('maintenanceMs', options.maintenanceMs ?? 10_000, 10)
  const replicasMax = checkInteger('replicasMax', options.replicasMax ?? Number.MAX_SAFE_INTEGER, 1)
  const bufferBytes = bufferBytesOf(options.bufferBytes)
  const snapshots = snapshotPolicy(options.snapshots ?? {})
  const directory = resolve(options.directory, host.id, name)
  const { clock, logger } = host
  const random = host.random.fork(`log/${host.id}/${name}`)
  const peers = new Peers(host, name)
  const origin = { members, rejoin: typeof rejoin === 'function' ? rejoin : () => rejoin }
  const open: Pick<Closeable, 'close'>[] = []
  const onClose = (release: () => unknown): void =>
    void open.push({ close: async () => void (await release()) })
  try {
    let own: ClusterTime | undefined
    const time = new LogTime(clock, peers, () => (own?.isAgreed ? own.now() : cluster?.timeMs()))
    const context = {
      host,
      consensus,
      name,
      files,
      directory,
      snapshots,
      maintenanceMs,
      replicasMax,
      peers,
      time,
      pollTimers: new SharedTimers(host.clock),
      newId,
    }
    const placement = await (cluster === undefined
      ? FixedPlacement.open(context, members, origin.rejoin())
      : ClusterPlacement.open(context, cluster, origin))
    // The catalog of fixed placement has no quorum until enough hosts are restarted with topics.
    readinessRuleOf(cluster)?.optionalGroups.add(catalogGroupOf(name))
    const stopping = new AbortController()
    const maintaining = maintain(context, placement, stopping.signal)
    onClose(async () => {
      stopping.abort()
      await settleAll([placement.close(), maintaining])
    })
    if (cluster === undefined) {
      own = new ClusterTime({
        host,
        store: name,
        service: `${peers.service}-time`,
        hosts: () => members,
      })
      onClose(() => own?.close())
    }
    const broker = new Broker(context, placement)
    if (cluster !== undefined) broker.lineage = () => (cluster as Cluster & NamedCluster).lineage()
    onClose(broker.close)
    const target = {
      answer: (request: Uint8Array) => broker.answer(request),
      close: () => closeAll(open),
    }
    const calls = new LogCalls({ target, clock, random, logger, newId })
    onClose(registerBackupSection(host, new TopicsSection(context, placement, calls)))
    const log = new LogClient(calls, bufferBytes)
    brokers.set(log, broker)
    addHostedStore(host, `topics ${name}`, log)
    return log
  } catch (error) {
    await Promise.allSettled([closeAll(open)])
    throw error
  }
}

function checkOptions(options: AnyOptions): void {
  rejectUnknownOptions(options, OPTIONS, 'createLog')
  const { host, cluster, members = [], directory, name = 'log' } = options
  requirePart('the host of createLog', host, ['createReplica'], 'await createHost({ … })')
  requirePart('the consensus of createLog', options.consensus, ['create'], 'raft()')
  if (cluster !== undefined)
    requirePart('the cluster of createLog', cluster, ['register'], 'kv.cluster')
  const { commandBytesMax } = defaultLimits
  const rules: readonly (readonly [boolean, string])[] = [
    [
      Array.isArray(members) && (cluster !== undefined || members.includes(host.id)),
      `members must be a list that includes this host, ${host.id}, unless cluster is set`,
    ],
    [typeof directory === 'string' && directory !== '', 'directory must be a path'],
    [/^\w{1,32}$/.test(name), 'name must be 1 to 32 letters, digits and "_"'],
    [
      host.limits.commandBytesMax >= commandBytesMax,
      `a log needs a host with a commandBytesMax of at least ${commandBytesMax}`,
    ],
  ]
  for (const [holds, message] of rules)
    if (!holds) throw new QuorateError('INVALID_OPTIONS', message)
  if (members.length > 0) membershipOf({ voters: members })
}

function snapshotPolicy(given: SnapshotPolicy): SnapshotPolicy {
  rejectUnknownOptions(given, ['everyBytes', 'everyEntries', 'keepEntries'], 'snapshots')
  return {
    everyBytes: checkInteger('everyBytes', given.everyBytes ?? 8_388_608, 1),
    everyEntries: checkInteger('everyEntries', given.everyEntries ?? 10_000, 1),
    keepEntries:
      given.keepEntries === undefined
        ? undefined
        : checkInteger('keepEntries', given.keepEntries, 0),
  }
}

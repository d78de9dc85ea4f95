// Opens the data of stopped hosts, reports their replicas and applies a recovery plan to them.
import { readdir } from 'node:fs/promises'
import { join } from 'node:path'
import type { ConsensusFactory, GroupId, HostStorage, NodeId } from '@quorate/core'
import { isQuorateError, noMetrics, QuorateError, silentLogger, systemClock } from '@quorate/core'
import { requirePart } from '@quorate/core/internal'
import type { HeldRange, OfflineKv } from '@quorate/kv'
import { offlineKv } from '@quorate/kv'
import type { OfflineLog } from '@quorate/log'
import { offlineLog } from '@quorate/log'
import type { OfflineGroups, SurvivingReplica } from '@quorate/runtime'
import { offlineGroups } from '@quorate/runtime'
import { fsStorage } from '@quorate/storage-fs'
import { choose, consensusChoices, storageChoices } from '../host/choices.ts'
import { withBothAlgorithms } from '../host/consensus.ts'
import { ringOf } from '../host/plan.ts'
import { checkPairing, storedStorage } from '../host/storage-pairing.ts'
import type { HostEntry } from '../membership/host-table.ts'
import { hostFilePath, presentHosts, readHostFile } from '../membership/host-table.ts'
import { LOG_NAME } from '../server/topics/names.ts'
import { withDatabaseCopy } from './database-copy.ts'
import type { SurvivorReport } from './report.ts'
import { digestOf } from './report.ts'

/** Options that locate the data of stopped hosts. */
export interface SurvivorOptions {
  /** The data directory, as given to `openStore` or `--data`. It may hold several hosts. */
  readonly data: string
  /**
   * The hosts that are permanently lost.
   *
   * Their directories in `data` are ignored.
   *
   * @defaultValue none
   */
  readonly lost?: readonly NodeId[] | undefined
  /**
   * The name of the store.
   *
   * @defaultValue `'kv'`
   */
  readonly name?: string | undefined
  /**
   * Consensus algorithm, required for a custom algorithm or custom quorums.
   *
   * @defaultValue Raft or Paxos, as recorded in `data`
   */
  readonly consensus?: ConsensusFactory | undefined
  /**
   * Creates the unopened storage of a host that passes `storage` to `openStore`.
   *
   * The recovery opens and closes the storage.
   *
   * @defaultValue the storage that `data` records, if the `quorate` command includes it
   */
  readonly storage?: ((host: NodeId) => HostStorage) | undefined
}

/** A stopped host whose storage is open and locked. */
export interface Survivor {
  readonly report: SurvivorReport
  readonly addresses: readonly HostEntry[]
  readonly kv: OfflineKv
  readonly log: OfflineLog
}

/** Runs `work` on all hosts in the data directory that are not lost. */
export async function withSurvivors<T>(
  options: SurvivorOptions,
  work: (survivors: readonly Survivor[]) => T | Promise<T>,
): Promise<T> {
  const { data, lost = [] } = options
  const storages: HostStorage[] = []
  const survivors: Survivor[] = []
  try {
    for (const host of await list(data)) {
      const file = lost.includes(host) ? undefined : await readHostFile(hostFilePath(data, host))
      if (file === undefined || (await list(join(data, host))).length === 0) continue
      const addresses = presentHosts(file.hosts)
      if (!addresses.some(({ id }) => id === host)) continue
      const { cluster, consensus: algorithm, members, shards, redisSlots, reshards } = file.plan
      const consensus =
        options.consensus ??
        choose(consensusChoices, algorithm, 'consensus')({ hibernateAfterMs: 0 })
      const storage = await storageOf(options, host)
      await storage.open({
        cluster,
        host,
        clock: systemClock(),
        logger: silentLogger,
        metrics: noMetrics,
      })
      storages.push(storage)
      await checkPairing(storage, join(data, host))
      const groups = offlineGroups(host, storage, withBothAlgorithms(consensus, algorithm))
      const kv = offlineKv(groups, ringOf(file), options.name)
      const log = offlineLog(groups, join(data, `${host}.topics`), LOG_NAME)
      const report = {
        host,
        layout: digestOf([cluster, algorithm, members, shards, redisSlots]),
        peers: addresses.map(({ id }) => id).toSorted(),
        hasTopics: (file.topicHosts ?? []).length > 0 || log.partitionGroups.length > 0,
        ...(reshards && { reshards }),
        ...(shards !== 'auto' && kv.shardGroups.length > shards && { initialShards: shards }),
        ...(await kv.readState()),
        ...(await inspectKeys(groups, kv)),
        ...(shards === 'auto' && {
          ranges: await inspectRanges(groups, kv, join(data, host, 'state')),
        }),
        ...(await inspectTopics(groups, log)),
        ...(await inspectOthers(groups, kv, log)),
      }
      survivors.push({ report, addresses, kv, log })
    }
    if (survivors.length > 0) return await work(survivors)
    throw new QuorateError(
      'INVALID_OPTIONS',
      `${data} holds no surviving host; it must be a data directory with NAME/ and NAME.hosts.json`,
    )
  } finally {
    await Promise.all(storages.map((storage) => storage.close()))
  }
}

async function storageOf({ data, storage }: SurvivorOptions, host: NodeId): Promise<HostStorage> {
  const directory = join(data, host)
  const name = (await storedStorage(directory)) ?? (storage ? 'custom' : 'fs')
  if (name === 'fs') return fsStorage(directory, { onDamage: 'repair', scrubBytesPerSecond: 0 })
  if (storage !== undefined) {
    const made = storage(host)
    requirePart('the result of storage', made, ['open', 'group'], 'sqliteStorage(directory)')
    return made
  }
  if (name !== 'custom')
    return choose(storageChoices, name, 'storage')({ directory, onDamage: 'repair' })
  throw new QuorateError(
    'INVALID_OPTIONS',
    `host ${host} in ${data} has a custom storage: call recoverStore({ data, lost, storage: (host) => … }) from a program`,
  )
}

function inspectRanges(
  groups: OfflineGroups,
  kv: OfflineKv,
  state: string,
): Promise<SurvivorReport['ranges']> {
  return withDatabaseCopy(state, async (database) => {
    const ranges: (readonly HeldRange[])[] = []
    // One at a time, since each replay holds a shard in memory.
    for (const [shard, group] of kv.shardGroups.entries()) {
      const isIntact = (await groups.inspect(group))?.lacksEntries === false
      ranges.push(isIntact ? await kv.readRanges(shard, database) : [])
    }
    return ranges
  })
}

async function inspectKeys(
  groups: OfflineGroups,
  kv: OfflineKv,
): Promise<Pick<SurvivorReport, 'shards' | 'map'>> {
  const shards = await Promise.all(
    kv.shardGroups.map(async (group) => (await groups.inspect(group)) ?? null),
  )
  const replica = await groups.inspect(kv.mapGroup)
  const map = replica?.lacksEntries === false ? await kv.readMap() : undefined
  return {
    shards,
    map: replica && {
      ...replica,
      hosts: Object.keys(map?.hosts ?? {}),
      hasUsers: map?.users !== undefined,
      kinds: map?.kinds,
      sets: map?.sets?.map((set) => ({ ...set, settings: undefined })),
      reshards: map?.reshards,
      deletedShards:
        map?.reshards &&
        map.shards.flatMap(({ voters }, shard) => (voters.length === 0 ? shard : [])),
    },
  }
}

async function inspectTopics(
  groups: OfflineGroups,
  log: OfflineLog,
): Promise<Pick<SurvivorReport, 'catalog'>> {
  const replica = await groups.inspect(log.catalogGroup)
  const listed = replica?.lacksEntries === false ? await log.readPartitions() : []
  return { catalog: replica && { ...replica, partitions: listed } }
}

async function inspectOthers(
  groups: OfflineGroups,
  kv: OfflineKv,
  log: OfflineLog,
): Promise<Pick<SurvivorReport, 'partitions' | 'setGroups'>> {
  const known = new Set([kv.mapGroup, ...kv.shardGroups, log.catalogGroup])
  const partitions = new Map<GroupId, SurvivingReplica>()
  for (const { id } of groups.storage.groups()) {
    if (known.has(id)) continue
    const replica = await groups.inspect(id).catch((error: unknown) => {
      // Such as the host record. Sets use the cluster's algorithm.
      if (!isQuorateError(error, 'STORAGE_ALGORITHM_MISMATCH')) throw error
      return undefined
    })
    if (replica !== undefined) partitions.set(id, replica)
  }
  const custom = [...partitions.keys()].filter(
    (id) => id.replace(/s\d+-\d+$/, 'map') === kv.mapGroup,
  )
  return {
    partitions: Object.fromEntries(partitions),
    setGroups: [...custom, ...log.partitionGroups],
  }
}

async function list(directory: string): Promise<readonly string[]> {
  try {
    return (await readdir(directory)).toSorted()
  } catch (cause) {
    const { code, message } = cause as NodeJS.ErrnoException
    if (code === 'ENOENT' || code === 'ENOTDIR') return []
    throw new QuorateError('STORAGE_FAILED', `cannot read ${directory}: ${message}`, { cause })
  }
}

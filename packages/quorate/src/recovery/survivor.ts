// Opens the stopped hosts of a data directory, and reports their replicas.
import { readdir } from 'node:fs/promises'
import { join } from 'node:path'
import type { Survivor } from '@quorate/cluster/internal'
import { checkDatabases, digestOf, reportSets } from '@quorate/cluster/internal'
import type { ConsensusFactory, HostStorage, NodeId } from '@quorate/core'
import { noMetrics, QuorateError, silentLogger, systemClock } from '@quorate/core'
import { requirePart } from '@quorate/core/internal'
import { keysOnDisk, offlineKv, reportKeys } from '@quorate/kv/internal'
import type { KvDatabase } from '@quorate/kv'
import type { OfflineKv } from '@quorate/kv/internal'
import type { OfflineLog } from '@quorate/log/internal'
import { offlineLog } from '@quorate/log/internal'
import type { OfflineGroups } from '@quorate/runtime'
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
import type { StorePlan, SurvivorReport } from './plan.ts'

const PUT_BACK = 'is missing or empty, or belongs to another log; put the right one back'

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
  /**
   * Returns the database of a host that passes `kv.database` to `openStore`.
   *
   * The recovery checks the database against the log, and neither changes nor closes it.
   *
   * @defaultValue the databases in `data`
   */
  readonly database?: ((host: NodeId) => KvDatabase) | undefined
}

/** A stopped host with its address table. */
export interface StoreSurvivor extends Survivor<SurvivorReport, StorePlan> {
  readonly addresses: readonly HostEntry[]
}

/** Runs `work` on all hosts in the data directory that are not lost. */
export async function withSurvivors<T>(
  options: SurvivorOptions,
  work: (survivors: readonly StoreSurvivor[]) => T | Promise<T>,
): Promise<T> {
  const { data, lost = [] } = options
  const storages: HostStorage[] = []
  const survivors: StoreSurvivor[] = []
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
      const sets = await reportSets(groups, kv.mapGroup, [...kv.shardGroups, log.catalogGroup])
      const report = {
        host,
        layout: digestOf([cluster, algorithm, members, shards, redisSlots]),
        peers: addresses.map(({ id }) => id).toSorted(),
        hasTopics: (file.topicHosts ?? []).length > 0 || log.partitionGroups.length > 0,
        ...(reshards && { reshards }),
        ...(await reportKeys(groups, kv, shards === 'auto' ? 'ranges' : shards, (read) =>
          withDatabaseCopy(join(data, host, 'state'), read),
        )),
        ...(await inspectTopics(groups, log)),
        partitions: sets.partitions,
        setGroups: [...sets.setGroups, ...log.partitionGroups],
      }
      await checkOnDisk(options, groups, kv, report.map)
      async function apply(plan: StorePlan): Promise<void> {
        await kv.apply({ ...plan.kv, timeMs: Date.now() })
        if (plan.log !== undefined) await log.apply(plan.log)
      }
      survivors.push({ report, storage, addresses, apply })
    }
    if (survivors.length > 0) return await work(survivors)
    throw new QuorateError(
      'INVALID_OPTIONS',
      `${data} holds no surviving host; it must be a data directory with NAME/ and NAME.hosts.json. Recover a host of createCluster with recoverCluster of @quorate/cluster, and a host of createKv or with a custom partitioner with recoverKv of @quorate/kv`,
    )
  } finally {
    await Promise.all(storages.map((storage) => storage.close()))
  }
}

/** Checks copies of the host's databases, because opening LevelDB changes its files. */
function checkOnDisk(
  { data, name = 'kv', database: own }: SurvivorOptions,
  groups: OfflineGroups,
  kv: OfflineKv,
  map: SurvivorReport['map'],
): Promise<void> {
  const directory = join(data, groups.host)
  const check = (state?: KvDatabase, records?: KvDatabase): Promise<void> =>
    checkDatabases(groups, {
      name,
      map,
      keys: keysOnDisk(groups, kv, name),
      databases: [state, records, own?.(groups.host)].filter((each) => each !== undefined),
      remedy: ({ contents }) =>
        contents === 'keys'
          ? `${join(directory, 'state')} ${PUT_BACK}, or pass a kv.database of your own to recoverStore as "database"`
          : `${join(directory, 'records')} ${PUT_BACK}`,
    })
  return withDatabaseCopy(join(directory, 'state'), (state) =>
    withDatabaseCopy(join(directory, 'records'), (records) => check(state, records)),
  )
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

async function inspectTopics(
  groups: OfflineGroups,
  log: OfflineLog,
): Promise<Pick<SurvivorReport, 'catalog'>> {
  const replica = await groups.inspect(log.catalogGroup)
  const listed = replica?.lacksEntries === false ? await log.readPartitions() : []
  return { catalog: replica && { ...replica, partitions: listed } }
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

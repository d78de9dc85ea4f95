// Opens the storage of a stopped host that a program has composed, and reads from it what `quorate recover` finds in a
// data directory: the layout, the hosts, the committed reshards and the journal of an interrupted recovery.
import type { ConsensusFactory, GroupId, HostStorage, LogStorage, NodeId } from '@quorate/core'
import {
  ByteWriter,
  compareIds,
  decodeUtf8,
  encodeUtf8,
  isId,
  isQuorateError,
  membershipOf,
  noMetrics,
  QuorateError,
  silentLogger,
  systemClock,
} from '@quorate/core'
import { requirePart } from '@quorate/core/internal'
import type { OfflineGroups } from '@quorate/runtime'
import { chooseSurvivor, offlineGroups } from '@quorate/runtime'
import { readHostRecord } from '@quorate/runtime/internal'
import type { KvDatabase } from '@quorate/runtime/internal'
import { recordedHosts } from '../hosts/feature-level.ts'
import { algorithmConflict, startingWith } from '../identity/algorithms.ts'
import type { Layout } from '../identity/layout.ts'
import { storedLayouts } from '../identity/offline.ts'
import { decodeRecord } from '../identity/record.ts'
import type { HostRecord } from '../identity/record.ts'
import { recordedReshards } from '../sets/confirmed-reshards.ts'
import type { MapPlan } from './plan.ts'
import type { ClusterReport, ReportHead } from './report.ts'
import { digestOf } from './report.ts'
import type { Journal } from './run-recovery.ts'

const FOR_KEYS =
  'use "quorate recover" or recoverStore for a data directory of openStore or quorate serve, and recoverKv for a host of createKv'

/** Options that locate the data of a stopped host. */
export interface StoppedHostOptions {
  /** The ID of the host, as given to `createHost`. */
  readonly id: NodeId
  /** A new, unopened storage on the host's data, such as `fsStorage(directory)`. The call opens and closes it. */
  readonly storage: HostStorage
  /** The consensus algorithm that the host is started with, including any `switchable` and custom quorums. */
  readonly consensus: ConsensusFactory
  /**
   * The option `name` of `createCluster` or `createKv`.
   *
   * @defaultValue The default of that function.
   */
  readonly name?: string | undefined
  /**
   * The option `cluster` of `createHost`.
   *
   * @defaultValue `'quorate'`
   */
  readonly cluster?: string | undefined
  /**
   * The `database` of `hostStore` or `createKv`, or an array if the host has several.
   *
   * It is required if the host keeps records or keys on disk. The call checks it against the log, and neither changes
   * nor closes it.
   *
   * @defaultValue The host keeps its data in memory.
   */
  readonly database?: KvDatabase | readonly KvDatabase[] | undefined
}

/** The names of {@link StoppedHostOptions}. */
export const STOPPED_HOST_OPTIONS: readonly string[] = [
  'id',
  'storage',
  'consensus',
  'name',
  'cluster',
  'database',
]

/** A stopped host whose storage is open and locked. */
export interface StoppedHost {
  /** The name of its cluster or store. */
  readonly name: string
  readonly groups: OfflineGroups
  /** `undefined` if the disk has no host record, as after a repair. */
  readonly layout: Layout | undefined
  readonly isResharded: boolean
  readonly head: ReportHead
  readonly journal: Journal
}

/** Runs `work` on the cluster or store in a storage. `caller` names the public function. */
export async function withStoppedHost<T>(
  options: StoppedHostOptions,
  { caller, hasKeys }: { readonly caller: string; readonly hasKeys: boolean },
  work: (host: StoppedHost) => Promise<T>,
): Promise<T> {
  const { id, storage, cluster = 'quorate', name = hasKeys ? 'kv' : 'cluster' } = options
  requirePart(`the storage of ${caller}`, storage, ['open', 'group'], 'fsStorage(directory)')
  requirePart(`the consensus of ${caller}`, options.consensus, ['create'], 'raft()')
  for (const [option, value] of Object.entries({ id, cluster, name })) {
    if (!isId(value))
      throw invalid(`${caller}: ${option} must be a string of A-Z, a-z, 0-9, "_" and "-"`)
  }
  // A storage that does not open may belong to a running host, so it is not closed.
  await open(storage, cluster, id)
  try {
    const bytes = await readHostRecord(storage, name)
    const record = bytes && decodeRecord(bytes)
    const own = storage.groups().filter((group) => isReplicaOf(name, group.id))
    if (own.length === 0 && (record?.state ?? 'new') === 'new')
      throw await missingData(storage, id, name)
    const layout = record?.layout
    if (layout !== undefined && (layout.shards !== 0) !== hasKeys)
      throw invalid(`the storage of host ${id} holds ${describe(name, layout)}`)
    if (!hasKeys && own.some((group) => /^\d+$/.test(group.id.slice(name.length + 1))))
      throw invalid(`the storage of host ${id} holds ${describe(name, undefined)}`)
    const consensus = storedConsensus(options, own[0]?.algorithm.name ?? layout?.consensus, record)
    const { members = [] } = layout ?? {}
    const head = {
      host: id,
      layout: digestOf([cluster, name, consensus.name, hasKeys]),
      peers: sorted([id, ...((await recordedHosts(storage, name)) ?? members)]),
      seen: sorted([...members, ...(record?.disks ?? []).map(({ host }) => host)]),
      reshards: await recordedReshards(storage, name),
    }
    const groups = offlineGroups(id, storage, consensus)
    const isResharded = record?.isResharded === true
    return await work({
      name,
      groups,
      layout,
      isResharded,
      head,
      journal: journalIn(storage, name),
    })
  } finally {
    await storage.close()
  }
}

/**
 * A warning of the groups that share the survivors' storage, have lost their quorum too, and belong to no set.
 *
 * @throws QuorateError `NOT_SUPPORTED` for the catalog of topics, whose partitions the shard map may be adopting
 */
export function otherGroupWarnings<Report extends ClusterReport>({
  reports,
  sets,
}: MapPlan<Report>): readonly string[] {
  const own = new Set([...sets.keys(), ...reports.flatMap(({ setGroups = [] }) => setGroups)])
  const stuck = sorted(reports.flatMap(({ partitions }) => Object.keys(partitions))).filter(
    (group) =>
      !own.has(group) &&
      chooseSurvivor(reports.flatMap(({ partitions }) => partitions[group] ?? []))?.hasQuorum !==
        true,
  )
  const catalog = stuck.find((group) => group.endsWith('-topics'))
  if (catalog !== undefined) {
    throw new QuorateError(
      'NOT_SUPPORTED',
      `group ${catalog} has lost its quorum, and lists topics that the cluster does not place: recover them first with offlineLog of @quorate/log/internal (a group of your own with offlineGroups), or use "quorate recover" for a data directory of openStore`,
    )
  }
  if (stuck.length === 0) return []
  return [
    `groups that are not in the shard map have lost their quorum too, and stay as they are: ${stuck.join(', ')}; recover each other cluster or store by its name, and groups of your own as in docs/extend/recover-a-group.md`,
  ]
}

async function open(storage: HostStorage, cluster: string, host: NodeId): Promise<void> {
  try {
    await storage.open({
      cluster,
      host,
      clock: systemClock(),
      logger: silentLogger,
      metrics: noMetrics,
    })
  } catch (cause) {
    if (isQuorateError(cause, 'CLUSTER_MISMATCH')) {
      const message = `${cause.message}, or pass the options id and cluster that createHost got`
      throw new QuorateError(cause.code, message, { cause, details: cause.details })
    }
    if (!isQuorateError(cause, 'STORAGE_LOCKED') && !isQuorateError(cause, 'CLOSED')) throw cause
    const message = `cannot open the storage of host ${host}: stop the host, and pass a new storage object to each call (${cause.message})`
    throw new QuorateError(cause.code, message, { cause })
  }
}

/** With another algorithm, replicas would be taken for groups of the application, and so for lost. */
function storedConsensus(
  { id, consensus }: StoppedHostOptions,
  initial: string | undefined,
  record: HostRecord | undefined,
): ConsensusFactory {
  const arranged = startingWith(consensus, initial)
  const reason =
    algorithmConflict(consensus, record?.algorithms) ??
    (arranged.name !== (initial ?? arranged.name) &&
      `its data was written with ${initial}, not ${consensus.name}: pass the consensus that the host is started with`)
  if (reason === false) return arranged
  throw new QuorateError('STORAGE_ALGORITHM_MISMATCH', `cannot recover host ${id}: ${reason}`)
}

async function missingData(storage: HostStorage, id: NodeId, name: string): Promise<QuorateError> {
  const others = [...(await storedLayouts(storage))].filter(([other]) => other !== name)
  const found = others.map(([other, layout]) => describe(other, layout)).join('; and ')
  return invalid(
    found === ''
      ? `the storage of host ${id} has no data of "${name}": check its path. A host on an empty disk counts as lost, and a data directory of openStore needs "quorate recover"`
      : `the storage of host ${id} has no data of "${name}", but ${found}`,
  )
}

function describe(name: string, layout: Layout | undefined): string {
  return layout?.shards === 0
    ? `the cluster "${name}", which has no keys: use recoverCluster with name: '${name}'`
    : `the key-value store "${name}": ${FOR_KEYS}`
}

function isReplicaOf(name: string, group: GroupId): boolean {
  return group.startsWith(`${name}-`) && /^(map|\d+|s\d+-\d+)$/.test(group.slice(name.length + 1))
}

/** The reports are a snapshot, because a storage may expect small hard states. Hosts ignore a leftover host record. */
function journalIn(storage: HostStorage, name: string): Journal {
  const group = `${name}--recovery-host`
  async function withLog<T>(work: (log: LogStorage) => Promise<T>): Promise<T> {
    const log = storage.group(group, { name: 'host-record', format: 1 })
    try {
      return await work(log)
    } finally {
      await log.close()
    }
  }
  return {
    name: `group ${group}`,
    read: () =>
      withLog(async (log) => {
        const { snapshot } = await log.load()
        if (snapshot === undefined) return undefined
        const bytes = new ByteWriter()
        for await (const chunk of log.readSnapshot(snapshot.id)) bytes.raw(chunk)
        return decodeUtf8(bytes.finish())
      }),
    async write(reports) {
      await storage.drop(group)
      await withLog(async (log) => {
        await log.load()
        const membership = membershipOf({ voters: [name] })
        const writer = await log.snapshotWriter({ index: 1, epoch: 1, membership })
        await writer.write(encodeUtf8(reports))
        await log.write({ seq: 1, snapshot: await writer.finish(), compactTo: 1, append: [] })
      })
    },
    remove: () => storage.drop(group),
  }
}

function sorted(ids: readonly string[]): readonly string[] {
  return [...new Set(ids)].sort(compareIds)
}

function invalid(message: string): QuorateError {
  return new QuorateError('INVALID_OPTIONS', message)
}

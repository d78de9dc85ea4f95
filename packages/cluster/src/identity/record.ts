// The host record: what a host durably knows about its own disk, its cluster and the disks of its peers (ADR 53).
import { QuorateError, decodeUtf8, encodeUtf8 } from '@quorate/core'
import type { NodeId } from '@quorate/core'
import type { HistoryReport, StoredHistory as CheckedHistory } from '@quorate/runtime/internal'
import type { StoredRestore } from '../hosts/restore-register.ts'
import { laterMark } from '../protocol/restore-state.ts'
import { withoutDatabaseNotice } from '../stored-formats/database-notice.ts'
import { laterBackup } from './last-backup.ts'
import type { LastBackup } from './last-backup.ts'
import type { Layout } from './layout.ts'

/**
 * The state of a host's disk.
 *
 * - `new`: the disk is empty, and the host is waiting for peers.
 * - `bootstrapping`: the host is creating its initial groups.
 * - `joining`: the host must not create a group that may exist.
 * - `member`: the disk has held all of the host's replicas.
 * - `foreign`: the cluster has rejected the disk.
 * - `recovering`: an offline recovery has not finished.
 */
export type KvDiskState = 'new' | 'bootstrapping' | 'joining' | 'member' | 'foreign' | 'recovering'

/** What is known about the disk of a host. */
export interface KnownDisk {
  readonly host: NodeId
  /** {@link SOME_DISK} if the id is unknown, or if several disks were seen in this generation. */
  readonly disk: string
  /** Increases when a replacement has caught up. Disks of earlier generations are refused. */
  readonly generation: number
}

/** Matches no disk id. */
export const SOME_DISK = ''

/** The record of one store on one host. */
export interface HostRecord extends StoredRestore {
  readonly state: KvDiskState
  readonly disk: string
  /** The generation of this disk; absent until a joining disk has caught up. */
  readonly generation?: number | undefined
  /** Whether an earlier disk of this host may have voted. */
  readonly replacesDisk?: boolean | undefined
  /**
   * The ids of the disks that bootstrapped the cluster, sorted; empty while unknown. Each bootstrapping host lists at
   * least a majority, so the lists of one cluster overlap without an election. The first id serves as the cluster id.
   */
  readonly cluster: readonly string[]
  /** The initial layout; absent until data or a peer has confirmed it. */
  readonly layout?: Layout | undefined
  /** Every host that was ever seen, directly or through peers. */
  readonly disks: readonly KnownDisk[]
  /** Managed stores: the number of shards when this host last had all of its replicas; 0: the initial shards. */
  readonly heldShards?: number | undefined
  /** The ids of the cluster's recoveries from quorum loss, oldest first. Only hosts with equal lists work together. */
  readonly recoveries?: readonly string[] | undefined
  /** The lost hosts of each recovery. A stored record may lack those of earlier recoveries. */
  readonly recoveredWithout?: readonly (readonly NodeId[])[] | undefined
  /** Every consensus algorithm that the cluster has used, the initial one first; absent until its first change. */
  readonly algorithms?: readonly string[] | undefined
  /** Whether the keys have been resharded. The options of hosts may then name any number of shards. */
  readonly isResharded?: true | undefined
  /** The first host that was added to one or two initial members. Release 0.8.0 and earlier did not record it. */
  readonly grownBy?: NodeId | undefined
  /** The IDs of the clusters whose backups were restored here, and of their predecessors. */
  readonly restoredFrom?: readonly string[] | undefined
  readonly backup?: LastBackup | undefined
  /** The custom stores that have their records in a database, each with the token of that database. */
  readonly databases?: readonly (readonly [store: string, token: string])[] | undefined
  /** In state `foreign`: the cause and the remedy. */
  readonly reason?: string | undefined
  /** Why the host must not start before a recovery: a history conflict or a rollback. Its data stays usable for that recovery. */
  readonly halted?: string | undefined
  /** What a halted host had committed, by which a recovery tells the sides of a conflict apart. Not sent to peers. */
  readonly committed?: HistoryReport['groups'] | undefined
  /** Written when the disk allows, and not sent to peers. */
  readonly history?: StoredHistory | undefined
}

/** What a host stores to detect rollbacks and history conflicts after a restart. */
export interface StoredHistory extends CheckedHistory {
  /** The last recovery when it was written. A later recovery invalidates it. */
  readonly recovery?: string | undefined
}

/** What hosts tell each other on every connection, and when their record changes. */
export interface Hello {
  readonly host: NodeId
  readonly record: HostRecord
  /** The layout of its current options. */
  readonly options: Layout
  /** The current hosts of the store, as of `mapVersion`. */
  readonly hosts: readonly NodeId[]
  readonly mapVersion: number
  /** Whether it has a snapshot of the shard map. Without one, a replica derives the initial map from its own options. */
  readonly hasMapSnapshot?: boolean | undefined
  /** The option that it must be restarted with before the cluster grows, if any. Release 0.8.0 omits it. */
  readonly lacksFlag?: string | undefined
  /** Whether it obeys the mark of a restore. Release 0.8.0 omits it. */
  readonly obeysRestores?: true | undefined
  /** The release that it runs. Release 0.8.0 omits it. */
  readonly version?: string | undefined
  readonly history?: HistoryReport | undefined
}

/** What a record knows about the disk of a host. */
export function diskOf({ disks }: HostRecord, host: NodeId): KnownDisk | undefined {
  return disks.find((known) => known.host === host)
}

/** Adds knowledge of disks. The result does not depend on the order of calls, so gossip converges. */
export function withDisks(record: HostRecord, seen: readonly KnownDisk[]): HostRecord {
  const disks = new Map(record.disks.map((known) => [known.host, known]))
  for (const next of seen) {
    const known = disks.get(next.host)
    if (known === undefined || next.generation > known.generation) disks.set(next.host, next)
    else if (next.generation === known.generation && next.disk !== known.disk) {
      disks.set(next.host, { ...known, disk: SOME_DISK })
    }
  }
  return { ...record, disks: [...disks.values()] }
}

/** Notes that hosts may have voted with disks whose ids are unknown. */
export function withUnknownDisks(record: HostRecord, hosts: readonly NodeId[]): HostRecord {
  return withDisks(
    record,
    hosts.map((host) => ({ host, disk: SOME_DISK, generation: 0 })),
  )
}

/** Adds algorithms that the cluster has used. The list must begin with the initial one. */
export function withAlgorithms(
  record: HostRecord,
  used: readonly string[] | undefined,
): HostRecord {
  if (used === undefined) return record
  return { ...record, algorithms: [...new Set([...(record.algorithms ?? []), ...used])] }
}

/** Adds the IDs of clusters that this cluster was restored from. */
export function withOrigin(record: HostRecord, ids: readonly string[] | undefined): HostRecord {
  if (ids === undefined) return record
  return { ...record, restoredFrom: [...new Set([...(record.restoredFrom ?? []), ...ids])] }
}

/** Adds what an accepted peer knows. A new disk belongs to no cluster yet, so only its id is exchanged. */
export function withPeer(own: HostRecord, { host, record }: Hello): HostRecord {
  const met = withDisks(own, [{ host, disk: record.disk, generation: 0 }])
  if (own.state === 'new' || record.state === 'new') return met
  const cluster = [...new Set([...own.cluster, ...record.cluster])].sort()
  return {
    ...withOrigin(
      withAlgorithms(withDisks(met, record.disks), record.algorithms),
      record.restoredFrom,
    ),
    cluster,
    backup: laterBackup(own.backup, record.backup),
    restoreMark: laterMark(own.restoreMark, record.restoreMark),
    layout: own.layout ?? record.layout,
    recoveries: own.recoveries ?? record.recoveries,
    recoveredWithout: own.recoveredWithout ?? record.recoveredWithout,
    isResharded: own.isResharded ?? record.isResharded,
    grownBy: own.grownBy ?? record.grownBy,
  }
}

/** Whether a record proves that the cluster exists. A host can be told to join before that. */
export function isEstablished({ state, cluster, recoveries }: HostRecord): boolean {
  return (
    recoveries !== undefined ||
    cluster.length > 0 ||
    state === 'bootstrapping' ||
    state === 'member'
  )
}

/** A host that has become a member, and is not among `initial`. A disk reaches generation 1 once it has caught up. */
export function laterHostOf(record: HostRecord, initial: readonly NodeId[]): NodeId | undefined {
  const holders = record.disks.flatMap(({ host, generation }) => (generation > 0 ? host : []))
  return [record.grownBy, ...holders].find((host) => host !== undefined && !initial.includes(host))
}

/** Whether a host bootstrapped without asking any peer. It may be the wiped first host of a grown cluster. */
export function beganAlone({ cluster, disk, disks, generation }: HostRecord): boolean {
  return generation === 0 && cluster.join() === disk && disks.some((known) => known.disk === disk)
}

/** Whether a host began alone and has never met another host. */
export function isSolitary(record: HostRecord): boolean {
  return beganAlone(record) && record.disks.length === 1
}

/** Records and hellos are JSON, so that later releases can add fields. */
export function encodeIdentity(value: HostRecord | Hello): Uint8Array {
  return encodeUtf8(JSON.stringify(value))
}

/** @throws QuorateError `STORAGE_CORRUPT` */
export function decodeRecord(bytes: Uint8Array): HostRecord {
  const record = parse<HostRecord>(bytes)
  if (isRecord(record)) return withoutDatabaseNotice(record)
  const message = 'the host record is unreadable: empty the data directory, and the host rejoins'
  throw new QuorateError('STORAGE_CORRUPT', message)
}

/** @throws QuorateError `MALFORMED` */
export function decodeHello(bytes: Uint8Array, from: NodeId): Hello {
  const hello = parse<Hello>(bytes)
  const hasLists = [hello?.hosts, hello?.options?.members].every(Array.isArray)
  if (hello?.host === from && hasLists && isRecord(hello.record)) return hello as Hello
  throw new QuorateError('MALFORMED', `host ${from} sent a malformed host record`)
}

function isRecord(record: Partial<HostRecord> | undefined): record is HostRecord {
  return (
    typeof record?.disk === 'string' &&
    [record.cluster, record.disks, record.recoveries ?? [], record.algorithms ?? []].every(
      Array.isArray,
    ) &&
    (record.layout === undefined || Array.isArray(record.layout?.members)) &&
    record.disks?.every((known) => Number.isSafeInteger(known?.generation)) === true
  )
}

function parse<T>(bytes: Uint8Array): Partial<T> | undefined {
  try {
    return JSON.parse(decodeUtf8(bytes)) as Partial<T>
  } catch {
    return undefined
  }
}

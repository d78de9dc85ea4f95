// Reads and edits the host record of a stopped host, for recovery from quorum loss (ADR 56).
import { randomSeed } from '@quorate/core/internal'
import type { HostStorage, NodeId } from '@quorate/core'
import { readHostRecord, writeHostRecord } from '@quorate/runtime/internal'
import type { Layout } from './layout.ts'
import { migratedRecord } from './migrate.ts'
import { SOME_DISK, decodeRecord, diskOf, encodeIdentity } from './record.ts'
import type { HostRecord } from './record.ts'

/** What a stopped host has recorded about its cluster. */
export interface KvRecoveryState {
  /** Identifies the cluster: the lists of its hosts overlap. Empty if the host has not learnt it yet. */
  readonly cluster: readonly string[]
  /** The ids of the cluster's recoveries, oldest first. */
  readonly recoveries: readonly string[]
  /** Whether the last recovery was interrupted on this host. */
  readonly isRecovering: boolean
  /** Whether the host has stopped permanently because a peer rejected its disk. */
  readonly isRejected: boolean
  /** Set if the host has stopped because of a history conflict or a rollback, which only a recovery clears. */
  readonly isHalted?: true | undefined
  /** The last committed entries of some groups of a halted host, which show its side of a history conflict. */
  readonly committed?:
    | readonly (readonly [
        group: string,
        spans: readonly (readonly [first: number, last: number, epoch: number, proposer: number])[],
      ])[]
    | undefined
  /** Whether clients had to sign in. */
  readonly hasUsers: boolean
}

export async function recoveryState(storage: HostStorage, name: string): Promise<KvRecoveryState> {
  const { cluster, recoveries = [], state, halted, committed } = await read(storage, name)
  const hasUsers = storage.groups().some(({ id }) => id.startsWith(`${name}-users-`))
  return {
    cluster,
    recoveries,
    isRecovering: state === 'recovering',
    isRejected: state === 'foreign',
    ...(halted !== undefined && { isHalted: true }),
    ...(committed !== undefined && { committed }),
    hasUsers,
  }
}

/** The algorithms that a store has used, beginning with its initial one; empty if it has never changed. */
export async function recordedAlgorithms(
  storage: HostStorage,
  name: string,
): Promise<readonly string[]> {
  const bytes = await readHostRecord(storage, name)
  return (bytes && decodeRecord(bytes).algorithms) ?? []
}

/** The clusters and stores in a storage, by name. A layout with 0 shards belongs to `createCluster`. */
export async function storedLayouts(
  storage: HostStorage,
): Promise<ReadonlyMap<string, Layout | undefined>> {
  const ids = new Set(storage.groups().map(({ id }) => id))
  const layouts = new Map<string, Layout | undefined>()
  for (const id of ids) {
    const name = /^(.+?)-(map|0|-level-host)$/.exec(id)?.[1]
    if (name === undefined || layouts.has(name)) continue
    try {
      const bytes = await readHostRecord(storage, name)
      if (bytes !== undefined) layouts.set(name, decodeRecord(bytes).layout)
    } catch {
      // An application may use these names for its own groups. A store reports its damaged record when it starts.
    }
  }
  return layouts
}

/**
 * Whether a recovery without exactly these hosts has run in this cluster.
 *
 * @param peers - the current hosts of the cluster
 */
export async function wasRecoveredWithout(
  storage: HostStorage,
  name: string,
  lost: readonly NodeId[],
  peers: readonly NodeId[],
): Promise<boolean> {
  const record = await read(storage, name)
  const { recoveredWithout = [], recoveries = [], layout } = record
  if (recoveredWithout.some((hosts) => hosts.join() === sorted(lost).join())) return true
  // For a recovery by an earlier release, the only trace is that each of the hosts is gone or has had another disk.
  const wasLost = (host: NodeId): boolean => {
    const { disk, generation = 0 } = diskOf(record, host) ?? {}
    const firstGeneration = layout?.members.includes(host) === false ? 1 : 0
    return !peers.includes(host) || disk === SOME_DISK || generation > firstGeneration
  }
  return recoveredWithout.length < recoveries.length && lost.every(wasLost)
}

/** Separates the host from all peers with other `recoveries`, and blocks its start until {@link finishRecovery}. */
export async function beginRecovery(
  storage: HostStorage,
  name: string,
  recoveries: readonly string[],
  lost: readonly NodeId[] = [],
): Promise<void> {
  const record = await read(storage, name)
  const earlier = record.recoveredWithout ?? []
  const recoveredWithout = record.state === 'recovering' ? earlier : [...earlier, sorted(lost)]
  // Without its own entry and generation, no peer's claim can stop the survivor. It takes a new generation later.
  const disks = record.disks.map((known) =>
    known.disk === record.disk ? { ...known, disk: SOME_DISK } : known,
  )
  const cleared = {
    disks,
    generation: undefined,
    reason: undefined,
    halted: undefined,
    committed: undefined,
  }
  await writeHostRecord(
    storage,
    name,
    encodeIdentity({ ...record, ...cleared, recoveries, recoveredWithout, state: 'recovering' }),
  )
}

/** Lets the host start, as one that never bootstraps a missing group. */
export async function finishRecovery(storage: HostStorage, name: string): Promise<void> {
  const record = await read(storage, name)
  // The recovered map may lack the shards of a reshard, and a later reshard then uses their numbers again.
  const heldShards = record.heldShards === undefined ? undefined : 0
  await writeHostRecord(storage, name, encodeIdentity({ ...record, heldShards, state: 'joining' }))
}

function sorted(hosts: readonly NodeId[]): readonly NodeId[] {
  return [...new Set(hosts)].sort()
}

async function read(storage: HostStorage, name: string): Promise<HostRecord> {
  const bytes = await readHostRecord(storage, name)
  if (bytes !== undefined) return decodeRecord(bytes)
  const diskId = storage.identity?.()?.store ?? String(randomSeed())
  const groups = storage.groups().map(({ id }) => id)
  return migratedRecord({ name, diskId, groups, isRepaired: true }) as HostRecord
}

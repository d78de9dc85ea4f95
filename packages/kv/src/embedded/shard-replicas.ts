// Starts and drops the replicas of a store's shards on one host, with their state in memory or in a database.
import {
  HostMark,
  createStoreReplica,
  saveForMemory,
  logWindowBytes,
} from '@quorate/cluster/internal'
import type { HostIdentity } from '@quorate/cluster/internal'
import { QuorateError, defaultLimits, isQuorateError } from '@quorate/core'
import type { ConsensusFactory, NodeId, ShardId } from '@quorate/core'
import { memoryLimits } from '@quorate/core/internal'
import type { SnapshotPolicy } from '@quorate/runtime'
import { stopOnFailure } from '@quorate/runtime/internal'
import type { DiskShard } from '../disk/disk-shard.ts'
import { openDiskShards } from '../disk/disk-shards.ts'
import type { DiskShards, DiskShardsOptions } from '../disk/disk-shards.ts'
import { encodeCommand } from '../machine/command.ts'
import { dataBytes, snapshotBytes, writesValues } from '../machine/growth.ts'
import type { HistoryLimits } from '../machine/history.ts'
import { HISTORY_BYTES_MAX, shardMachine } from '../machine/shard-machine.ts'
import type { ShardMachineOptions } from '../machine/shard-machine.ts'
import { initialShardMap } from '../placement/map/initial-map.ts'
import { shardsOf } from '../replica/initial-placement.ts'
import type { PlacedShard } from '../replica/initial-placement.ts'
import type { Store } from '../replica/store.ts'
import { FullDiskRecovery } from './full-disk-recovery.ts'
import { checkKeyHash } from '../stored-formats/key-hash-check.ts'

/** A store of ranges may start with a single range, and splits it as it grows. */
const RANGES_EXPECTED = 16
/**
 * The runtime's default. Setting it turns off the snapshot at a close, after which no watch could resume: a start rebuilds
 * the watch history from the log.
 */
const SNAPSHOT_EVERY_BYTES = 67_108_864

/** The options of a store that concern its replicas. */
export interface ShardReplicasOptions extends DiskShardsOptions {
  readonly leaveDatabase?: boolean | undefined
  readonly snapshots?: SnapshotPolicy | undefined
  readonly history?: Partial<HistoryLimits> | undefined
}

/** The replicas of a store's shards on one host. */
export class ShardReplicas {
  readonly #store: Store
  readonly #options: ShardReplicasOptions
  readonly #identity: HostIdentity
  #initial: readonly PlacedShard[] | undefined
  #disk: DiskShards | undefined
  #recovery: FullDiskRecovery | undefined

  constructor(store: Store, options: ShardReplicasOptions, identity: HostIdentity) {
    this.#identity = identity
    this.#store = store
    this.#options = options
  }

  /** Not read earlier, because the host may still adopt the partitioner that the store was created with. */
  get #initialShards(): readonly PlacedShard[] {
    return (this.#initial ??= shardsOf(this.#store.partitioner))
  }

  #logWindowBytes(): number | undefined {
    const { host, routes } = this.#store
    // A limit that the caller has chosen applies to each shard, as it does to other groups.
    if (host.limits.logWindowBytesMax !== defaultLimits.logWindowBytesMax) return undefined
    const shards = routes.layouts?.reshards.at(-1)?.to.shards ?? this.#initialShards.length
    return logWindowBytes(
      memoryLimits(),
      routes.ranged ? Math.max(RANGES_EXPECTED, shards) : shards,
    )
  }

  /**
   * Opens the database, if there is one. The log is truncated once the database has its commands,
   * so the two are only complete together. Two markers in the log's storage pair them: one says
   * that a database is in use, and the other names that database by a random token.
   */
  async open(): Promise<void> {
    const store = this.#store
    const { host, name, partitioner } = store
    const record = (token?: string): HostMark =>
      new HostMark(store, this.#identity.consensus, 'disk', token)
    const mark = {
      get exists() {
        return record().exists
      },
      hasToken: record().hasOtherToken,
      names: (token: string) => record(token).exists,
      async create(token: string) {
        const map = initialShardMap(partitioner, [])
        // The token comes first. If a crash left only the other marker, the next start would
        // require a database, but refuse every database as that of another log.
        for (const one of [record(token), record()]) if (!one.exists) await one.create(map)
      },
      async remove(token: string) {
        for (const one of [record(), record(token)]) await one.remove()
      },
    }
    const group = (shard: ShardId): string => store.group(shard)
    const disk = (this.#disk = await openDiskShards({ host, name, group, mark }, this.#options))
    if (disk === undefined) return
    if (this.#options.leaveDatabase === true) {
      await disk.leave((shards) => this.#snapshotAll(disk, shards))
      this.#disk = undefined
    } else if (this.#options.database?.reopen !== undefined) {
      this.#recovery = new FullDiskRecovery(store, disk)
    }
  }

  /** Gives each log a full snapshot, from which a replica in memory can start. */
  async #snapshotAll(disk: DiskShards, shards: readonly ShardId[]): Promise<void> {
    const store = this.#store
    const machines: DiskShard[] = []
    for (const shard of shards) machines.push(await disk.open(this.#machineOptions(shard, false)))
    const bytes = machines.reduce((sum, machine) => sum + dataBytes(machine.info()), 0)
    if (bytes > store.quota.bytes) {
      const message = `host ${store.host.id} cannot move its keys into memory: ${bytes} bytes exceed its quota of ${store.quota.bytes}; keep them on disk, delete keys, or raise the quota`
      throw new QuorateError('INVALID_OPTIONS', message)
    }
    for (const machine of machines) {
      const options = this.#machineOptions(machine.shard, false)
      const group = {
        group: store.group(machine.shard),
        consensus: this.#identity.consensus,
        snapshots: { initial: options.range !== undefined },
      }
      await saveForMemory(store.host, group, machine.durable(), shardMachine(options))
    }
  }

  /**
   * Starts a replica. With `members` it bootstraps the group; otherwise it joins an existing group.
   *
   * @param isSplitOff - whether a split or a reshard created the shard
   */
  readonly startReplica = (
    shard: ShardId,
    members?: readonly NodeId[],
    isSplitOff = false,
  ): Promise<void> =>
    this.#start(this.#identity.consensus, shard, members, isSplitOff).catch((error: unknown) =>
      this.#failToStart(shard, error),
    )

  /** Stops the store if a shard's database and log differ in age, and no other host could replace the replica. */
  #failToStart(shard: ShardId, error: unknown): never {
    const { host, routes } = this.#store
    const isAlone = routes.all[shard]?.members.join() === host.id
    if (isAlone && isQuorateError(error, 'STORAGE_CORRUPT')) {
      const age = error.details['database']
      if (age === 'outdated' || age === 'ahead') this.#identity.halt(error)
    }
    throw error
  }

  /**
   * Starts a stored replica before this host knows the shard map.
   *
   * @throws QuorateError `UNAVAILABLE` for a sorted range without a snapshot. Its log must be
   * replayed from its initial range, and only the map tells whether that range was empty.
   */
  readonly reopenReplica = (shard: ShardId): Promise<void> => {
    const { consensus } = this.#identity
    const checked = this.#store.routes.ranged ? onlyWithState(consensus) : consensus
    return this.#start(checked, shard, undefined, false)
  }

  #start(
    consensus: ConsensusFactory,
    shard: ShardId,
    members: readonly NodeId[] | undefined,
    isSplitOff: boolean,
  ): Promise<void> {
    const start = (): Promise<void> => this.#create(consensus, shard, members, isSplitOff)
    return this.#recovery?.start(shard, start) ?? start()
  }

  async #create(
    consensus: ConsensusFactory,
    shard: ShardId,
    members: readonly NodeId[] | undefined,
    isSplitOff: boolean,
  ): Promise<void> {
    const store = this.#store
    const { snapshots: given, rejoin } = this.#options
    const snapshots = { ...given, everyBytes: given?.everyBytes ?? SNAPSHOT_EVERY_BYTES }
    const options = this.#machineOptions(shard, isSplitOff)
    const onDisk = this.#disk && (await this.#disk.open(options))
    if (onDisk !== undefined)
      onDisk.isSpaceLow = () => store.host.health().reasons.some(({ code }) => code === 'SPACE_LOW')
    const machine = onDisk ?? shardMachine(options)
    const replica = await createStoreReplica(store.host, {
      group: store.group(shard),
      consensus,
      stateMachine: onDisk?.durable() ?? machine,
      logWindowBytesMax: this.#logWindowBytes(),
      members: members && { voters: members },
      // A host that may have lost data normally must not bootstrap a group, since it may have voted
      // there before. After a split, and on a rejoining host, the caller passes `members` only if
      // this host cannot have been a member.
      isNew: isSplitOff || rejoin,
      // The initial range comes from the options, not from the log. An initial snapshot stores it,
      // so that a restart with other options does not replay the log on a different range.
      snapshots: options.range === undefined ? snapshots : { ...snapshots, initial: true },
      stateBytes: () => snapshotBytes(machine.info()),
      mayGrow: writesValues,
    })
    const tick = (): Uint8Array =>
      encodeCommand({ type: 'tick', shard, epoch: machine.epoch, timeMs: 0 })
    onDisk?.onFailure(stopOnFailure(replica, tick))
    onDisk?.claim()
    store.add(shard, replica, machine)
    // Where the data does not record its key hash, the stored keys are checked against the hash.
    if (options.range !== undefined || this.#identity.record.layout?.hashing !== undefined) return
    await checkKeyHash(machine, replica.consensus().lastIndex, store.partitioner, (reason) =>
      this.#identity.refuseOptions(reason),
    )
  }

  /**
   * Deletes a replica's log, and then its state in the database. A crash in between leaves a state
   * without a log, which the next start deletes.
   */
  readonly dropReplica = (shard: ShardId): Promise<void> =>
    this.#recovery?.drop(shard, () => this.#drop(shard)) ?? this.#drop(shard)

  async #drop(shard: ShardId): Promise<void> {
    await this.#store.host.dropReplica(this.#store.group(shard))
    if (this.#disk !== undefined) await this.#disk.drop(shard)
  }

  /** Ends the use of the database, after the replicas are closed. */
  async close(): Promise<void> {
    if (this.#recovery !== undefined) await this.#recovery.idle
    if (this.#store.host.status === 'open') await this.#disk?.commitAll()
    await this.#disk?.closeAll()
  }

  #machineOptions(shard: ShardId, isSplitOff: boolean): ShardMachineOptions {
    const store = this.#store
    // A shard from a split starts without a range and receives it from its source, even if the
    // options name a range for its number.
    const initialRange = isSplitOff ? undefined : this.#initialShards[shard]?.range
    // A shard from a reshard starts without keys too.
    const isAdded = isSplitOff || shard >= this.#initialShards.length
    const range = store.routes.ranged || isAdded ? (initialRange ?? 'none') : undefined
    const now = (): number => store.replica(shard)?.nowMs ?? 0
    const { history } = this.#options
    const savesHistory = history?.bytesMax !== undefined && history.bytesMax > HISTORY_BYTES_MAX
    return { shard, range, history, savesHistory, now }
  }
}

/** Wraps an algorithm so that it refuses to start a replica that has no restored state. */
function onlyWithState(consensus: ConsensusFactory): ConsensusFactory {
  const { name, wireVersion, format, codec, hasOrderedEpochs, electionTimeoutMs } = consensus
  const create: ConsensusFactory['create'] = (init) => {
    if (init.appliedIndex !== 0) return consensus.create(init)
    throw new QuorateError('UNAVAILABLE', `group "${init.group}" has no snapshot yet`)
  }
  return {
    name,
    wireVersion,
    format,
    codec,
    hasOrderedEpochs,
    electionTimeoutMs,
    algorithms: consensus.algorithms,
    create,
    isCommitNotice: (message) => consensus.isCommitNotice?.(message) === true,
  }
}

// Topics as a kind of set: the cluster places, moves, repairs and balances their partitions, and this host opens them.
import type { Cluster, KindHandle, OpeningShard, OpenShard, SetShard } from '@quorate/cluster'
import { isQuorateError, QuorateError } from '@quorate/core'
import { sleep } from '@quorate/core/internal'
import { Exclusive } from '@quorate/runtime/internal'
import type { HostContext } from '../replica/context.ts'
import { Partition } from '../replica/partition.ts'
import { Condition, ignore } from '../tasks.ts'
import type { Address } from '../wire/requests.ts'
import { keyOf } from '../wire/requests.ts'
import { CATALOG_IDS_END, catalogGroupOf } from '../stored-formats/catalog.ts'
import { checkDirectory, markManaged } from './directory.ts'
import { FixedPlacement } from './fixed-placement.ts'
import type { Origin } from '../stored-formats/migration.ts'
import { Migration } from '../stored-formats/migration.ts'
import type { Placement, TopicList } from './placement.ts'
import { kindOf, settingsOf, TopicSets } from './topic-sets.ts'
import { verifyTopics } from './verify.ts'

const RETRY_MS = 50
const RETRY_MS_MAX = 1_000
const WARN_EVERY_ATTEMPTS = 60

export class ClusterPlacement implements Placement {
  readonly #context: HostContext
  readonly #handle: KindHandle
  readonly #sets: TopicSets
  readonly #migration: Migration
  readonly #running = new Map<string, Partition>()
  readonly #failures = new Map<string, unknown>()
  readonly #mapChanged = new Condition()
  readonly #marking = new Exclusive()
  readonly #closing = new AbortController()
  readonly #unsubscribe: () => void
  readonly #working: Promise<void>
  #isMarked = false
  #obstacle = 'the host is starting'

  static async open(
    context: HostContext,
    cluster: Cluster,
    origin: Origin,
  ): Promise<ClusterPlacement> {
    await checkDirectory(context)
    const fixed = context.host.stores(catalogGroupOf(context.name))
      ? await FixedPlacement.open(context, origin.members, origin.rejoin())
      : undefined
    try {
      return new ClusterPlacement(context, cluster, origin, fixed)
    } catch (error) {
      await fixed?.close()
      throw error
    }
  }

  private constructor(
    context: HostContext,
    cluster: Cluster,
    origin: Origin,
    fixed: FixedPlacement | undefined,
  ) {
    const { name, files, directory } = context
    this.#context = context
    const handle = (this.#handle = cluster.register({
      name: kindOf(name),
      open: (shard) => this.#open(shard),
      drop: async (shard) => {
        const key = keyOf(await this.#takeOver(shard))
        this.#failures.delete(key)
        await files.remove(`${directory}/${key}`)
        await files.syncDirectory(directory)
      },
      verify: (options) => verifyTopics(context, this.list(), options),
    }))
    const sets = (this.#sets = new TopicSets(context, cluster, handle))
    this.#migration = new Migration(
      {
        ...context,
        ...origin,
        cluster,
        handle,
        sets,
        markManaged: () => this.#marking.run(() => markManaged(context)),
      },
      fixed,
    )
    this.#unsubscribe = cluster.onChange(() => {
      sets.invalidate()
      this.#mapChanged.notify()
    })
    this.#working = this.#migrate().then(() => this.#reopenAfterFullDisk())
  }

  list(): TopicList {
    const list = this.#migration.isComplete ? this.#sets : this.#migration.fixed
    if (list !== undefined) return list
    throw new QuorateError(
      'UNAVAILABLE',
      `topics are not available on host ${this.#context.host.id} yet: ${this.#obstacle}`,
    )
  }

  find(address: Address): Partition | undefined {
    return this.#running.get(keyOf(address)) ?? this.#migration.fixed?.find(address)
  }

  failureOf(address: Address): unknown {
    return this.#failures.get(keyOf(address)) ?? this.#migration.fixed?.failureOf(address)
  }

  locals(): readonly Partition[] {
    return [...this.#running.values(), ...(this.#migration.fixed?.locals() ?? [])]
  }

  async close(): Promise<void> {
    this.#closing.abort()
    this.#unsubscribe()
    await this.#working
    try {
      await this.#handle.close()
    } finally {
      await this.#migration.fixed?.close()
    }
  }

  get #isOpen(): boolean {
    return !this.#closing.signal.aborted && this.#context.host.status === 'open'
  }

  async #open(shard: OpeningShard): Promise<OpenShard> {
    const address = await this.#takeOver(shard)
    const key = keyOf(address)
    try {
      const partition = await Partition.open(
        this.#context,
        address,
        settingsOf(shard.set),
        (options) => shard.createReplica(options),
      )
      this.#failures.delete(key)
      this.#running.set(key, partition)
      return {
        replica: partition.replica,
        bytes: partition.machine.recordBytes,
        close: () => {
          this.#running.delete(key)
          return partition.close()
        },
      }
    } catch (error) {
      this.#failures.set(key, error)
      throw error
    }
  }

  /** Makes the cluster the only user of a partition's files. */
  async #takeOver({ set, shard }: SetShard): Promise<Address> {
    const address = { topic: settingsOf(set).id, partition: shard }
    await this.#markManaged()
    if (address.topic < CATALOG_IDS_END) await this.#migration.fixed?.release(address)
    return address
  }

  #markManaged(): Promise<void> {
    return this.#marking.run(async () => {
      if (!this.#isMarked) await markManaged(this.#context)
      this.#isMarked = true
    })
  }

  async #migrate(): Promise<void> {
    const { clock, logger } = this.#context.host
    const { signal } = this.#closing
    for (let attempt = 1; this.#isOpen; attempt++) {
      try {
        if (await this.#migration.advance(signal)) return
      } catch (error) {
        this.#obstacle = error instanceof Error ? error.message : String(error)
        if (attempt % WARN_EVERY_ATTEMPTS === 0)
          logger.warn({ error }, 'the cluster cannot place topics yet')
      }
      await this.#mapChanged.wait(clock, Math.min(RETRY_MS * attempt, RETRY_MS_MAX), signal)
    }
  }

  async #reopenAfterFullDisk(): Promise<void> {
    const { host, maintenanceMs } = this.#context
    while (this.#isOpen) {
      for (const { machine, address } of this.locals()) {
        const set = isQuorateError(machine.error, 'NO_SPACE')
          ? this.#sets.setOf(address.topic)
          : undefined
        // The cluster logs and retries a failed open.
        if (set !== undefined) await this.#handle.reopen(set.id, address.partition).catch(ignore)
      }
      await sleep(host.clock, maintenanceMs, this.#closing.signal)
    }
  }
}

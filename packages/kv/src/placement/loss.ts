// Keeps a host that has lost data from founding again what it may have had: its votes and
// acknowledgements there are forgotten. That holds beyond its next start, which knows of no loss.
import type { ConsensusFactory, ShardId } from '@quorate/core'
import type { Store } from '../replica/store.ts'
import { HostMark } from './host-mark.ts'
import type { ShardMap } from '../protocol/shard-map.ts'

/** What a host has recorded about its data. */
export interface LossContext {
  readonly store: Store
  readonly consensus: ConsensusFactory
  /** The record of the loss, where there was one. */
  readonly lost: HostMark
  /** The record that this host has had all of its shards. */
  readonly whole: HostMark
}

/** The loss of one host's data: of all of it, or of some groups in a repair of the disk. */
export class Loss {
  readonly #context: LossContext
  /** The host may have had each shard below this number. */
  #before: number
  /** A repair may have dropped each shard below this number, together with the records that this host has had it. */
  #beforeRepair: number
  /** How many shards the store had when this host last had all of its own after a split. */
  #begun: number
  /** Whether there is the record `whole`; the disk is not asked, as its storage may be closed by now. */
  #isWhole: boolean

  constructor(context: LossContext) {
    this.#context = context
    const { store, lost, whole } = context
    this.#before = lost.isThere ? Number.POSITIVE_INFINITY : 0
    this.#beforeRepair = store.host.mayLackGroups === true ? Number.POSITIVE_INFINITY : 0
    this.#isWhole = whole.isThere
    this.#begun = Math.max(0, ...HostMark.wholeCounts(store))
  }

  /** Whether this host, a founder of a shard, may have had a replica of it that it has no more. */
  mayHaveHeld(shard: ShardId, map: ShardMap): boolean {
    if (this.#mayBeDropped(shard, map)) return true
    return shard < this.#before || (shard < this.#heldBelow(map) && !this.#stores(shard))
  }

  /** A quorum has confirmed a map: shards that are not in it yet are new. */
  confirmed({ shards }: ShardMap): void {
    this.#before = Math.min(this.#before, shards.length)
    this.#beforeRepair = Math.min(this.#beforeRepair, shards.length)
  }

  /**
   * Ends it once this host has a replica of each shard that a confirmed map has here, and records that it has had them;
   * resolves with whether it does.
   */
  async hasEnded(wanted: readonly ShardId[], map: ShardMap): Promise<boolean> {
    const { lost, whole } = this.#context
    if (whole.isThere && !lost.isThere) return true
    if (!wanted.every((shard) => this.#stores(shard))) return false
    if (!whole.isThere) await whole.make(map)
    this.#isWhole = true
    if (lost.isThere) await lost.remove()
    return true
  }

  /** Whether the store has more shards than when this host had all of its own. */
  hasGrown(map: ShardMap): boolean {
    return map.shards.length > this.#heldBelow(map) && this.#isWhole
  }

  /** Records with how many shards this host has all of its own, once it does; those of a new store go without saying. */
  async record(wanted: readonly ShardId[], map: ShardMap): Promise<void> {
    const { store, consensus } = this.#context
    if (!this.hasGrown(map) || !wanted.every((shard) => this.#stores(shard))) return
    const { length } = map.shards
    // Where the disk has no room for it, the next start does it.
    this.#begun = length
    const before = HostMark.wholeCounts(store)
    await HostMark.wholeOf(store, consensus, length).make(map)
    for (const count of before) await HostMark.wholeOf(store, consensus, count).remove()
  }

  /**
   * The host has had each shard below this number that it is a founder of. The first shards are counted in the map, since
   * the options may name others by now.
   */
  #heldBelow({ shards }: ShardMap): number {
    if (!this.#isWhole) return 0
    const firstSplit = shards.findIndex(({ founders }) => founders !== undefined)
    return Math.max(this.#begun, firstSplit < 0 ? shards.length : firstSplit)
  }

  /** Whether a repair may have dropped this host's votes in a shard that other hosts have too. */
  #mayBeDropped(shard: ShardId, { shards }: ShardMap): boolean {
    if (shard >= this.#beforeRepair || this.#stores(shard)) return false
    const { voters = [], move } = shards[shard] ?? {}
    return [...voters, ...(move?.to ?? [])].some((id) => id !== this.#context.store.host.id)
  }

  #stores(shard: ShardId): boolean {
    const { store } = this.#context
    return store.host.stores(store.group(shard))
  }
}

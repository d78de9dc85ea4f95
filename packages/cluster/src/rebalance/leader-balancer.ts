// Spreads leaderships evenly over the hosts, or over those of the preferred zone. Keys and each kind of set are balanced
// separately, because their loads differ.
import type { NodeId, ShardId } from '@quorate/core'
import { isBusy, isSetShard } from '../map/shards.ts'
import { planLeaders } from '../plan/planner.ts'
import { partOfKind } from '../plan/set-planner.ts'
import type { MapPart } from '../plan/set-planner.ts'
import { isOutOfService } from '../protocol/reshard.ts'
import { ZoneLeaders } from './zone-leaders.ts'
import type { LeaderContext } from './zone-leaders.ts'

/** Sets can have thousands of small shards, so one check makes several transfers. */
const TRANSFERS_MAX = 16

/** Transfers leaderships. A transfer changes no membership, so a stale or repeated transfer cannot lose data. */
export class LeaderBalancer {
  readonly #context: LeaderContext
  readonly #zone: ZoneLeaders

  constructor(context: LeaderContext) {
    this.#context = context
    this.#zone = new ZoneLeaders(context)
  }

  /** Makes the transfers of one check. */
  async balance(): Promise<void> {
    const { groups, detector, map } = this.#context
    if (await this.#zone.transferLeaders()) return
    const { placement } = map.machine
    await groups.attempt(() =>
      this.#balanceOne({ map: placement, numbers: [...placement.shards.keys()] }, []),
    )
    for (const { name } of placement.kinds ?? []) {
      const part = partOfKind(placement, name)
      await groups.attempt(async () => {
        for (let count = 0; count < TRANSFERS_MAX; count++) {
          if (!(await this.#balanceOne(part, detector.reports.lacking(name)))) return
        }
      })
    }
  }

  /** Makes at most one transfer, and resolves with whether it has. It waits for moves, which change the counts anyway. */
  async #balanceOne({ map, numbers }: MapPart, avoided: readonly NodeId[]): Promise<boolean> {
    const { options, groups, detector, successors } = this.#context
    if (options.balanceLeaders === false || map.paused || map.shards.some(isBusy)) return false
    const transfer = await detector.planWithFreshReports(() => {
      const leaders = numbers.map((shard) =>
        isOutOfService(map, shard) ? undefined : groups.leaderOf(shard),
      )
      const suitsZone = this.#zone.balancingRule()
      return planLeaders(
        map,
        leaders,
        (id, at) =>
          successors.mayLead(id) &&
          !avoided.includes(id) &&
          suitsZone(id, leaders[at], map.shards[at]?.voters ?? []),
        new Set([...successors.resting()].map((shard) => numbers.indexOf(shard))),
      )
    })
    if (transfer === undefined) return false
    const { from, to } = transfer
    const shard = numbers[transfer.shard] as ShardId
    // The plan used the last known leader, which may be out of date for a shard without a local replica.
    if ((await groups.view(shard)).leader !== from) return false
    await successors.transfer(to, () => groups.transferLeadership(shard, to))
    successors.balanced(shard)
    if (isSetShard(shard)) groups.noteLeader(shard, to)
    return true
  }
}

// What the driver of reshards does to the hash shards of keys (ADR 112). It uses the commands of a range transfer, with all
// keys as the range. No step changes the epoch of a shard, so moves and repairs continue as they do for any hash shard.
import type { Reshard } from '@quorate/cluster'
import { tableOf } from '@quorate/cluster/internal'
import type { ReshardStep, ShardCopy, ShardHandovers, ShardStage } from '@quorate/cluster/internal'
import { QuorateError } from '@quorate/core'
import type { NodeId, ShardId } from '@quorate/core'
import { ALL_KEYS, rangeBytes, rangeJson } from '../../machine/key-range.ts'
import type { ShardInfo } from '../../machine/query.ts'
import type { Quota } from '../../replica/quota.ts'
import { CALL, copyingOptions, infoOf } from '../copy/context.ts'
import type { CopyContext } from '../copy/context.ts'
import { KeyCopy, forgetKeys } from '../copy/key-copy.ts'
import type { HandoverPlan } from '../copy/key-copy.ts'

/** Every shard has at least this epoch. */
const FIRST_EPOCH = 1

/** The handovers of keys, on the leader of the map. */
export class KeyHandovers implements ShardHandovers {
  readonly #context: CopyContext
  readonly #quota: Quota
  /** How often the copy to the last targets has failed. */
  #attempt = { target: -1, failures: 0 }

  constructor(context: CopyContext, quota: Quota) {
    this.#context = context
    this.#quota = quota
  }

  async stageOf(shard: ShardId, isAdded: boolean): Promise<ShardStage> {
    const { owned, outgoing, received } = (await infoOf(this.#context, shard)).ownership
    if (owned !== undefined) return 'serving'
    if (outgoing !== undefined) return 'sealed'
    return isAdded && received === 0 ? 'filling' : 'cleared'
  }

  copy(step: ReshardStep): ShardCopy {
    const [target = -1] = step.targets
    const failures = target === this.#attempt.target ? this.#attempt.failures + 1 : 0
    this.#attempt = { target, failures }
    const context: CopyContext = {
      ...this.#context,
      limitRate: (bytes, isUrgent) => step.limitRate(bytes, isUrgent),
    }
    return new KeyCopy(context, this.#plan(step), copyingOptions(context, failures))
  }

  /** The shard refuses the seal until its prepared transactions and its decisions are finished. */
  async seal({ id, to }: Reshard, shard: ShardId): Promise<number> {
    const { router } = this.#context
    let info = await infoOf(this.#context, shard)
    if (sealOf(info) === undefined) {
      // A leader refuses a `yield` whose `next` is below its epoch, which every move and recovery raises.
      const seal = {
        type: 'yield',
        handover: id,
        to: to.first,
        next: info.epoch,
        ...rangeBytes(ALL_KEYS),
      } as const
      await router.propose(seal, router.routes.route(shard), CALL)
      info = await infoOf(this.#context, shard)
    }
    const revision = sealOf(info)
    if (revision !== undefined) return revision
    throw new QuorateError('CONFLICT', `shard ${shard} has kept its keys`)
  }

  async clear(shard: ShardId): Promise<void> {
    const { outgoing } = (await infoOf(this.#context, shard)).ownership
    if (outgoing !== undefined) await forgetKeys(this.#context, shard, outgoing.handover)
  }

  async checkQuota(growths: ReadonlyMap<NodeId, number>): Promise<void> {
    const { routes } = this.#context.router
    await this.#quota.refresh()
    // A copy continues with what an earlier attempt has installed, and replaced shards have just been cleared.
    const ignored = routes.all.flatMap(({ shard }) => (routes.serves(shard) ? [] : shard))
    for (const [host, bytes] of growths) {
      if (bytes === 0 || bytes <= this.#quota.freeBytesOn(host, ignored)) continue
      const message = `the quota of host ${host} has no room for the ${bytes} bytes that a step copies: raise the quota, or delete keys`
      throw new QuorateError('NO_SPACE', message, { details: { host, reason: 'quota-exceeded' } })
    }
  }

  #plan({ reshard, sources, targets, wasComplete }: ReshardStep): HandoverPlan {
    const { id, hash, from, to } = reshard
    const [before, after] = [tableOf(hash, from.shards), tableOf(hash, to.shards)]
    return {
      id,
      range: rangeJson(ALL_KEYS),
      sources,
      targets,
      keepsKeys: wasComplete,
      openEpoch: FIRST_EPOCH,
      sourceOf: (key) => from.first + before.shardOf(key),
      targetOf: (key) => to.first + after.shardOf(key),
      epochOf: (shard) => this.#context.router.routes.route(shard).epoch,
      feeds(source, target) {
        const [old, added] = [source - from.first, target - to.first]
        return (
          old * to.shards < (added + 1) * from.shards && added * from.shards < (old + 1) * to.shards
        )
      },
      isSealed: async (shard) => sealOf(await infoOf(this.#context, shard)) !== undefined,
      seal: (shard) => this.seal(reshard, shard),
    }
  }
}

/** The revision at which a shard was sealed, or a later one once it is cleared; `undefined` while it serves. */
function sealOf({
  ownership,
  revision,
}: ShardInfo & { readonly revision: number }): number | undefined {
  return ownership.owned === undefined ? (ownership.outgoing?.revision ?? revision) : undefined
}

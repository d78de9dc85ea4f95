// One attempt to hand keys over from some shards to others. A split or merge has one source and one target, and a step
// of a reshard may have many of each.
import { forEvery } from '@quorate/cluster/internal'
import type { ShardCopy } from '@quorate/cluster/internal'
import type { CallOptions, ShardId } from '@quorate/core'
import { finishesWithin } from '@quorate/core/internal'
import { rangeBytes, rangeFromJson } from '../../machine/key-range.ts'
import type { ByteRange } from '../../machine/range-transfer-command.ts'
import { CALL, stopped } from './context.ts'
import type { CopyContext } from './context.ts'
import { Receiver } from './receiver.ts'
import { SourceCopy } from './source-copy.ts'
import type { KeyFlow } from './source-copy.ts'

/** Most entries that one command deletes. On disk, one read must return them and one more. */
export const FORGET_MAX = 512
/** So many sources are scanned at once, which bounds the memory of their pages. */
const PARALLEL_SOURCES = 16
/** How often the changes of a copied source are read while it waits for the others. */
const KEEP_UP_MS = 100

/** The shards of a handover, and what differs between a range transfer and a reshard. */
export interface HandoverPlan extends KeyFlow {
  readonly id: number
  readonly sources: readonly ShardId[]
  readonly targets: readonly ShardId[]
  /** The epoch that a target has at least once it is open. */
  readonly openEpoch: number
  /** Whether a target may get keys of a source. */
  feeds(source: ShardId, target: ShardId): boolean
  isSealed(source: ShardId): Promise<boolean>
  /** Called before the sources stop serving the keys. */
  beforeSeal?(): void
  /** Makes a source stop serving the keys unless it has, and resolves with the revision at which it stopped. */
  seal(source: ShardId): Promise<number>
}

/** The phases of a handover of keys. */
export class KeyCopy implements ShardCopy {
  readonly #context: CopyContext
  readonly #plan: HandoverPlan
  readonly #range: ByteRange
  readonly #sources: readonly SourceCopy[]
  readonly #receivers: readonly Receiver[]
  #hasFailed = false

  constructor(context: CopyContext, plan: HandoverPlan, copying: CallOptions) {
    this.#context = { ...context, isStopped: () => this.#hasFailed || context.isStopped() }
    this.#plan = plan
    this.#range = rangeBytes(rangeFromJson(plan.range))
    this.#receivers = plan.targets.map((shard) => new Receiver(context, shard, plan.id, copying))
    this.#sources = plan.sources.map((shard) => {
      const receivers = this.#receivers.filter((receiver) => plan.feeds(shard, receiver.shard))
      return new SourceCopy(this.#context, shard, plan, receivers, copying)
    })
  }

  async fence(): Promise<void> {
    await forEvery(this.#receivers, (receiver) => receiver.fence(this.#range))
  }

  async copyWhileServed(): Promise<void> {
    await forEvery(this.#sources, async (source) => {
      source.isGiven = await this.#plan.isSealed(source.shard)
    })
    const served = this.#sources.filter(({ isGiven }) => !isGiven)
    if (served.length === 0) return
    const held = await forEvery(
      this.#receivers,
      async (receiver) => (await receiver.page(this.#range)).entries.length,
    )
    const isEmpty = held.every((count) => count === 0)
    const following: Promise<void>[] = []
    let left = served.length
    const copied: Promise<void> = this.#inTurns(served, async (source) => {
      await source.copyWhileServed(isEmpty)
      if (--left > 0) following.push(this.#keepUp(source, copied))
    })
    await Promise.allSettled([copied])
    // The failure of a source stops the others, so it is reported before theirs.
    await forEvery([...following, copied], (work) => work)
  }

  async seal(): Promise<number> {
    if (this.#sources.some(({ isGiven }) => !isGiven)) this.#plan.beforeSeal?.()
    await this.#installed()
    const revisions = await forEvery(this.#sources, async (source) => {
      const revision = await this.#plan.seal(source.shard)
      source.isGiven = true
      return revision
    })
    return Math.max(0, ...revisions)
  }

  async copyRest(): Promise<void> {
    await this.#inTurns(this.#sources, (source) => source.copyRest())
    await this.#installed()
  }

  async open(floor: number): Promise<void> {
    const { sources, openEpoch } = this.#plan
    await forEvery(this.#receivers, (receiver) => receiver.open(sources[0] ?? 0, floor, openEpoch))
  }

  async #installed(): Promise<void> {
    await forEvery(this.#receivers, (receiver) => receiver.installed())
  }

  /** Reads the feed of a source until all are copied. An unread feed would end, and its backlog would lengthen the pause. */
  #keepUp(source: SourceCopy, copied: Promise<void>): Promise<void> {
    const ended = copied.catch(() => {})
    const follow = async (): Promise<void> => {
      for (let isLast = false; !isLast;) {
        isLast = await finishesWithin(this.#context.router.clock, ended, KEEP_UP_MS)
        if (this.#context.isStopped()) return
        await source.keepUp()
      }
    }
    const following = follow()
    following.catch(() => (this.#hasFailed = true))
    return following
  }

  /** Works on a few sources at a time. After a failure, all stop at their next page. */
  async #inTurns(
    sources: readonly SourceCopy[],
    work: (source: SourceCopy) => Promise<void>,
  ): Promise<void> {
    const waiting = sources.values()
    const errors: unknown[] = []
    await forEvery(sources.slice(0, PARALLEL_SOURCES), async () => {
      try {
        for (const source of waiting) await work(source)
      } catch (error) {
        this.#hasFailed = true
        errors.push(error)
      }
    })
    if (errors.length > 0) throw errors[0]
  }
}

/** Makes a shard delete the keys that it has handed over. */
export async function forgetKeys(
  { router, isStopped, giveWay }: CopyContext,
  shard: ShardId,
  handover: number,
): Promise<void> {
  const route = router.routes.route(shard)
  const command = { type: 'forget', handover, max: FORGET_MAX } as const
  // One at a time, since the shard's writes wait behind them.
  for (;;) {
    await giveWay?.()
    if (isStopped()) throw stopped()
    if ((await router.propose(command, route, CALL)).succeeded) break
  }
}

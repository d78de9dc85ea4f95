// Carries out the range transfer of a split or merge: checks both shards against the map, and hands the keys over. Each
// step depends only on the state of both shards, so another leader can continue from any point.
import type { ShardHandover, ShardPlacement } from '@quorate/cluster'
import { handOver } from '@quorate/cluster/internal'
import { QuorateError } from '@quorate/core'
import type { CallOptions, Clock, ShardId } from '@quorate/core'
import { rangeBytes, rangeFromJson } from '../../machine/key-range.ts'
import type { ShardInfo } from '../../machine/query.ts'
import type { ShardMapChange } from '../../protocol/map-changes.ts'
import { CALL, copyingOptions, infoOf } from '../copy/context.ts'
import type { CopyContext } from '../copy/context.ts'
import { KeyCopy, forgetKeys } from '../copy/key-copy.ts'
import type { HandoverPlan } from '../copy/key-copy.ts'
import { epochAfterKeep } from '../map/range-changes.ts'
import { hasMappedRange, isAsMapped, notAsMapped } from './ownership-checks.ts'

/** What a range transfer works with. */
export interface RangeTransferContext extends CopyContext {
  /** Called before the source stops serving the keys. */
  onYield?(): void
  readonly stalled: StalledSplits
  change(command: ShardMapChange): Promise<void>
}

/**
 * Completes a range transfer from any point, or abandons a split whose new shard does not answer.
 *
 * @param failures - how often it has failed; the time for a page or piece doubles with each, as the line may be slow
 */
export async function transferRange(
  context: RangeTransferContext,
  shard: ShardId,
  held: ShardPlacement,
  receiver: ShardPlacement,
  failures: number = 0,
): Promise<void> {
  const { handover } = held
  if (handover === undefined) return
  const copying = copyingOptions(context, failures)
  const type = await new RangeTransfer(context, shard, handover, copying).run(held, receiver)
  await context.change({ type, shard, handover: handover.id })
}

/** Whether a shard has stopped serving the keys of its current transfer; `false` where it does not answer. */
export async function hasYielded(
  { router, signal }: RangeTransferContext,
  shard: ShardId,
  { id }: ShardHandover,
): Promise<boolean> {
  const asked = router.query(shard, { type: 'info' }, { ...CALL, signal }, 'the status of a shard')
  const info = await asked.catch(() => undefined)
  return info?.ownership.outgoing?.handover === id
}

/** Makes a shard delete transferred keys. */
export async function forgetGiven(
  context: RangeTransferContext,
  shard: ShardId,
  handover: number,
): Promise<void> {
  await forgetKeys(context, shard, handover)
  await context.change({ type: 'forgotten', shard, handover })
}

class RangeTransfer {
  readonly #context: RangeTransferContext
  readonly #from: ShardId
  readonly #transfer: ShardHandover
  /** For calls with pages and pieces. */
  readonly #copying: CallOptions
  /** Whether the giver serves the keys no more. */
  #isGiven = false

  constructor(
    context: RangeTransferContext,
    from: ShardId,
    transfer: ShardHandover,
    copying: CallOptions,
  ) {
    this.#copying = copying
    this.#context = context
    this.#from = from
    this.#transfer = transfer
  }

  /** Ends with the receiver serving the keys, or with the giver keeping them. */
  async run(giver: ShardPlacement, receiver: ShardPlacement): Promise<'handed' | 'abandoned'> {
    const { stalled } = this.#context
    const { id, to } = this.#transfer
    // Both shards of a split are asked at once, since other transfers wait while neither answers.
    const asked = receiver.range === undefined && this.#info(this.#from).catch(() => undefined)
    let target: ShardInfo
    try {
      target = await this.#info(to)
    } catch (error) {
      if (asked !== false && (await this.#keep(giver, await asked))) return 'abandoned'
      throw error
    }
    stalled.forget(to)
    if (target.ownership.received === id) return 'handed'
    // A merge that the receiver has begun must end even if it differs from the map: no shard serves yielded keys.
    const fits = target.ownership.incoming?.handover === id ? hasMappedRange : isAsMapped
    if (!fits(target.ownership, receiver)) throw notAsMapped(to)
    const plan = this.#plan(giver.epoch + 1, target.epoch, receiver.epoch + 1)
    const copy = new KeyCopy(this.#context, plan, this.#copying)
    await copy.fence()
    const source = (await this.#info(this.#from)).ownership
    if (source.received === id) return 'abandoned'
    this.#isGiven = source.outgoing?.handover === id
    if (!this.#isGiven && !isAsMapped(source, giver)) throw notAsMapped(this.#from)
    await handOver(copy)
    return 'handed'
  }

  #plan(giverEpoch: number, toEpoch: number, openEpoch: number): HandoverPlan {
    const { id, to, start, end } = this.#transfer
    return {
      id,
      range: { start, ...(end && { end }) },
      sources: [this.#from],
      targets: [to],
      openEpoch,
      sourceOf: () => this.#from,
      targetOf: () => to,
      epochOf: () => toEpoch,
      feeds: () => true,
      isSealed: () => Promise.resolve(this.#isGiven),
      beforeSeal: () => this.#context.onYield?.(),
      seal: () => this.#yield(giverEpoch),
    }
  }

  async #yield(next: number): Promise<number> {
    const { router } = this.#context
    const { id, to } = this.#transfer
    if (!this.#isGiven) {
      const range = rangeBytes(rangeFromJson(this.#transfer))
      const given = { type: 'yield', handover: id, to, next, ...range } as const
      await router.propose({ ...given, epoch: next }, router.routes.route(this.#from), CALL)
    }
    const { outgoing } = (await this.#info(this.#from)).ownership
    if (outgoing?.handover !== id) throw new QuorateError('CONFLICT', 'the source kept the keys')
    return outgoing.revision
  }

  /** Lets the giver keep the keys if only the receiver has been silent for too long; resolves with whether it keeps them. */
  async #keep(giver: ShardPlacement, source: ShardInfo | undefined): Promise<boolean> {
    const { router, stalled } = this.#context
    const { id, to } = this.#transfer
    if (source === undefined) {
      stalled.forget(to)
      return false
    }
    const { received } = source.ownership
    if (received === id) return true
    // It has yielded, or has missed an earlier transfer.
    if (!hasMappedRange(source.ownership, giver)) return false
    if (!stalled.stalls(to)) return false
    const next = epochAfterKeep(giver)
    const keep = { type: 'keep', handover: id, epoch: giver.epoch, next } as const
    await router.propose(keep, router.routes.route(this.#from), CALL)
    stalled.forget(to)
    return true
  }

  #info(shard: ShardId): Promise<ShardInfo> {
    return infoOf(this.#context, shard)
  }
}

/**
 * Times the splits whose new shard does not answer although the old one does. Such a group may never have a leader, for
 * example if most of its initial members have a repaired disk, and the old shard cannot be moved meanwhile.
 */
export class StalledSplits {
  readonly #clock: Pick<Clock, 'now'>
  readonly #patienceMs: number
  /** By new shard, on the monotonic clock. */
  readonly #since = new Map<ShardId, number>()

  constructor(clock: Pick<Clock, 'now'>, patienceMs: number) {
    this.#clock = clock
    this.#patienceMs = patienceMs
  }

  /** Only the old shard has answered; returns whether that has lasted for too long. */
  stalls(shard: ShardId): boolean {
    const now = this.#clock.now()
    const since = this.#since.get(shard) ?? now
    this.#since.set(shard, since)
    return now - since >= this.#patienceMs
  }

  /** The new shard has answered, or neither has: its time begins again. */
  forget(shard: ShardId): void {
    this.#since.delete(shard)
  }

  /** Removes everything. */
  reset(): void {
    this.#since.clear()
  }
}

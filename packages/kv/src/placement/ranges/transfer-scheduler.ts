// Runs the range transfers of splits and merges in the background, a few at a time.
import type { ShardMap, ShardPlacement } from '@quorate/cluster'
import { isQuorateError } from '@quorate/core'
import type { Logger, ShardId } from '@quorate/core'
import { finishesWithin, sleep } from '@quorate/core/internal'
import { forgetGiven, hasYielded, transferRange } from './range-transfer.ts'
import type { RangeTransferContext } from './range-transfer.ts'

const RANGE_TRANSFERS_MAX = 2
/** Each call of an attempt has a timeout of at most a minute, so one that lasts this long is making progress. */
const RECOVERED_AFTER_MS = 180_000
/** The longest wait for a transfer that has yielded. The work of others would delay each of its last steps. */
const GIVE_WAY_MS = 750

/** The range transfers on the leader of the map. */
export class RangeTransfers {
  /** The bytes that the running attempt of each source shard has copied. */
  readonly copied: Map<ShardId, number> = new Map()
  readonly #context: RangeTransferContext
  readonly #logger: Logger
  /** Current range transfers, by the source shard; they take longer than a check. */
  readonly #rangeTransfers = new Map<ShardId, Promise<void>>()
  /** Those of them that count towards the limit. */
  readonly #counted = new Set<ShardId>()
  /** When each running attempt began. */
  readonly #startedMs = new Map<ShardId, number>()
  /** Source shards that are being asked whether they have yielded; a check does not wait for that. */
  readonly #probed = new Set<ShardId>()
  /** How often the range transfer of a source shard has failed since its last one ended. */
  readonly #transferFailures = new Map<
    ShardId,
    { readonly count: number; readonly error: unknown }
  >()
  /** The last range transfer of each source shard that was reported to exceed a limit. */
  readonly #tooLarge = new Map<ShardId, number | undefined>()
  /** The shard at which the search for the next range transfer begins. */
  #nextTransfer = 0
  /** Resolves at the end of the quiet period of the transfer that yielded last. */
  #yielded: Promise<unknown> | undefined

  constructor(context: RangeTransferContext, logger: Logger) {
    this.#context = context
    this.#logger = logger
  }

  /** The error of the last attempt to transfer keys from a shard, unless the running attempt is making progress. */
  lastError(shard: ShardId): unknown {
    const startedMs = this.#startedMs.get(shard) ?? Infinity
    if (this.#context.router.clock.now() - startedMs >= RECOVERED_AFTER_MS) return undefined
    return this.#transferFailures.get(shard)?.error
  }

  /** Waits for the transfers in flight. */
  async idle(): Promise<void> {
    await Promise.all(this.#rangeTransfers.values())
  }

  /** Continues the transfers of a map that are not running here. */
  resume({ shards }: ShardMap): void {
    const context = this.#context
    // In turn: transfers that wait for a quorum must not take all room from the others.
    const first = this.#nextTransfer
    const continueTransfer = (at: number): void => {
      const shard = (first + at) % shards.length
      const held = shards[shard] as ShardPlacement
      const { handover, forgetting } = held
      if (this.#rangeTransfers.has(shard) || (handover ?? forgetting) === undefined) return
      if (this.#counted.size < RANGE_TRANSFERS_MAX) {
        this.#counted.add(shard)
        this.#nextTransfer = shard + 1
        this.#start(shard, held, shards)
      } else if (handover !== undefined && !this.#probed.has(shard)) {
        this.#probed.add(shard)
        hasYielded(context, shard, handover)
          .finally(() => this.#probed.delete(shard))
          .then((isUnserved) => {
            // No shard serves its keys, so it does not wait for room: the others may be copied slowly.
            if (isUnserved && !context.isStopped() && !this.#rangeTransfers.has(shard))
              this.#start(shard, held, shards)
          })
          .catch((error: unknown) => this.#logger.debug({ shard, error }, 'a probe has failed'))
      }
    }
    for (const at of shards.keys()) continueTransfer(at)
  }

  /** Waits for the last steps of a transfer, and as long again: waiting clients need as many round trips to reach the new shard. */
  async #quietPeriod(ended: Promise<void>): Promise<void> {
    const { router, signal } = this.#context
    const beganMs = router.clock.now()
    await finishesWithin(router.clock, ended, GIVE_WAY_MS)
    await sleep(router.clock, Math.min(router.clock.now() - beganMs, GIVE_WAY_MS), signal)
  }

  #start(shard: ShardId, held: ShardPlacement, shards: ShardMap['shards']): void {
    const context = this.#context
    const { handover, forgetting } = held
    const receiver = shards[handover?.to ?? shard] as ShardPlacement
    const failures = this.#transferFailures.get(shard)?.count ?? 0
    this.copied.set(shard, 0)
    this.#startedMs.set(shard, context.router.clock.now())
    const limitRate = async (bytes: number, isUrgent: boolean): Promise<void> => {
      await context.limitRate(bytes, isUrgent)
      this.copied.set(shard, (this.copied.get(shard) ?? 0) + bytes)
    }
    const own: RangeTransferContext = {
      ...context,
      limitRate,
      onYield: () => void (this.#yielded = this.#quietPeriod(ended)),
      giveWay: () => this.#yielded,
    }
    const run =
      forgetting === undefined
        ? transferRange(own, shard, held, receiver, failures)
        : forgetGiven(own, shard, forgetting)
    const ended: Promise<void> = run
      .then(() => void this.#transferFailures.delete(shard))
      .catch((error: unknown) => {
        this.#transferFailures.set(shard, { count: failures + 1, error })
        this.#logger.debug({ shard, error }, 'a range transfer waits')
        if (!isQuorateError(error, 'LIMIT_EXCEEDED') || error.retryable) return
        if (this.#tooLarge.get(shard) === handover?.id) return
        this.#tooLarge.set(shard, handover?.id)
        const message = 'a split or merge waits for a limit: raise commandBytesMax on all hosts'
        this.#logger.warn({ shard, error }, message)
      })
      .finally(() => {
        this.#rangeTransfers.delete(shard)
        this.#counted.delete(shard)
        this.copied.delete(shard)
        this.#startedMs.delete(shard)
      })
    this.#rangeTransfers.set(shard, ended)
  }
}

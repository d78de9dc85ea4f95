// Lists and cancels the timers of a whole store, from any host. It validates requests, and leaves permissions to its callers.
import { encodeUtf8 } from '@quorate/core'
import type { ShardId } from '@quorate/core'
import type { ShardCallOptions } from '../../api/sets.ts'
import { checkSize } from '../remote/protocol.ts'
import { TAGS, tagged } from '../tags.ts'
import { checkFilter, checkRef, parseCursor, parseTimerMessage } from './protocol.ts'
import type { TimerAdmin, TimerFilter, TimerPage, TimerRef, TimerRow } from './protocol.ts'
import { pageOf } from './shard-timers.ts'
import type { StoreAccess } from '../store-shard.ts'

const PARALLEL_SHARDS_MAX = 32

export class StoreTimers implements TimerAdmin {
  readonly #context: StoreAccess

  constructor(context: StoreAccess) {
    this.#context = context
  }

  async list(filter: TimerFilter, timeoutMs: number): Promise<TimerPage> {
    const { shards } = this.#context
    checkFilter(filter, shards)
    const left = this.#countdown(timeoutMs)
    const first = parseCursor(filter.after).shard
    const unread = Array.from({ length: shards }, (_, shard) => shard).filter(
      (shard) => shard >= first && shard === (filter.shard ?? shard),
    )
    const rows: TimerRow[] = []
    if (!(await this.#context.exists({ timeoutMs }))) return { rows }
    // Each shard scans all its timers, so more shards are read at once only while the page is not full.
    for (let width = 1; unread.length > 0; width = Math.min(2 * width, PARALLEL_SHARDS_MAX)) {
      const pages = unread
        .splice(0, width)
        .map((shard) => this.#ask<TimerPage>(TAGS.listTimers, { ...filter, shard }, left()))
      for (const ofShard of await Promise.all(pages)) {
        rows.push(...ofShard.rows)
        const page = pageOf(rows, filter.limit)
        if (page.next !== undefined) return page
        if (ofShard.next !== undefined) return { rows, next: ofShard.next }
      }
    }
    return { rows }
  }

  async cancel(timer: TimerRef, timeoutMs: number): Promise<boolean> {
    checkRef(timer, this.#context.shards)
    const left = this.#countdown(timeoutMs)
    if (!(await this.#context.exists({ timeoutMs }))) return false
    // A retry could cancel a timer that a command has scheduled in the meantime.
    const options = { ...left(), once: true }
    return (await this.#ask<{ value: boolean }>(TAGS.cancelTimer, timer, options)).value
  }

  #countdown(timeoutMs: number): () => ShardCallOptions {
    const { clock } = this.#context.cluster.host
    const untilMs = clock.now() + timeoutMs
    return () => ({ timeoutMs: Math.max(1, Math.ceil(untilMs - clock.now())) })
  }

  async #ask<Result>(
    tag: number,
    request: { readonly shard: ShardId },
    options: ShardCallOptions,
  ): Promise<Result> {
    const { send, cluster } = this.#context
    const body = encodeUtf8(JSON.stringify(request))
    checkSize(body.length, cluster.host.limits.commandBytesMax)
    return parseTimerMessage(await send(request.shard, tagged(tag, body), options))
  }
}

// Lists, cancels and retries the timers and tasks of a whole store, from any host. This module
// validates requests, but its callers must check permissions.
import { QuorateError, encodeUtf8 } from '@quorate/core'
import type { ShardId } from '@quorate/core'
import { MOVED, RESOLVED, linesOf, movedError, requestBatcher } from '@quorate/runtime/internal'
import type { ResolveRequest } from '@quorate/runtime/internal'
import type { ShardCallOptions } from '../../api/sets.ts'
import { checkSize } from '../remote/protocol.ts'
import { TAGS, tagged, taggedText } from '../tags.ts'
import { checkFilter, checkRef, parseCursor, parseTimerMessage } from './protocol.ts'
import type {
  FailureAction,
  ResolvedPage,
  TimerAdmin,
  TimerFilter,
  TimerPage,
  TimerRef,
  TimerRow,
} from './protocol.ts'
import { pageOf } from './shard-timers.ts'
import { followingMoves } from '../reshard/routes.ts'
import { positionOf, servingUnder } from '../store-access.ts'
import type { AdminAccess, ServingShards } from '../store-access.ts'

const PARALLEL_SHARDS_MAX = 32

export class StoreTimers implements TimerAdmin {
  readonly #context: AdminAccess

  constructor(context: AdminAccess) {
    this.#context = context
  }

  list(filter: TimerFilter, timeoutMs: number): Promise<TimerPage> {
    return this.#paging(filter, timeoutMs, (...given) => this.#list(...given))
  }

  cancel(timer: TimerRef, timeoutMs: number): Promise<boolean> {
    return this.#following(timeoutMs, (serving, leftMs) => this.#cancel(serving, timer, leftMs))
  }

  resolve(action: FailureAction, filter: TimerFilter, timeoutMs: number): Promise<ResolvedPage> {
    return this.#paging(filter, timeoutMs, (serving, own, leftMs) =>
      this.#resolve(serving, action, own, leftMs),
    )
  }

  /**
   * Reads a page, and appends the version of the store's routing table to the page's cursor. A
   * cursor identifies a shard by its index in the list of shards that currently serve keys. Each
   * step of a reshard changes both that list and the version. A cursor with a different version
   * could point to the wrong shard, so it is refused.
   */
  #paging<Page extends Pick<TimerPage, 'next'>>(
    filter: TimerFilter,
    timeoutMs: number,
    read: (serving: ServingShards, filter: TimerFilter, leftMs: number) => Promise<Page>,
  ): Promise<Page> {
    return this.#following(timeoutMs, async (serving, leftMs) => {
      const { version } = this.#context.routes.layouts() ?? {}
      const [after, given] = typeof filter.after === 'string' ? filter.after.split('~') : []
      if (after !== undefined && given !== version?.toString())
        throw new QuorateError(
          'CONFLICT',
          'a reshard has moved the timers since the previous page: start again without a cursor',
        )
      const page = await read(serving, after === undefined ? filter : { ...filter, after }, leftMs)
      return page.next === undefined || version === undefined
        ? page
        : { ...page, next: `${page.next}~${version}` }
    })
  }

  #following<T>(
    timeoutMs: number,
    attempt: (serving: ServingShards, leftMs: number) => Promise<T>,
  ): Promise<T> {
    return followingMoves(this.#context.routes, { timeoutMs }, (layouts, left) =>
      attempt(servingUnder(this.#context, layouts), left.timeoutMs as number),
    )
  }

  /**
   * If `ref` has a key and the store has been resharded, replaces `ref.shard` with the key's
   * current shard. The caller may have taken the shard number from an earlier response, and a
   * reshard may have changed the numbers since then.
   */
  #byKey<Ref extends Pick<TimerFilter, 'key' | 'shard'>>(ref: Ref): Ref {
    const shard =
      typeof ref.key === 'string' ? positionOf(this.#context.routes.layouts(), ref.key) : undefined
    return shard === undefined ? ref : { ...ref, shard }
  }

  async #list(serving: ServingShards, given: TimerFilter, timeoutMs: number): Promise<TimerPage> {
    const [{ shards }, filter] = [serving, this.#byKey(given)]
    checkFilter(filter, shards)
    const left = this.#countdown(timeoutMs)
    const first = parseCursor(filter.after).shard
    const unread = Array.from({ length: shards }, (_, shard) => shard).filter(
      (shard) => shard >= first && shard === (filter.shard ?? shard),
    )
    const rows: TimerRow[] = []
    if (!(await this.#context.exists({ timeoutMs }))) return { rows }
    // Reading from a shard is expensive, because each read scans all of the shard's timers. Start
    // with one shard, and double the number of shards that are read in parallel until the page is
    // full.
    for (let width = 1; unread.length > 0; width = Math.min(2 * width, PARALLEL_SHARDS_MAX)) {
      const pages = unread
        .splice(0, width)
        .map((shard) =>
          this.#ask<TimerPage>(serving, TAGS.listTimers, { ...filter, shard }, left()),
        )
      for (const ofShard of await Promise.all(pages)) {
        rows.push(...ofShard.rows)
        const page = pageOf(rows, filter.limit)
        if (page.next !== undefined) return page
        if (ofShard.next !== undefined) return { rows, next: ofShard.next }
      }
    }
    return { rows }
  }

  async #cancel(serving: ServingShards, given: TimerRef, timeoutMs: number): Promise<boolean> {
    const timer = this.#byKey(given)
    checkRef(timer, serving.shards)
    const left = this.#countdown(timeoutMs)
    if (!(await this.#context.exists({ timeoutMs }))) return false
    // Do not retry the request. A command may have scheduled a new timer with the same id in the
    // meantime, and a retry would cancel that timer.
    const options = { ...left(), once: true }
    return (await this.#ask<{ value: boolean }>(serving, TAGS.cancelTimer, timer, options)).value
  }

  async #resolve(
    serving: ServingShards,
    action: FailureAction,
    filter: TimerFilter,
    timeoutMs: number,
  ): Promise<ResolvedPage> {
    const [{ send }, { cluster }] = [serving, this.#context]
    const left = this.#countdown(timeoutMs)
    const { rows, next } = await this.#list(serving, { ...filter, state: 'failed' }, timeoutMs)
    const chosen = rows.filter(({ canRetry }) => canRetry === true || action === 'dismiss')
    const options = left()
    const sent = [...new Set(chosen.map(({ shard }) => shard))].flatMap((shard) => {
      const submit = requestBatcher(
        (requests) =>
          send(shard, taggedText([TAGS.commands], requests.join('\n')), left()).then(linesOf),
        cluster.host.limits.commandBytesMax,
      )
      return chosen
        .filter((row) => row.shard === shard)
        .map(({ id, key, atMs }): ResolveRequest => ({
          type: 'resolve',
          action,
          id,
          key,
          at: atMs,
        }))
        .map((request) => submit(JSON.stringify(request), options))
    })
    const responses = await Promise.all(sent)
    if (responses.includes(MOVED)) throw movedError()
    const count = responses.filter((response) => response === RESOLVED).length
    return { count, skipped: rows.length - chosen.length, next }
  }

  #countdown(timeoutMs: number): () => ShardCallOptions {
    const { clock } = this.#context.cluster.host
    const untilMs = clock.now() + timeoutMs
    return () => ({ timeoutMs: Math.max(1, Math.ceil(untilMs - clock.now())) })
  }

  async #ask<Result>(
    { send }: ServingShards,
    tag: number,
    request: { readonly shard: ShardId },
    options: ShardCallOptions,
  ): Promise<Result> {
    const { cluster } = this.#context
    const body = encodeUtf8(JSON.stringify(request))
    checkSize(body.length, cluster.host.limits.commandBytesMax)
    return parseTimerMessage(await send(request.shard, tagged(tag, body), options))
  }
}

// An active watch: turns the pages of its shards into events as they arrive. If keys move from one shard to another,
// the changes of the first are reported before those of the second.
import { QuorateError, decodeUtf8, offAbort, onAbort } from '@quorate/core'
import type { ShardId } from '@quorate/core'
import { backoffMs, sleep } from '@quorate/core/internal'
import type { KvDeleteEvent, KvPutEvent } from '../kv-view.ts'
import type { ReadChange } from '../machine/change.ts'
import type { WatchPage } from '../protocol/watch-page.ts'
import type { Router } from '../routing/router.ts'
import type { SubscriptionFilter } from '../watch/subscription.ts'
import { decodeValue, entryOf, relativeKey } from './entry.ts'
import type { ValueFormat } from './entry.ts'
import { Readable } from './readable.ts'
import { enterStep, floorOf, passedBy, stepOf, successorOf } from './watch-lineage.ts'
import { WatchPages } from './watch-pages.ts'
import { tokenOf } from './watch-token.ts'
import type { Positions } from './watch-token.ts'

const RELEARN_MAX_MS = 250

export type WatchEvent<Out> = KvPutEvent<Out> | KvDeleteEvent<Out>

interface Received {
  readonly shard: ShardId
  readonly page: WatchPage
  /** How many of its changes have been delivered. */
  readonly delivered: number
}

/** The keys of a watch. */
export interface Watched extends SubscriptionFilter {
  /** The only shard with such keys at the start; `undefined`: all may have some. */
  readonly only?: ShardId | undefined
}

/** An active watch. */
export class Watching {
  readonly #router: Router
  readonly #positions: Positions
  readonly #watched: Watched
  readonly #signal: AbortSignal
  readonly #onProgress: ((token: string) => void) | undefined
  readonly #pages: WatchPages
  readonly #ready: Received[] = []
  /** Pages that wait until a merged shard has delivered all of its changes, by that shard. */
  readonly #held = new Map<ShardId, Received[]>()
  #lastToken: string | undefined
  #hasProgress = false
  #failure: { readonly error: unknown } | undefined
  #wake = (): void => {}

  constructor(
    router: Router,
    positions: Positions,
    watched: Watched,
    signal: AbortSignal,
    onProgress?: (token: string) => void,
  ) {
    this.#router = router
    this.#positions = positions
    this.#watched = watched
    this.#signal = signal
    this.#onProgress = onProgress
    const noteProgress = (): void => {
      this.#hasProgress = true
      this.#wake()
    }
    this.#pages = new WatchPages({
      router,
      positions,
      signal,
      filter: watched,
      onProgress: onProgress && noteProgress,
      onPage: (shard, page) => {
        this.#ready.push({ shard, page, delivered: 0 })
        this.#wake()
      },
      onError: (error) => {
        this.#failure ??= { error }
        this.#stop()
      },
    })
  }

  /** The changes, as they arrive. */
  async *events<Out>(format: ValueFormat<never, Out>): AsyncGenerator<WatchEvent<Out>> {
    if (this.#signal.aborted) return
    onAbort(this.#signal, this.#stop)
    try {
      const { only } = this.#watched
      for (const shard of only === undefined ? this.#positions.keys() : [only])
        this.#pages.request(shard)
      while (!this.#signal.aborted) {
        if (this.#ready.length > 0) yield* this.#deliver(this.#ready.shift() as Received, format)
        else if (this.#failure !== undefined) throw this.#failure.error
        else if (this.#hasProgress) this.#reportProgress()
        else await new Promise<void>((resolve) => (this.#wake = resolve))
      }
    } finally {
      offAbort(this.#signal, this.#stop)
      this.#stop()
    }
  }

  readonly #stop = (): void => {
    this.#pages.close()
    this.#wake()
  };

  *#deliver<Out>(
    { shard, page, delivered }: Received,
    format: ValueFormat<never, Out>,
  ): Generator<WatchEvent<Out>> {
    const positions = this.#positions
    for (let at = delivered; at < page.changes.length; at++) {
      const change = page.changes[at] as ReadChange
      // A token inside a transaction would have to name a part of it.
      const whole = page.changes[at + 1]?.revision !== change.revision
      if (change.handover === undefined) {
        if (whole) positions.set(shard, change.revision)
        yield eventOf(shard, change, whole ? this.#token() : undefined, format)
        if (this.#signal.aborted) return
        continue
      }
      if (!this.#router.ranged) return this.#passSeal({ shard, page, delivered: at })
      const { handover, revision } = change
      if ('from' in handover && positions.has(handover.from)) {
        const waiting = this.#held.get(handover.from) ?? []
        waiting.push({ shard, page, delivered: at })
        this.#held.set(handover.from, waiting)
        return this.#pages.release(shard)
      }
      positions.set(shard, revision)
      if ('to' in handover && this.#follow(shard, handover, revision))
        return this.#pages.release(shard)
    }
    const hasAdvanced = page.revision > (positions.get(shard) ?? 0)
    if (hasAdvanced) positions.set(shard, page.revision)
    if (hasAdvanced || page.changes.at(-1)?.handover) this.#reportProgress()
    this.#pages.release(shard)
    this.#pages.request(shard)
  }

  /** Leaves a hash shard that a reshard has sealed. The watch of one key continues at once, in the new shard of that key. */
  #passSeal(seal: Received): void {
    const { layouts } = this.#router.routes
    const step = stepOf(layouts, 'from', seal.shard)
    this.#pages.release(seal.shard)
    if (layouts === undefined || step === undefined || floorOf(step) === undefined)
      return void this.#awaitStep(seal)
    const { only, prefix } = this.#watched
    this.#positions.delete(seal.shard)
    if (only !== undefined) {
      enterStep(this.#positions, step)
      this.#pages.request(successorOf(step.reshard, prefix))
    } else if (passedBy(layouts, this.#positions)(step)) {
      for (const shard of enterStep(this.#positions, step)) this.#pages.request(shard)
    }
    this.#reportProgress()
  }

  /** Delivers a seal again once the routes have its step. */
  async #awaitStep(seal: Received): Promise<void> {
    const { routes, clock, closed } = this.#router
    const isKnown = (): boolean => floorOf(stepOf(routes.layouts, 'from', seal.shard)) !== undefined
    for (let retries = 0; !isKnown() && !this.#signal.aborted && !closed.aborted; retries++) {
      if (retries > 0) await sleep(clock, backoffMs(retries, 1, RELEARN_MAX_MS), this.#signal)
      await this.#router.relearn()
    }
    if (isKnown()) this.#ready.push(seal)
    else this.#failure ??= { error: new QuorateError('CLOSED', 'the store is closed') }
    this.#wake()
  }

  /** Continues in the new shard of moved keys; `true` if the old shard has none left. */
  #follow(
    shard: ShardId,
    { to, last }: { readonly to: ShardId; readonly last: boolean },
    revision: number,
  ): boolean {
    // Only a split begins a shard. The target of a merge may have been split off from a shard in which this watch is
    // behind: it is read from that split on, as this revision says nothing about it.
    if (!last && !this.#positions.has(to)) {
      this.#positions.set(to, revision)
      this.#pages.request(to)
    }
    if (!last) return false
    this.#positions.delete(shard)
    this.#ready.push(...(this.#held.get(shard) ?? []))
    this.#held.delete(shard)
    this.#reportProgress()
    return true
  }

  #token(): string {
    this.#pages.updatePositions()
    this.#lastToken = tokenOf(this.#router, this.#positions)
    return this.#lastToken
  }

  #reportProgress(): void {
    this.#hasProgress = false
    if (this.#onProgress === undefined) return
    const [previous, token] = [this.#lastToken, this.#token()]
    if (token !== previous) this.#onProgress(token)
  }
}

/** The event for a change of a full key. */
export function eventOf<Out>(
  shard: ShardId,
  change: ReadChange,
  token: string | undefined,
  format: ValueFormat<never, Out>,
): WatchEvent<Out> {
  const { key, value, revision, before } = change
  const relative = relativeKey(format, key)
  const event = Object.assign(new Readable(), {
    type: value === undefined ? 'delete' : 'put',
    key: relative,
    value: value === undefined ? undefined : decodeValue(format, key, value),
    version: revision,
    shard,
    token,
    keyText: () => decodeUtf8(relative),
  }) as WatchEvent<Out>
  if (before === undefined) return event
  return Object.assign(event, {
    previous: before === null ? undefined : entryOf(format, key, before),
  })
}

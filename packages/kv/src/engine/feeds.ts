// The polls of a watch, on top of the stream of changes that an engine has: the stream stays open between
// two polls, since a new one would begin at a revision that may be compacted by then.
import { QuorateError, offAbort, onAbort } from '@quorate/core'
import type { Clock, Timer } from '@quorate/core'
import { rawKey } from '../key.ts'
import { encodeWatchPage } from '../protocol/watch-page.ts'
import type { EngineChanges, EngineWatch, KvEngine } from './engine.ts'

/** A stream that no poll has taken up again after this time is closed. */
const PARKED_MS = 30_000

/** The open streams of a store. */
export class Feeds {
  readonly #engine: Pick<KvEngine, 'watch'>
  readonly #clock: Clock
  /** Streams between two polls, and what the next poll has to ask for. */
  readonly #parked = new Map<Feed, string>()
  #closed = false

  constructor(engine: Pick<KvEngine, 'watch'>, clock: Clock) {
    this.#engine = engine
    this.#clock = clock
  }

  /**
   * Resolves with a page of changes; without any where none came in time.
   *
   * @param waitMs - how long to wait for a change
   */
  async poll(poll: EngineWatch, waitMs: number): Promise<Uint8Array> {
    const feed = this.#take(poll) ?? new Feed(this.#engine, poll)
    let page: EngineChanges | undefined
    let timer: Timer | undefined
    try {
      const late = new Promise<undefined>((resolve) => {
        timer = this.#clock.setTimer(waitMs, () => resolve(undefined))
      })
      page = await Promise.race([feed.next(), late])
    } catch (error) {
      feed.end()
      throw error
    } finally {
      timer?.cancel()
    }
    if (page !== undefined) feed.advance()
    const { revision, changes } = page ?? { revision: poll.after, changes: [] }
    this.#park(feed, { ...poll, after: revision })
    const shown = changes.map((change) => ({ ...change, key: rawKey(change.key) }))
    return encodeWatchPage(revision, shown, poll.before)
  }

  /** Ends all streams between two polls, and the others after their poll. */
  close(): void {
    this.#closed = true
    for (const feed of this.#parked.keys()) feed.end()
  }

  /** The stream that the last poll of the same watch has left. */
  #take(poll: EngineWatch): Feed | undefined {
    const name = nameOf(poll)
    for (const [feed, next] of this.#parked) {
      if (next !== name || feed.owner !== poll.signal) continue
      feed.unpark?.()
      return feed
    }
    return undefined
  }

  #park(feed: Feed, next: EngineWatch): void {
    if (this.#closed) feed.end()
    if (feed.hasEnded) return
    this.#parked.set(feed, nameOf(next))
    const timer = this.#clock.setTimer(PARKED_MS, () => feed.end())
    feed.unpark = () => {
      timer.cancel()
      this.#parked.delete(feed)
    }
  }
}

/** One stream of changes. */
class Feed {
  /** The polls with this signal continue it; it ends with that. */
  readonly owner: AbortSignal
  /** Ends its wait for the next poll, with the timer of that. */
  unpark: (() => void) | undefined
  readonly #stop = new AbortController()
  readonly #changes: AsyncIterator<EngineChanges>
  readonly #end = (): void => this.end()
  #next: Promise<EngineChanges> | undefined

  constructor(engine: Pick<KvEngine, 'watch'>, watch: EngineWatch) {
    this.owner = watch.signal
    if (this.owner.aborted) this.#stop.abort()
    else onAbort(this.owner, this.#end)
    this.#changes = engine.watch({ ...watch, signal: this.#stop.signal })[Symbol.asyncIterator]()
  }

  get hasEnded(): boolean {
    return this.#stop.signal.aborted
  }

  /** The next changes: the same ones for each call until a poll has returned them. */
  next(): Promise<EngineChanges> {
    this.#next ??= this.#changes.next().then((result) => {
      if (result.done !== true) return result.value
      throw new QuorateError('ABORTED', 'the watch was ended')
    })
    return this.#next
  }

  /** A poll has returned the changes of {@link Feed.next}. */
  advance(): void {
    this.#next = undefined
  }

  end(): void {
    if (this.hasEnded) return
    offAbort(this.owner, this.#end)
    this.#stop.abort()
    // A generator that has just yielded does not see the signal, and would never release what it holds.
    this.#changes.return?.().catch(() => {})
    this.unpark?.()
  }
}

function nameOf({ after, prefix, exact, before }: EngineWatch): string {
  return `${after} ${exact} ${before} ${rawKey(prefix)}`
}

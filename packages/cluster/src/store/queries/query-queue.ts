// Queues the queries of remote callers and subscriptions, and sends them to their shard in batches,
// called pages. Only one page is in flight at a time, which limits the memory that responses take.
// The shard needs only one read barrier for all queries of a page.
import { QuorateError } from '@quorate/core'
import type { CallOptions, Clock, Timer } from '@quorate/core'
import { backoffMs } from '@quorate/core/internal'
import { linesOf } from '@quorate/runtime/internal'
import { TAGS, taggedText } from '../tags.ts'

const PAGE_QUERIES_MAX = 512
/** The size limit of a page, in characters. A longer query is sent in a page of its own. */
const PAGE_LENGTH_MAX = 65_536
/**
 * The initial timeout of a page. The timeout doubles with each page that has failed recently, up to
 * `PAGE_MS_MAX`, because those pages may have failed only because their queries were slow.
 */
const PAGE_MS_MIN = 4_000
const PAGE_MS_MAX = 64_000

interface Queued {
  readonly query: string
  readonly user: string
  readonly timer: Timer | undefined
  resolve(response: string): void
  reject(error: unknown): void
}

type Send = (request: Uint8Array, options: CallOptions) => Promise<Uint8Array>

/**
 * The queue of pending queries for one shard. It has no size limit, so its callers must limit how
 * many queries they add.
 */
export class QueryQueue {
  readonly #clock: Clock
  readonly #send: Send
  /**
   * The pending queries, grouped by user. A page takes the groups in order, and the first group
   * moves to the end after each page. Without this rotation, one user could starve the others,
   * because a shard answers only the first few queries of a page when queries are slow.
   */
  readonly #queued = new Map<string, Set<Queued>>()
  #isSending = false
  #failures = 0
  #failedAtMs = 0

  constructor(clock: Clock, send: Send) {
    this.#clock = clock
    this.#send = send
  }

  /** Runs a linearizable query. The query and its response are each one line of JSON. */
  run(user: string, query: string, timeoutMs?: number): Promise<string> {
    return new Promise((resolve, reject) => {
      const expire = (): void =>
        this.#take(queued).reject(new QuorateError('TIMEOUT', 'the shard did not respond in time'))
      const timer = timeoutMs === undefined ? undefined : this.#clock.setTimer(timeoutMs, expire)
      const queued: Queued = { query, user, timer, resolve, reject }
      this.#queued.set(user, (this.#queued.get(user) ?? new Set<Queued>()).add(queued))
      if (!this.#isSending) this.#sendSoon()
    })
  }

  #sendSoon(): void {
    this.#isSending = this.#queued.size > 0
    if (!this.#isSending) return
    this.#clock.defer(() => {
      this.#sendPage().then(
        () => this.#sendSoon(),
        (error: unknown) => {
          for (const queued of this.#all()) this.#take(queued).reject(error)
          this.#isSending = false
          this.#failures++
          this.#failedAtMs = this.#clock.now()
        },
      )
    })
  }

  async #sendPage(): Promise<void> {
    const page: Queued[] = []
    let length = 0
    for (const queued of this.#all()) {
      length += queued.query.length
      if (page.length === PAGE_QUERIES_MAX || (page.length > 0 && length > PAGE_LENGTH_MAX)) break
      page.push(queued)
    }
    const request = taggedText([TAGS.queries], page.map(({ query }) => query).join('\n'))
    if (this.#clock.now() - this.#failedAtMs > PAGE_MS_MAX) this.#failures = 0
    const timeoutMs = backoffMs(this.#failures, PAGE_MS_MIN, PAGE_MS_MAX)
    const responses = linesOf(await this.#send(request, { timeoutMs }))
    for (const [at, response] of responses.entries())
      this.#take(page[at] as Queued).resolve(response)
    const user = page[0]?.user ?? ''
    const rest = this.#queued.get(user)
    if (rest !== undefined && this.#queued.delete(user)) this.#queued.set(user, rest)
  }

  *#all(): Generator<Queued> {
    for (const ofUser of this.#queued.values()) yield* ofUser
  }

  #take(queued: Queued): Queued {
    queued.timer?.cancel()
    const ofUser = this.#queued.get(queued.user)
    if (ofUser?.delete(queued) === true && ofUser.size === 0) this.#queued.delete(queued.user)
    return queued
  }
}

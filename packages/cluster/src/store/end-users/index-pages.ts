// Reads a page of an index for an end user, if the application's `allowIndex` allows it.
//
// The query decides which records the user may read. An ordinary page reveals the other records
// too: in its cursor, its count, its error, and by whether a further page follows. The user chooses
// the bounds, so even one such bit would let the user search for the values of a hidden record. A
// page for an end user is therefore derived only from the records that have a result. The exception is
// a query that fails without refusing. The page then fails too, because it might lack a record.
import { QuorateError } from '@quorate/core'
import type { CallOptions, Clock, Logger } from '@quorate/core'
import { checkQuery, refuseInternal, within } from '@quorate/runtime/internal'
import type { Response } from '@quorate/runtime/internal'
import { planOf } from '../keys/each-plan.ts'
import type { EachPage } from '../keys/each-query.ts'
import type { EachRange } from '../keys/key-range.ts'
import type { StoreGateway } from '../remote/gateway.ts'
import { leftMs } from '../reshard/routes.ts'
import type { Account } from './accounts.ts'
import type { AllowIndex, IndexRead } from './options.ts'

const PAGE_RESULTS_MAX = 128
/** A page ends after the round that takes it beyond this number of characters. */
const PAGE_LENGTH_MAX = 1_048_576
/** If records are left out, a page is filled in further rounds, each of this many records. */
const ROUND_RECORDS = 256
const ROUNDS_MAX = 16
const LOG_EVERY_MS = 10_000

/** An end user's request for one page. */
export interface PageRequest {
  readonly user: string
  readonly account: Account
  readonly gateway: StoreGateway
  readonly range: EachRange
  readonly query: string
  readonly options: CallOptions & { readonly timeoutMs: number }
}

export class IndexPages {
  readonly #clock: Clock
  readonly #logger: Logger
  readonly #allow: AllowIndex | undefined
  #logAfterMs = -Infinity

  constructor(clock: Clock, logger: Logger, allow: AllowIndex | undefined) {
    this.#clock = clock
    this.#logger = logger
    this.#allow = allow
  }

  /** Resolves with the JSON of an `EachPage`. The caller has charged the first round. */
  async page(request: PageRequest): Promise<string> {
    const { user, account, gateway, range, query, options } = request
    const untilMs = this.#clock.now() + options.timeoutMs
    await this.#authorize(request)
    const wanted = Math.min(range.limit, PAGE_RESULTS_MAX)
    const [keys, cursors, values]: [string[], string[], unknown[]] = [[], [], []]
    let [rounds, length] = [1, 0]
    const beforeRelisting = (): void => {
      if (++rounds > ROUNDS_MAX)
        throw exceeded('too many records in a row are left out: narrow where or range')
      account.charge(gateway.shardsRead(range))
    }
    const pageOf = (next: string | undefined): string =>
      JSON.stringify({ keys, cursors, values, count: keys.length, next })
    try {
      for (let part: EachRange = { ...range, limit: wanted, guard: { beforeRelisting } }; ;) {
        const left = { ...options, timeoutMs: leftMs(this.#clock, untilMs) }
        const json = await gateway.each(user, part, query, left)
        const page = JSON.parse(json) as EachPage
        // Invalid arguments must not fail only those pages whose range has a record.
        if (page.keys.length === 0) checkQuery(this.#clock, gateway.spec.program, query)
        if (page.failure !== undefined)
          return keys.length > 0 ? pageOf(cursors.at(-1)) : failedPage(page.failure.response)
        const missing = wanted - keys.length
        keys.push(...page.keys.slice(0, missing))
        cursors.push(...(page.cursors ?? []).slice(0, missing))
        values.push(...page.values.slice(0, missing))
        length += json.length
        // A full page always has a successor, whether or not the range has further records.
        if (keys.length === wanted) return pageOf(cursors.at(-1))
        if (page.next === undefined) return pageOf(undefined)
        if (length > PAGE_LENGTH_MAX && keys.length > 0) return pageOf(cursors.at(-1))
        beforeRelisting()
        part = { ...part, after: page.next, limit: ROUND_RECORDS }
      }
    } catch (error) {
      // Deliver the results so far. The next page fails if the cause persists.
      if (keys.length > 0) return pageOf(cursors.at(-1))
      throw error
    }
  }

  async #authorize({ user, gateway, range, query, options }: PageRequest): Promise<void> {
    const allow = this.#allow
    if (allow === undefined) throw refused('end users may read an index only with allowIndex')
    if (range.index === undefined) throw refused('pass an index that allowIndex allows')
    const { name: store, program } = gateway.spec
    const { name = '' } = gateway.targetOf(query)
    refuseInternal(program, name)
    // Validate first, so that the application sees only values of the declared types.
    planOf(range)
    const { fields, where, range: bounds } = range.index
    // A request has only the fields of its index, which can have several names.
    for (const [index, own] of Object.entries(program.indexes ?? {})) {
      if (JSON.stringify(own) !== JSON.stringify(fields)) continue
      const read = { user, store, index, query: name, where, range: bounds, prefix: range.prefix }
      const copy = JSON.parse(
        JSON.stringify({ ...read, reverse: range.reverse === true }),
      ) as IndexRead
      if (await this.#isAllowed(allow, copy, options)) return
    }
    throw refused('allowIndex does not allow this index, where, range or prefix')
  }

  async #isAllowed(
    allow: AllowIndex,
    read: IndexRead,
    { timeoutMs, signal }: PageRequest['options'],
  ): Promise<boolean> {
    let end: Awaited<ReturnType<typeof within>>
    const verdict = (async (): Promise<unknown> => allow(read))()
    try {
      end = await within(this.#clock, verdict, timeoutMs, { signal })
    } catch (error) {
      this.#log(error)
      // The application's error may reveal details of its database.
      throw new QuorateError('UNAVAILABLE', "allowIndex has failed; see the host's log")
    }
    if (end === 'done') return (await verdict) === true
    const error = new QuorateError('TIMEOUT', `allowIndex has no result within ${timeoutMs} ms`)
    if (end === 'late') this.#log(error)
    throw error
  }

  #log(error: unknown): void {
    if (this.#clock.now() < this.#logAfterMs) return
    this.#logAfterMs = this.#clock.now() + LOG_EVERY_MS
    this.#logger.error({ error }, 'allowIndex has failed; to refuse a request, return false')
  }
}

/** The user may not be allowed to read the failing record, so its key, its cursor and the error's text are left out. */
function failedPage(response: string): string {
  const { name, code } = (JSON.parse(response) as Response).error ?? {}
  const message = 'the query has failed for a record; run the loop on a host to see the cause'
  const error = { name, message, code: name === 'QuorateError' ? code : undefined }
  const failure = { response: JSON.stringify({ error }) }
  return JSON.stringify({ keys: [], values: [], count: 0, failure })
}

function refused(message: string): QuorateError {
  return new QuorateError('UNAUTHORIZED', message)
}

function exceeded(message: string): QuorateError {
  return new QuorateError('LIMIT_EXCEEDED', message, { retryable: false })
}

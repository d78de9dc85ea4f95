// Runs queries on the local state, in pages, under the time limit.
import { QuorateError, encodeUtf8, membersOf } from '@quorate/core'
import type { CallOptions, NodeId } from '@quorate/core'
import { isContainer } from '../../json/values.ts'
import { ownTurn } from '../../time/own-turn.ts'
import { retry } from '../../time/retry.ts'
import { ignore, timeoutOf } from '../../time/waiting.ts'
import type { ProgramContext } from './context.ts'
import {
  MOVED,
  POSTPONED,
  RESPONSES_LENGTH_MAX,
  errorResponse,
  isErrorResponse,
} from '../calls/messages.ts'
import type { Invocation } from '../calls/messages.ts'
import { declare } from '../batches/proposer.ts'
import type { Begin, Run } from '../limits/slow-functions.ts'
import { interruptedError, keyOf, stoppedError } from '../limits/time-limits.ts'
import { askPeer } from './peers.ts'

const PAGE_QUERIES_MAX = 512
const PAGE_MS_MAX = 10
/**
 * The time limit for one page of an `each` query. A command may have to wait for such a page in each of its event loop turns.
 * A lower value needs more requests.
 */
const EACH_MS_MAX = 2
/**
 * The response of a query that takes this long is shared with the peers. This must be less than the delay of the watchdog's
 * first notice, after which peers wait for the response.
 */
const SHARED_FROM_MS = 150
/** A longer query is identified by its checksum. */
const ID_LENGTH_MAX = 256
const FROM_HOST = ',"isFromHost":true}'
const REFUSAL = 'equal calls fail for five minutes, even if the state changes'

interface EachQuery extends Invocation {
  readonly lengthMax: number
  /** The first key of the caller's page, in any shard. Hosts of 0.7.0 omit it. */
  readonly first?: string
}

interface Waiting {
  readonly query: string
  readonly untilMs: number
  resolve(response: string | undefined): void
  reject(error: unknown): void
}

/**
 * Runs queries after the caller has passed a read barrier. Each method resolves with `undefined` if the state has another
 * version than the program.
 */
export class Queries {
  readonly #context: ProgramContext
  readonly #waiting: Waiting[] = []

  constructor(context: ProgramContext) {
    this.#context = context
  }

  /** Calls `read` once the program can read the local state. */
  async whenReadable<T>(options: CallOptions, read: () => T): Promise<T | undefined> {
    const { machine } = this.#context
    for (;;) {
      if (this.#isReadable) return read()
      if (machine.applying !== undefined) await machine.applying
      else if (machine.version > 0 && machine.version !== machine.program.version) return undefined
      else await declare(this.#context, options)
    }
  }

  /** Concurrent queries share a page, and with it one task of the watchdog. */
  runOne(query: string, options: CallOptions): Promise<string | undefined> {
    const untilMs = this.#context.host.clock.now() + timeoutOf(options)
    return new Promise((resolve, reject) => {
      if (this.#waiting.push({ query, untilMs, resolve, reject }) === 1)
        this.#runWaiting(options).catch(ignore)
    })
  }

  /** Resolves with the responses to the first queries: at least one, unless there are no queries. */
  async runPage(queries: readonly string[], options: CallOptions): Promise<string[] | undefined> {
    return this.#page(queries.length, options, (responses, begin) =>
      this.#fill(responses, queries, begin),
    )
  }

  /**
   * Runs a query on the leading `keys`, a JSON array, and responds for at least one. The responses end after an error, or
   * after the query's `lengthMax` characters.
   */
  async runEach(query: string, keys: string, options: CallOptions): Promise<string[] | undefined> {
    const { host, replica, slow } = this.#context
    await ownTurn(host.clock)
    const { call, name, args, user, each } = JSON.parse(query) as Invocation
    const invocation = { name, args, call: call && `${call}/${keyOf(keys)}` }
    const request = query + keys
    const page = await this.#page(1, options, (responses, begin) => {
      const run = this.#runOf(invocation, JSON.stringify([name, args, user, each]))
      // A host of release 0.7.0 reports a stopped query without the record's key, so check the query as a whole too.
      const refusal = this.#refusalOf(run)
      if (refusal !== undefined) throw refusal
      const joined =
        slow.responseTo(replica.group, request) ??
        this.#invoke(run, request, ignore, () =>
          this.#answerEach(query, keys, run, begin).join('\t'),
        )
      responses.push(...joined.split('\t'))
    })
    if (page?.[0] !== POSTPONED) return page
    throw new QuorateError(
      'UNAVAILABLE',
      `the query "${name}" must wait for a slow function or a reshard`,
    )
  }

  #answerEach(query: string, keys: string, run: Run, begin: Begin): string[] {
    const { host, machine } = this.#context
    const untilMs = host.clock.now() + EACH_MS_MAX
    const parsed = (): EachQuery => JSON.parse(query) as EachQuery
    const { name, args, user, isFromHost, each, lengthMax, first } = parsed()
    const refusalAt = this.#refusalsOfEach(run, first)
    // The query may change its arguments, and the next record must not see that.
    const hasObjects = Object.values(args).some(isContainer)
    const responses: string[] = []
    const draft = machine.readOnlyDraft()
    let length = 0
    for (const key of JSON.parse(keys) as string[]) {
      const own = { name, args: hasObjects ? parsed().args : args, key, user, isFromHost, each }
      // V8 takes 2 µs longer if `key` follows the spread.
      begin({ key, ...run })
      const response = refusalAt(key) ?? machine.answer(own as Invocation, draft)
      responses.push(response)
      length += response.length
      if (isErrorResponse(response) || length > lengthMax || host.clock.now() > untilMs) break
    }
    return responses
  }

  /**
   * Returns the error response for a record on which the query has not finished, and for the later records of its page.
   * Otherwise a query that is endless for many records would block a host for each shard. The caller gets only an error
   * of the record `first`, since any other error ends the page before its record.
   */
  #refusalsOfEach(run: Run, first: string | undefined): (key: string) => string | undefined {
    const refused = this.#context.slow.recordRunsOf(run).flatMap((record) => {
      const refusal = this.#refusalOf(record)
      return refusal ? [{ at: record.key as string, response: errorResponse(refusal) }] : []
    })
    return (key) =>
      refused.find(({ at }) => at === key || ((first ?? key) <= at && at < key))?.response
  }

  async #page(
    count: number,
    options: CallOptions,
    fill: (responses: string[], begin: Begin) => void,
  ): Promise<string[] | undefined> {
    const { machine, slow } = this.#context
    const responses: string[] = []
    // If the time limit stops a query, the next iteration finds it among the stopped functions and fails it without running it.
    do {
      if (!this.#isReadable && !(await this.whenReadable(options, () => true))) return undefined
      await slow.run(machine.program.limits.functionTimeoutMs, (begin) => {
        responses.length = 0
        // The state may become unreadable before the watchdog starts the page.
        if (this.#isReadable) fill(responses, begin)
      })
    } while (responses.length === 0 && count > 0)
    for (const response of responses)
      if (response !== POSTPONED && response !== MOVED)
        this.#context.onRun?.('query', isErrorResponse(response))
    return responses
  }

  async #runWaiting(options: CallOptions): Promise<void> {
    const waiting = this.#waiting
    await Promise.resolve()
    while (waiting.length > 0) {
      const queries = waiting.slice(0, PAGE_QUERIES_MAX).map(({ query }) => query)
      try {
        const responses = await this.runPage(queries, options)
        for (const [at, { resolve }] of waiting.splice(0, (responses ?? queries).length).entries())
          resolve(responses?.[at])
      } catch (error) {
        for (const { reject } of waiting.splice(0, queries.length)) reject(error)
      }
      // Drop the queries whose callers have timed out.
      while ((waiting[0]?.untilMs ?? Infinity) < this.#context.host.clock.now())
        waiting.shift()?.resolve(POSTPONED)
    }
  }

  get #isReadable(): boolean {
    const { applying, handover, ledger, fitsProgram, version, program } = this.#context.machine
    if (applying !== undefined) return false
    if (handover !== undefined) return true
    return ledger === undefined ? version === 0 || version === program.version : fitsProgram
  }

  #fill(responses: string[], queries: readonly string[], begin: Begin): void {
    const { clock } = this.#context.host
    const untilMs = clock.now() + PAGE_MS_MAX
    let length = 0
    for (const query of queries) {
      const response = this.#answer(query, begin)
      length += response.length
      const isFull = clock.now() > untilMs || length > RESPONSES_LENGTH_MAX
      responses.push(response)
      if (isFull) return
    }
  }

  #answer(query: string, begin: Begin): string {
    const { machine, replica, slow } = this.#context
    const kept = slow.responseTo(replica.group, query)
    if (kept !== undefined) return kept
    const invocation = JSON.parse(query) as Invocation
    const from = query.indexOf('"name":')
    const text = query.endsWith(FROM_HOST)
      ? `${query.slice(from, -FROM_HOST.length)}}`
      : query.slice(from)
    const run = this.#runOf(invocation, text)
    const refusal = this.#refusalOf(run)
    if (refusal !== undefined) return errorResponse(refusal)
    return this.#invoke(run, query, begin, () => machine.answer(invocation))
  }

  /** @param text - a string that is the same for equal calls */
  #runOf({ name, call }: Invocation, text: string): Run {
    const { machine, runOf } = this.#context
    // The id includes the time limit, so that a release with a higher limit may run a stopped query again.
    const id = `${machine.program.limits.functionTimeoutMs}/${text.length > ID_LENGTH_MAX ? keyOf(text) : text}`
    return runOf('query', name, id, call)
  }

  /** Why a query must not run again. */
  #refusalOf(run: Run): QuorateError | undefined {
    const { machine, slow } = this.#context
    const what = `the query "${run.name}"`
    if (slow.wasStopped(run)) {
      const { code, message, details } = stoppedError(what, machine.program.limits)
      return new QuorateError(code, `${message}; ${REFUSAL}`, { details })
    }
    const isEqual = ({ id, store, key }: Run): boolean =>
      id === run.id && store === run.store && key === run.key
    return slow.interrupted(isEqual) && interruptedError(what)
  }

  /** @param request - the key under which a retry finds the kept response of a slow query */
  #invoke(run: Run, request: string, begin: Begin, answer: () => string): string {
    const { host, replica, slow } = this.#context
    if (slow.mustWait(run)) return POSTPONED
    if (slow.hasJustRun(run) && this.#peers().length > 0) return POSTPONED
    const beganMs = host.clock.now()
    begin(run)
    const response = answer()
    if (run.call !== '' && host.clock.now() - beganMs >= SHARED_FROM_MS)
      this.#share([replica.group, request, response])
    return response
  }

  /**
   * Sends the response of a slow query to all members, because its retry can reach any of them. The state was read during the
   * same call, so the response stays linearizable.
   */
  #share(lines: readonly string[]): void {
    const { host, slow } = this.#context
    slow.keep(lines)
    const send = (peer: NodeId): void =>
      void retry(host.clock, 'sharing a response', {}, (left) =>
        askPeer(this.#context, peer, 'keep', encodeUtf8(lines.join('\n')), left),
      ).catch(ignore)
    // The time limit must not stop the transport halfway.
    queueMicrotask(() => this.#peers().forEach(send))
  }

  #peers(): NodeId[] {
    const { host, replica } = this.#context
    return membersOf(replica.consensus().membership).filter((id) => id !== host.id)
  }
}

// Runs queries on the local state, in pages that share the short limit. A slow query runs alone under a permit. It needs no
// claim, since it changes nothing.
import type { CallOptions } from '@quorate/core'
import { repairBuiltIns } from '../json/built-ins.ts'
import { Recent } from '../time/recent.ts'
import { ignore, timeoutOf } from '../time/waiting.ts'
import type { ProgramContext } from './context.ts'
import { POSTPONED, RESPONSES_LENGTH_MAX, errorResponse, isErrorResponse } from './messages.ts'
import type { Invocation } from './messages.ts'
import { keyOf } from './permits.ts'
import type { Unfinished } from './permits.ts'
import { declare } from './proposer.ts'
import { SHORT_LIMIT_MS, interruptedError, runWithin, stoppedError } from './time-limits.ts'

const PAGE_QUERIES_MAX = 512
const PAGE_MS_MAX = 10
/** For this long, a query that was stopped at the short limit goes straight to the long one. */
const SLOW_TTL_MS = 5_000

interface Waiting {
  readonly query: string
  readonly untilMs: number
  resolve(response: string | undefined): void
  reject(error: unknown): void
}

/** The caller passes a read barrier first. Each method resolves with `undefined` if the state has another version. */
export class Queries {
  readonly #context: ProgramContext
  readonly #slow: Recent<true>
  readonly #waiting: Waiting[] = []

  constructor(context: ProgramContext) {
    this.#context = context
    this.#slow = new Recent(context.host.clock, SLOW_TTL_MS)
  }

  /** Calls `read` once the program can read the local state. */
  async whenReadable<T>(options: CallOptions, read: () => T): Promise<T | undefined> {
    const { machine, permits } = this.#context
    for (;;) {
      if (machine.applying !== undefined) await machine.applying
      else if (permits.resting !== undefined) await permits.resting
      else if (machine.version > 0 && machine.version !== machine.program.version) return undefined
      else if (machine.ledger === undefined || machine.fitsProgram) return read()
      else await declare(this.#context, options)
    }
  }

  /** Concurrent queries share a page, because setting a limit costs more than a typical query. */
  runOne(query: string, options: CallOptions): Promise<string | undefined> {
    const untilMs = this.#context.host.clock.now() + timeoutOf(options)
    return new Promise((resolve, reject) => {
      if (this.#waiting.push({ query, untilMs, resolve, reject }) === 1)
        this.#runWaiting(options).catch(ignore)
    })
  }

  /** Resolves with the responses to the first queries: at least one, unless there are no queries. */
  async runPage(queries: readonly string[], options: CallOptions): Promise<string[] | undefined> {
    const responses = await this.whenReadable(options, () => this.#runBriefly(queries))
    if (responses?.length === 0 && queries[0] !== undefined)
      responses.push(await this.#runSlowly(queries[0], options))
    for (const response of responses ?? [])
      if (response !== POSTPONED) this.#context.onRun?.('query', isErrorResponse(response))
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
      // Nobody waits for these any longer.
      while ((waiting[0]?.untilMs ?? Infinity) < this.#context.host.clock.now())
        waiting.shift()?.resolve(POSTPONED)
    }
  }

  /** The page ends before a slow query. */
  #runBriefly(queries: readonly string[]): string[] {
    const { machine, host, permits } = this.#context
    const responses: string[] = []
    const untilMs = host.clock.now() + PAGE_MS_MAX
    let length = 0
    const hasFinished = permits.runBriefly(machine.program.limits.functionTimeoutMs, () => {
      for (const query of queries) {
        const known = this.#responseToRetry(query)
        if (known === undefined && !this.#slow.isEmpty && this.#slow.get(this.#keyOf(query))) return
        const response = known ?? machine.answer(JSON.parse(query) as Invocation)
        length += response.length
        const isFull = host.clock.now() > untilMs || length > RESPONSES_LENGTH_MAX
        responses.push(response)
        if (isFull) return
      }
    })
    if (!hasFinished) repairBuiltIns()
    const stopped = hasFinished ? undefined : queries[responses.length]
    if (stopped !== undefined) this.#slow.set(this.#keyOf(stopped), true)
    return responses
  }

  /** A query does not start here while it blocks another host, or right after it has failed to finish. */
  #responseToRetry(query: string): string | undefined {
    const { current, justFailed } = this.#context.permits
    const { group } = this.#context.replica
    if (current?.group === group && current.key === this.#keyOf(query)) return POSTPONED
    const ending = justFailed.isEmpty ? undefined : justFailed.get(`${group}/${this.#keyOf(query)}`)
    return ending && this.#failure(query, ending)
  }

  async #runSlowly(query: string, options: CallOptions): Promise<string> {
    const { machine, host, permits, replica, logFields } = this.#context
    const [key, limitMs] = [this.#keyOf(query), machine.program.limits.functionTimeoutMs]
    let response = POSTPONED
    const run = (): boolean => {
      const invocation = JSON.parse(query) as Invocation
      const fields = { ...logFields, query: invocation.name, limitMs }
      host.logger.warn(fields, 'a slow query blocks this host')
      const beganMs = host.clock.now()
      const hasFinished = runWithin(host.clock, limitMs, () => {
        response = machine.answer(invocation)
      })
      repairBuiltIns()
      if (!hasFinished) host.logger.error(fields, 'a query was stopped at its time limit')
      if (host.clock.now() - beganMs < SHORT_LIMIT_MS) this.#slow.delete(key)
      return hasFinished
    }
    const ending = await permits.run(
      { group: replica.group, key, limitMs },
      async () => (await this.whenReadable(options, run)) ?? true,
    )
    return ending === 'finished' || ending === 'busy' ? response : this.#failure(query, ending)
  }

  #failure(query: string, ending: Unfinished): string {
    const what = `the query "${(JSON.parse(query) as Invocation).name}"`
    const { limits } = this.#context.machine.program
    return errorResponse(ending === 'stopped' ? stoppedError(what, limits) : interruptedError(what))
  }

  /** The same in all shards of a store. A release with a higher limit gets a new chance. */
  #keyOf(query: string): string {
    const { machine, name, store = name } = this.#context
    const call = query.replace(/,"isFromHost":true\}$/, '}')
    return keyOf(`${store}/${machine.program.limits.functionTimeoutMs}/${call}`)
  }
}

// Runs queries on the local state, in pages, under the time limit.
import { QuorateError, encodeUtf8, membersOf } from '@quorate/core'
import type { CallOptions, NodeId } from '@quorate/core'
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
import type { Begin } from '../limits/slow-functions.ts'
import { interruptedError, keyOf, stoppedError } from '../limits/time-limits.ts'
import { askPeer } from './peers.ts'

const PAGE_QUERIES_MAX = 512
const PAGE_MS_MAX = 10
/** Less than the watchdog's first notice, after which peers wait for the response. */
const SHARED_FROM_MS = 150
/** A longer query is identified by its checksum. */
const ID_LENGTH_MAX = 256
const FROM_HOST = ',"isFromHost":true}'
const REFUSAL = 'equal calls fail for five minutes, even if the state changes'

interface Waiting {
  readonly query: string
  readonly untilMs: number
  resolve(response: string | undefined): void
  reject(error: unknown): void
}

/** The caller passes a read barrier first. Each method resolves with `undefined` if the state has another version. */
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
    const { machine, slow } = this.#context
    const responses: string[] = []
    // After a stop, the next round finds the query among those that must fail.
    do {
      if (!this.#isReadable && !(await this.whenReadable(options, () => true))) return undefined
      await slow.run(machine.program.limits.functionTimeoutMs, (begin) => {
        responses.length = 0
        // The state may become unreadable before the watchdog starts the page.
        if (this.#isReadable) this.#fill(responses, queries, begin)
      })
    } while (responses.length === 0 && queries.length > 0)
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
      // Nobody waits for these any longer.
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
    const { host, machine, replica, slow, runOf } = this.#context
    const { limits } = machine.program
    const kept = slow.responseTo(replica.group, query)
    if (kept !== undefined) return kept
    const invocation = JSON.parse(query) as Invocation
    const from = query.indexOf('"name":')
    const text = query.endsWith(FROM_HOST)
      ? `${query.slice(from, -FROM_HOST.length)}}`
      : query.slice(from)
    // A release with a higher limit gets a new chance.
    const id = `${limits.functionTimeoutMs}/${text.length > ID_LENGTH_MAX ? keyOf(text) : text}`
    const run = runOf('query', invocation.name, id, invocation.call)
    const what = `the query "${run.name}"`
    if (slow.wasStopped(run)) {
      const { code, message, details } = stoppedError(what, limits)
      return errorResponse(new QuorateError(code, `${message}; ${REFUSAL}`, { details }))
    }
    if (slow.interrupted((other) => other.id === id && other.store === run.store))
      return errorResponse(interruptedError(what))
    if (slow.mustWait(run)) return POSTPONED
    if (slow.hasJustRun(run) && this.#peers().length > 0) return POSTPONED
    const beganMs = host.clock.now()
    begin(run)
    const response = machine.answer(invocation)
    if (run.call !== '' && host.clock.now() - beganMs >= SHARED_FROM_MS)
      this.#share([replica.group, query, response])
    return response
  }

  /** The retry of a slow query can reach any member. The state was read during the same call, so the response stays linearizable. */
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

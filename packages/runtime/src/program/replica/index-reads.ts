// Serves the reads of secondary indexes on one replica. A read has two steps: it lists entries, and
// then runs a query on their records. Each replica derives its indexes from its own host's
// definition, so during a deployment or a build, this replica may have to ask another member.
import { QuorateError, decodeUtf8, encodeUtf8, membersOf } from '@quorate/core'
import type { CallOptions, LogIndex, MaybePromise, NodeId } from '@quorate/core'
import { failureOf } from '../../rpc/frame.ts'
import { ownTurn } from '../../time/own-turn.ts'
import { isPromise, timeoutOf } from '../../time/waiting.ts'
import { MOVED, isMovedError, movedError } from '../calls/messages.ts'
import { lengthOf, linesOf, messageOf } from '../calls/request-batcher.ts'
import type { ProgramMachine } from '../state/machine.ts'
import { keyOfEntry } from '../store/indexes/index-entries.ts'
import type { IndexRange } from '../store/indexes/index-entries.ts'
import type { EntryPage } from '../store/indexes/secondary-indexes.ts'
import type { ProgramContext } from './context.ts'
import { askPeer } from './peers.ts'
import type { Queries } from './queries.ts'

/** A listing ends early once the total length of its entries exceeds this number of characters. */
const PAGE_LENGTH_MAX = 131_072
/** If a prefix leaves out entries, a listing reads again: this often, and at most this many. */
const [READS_MAX, READ_ENTRIES_MAX] = [6, 1_024]

/** A request for the next entries of a range. */
export interface EntryRequest {
  readonly within: IndexRange
  /** Leaves out the entries of other keys. */
  readonly prefix: string
  /** The entry at which the previous listing has ended. It can only narrow the range. */
  readonly after: string | undefined
  readonly reverse: boolean
  readonly limit: number
}

export interface ListedEntries extends EntryPage {
  /** A replica that has applied this log index has every command that preceded the listing. */
  readonly readIndex: LogIndex
}

/** A request to run a query on listed records. */
export interface ListedQuery {
  /** The JSON of the query, with the fields that `each` adds. */
  readonly query: string
  /** The JSON array of the records' entries, or of their keys if there is no index. */
  readonly positions: string
  /** See {@link ListedEntries.readIndex}. */
  readonly readIndex: LogIndex
  /** The fields of the index. */
  readonly fields?: readonly string[] | undefined
}

/** Why this replica cannot serve a read that another member may be able to serve. */
type Obstacle = 'lacking' | 'building' | 'version'

export class IndexReads {
  readonly #context: ProgramContext
  readonly #queries: Queries
  /** The member that has served the last read which this replica could not. */
  #helper: NodeId | undefined

  constructor(context: ProgramContext, queries: Queries) {
    this.#context = context
    this.#queries = queries
  }

  /**
   * Lists entries after a read barrier.
   *
   * @throws QuorateError `NOT_SUPPORTED` if no member declares the index, `UNAVAILABLE` if none can
   *   serve it yet, and `CROSS_SHARD` if a reshard has stopped the shard
   */
  async list(request: EntryRequest, options: CallOptions): Promise<ListedEntries> {
    const here = await this.#listHere(request, options)
    if (typeof here !== 'string') return here
    const own = this.#errorOf(here, request.within.fields)
    const body = encodeUtf8(JSON.stringify(request))
    const text = decodeUtf8(await this.#askOthers('entries', body, own, options))
    if (text === MOVED) throw movedError()
    return JSON.parse(text) as ListedEntries
  }

  /** Responds as {@link Queries.runEach} does, and throws as {@link list} does. */
  async query(request: ListedQuery, options: CallOptions): Promise<readonly string[]> {
    const here = await this.#queryHere(request, options)
    if (typeof here !== 'string') return here
    const own = this.#errorOf(here, request.fields)
    return linesOf(await this.#askOthers('listed', encodeListedQuery(request), own, options))
  }

  /** Whether {@link query} needs neither a read barrier nor another member. */
  canQuery({ readIndex, fields }: Pick<ListedQuery, 'readIndex' | 'fields'>): boolean {
    const { machine, replica } = this.#context
    const hasCode = machine.version === machine.program.version && this.#declares(fields)
    return hasCode && replica.consensus().appliedIndex >= readIndex
  }

  /** Handles the `list` of a member that cannot serve it. */
  async answerList(body: Uint8Array, options: CallOptions): Promise<Uint8Array> {
    const request = JSON.parse(decodeUtf8(body)) as EntryRequest
    try {
      const here = await this.#listHere(request, options)
      if (typeof here === 'string') throw this.#errorOf(here, request.within.fields)
      return encodeUtf8(JSON.stringify(here))
    } catch (error) {
      if (isMovedError(error)) return encodeUtf8(MOVED)
      throw error
    }
  }

  /** Handles the `query` of a member that cannot serve it. */
  async answerQuery(body: Uint8Array, options: CallOptions): Promise<Uint8Array> {
    const request = decodeListedQuery(body)
    const here = await this.#queryHere(request, options)
    if (typeof here === 'string') throw this.#errorOf(here, request.fields)
    return messageOf(here)
  }

  async #listHere(request: EntryRequest, options: CallOptions): Promise<ListedEntries | Obstacle> {
    const { host, machine, replica } = this.#context
    this.#checkOpen(request.prefix)
    if (!this.#declares(request.within.fields)) return 'lacking'
    const readIndex = await replica.readBarrier('quorum', options)
    const keys: string[] = []
    for (let [part, count, reads] = [request, request.limit, 1]; ; reads++) {
      const page = await this.#queries.whenReadable(options, () => {
        this.#checkOpen(request.prefix)
        return listEntries(machine, part, count)
      })
      // A read from disk may have outlasted the closing.
      this.#checkOpen(request.prefix)
      if (page === undefined || typeof page === 'string') return page ?? 'version'
      const { next } = page
      keys.push(...page.keys)
      const isFull = keys.length === request.limit || lengthOf(keys) > PAGE_LENGTH_MAX
      if (next === undefined || isFull || reads === READS_MAX) return { keys, next, readIndex }
      part = { ...request, after: next, limit: request.limit - keys.length }
      count = Math.min(4 * count, READ_ENTRIES_MAX)
      await ownTurn(host.clock)
    }
  }

  async #queryHere(request: ListedQuery, options: CallOptions): Promise<string[] | Obstacle> {
    // Running the query needs no index. However, code without the index may lack the defaults of
    // its fields, and would find the listed records outside the range.
    if (!this.#declares(request.fields)) return 'lacking'
    const { machine, replica } = this.#context
    const isCurrent = replica.consensus().appliedIndex >= request.readIndex
    await replica.readBarrier(isCurrent ? 'local' : 'quorum', options)
    const responses = await this.#queries.runEach(request.query, request.positions, options)
    machine.records.checkSound()
    return responses ?? 'version'
  }

  #declares(fields: readonly string[] | undefined): boolean {
    return fields === undefined || this.#context.machine.records.indexes.has(fields)
  }

  /** Throws if a restore or a reshard has closed the records with this prefix. */
  #checkOpen(prefix: string): void {
    const { closure, machine, name } = this.#context
    const refusal = closure?.({ prefix })
    if (refusal !== undefined) throw refusal
    if (machine.handover === undefined) return
    if (machine.handover.stage !== 'filling') throw movedError()
    throw new QuorateError('UNAVAILABLE', `${name} is still receiving its records`)
  }

  /**
   * Asks the other members in turn. The error is `NOT_SUPPORTED` only if every member has said so,
   * because a member that has not responded may have the index. Release 0.8.0 says so to any request
   * that it does not know.
   *
   * @param own - why this replica cannot serve the request
   */
  async #askOthers(
    type: 'entries' | 'listed',
    body: Uint8Array,
    own: QuorateError,
    options: CallOptions,
  ): Promise<Uint8Array> {
    const { host, replica } = this.#context
    const others = membersOf(replica.consensus().membership).filter((id) => id !== host.id)
    others.sort((a, b) => Number(b === this.#helper) - Number(a === this.#helper))
    // A frozen member must leave time for the others.
    const share = {
      signal: options.signal,
      timeoutMs: Math.ceil(timeoutOf(options) / others.length),
    }
    let error = own
    for (const id of others) {
      try {
        const response = await askPeer(this.#context, id, type, body, share)
        this.#helper = id
        return response
      } catch (thrown) {
        const cause = failureOf(thrown)
        if (cause.code === 'LIMIT_EXCEEDED' || cause.details['reason'] === 'restoring') throw cause
        if (cause.code !== 'NOT_SUPPORTED')
          error = new QuorateError('UNAVAILABLE', `${own.message}; ${cause.message}`, { cause })
      }
    }
    throw error
  }

  #errorOf(obstacle: Obstacle, fields: readonly string[] = []): QuorateError {
    const { host, name } = this.#context
    const [where, index] = [`${name} on host ${host.id}`, `index [${fields.join(', ')}]`]
    if (obstacle === 'building')
      return new QuorateError('UNAVAILABLE', `${where} is still building the ${index}`)
    if (obstacle === 'version')
      return new QuorateError('UNAVAILABLE', `${where} has another version than the host's code`)
    const message = `${where} has no ${index}: deploy a definition with this index to the hosts, after upgrading any that run release 0.8.0`
    return new QuorateError('NOT_SUPPORTED', message)
  }
}

/**
 * Reads up to `count` entries from a machine that declares the index, and keeps those that the
 * request selects.
 */
export function listEntries(
  { records }: Pick<ProgramMachine, 'records'>,
  { within, prefix, after, reverse, limit }: EntryRequest,
  count: number,
): MaybePromise<EntryPage> | 'building' {
  const { fields } = within
  let { start, end } = within
  if (after !== undefined && reverse && after < end) end = after
  if (after !== undefined && !reverse && after >= start) start = `${after}\0`
  if (end < start) end = start
  const selected = (page: EntryPage): EntryPage => {
    const keys: string[] = []
    let length = 0
    for (const entry of page.keys) {
      if (prefix !== '' && !keyOfEntry(fields, entry).startsWith(prefix)) continue
      if (keys.length === limit || length > PAGE_LENGTH_MAX) return { keys, next: keys.at(-1) }
      keys.push(entry)
      length += entry.length
    }
    return { keys, next: page.next }
  }
  const page = records.indexes.list({ fields, start, end, reverse, limit: count })
  if (typeof page === 'string') return page
  return isPromise(page) ? page.then(selected) : selected(page)
}

export function encodeListedQuery({ query, positions, ...rest }: ListedQuery): Uint8Array {
  return messageOf([query, positions, JSON.stringify(rest)])
}

export function decodeListedQuery(message: Uint8Array): ListedQuery {
  const [query = '', positions = '', rest = ''] = linesOf(message)
  return { ...(JSON.parse(rest) as ListedQuery), query, positions }
}

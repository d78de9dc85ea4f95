// Serves a query for a range in several shards of this host. Each replica passes its own read barrier. Keys in
// memory are then merged in place. A shard on disk, or with locked or expired keys, first reads an ordinary page.
import { QuorateError } from '@quorate/core'
import type { Clock, ShardId } from '@quorate/core'
import { kvLimits } from '../limits.ts'
import { rangeOfBytes } from '../machine/key-range.ts'
import { encodeQuery } from '../machine/query.ts'
import { decodeMergedQuery } from '../protocol/merged-page.ts'
import type { MergedQuery } from '../protocol/merged-page.ts'
import { errorReply, okReply } from '../protocol/wire.ts'
import type { KvReply, Respond } from '../protocol/wire.ts'
import { loadedSource, mergePage } from './page-merge.ts'
import type { PageSource } from './page-merge.ts'
import type { ShardReplica } from './shard-replica.ts'
import type { Query, ReadyRead } from './shard/reads.ts'

/** An ordinary page has twice a shard's share of the limit, but at least this many entries: keys with one tag are adjacent. */
const SHARE_ENTRIES_MIN = 32
/** Most bytes of ordinary pages that wait for other shards, over all queries. Further shards are left out. */
const LOADED_BYTES_MAX = 16_777_216
/** After merging this many bytes, queries wait for the next turn, so that responses and heartbeats can leave. */
const TURN_BYTES = 1_048_576

/** By position in the query; `undefined`: the shard is left out. */
type Reads = readonly (ReadyRead | undefined)[]

/** What merged reads need from their store. */
export interface MergedReadsContext {
  readonly host: { readonly clock: Clock }
  readonly routes: { readonly version: number }
  readonly shards: ReadonlyMap<ShardId, ShardReplica>
  /** A response of this size fits into a frame. */
  readonly commandBytesMax: number
}

/** The merged reads of one store on one host. */
export class MergedReads {
  readonly #context: MergedReadsContext
  #loadedBytes = 0
  #turnBytes = 0
  #nextTurn: Promise<void> | undefined

  constructor(context: MergedReadsContext) {
    this.#context = context
  }

  /** Calls `respond` once. */
  query(request: Query, respond: Respond): void {
    this.#serve(request).then(respond, (error: unknown) =>
      respond(errorReply(this.#context.routes.version, error)),
    )
  }

  async #serve(request: Query): Promise<KvReply> {
    const { clock } = this.#context.host
    const deadline = clock.now() + request.timeoutMs
    const merged = decodeMergedQuery(request.payload)
    const reads = await this.#passBarriers(request, merged)
    if ('ok' in reads) return reads
    const loaded = new Map<ReadyRead, Uint8Array>()
    try {
      const loading = reads.filter((read): read is ReadyRead => read?.isDirect() === false)
      if (loading.length > 0) await Promise.all(loading.map((read) => this.#load(read, loaded)))
      while (this.#nextTurn !== undefined) {
        await this.#nextTurn
        if (clock.now() > deadline)
          throw new QuorateError(
            'TIMEOUT',
            'the query has timed out behind other reads: make fewer large reads at once',
          )
      }
      return okReply(this.#context.routes.version, this.#merge(merged, reads, loaded))
    } finally {
      for (const body of loaded.values()) this.#loadedBytes -= body.length
    }
  }

  /** An error of the shard that the request was routed to is the response, so that the caller tries another host. */
  #passBarriers(request: Query, { shards, query }: MergedQuery): Promise<Reads | KvReply> {
    const { timeoutMs } = request
    const share = Math.max(SHARE_ENTRIES_MIN, Math.ceil((2 * query.limit) / shards.length))
    const payload = encodeQuery({ ...query, limit: Math.min(query.limit, share) })
    const reads = shards.map((): ReadyRead | undefined => undefined)
    let pending = shards.length
    return new Promise((resolve) => {
      shards.forEach(({ shard, epoch, revisionMin }, at) => {
        const onReady = (read?: ReadyRead): void => {
          reads[at] = read
          if (--pending === 0) resolve(reads)
        }
        const served = this.#context.shards.get(shard)
        if (served === undefined) return onReady()
        const level = { mode: request.level.mode, revisionMin }
        served.query(
          { kind: 'query', timeoutMs, shard, epoch, level, payload, onReady },
          (refusal) => (shard === request.shard ? resolve(refusal) : onReady()),
        )
      })
    })
  }

  async #load(read: ReadyRead, loaded: Map<ReadyRead, Uint8Array>): Promise<void> {
    const reply = await new Promise<KvReply>((resolve) => read.finish(resolve))
    if (!reply.ok || this.#loadedBytes + reply.body.length > LOADED_BYTES_MAX) return
    this.#loadedBytes += reply.body.length
    loaded.set(read, reply.body)
  }

  /** Synchronous, because cursors and `isDirect` are valid only until the next command is applied. */
  #merge(
    merged: MergedQuery,
    reads: Reads,
    loaded: ReadonlyMap<ReadyRead, Uint8Array>,
  ): Uint8Array {
    const { query, isWhole } = merged
    const range = rangeOfBytes(query)
    const sources = reads.map((read): PageSource | undefined => {
      const body = read && loaded.get(read)
      if (body !== undefined) return loadedSource(body)
      if (read?.isDirect() !== true) return undefined
      const { machine } = read
      return {
        revision: machine.revision,
        cursor: machine.cursor(range, query.reverse, query.type === 'lasting'),
      }
    })
    // A whole range may be large, so the attempt is given up sooner.
    const bytesMax = Math.min(
      isWhole ? query.bytesMax : Infinity,
      kvLimits.pageBytesMax,
      this.#context.commandBytesMax,
    )
    const { body, copiedBytes } = mergePage(merged, sources, bytesMax)
    this.#turnBytes += copiedBytes
    if (this.#turnBytes >= TURN_BYTES) this.#nextTurn = this.#endTurn()
    return body
  }

  async #endTurn(): Promise<void> {
    await new Promise<void>((resolve) => this.#context.host.clock.defer(resolve))
    this.#turnBytes = 0
    this.#nextTurn = undefined
  }
}

// Passes each request that reaches a host to its handler, and measures the latency of reads and writes.
import type { Administration } from '@quorate/cluster/internal'
import { QuorateError } from '@quorate/core'
import type { ShardId } from '@quorate/core'
import type { Host } from '@quorate/runtime'
import { isBatch } from '../machine/command-batch.ts'
import { peekHeader } from '../machine/command.ts'
import { keyCountOfGet } from '../machine/query.ts'
import type { DirectGet, GetAnswer } from '../machine/query.ts'
import { answerBatch } from '../protocol/batch-reply.ts'
import type { CommandRequest } from '../protocol/batch-reply.ts'
import { isMerged } from '../protocol/merged-page.ts'
import { errorReply, okReply } from '../protocol/wire.ts'
import type { KvRequest, Respond } from '../protocol/wire.ts'
import { encodeMap } from '../routing/routes.ts'
import type { RouteTable } from '../routing/routes.ts'
import { MergedReads } from './merged-reads.ts'
import { encodeJson } from './report.ts'
import type { RequestTimes } from './request-times.ts'
import type { ShardReplica } from './shard-replica.ts'
import type { StoreReports } from './store-reports.ts'
import type { WatchStreams } from './watch-streams.ts'

/** The handlers of a store on one host. */
export interface DispatcherContext {
  readonly host: Pick<Host, 'id' | 'clock'>
  readonly routes: RouteTable
  readonly shards: ReadonlyMap<ShardId, ShardReplica>
  readonly reports: StoreReports
  readonly administration: Administration
  readonly streams: WatchStreams
  readonly times: RequestTimes
  readonly commandBytesMax: number
}

/** Dispatches requests by kind and shard. */
export class Dispatcher {
  readonly #context: DispatcherContext
  readonly #merged: MergedReads

  constructor(context: DispatcherContext) {
    this.#context = context
    this.#merged = new MergedReads(context)
  }

  /** Calls `respond` once, or throws. */
  dispatch(request: KvRequest, respond: Respond): void {
    const { timeoutMs } = request
    const { reports, administration } = this.#context
    switch (request.kind) {
      case 'command': {
        if (isBatch(request.payload)) return this.#dispatchBatch(request, respond)
        const { shard, epoch } = peekHeader(request.payload)
        const timed = this.#context.times.timed('command', respond)
        return this.#replicaOf(shard).command(
          request.payload,
          epoch,
          timeoutMs,
          timed,
          request.isBatched,
          undefined,
          request.pass,
        )
      }
      case 'query': {
        const served = this.#replicaOf(request.shard)
        const timed = this.#context.times.timed(
          'query',
          respond,
          keyCountOfGet(request.payload) || 1,
        )
        return (isMerged(request.payload) ? this.#merged : served).query(request, timed)
      }
      case 'watch':
        return this.#replicaOf(request.shard).watch(request, respond)
      case 'stream':
        return this.#context.streams.handle(request, respond)
      case 'barrier':
        return this.#replicaOf(request.shard).barrier(request.epoch, timeoutMs, respond)
      case 'map':
        return this.#respondWith(reports.completeMap().then(encodeMap), respond)
      case 'report':
        return respond(okReply(this.#context.routes.version, encodeJson(reports.report())))
      case 'leads':
        return respond(okReply(this.#context.routes.version, encodeJson(reports.leads())))
      case 'status':
        return this.#respondWith(reports.status({ timeoutMs }).then(encodeJson), respond)
      case 'admin':
        return this.#respondWith(administration.answer(request.payload, timeoutMs), respond)
    }
  }

  /** See {@link ShardReplica.tryGet}. */
  tryGet(get: DirectGet): GetAnswer | undefined {
    return this.#context.times.timedRead(() => this.#context.shards.get(get.shard)?.tryGet(get))
  }

  #respondWith(result: Promise<Uint8Array>, respond: Respond): void {
    result.then(
      (body) => respond(okReply(this.#context.routes.version, body)),
      (error: unknown) => respond(errorReply(this.#context.routes.version, error)),
    )
  }

  /** The commands of a batch arrive together, so they share one log time and one latency measurement. */
  #dispatchBatch(batch: CommandRequest, respond: Respond): void {
    let served: ShardReplica | undefined
    let timeMs: number | undefined
    const handle = ({ payload, timeoutMs }: CommandRequest, then: Respond): void => {
      try {
        const { shard, epoch } = peekHeader(payload)
        if (served?.machine.shard !== shard) {
          served = this.#replicaOf(shard)
          timeMs = served.nowMs
        }
        served.command(payload, epoch, timeoutMs, then, true, timeMs)
      } catch (error) {
        then(errorReply(this.#context.routes.version, error))
      }
    }
    const measure = this.#context.times.ofBatch()
    answerBatch(batch, this.#context.commandBytesMax, handle, (reply, replies) => {
      if (served !== undefined) measure?.(replies)
      respond(reply)
    })
  }

  #replicaOf(shard: ShardId): ShardReplica {
    const served = this.#context.shards.get(shard)
    if (served !== undefined) return served
    const route = this.#context.routes.all[shard]
    // Not a former member: two of them could name each other forever.
    const leader = route?.members.find((id) => id === route.leader)
    throw new QuorateError(
      'NOT_LEADER',
      `host ${this.#context.host.id} has no replica of shard ${shard}`,
      {
        details: leader === undefined || leader === this.#context.host.id ? {} : { leader },
      },
    )
  }
}

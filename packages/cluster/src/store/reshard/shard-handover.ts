// During a reshard, moves records out of or into one replica of a shard. Only a store that is
// defined with `perKey` has records. The reshard's coordinator is the host that leads the cluster's
// shard map, and this module handles the coordinator's requests.
//
// The coordinator reads an old shard's records page by page through a feed (`RecordFeed`), and
// writes them to the new shards. The coordinator also seals the old shard. A sealed shard never
// serves calls again.
import { QuorateError, decodeUtf8, encodeUtf8 } from '@quorate/core'
import type { CallOptions, Replica, Timer } from '@quorate/core'
import type { Host } from '@quorate/runtime'
import { MOVED, RecordFeed, pageLength } from '@quorate/runtime/internal'
import type { HandoverEntry, ProgramReplica } from '@quorate/runtime/internal'
import { decodeWithData, encodeAnswerJson, encodeWithData } from '../../protocol/admin.ts'
import type { FeedPosition, HandoverRequest, RecordPage } from '../../protocol/record-handover.ts'
import { tableOf } from '../../routing/layouts.ts'

/**
 * A feed that is not read for this long is closed, on the assumption that the attempt to copy the
 * shard has failed.
 */
const IDLE_MS = 3_600_000
const PAGE_LENGTH_MAX = 262_144

/**
 * Wraps a read, and returns its response if the shard is serving. Returns `MOVED` instead if the
 * shard is sealed. Rejects if the shard is new and still receiving its records.
 */
export type WhileServing = (read: Promise<Uint8Array>) => Promise<Uint8Array>

interface Feed {
  readonly id: string
  readonly records: RecordFeed
  readonly isSelective: boolean
  /** The number of pages that have been read. */
  pages: number
  /** The latest page, which is sent again if the coordinator retries its request. */
  last: Uint8Array | undefined
  idle: Timer | undefined
}

export class ShardHandover {
  readonly #host: Host
  readonly #replica: Replica
  readonly #program: ProgramReplica
  #feed: Feed | undefined
  #feeds = 0

  constructor(host: Host, replica: Replica, program: ProgramReplica) {
    this.#host = host
    this.#replica = replica
    this.#program = program
    const stop = program.onChange(() => {
      const stage = program.machine.handover?.stage
      if (stage === undefined && this.#feed?.isSelective === true) this.close()
      if (stage !== 'cleared') return
      stop()
      this.close()
      // The sealed shard's records have been deleted from its state, but they stay on disk until
      // the next snapshot. Take that snapshot now to free the space.
      host.clock.defer(() => void replica.takeSnapshot().catch(() => {}))
    })
  }

  async answer(body: Uint8Array, options: CallOptions): Promise<Uint8Array> {
    const request = decodeWithData(body) as HandoverRequest
    const { machine } = this.#program
    if (request.op === 'propose') {
      const text = request.data && decodeUtf8(request.data)
      return encodeAnswerJson(
        await this.#program.handOver(this.#completed(request.entry), text, options),
      )
    }
    if (request.op !== 'read' || request.isAfterSeal)
      await this.#replica.readBarrier('quorum', options)
    const loading = request.op === 'read' ? this.#feed?.records.loading : undefined
    // Wait until the feed has loaded its next keys from disk. If loading fails because the shard's
    // state was replaced, for example by a snapshot, the call of `#read` below reports the failure.
    if (loading !== undefined) await loading.catch(() => {})
    while (machine.applying !== undefined) await machine.applying
    if (request.op === 'stage') return encodeAnswerJson(machine.handover?.stage ?? 'serving')
    return request.op === 'follow' ? encodeAnswerJson(this.#follow(request)) : this.#read(request)
  }

  /**
   * Checks the shard's stage only after the read. That is enough because sealing is permanent: a
   * shard that is not sealed after the read was not sealed during the read either.
   */
  readonly whileServing: WhileServing = async (read) => {
    const response = await read
    const { handover } = this.#program.machine
    if (handover === undefined) return response
    if (handover.stage !== 'filling') return encodeUtf8(MOVED)
    throw new QuorateError('UNAVAILABLE', 'the shard is still receiving its records')
  }

  close(): void {
    this.#feed?.records.close()
    this.#feed?.idle?.cancel()
    this.#feed = undefined
  }

  /**
   * Fills in the `declared` field (the store's version and initial state) of an `own` entry, which
   * makes a new shard start serving. Other entries are returned unchanged.
   *
   * `declared` normally comes from the old shards, but they may have lost their data in a forced
   * recovery from a quorum loss. Only then does the entry lack its `copy` field. If both fields are
   * absent, `declared` is taken from this host's definition of the store.
   */
  #completed(entry: HandoverEntry): HandoverEntry {
    if (entry.type !== 'own' || entry.copy !== undefined) return entry
    const { version, initial } = this.#program.machine.program
    return { ...entry, declared: entry.declared ?? { version, initial } }
  }

  #follow({ hash, to, selection }: HandoverRequest & { readonly op: 'follow' }): FeedPosition {
    const { id: host, clock } = this.#host
    const { machine } = this.#program
    const stage = machine.handover?.stage ?? 'serving'
    if (stage !== 'sealed' && stage !== (selection ? 'filling' : 'serving')) throw lost()
    const table = tableOf(hash, to.shards)
    const records = new RecordFeed(machine, (key) => to.first + table.shardOf(key), selection)
    const id = `${clock.wallNow()}/${clock.now()}/${this.#feeds++}`
    this.close()
    this.#feed = {
      id,
      records,
      isSelective: !!selection,
      pages: 0,
      last: undefined,
      idle: undefined,
    }
    this.#keep(this.#feed)
    return { host, feed: id, page: 0, ...(selection && { isSelective: true }) }
  }

  #read({ feed: id, page }: FeedPosition): Uint8Array {
    const feed = this.#feed
    if (feed?.id !== id || feed.records.isLost) throw lost()
    if (page === feed.pages - 1 && feed.last !== undefined) return feed.last
    if (page !== feed.pages) throw lost()
    const { handover, ledger } = this.#program.machine
    const text = feed.records.read(
      Math.min(PAGE_LENGTH_MAX, pageLength(this.#host.limits.commandBytesMax)),
    )
    const { isScanning, backlog } = feed.records
    const isLast = handover?.stage === 'sealed' && !isScanning && backlog === 0
    const declared = ledger && { version: ledger.version, initial: ledger.initial }
    const response: RecordPage = {
      op: 'page',
      isScanning,
      backlog,
      ...(isLast && { last: { declared } }),
      data: encodeUtf8(text),
    }
    feed.pages++
    this.#keep(feed)
    return (feed.last = encodeWithData(response))
  }

  #keep(feed: Feed): void {
    feed.idle?.cancel()
    feed.idle = this.#host.clock.setTimer(IDLE_MS, () => this.close())
  }
}

function lost(): QuorateError {
  return new QuorateError(
    'CONFLICT',
    'the records have been replaced during their copy, which starts again',
  )
}

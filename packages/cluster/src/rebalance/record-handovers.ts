// Copies records between the shards of a custom store. The text of the records is opaque here, so the leader of the map
// need not run the store.
import { QuorateError, decodeUtf8, encodeUtf8 } from '@quorate/core'
import type { CallOptions, NodeId, ShardId } from '@quorate/core'
import type { Host } from '@quorate/runtime'
import { BucketSums, firstPage, pageLength, retry } from '@quorate/runtime/internal'
import type { FeedSelection, HandoverEntry } from '@quorate/runtime/internal'
import { decodeWithData, encodeWithData } from '../protocol/admin.ts'
import { HANDOVER_TAG } from '../protocol/record-handover.ts'
import type {
  FeedPosition,
  HandoverRequest,
  RecordPage,
  ShardStage,
} from '../protocol/record-handover.ts'
import type { Reshard } from '../protocol/reshard.ts'
import type { LocalSets } from '../sets/local-sets.ts'
import { forEvery } from './handover.ts'
import type { ReshardStep, ShardCopy, ShardHandovers } from './handover.ts'

/** The copy stops catching up if this many rounds have not reduced its backlog. */
const CATCH_UP_ROUNDS = 16
/** So many sources are read at once, which bounds the memory of their pages. */
const PARALLEL_SOURCES = 16

export class RecordHandovers implements ShardHandovers {
  readonly host: Host
  readonly #sets: LocalSets
  readonly #options: CallOptions
  #copies = 0

  constructor(host: Host, sets: LocalSets, options: CallOptions) {
    this.host = host
    this.#sets = sets
    this.#options = options
  }

  stageOf(shard: ShardId): Promise<ShardStage> {
    return this.ask(shard, { op: 'stage' })
  }

  copy(step: ReshardStep): ShardCopy {
    const { id, clock, random } = this.host
    const nonce = random.fork(`reshard/${clock.now()}/${this.#copies++}`).uint32()
    return new RecordCopy(this, step, `${id}/${clock.wallNow()}/${nonce}`)
  }

  async seal(_: Reshard, shard: ShardId): Promise<number> {
    await this.propose(shard, { type: 'seal' })
    return 0
  }

  clear(shard: ShardId): Promise<void> {
    return this.propose(shard, { type: 'clear' })
  }

  checkQuota(growths: ReadonlyMap<NodeId, number>, { store = '' }: Reshard): Promise<void> {
    return this.#sets.quota.checkGrowths(store, growths)
  }

  /** @throws QuorateError `CONFLICT` if the entry has not taken effect */
  async propose(shard: ShardId, entry: HandoverEntry, text?: string): Promise<void> {
    const data = text === undefined ? undefined : encodeUtf8(text)
    if (await this.ask<boolean>(shard, { op: 'propose', entry, data })) return
    throw new QuorateError(
      'CONFLICT',
      `another attempt has overtaken the "${entry.type}" of this one`,
    )
  }

  async ask<Response>(shard: ShardId, request: HandoverRequest): Promise<Response> {
    const body = encodeWithData(request)
    const payload = new Uint8Array(1 + body.length).fill(HANDOVER_TAG, 0, 1)
    payload.set(body, 1)
    const send = (options: CallOptions & { readonly host?: NodeId }): Promise<Uint8Array> =>
      this.#sets.call(shard, payload, options)
    // A feed stays on its replica, whichever host leads.
    const response = await (request.op === 'read'
      ? retry(
          this.host.clock,
          'reading records',
          { ...this.#options, host: request.host },
          (left) =>
            this.host.reachable(request.host) ? send(left) : Promise.reject(lostFeed(request.host)),
        )
      : send(this.#options))
    return decodeWithData(response) as Response
  }
}

type Line = readonly [target: ShardId, text: string]

interface Source {
  readonly shard: ShardId
  position: FeedPosition
  /** The start of a line that continues in the next page. */
  rest: string
  page?: Omit<RecordPage, 'data'>
}

class RecordCopy implements ShardCopy {
  readonly #shards: RecordHandovers
  readonly #step: ReshardStep
  readonly #token: string
  /** The number of pieces that each target has. */
  readonly #pieces = new Map<ShardId, number>()
  #sources: readonly Source[] = []
  /** Whether the targets keep what an earlier attempt has copied, and get only the differences. */
  readonly #continues: boolean

  constructor(shards: RecordHandovers, step: ReshardStep, token: string) {
    this.#shards = shards
    this.#step = step
    this.#token = token
    this.#continues = step.hasSealed && !step.wasComplete
  }

  async fence(): Promise<void> {
    const keepsRecords = this.#keepsRecords || undefined
    const receive = { type: 'receive', token: this.#token, keepsRecords } as const
    await forEvery(this.#step.targets, (shard) => this.#shards.propose(shard, receive))
    for (const shard of this.#step.targets) this.#pieces.set(shard, 0)
  }

  async copyWhileServed(): Promise<void> {
    if (this.#continues) return this.#followDifferences()
    this.#sources = await this.#follow(this.#step.sources)
    // Every source is read in each round, because a feed that is not read expires.
    while (this.#sources.some(isScanning)) await this.#copyRound(this.#sources)
    for (let round = 0, before = Infinity; ; round++) {
      await this.#copyRound(this.#sources)
      const backlog = this.#sources.reduce((sum, { page }) => sum + (page?.backlog ?? 0), 0)
      const isCheck = round % CATCH_UP_ROUNDS === 0
      if (backlog === 0 || (isCheck && backlog >= before)) return
      if (isCheck) before = backlog
    }
  }

  async seal(): Promise<number> {
    const { reshard, sources } = this.#step
    await forEvery(sources, (shard) => this.#shards.seal(reshard, shard))
    return 0
  }

  async copyRest(): Promise<void> {
    for (let left = this.#sources; left.length > 0;) {
      await this.#copyRound(left, true)
      left = left.filter(({ page }) => page?.last === undefined)
    }
  }

  async open(): Promise<void> {
    const versions = this.#sources.flatMap(({ page }) => page?.last?.declared ?? [])
    // Records keep their own versions, and the new shard migrates the older ones.
    const [declared] = versions.sort((a, b) => b.version - a.version)
    await forEvery([...this.#pieces], ([shard, pieces]) => {
      const copy = this.#step.wasComplete ? undefined : { token: this.#token, pieces }
      return this.#shards.propose(shard, { type: 'own', copy, declared })
    })
  }

  get #keepsRecords(): boolean {
    return this.#step.wasComplete || this.#continues
  }

  /**
   * Deletes the buckets in which the targets differ from the sources, and leaves their copy to {@link copyRest}.
   */
  async #followDifferences(): Promise<void> {
    const { sources, targets } = this.#step
    await this.seal()
    // If a late duplicate of the fence followed another attempt, the missing piece would keep the target closed.
    await forEvery(targets, (shard) => this.#install(shard, '[]\n'))
    const digests = await this.#follow([...sources, ...targets], { type: 'digests' })
    const sums = new BucketSums()
    await this.#scan(digests, (some) =>
      forEvery(some, async (source) => {
        const sign = this.#pieces.has(source.shard) ? -1 : 1
        for (const [target, text] of await this.#read(source, false))
          if (this.#pieces.has(target)) sums.add(text, sign)
      }),
    )
    const buckets = sums.differing()
    const deletions = await this.#follow(targets, { type: 'deletions', buckets })
    await this.#scan(deletions, (some) => this.#copyRound(some))
    this.#sources = await this.#follow(sources, { type: 'copies', buckets })
  }

  #follow(shards: readonly ShardId[], selection?: FeedSelection): Promise<Source[]> {
    const { hash, to } = this.#step.reshard
    return forEvery(shards, async (shard) => ({
      shard,
      position: await this.#shards.ask<FeedPosition>(shard, { op: 'follow', hash, to, selection }),
      rest: '',
    }))
  }

  /** Calls `read` with a few feeds at a time, until all have ended. */
  async #scan(
    feeds: readonly Source[],
    read: (some: readonly Source[]) => Promise<unknown>,
  ): Promise<void> {
    for (let left = feeds; left.length > 0;) {
      await read(left.slice(0, PARALLEL_SOURCES))
      left = left.filter((feed) => isScanning(feed) || feed.page?.backlog !== 0)
    }
  }

  /** Copies one page of each source. */
  async #copyRound(sources: readonly Source[], isAfterSeal: boolean = false): Promise<void> {
    for (let at = 0; at < sources.length; at += PARALLEL_SOURCES) {
      const some = sources.slice(at, at + PARALLEL_SOURCES)
      const lines = (await forEvery(some, (source) => this.#read(source, isAfterSeal))).flat()
      const texts = new Map<ShardId, string>()
      for (const [shard, text] of lines) texts.set(shard, `${texts.get(shard) ?? ''}${text}\n`)
      // A feed's scan sends each record once, and before any change of it.
      const areNew = (!this.#keepsRecords && some.every(isScanning)) || undefined
      await forEvery([...this.#pieces.keys()], (shard) =>
        this.#install(shard, texts.get(shard) ?? '', areNew),
      )
    }
  }

  /** Resolves with the lines that end in the next page. */
  async #read(source: Source, isAfterSeal: boolean): Promise<Line[]> {
    const { shard, position } = source
    const request = { op: 'read', isAfterSeal, ...position } as const
    const { data, ...page } = await this.#shards.ask<RecordPage>(shard, request)
    // Changes are exempt from the move rate, as in a move, or the copy might never catch up.
    await this.#step.limitRate(data.length, !isScanning(source))
    const [first = '', ...others] = decodeUtf8(data).split('\n')
    const lines = [source.rest + first, ...others]
    Object.assign(source, {
      page,
      rest: lines.pop(),
      position: { ...position, page: position.page + 1 },
    })
    return lines.map((line) => {
      const space = line.indexOf(' ')
      return [Number(line.slice(0, space)), line.slice(space + 1)]
    })
  }

  async #install(shard: ShardId, lines: string, areNew?: true): Promise<void> {
    const lengthMax = pageLength(this.#shards.host.limits.commandBytesMax)
    for (let left = lines; left !== '';) {
      const [text, piece] = [firstPage(left, lengthMax), (this.#pieces.get(shard) ?? 0) + 1]
      const entry = { type: 'install', token: this.#token, piece, areNew } as const
      await this.#shards.propose(shard, entry, text)
      this.#pieces.set(shard, piece)
      left = left.slice(text.length)
    }
  }
}

function isScanning({ page }: Source): boolean {
  return page?.isScanning !== false
}

function lostFeed(host: NodeId): QuorateError {
  return new QuorateError('CONFLICT', `host ${host} has failed while its records were being copied`)
}

// Forwards an operator's request to read or write records to the shards of a store. This code can
// run on any host. The caller must already have validated the request and checked the operator's
// permissions.
import { QuorateError } from '@quorate/core'
import type { CallOptions, ShardId } from '@quorate/core'
import { checkInteger } from '@quorate/core/internal'
import { ProgramMachine, demandOf, planWrites } from '@quorate/runtime/internal'
import type { RecordDocument, WriteOutcome, WriteResult } from '@quorate/runtime/internal'
import { fromJson, toJson } from '../../protocol/sections.ts'
import { protocolOf } from '../form-protocol.ts'
import { followingMoves } from '../reshard/routes.ts'
import { inGroups } from '../section-import.ts'
import { servingUnder } from '../store-access.ts'
import type { AdminAccess, ServingShards } from '../store-access.ts'
import { TAGS, tagged } from '../tags.ts'
import { movedPage } from './moved-page.ts'
import { RECORD_BYTES_MAX } from './protocol.ts'
import type {
  HostRecordAdmin,
  RecordAdmin,
  RecordAdminInJson,
  RecordPage,
  RecordRequest,
  RecordResponses,
} from './protocol.ts'
import { parseRecordRequest } from './record-requests.ts'

type Writes = Extract<RecordRequest, { readonly documents: unknown }>

export function storeRecords(store: AdminAccess): HostRecordAdmin {
  const json: HostRecordAdmin['json'] = (request, timeoutMs) =>
    new RecordCall(store, timeoutMs).run(request)
  const parsed: RecordAdmin = async (...given) => fromJson(await json(...given)) as never
  return Object.assign(parsed, { json })
}

/** Serves `storeAdmin` on a host, and validates its requests like those of a remote client. */
export function inJson({ json }: HostRecordAdmin): RecordAdminInJson {
  return async (_, request, timeoutMs) => json(parseRecordRequest(request), timeoutMs)
}

/** Runs one record request. All the shard requests that it needs share one deadline. */
class RecordCall {
  readonly #store: AdminAccess
  readonly #untilMs: number

  constructor(store: AdminAccess, timeoutMs: number) {
    this.#store = store
    this.#untilMs = store.cluster.host.clock.now() + timeoutMs
  }

  async run(request: RecordRequest): Promise<Uint8Array> {
    const { spec } = this.#store
    if (!protocolOf(spec).hasRecords) {
      const message = `only a store with perKey has records; read store "${spec.name}" with a query, and copy it with a backup`
      throw new QuorateError('NOT_SUPPORTED', message)
    }
    if (request.op === 'get') return toJson(await this.#get(request.key))
    if (request.op === 'scan') return this.#scan(request)
    if (request.op === 'fit')
      return toJson(await this.#following((serving) => this.#fit(serving, request.growths)))
    return toJson(await this.#write(request))
  }

  async #get(key: string): Promise<RecordResponses['get']> {
    const page = await this.#following((serving) =>
      this.#page(serving, serving.shardOf(key), { op: 'get', key }),
    )
    const { documents, oversized } = fromJson(page) as RecordPage
    if (oversized.length === 0) return { document: documents[0] }
    const message = `the record has more than ${RECORD_BYTES_MAX} bytes of JSON; read its parts with a query`
    throw new QuorateError('LIMIT_EXCEEDED', message)
  }

  /**
   * Reads one page of an export of the records. `request.shard` is an index into the list of the
   * shards that serve the store's keys. That list changes with each step of a reshard, so
   * `request.routing` says which version of the list the index refers to.
   */
  async #scan(request: RecordRequest & { readonly op: 'scan' }): Promise<Uint8Array> {
    const { routes } = this.#store
    const isBehind = (): boolean => (request.routing ?? 0) > (routes.layouts()?.version ?? 0)
    if (isBehind()) await routes.relearn()
    if (isBehind()) throw new QuorateError('UNAVAILABLE', 'this host has an outdated shard map')
    const { routing = 0, shard } = request
    return followingMoves(routes, this.#left(), (layouts) => {
      const serving = servingUnder(this.#store, layouts)
      if (layouts === undefined || layouts.version === routing)
        return this.#page(serving, shard, request)
      const read = async (at: ShardId): Promise<RecordPage> =>
        fromJson(await this.#page(serving, at, request)) as RecordPage
      return movedPage(layouts, routing, shard, read).then(toJson)
    })
  }

  async #page(serving: ServingShards, shard: ShardId, request: RecordRequest): Promise<Uint8Array> {
    checkInteger('the shard', shard, 0, serving.shards - 1, 'INVALID_ARGUMENT')
    if (await this.#store.exists(this.#left())) return this.#ask(serving, shard, request)
    return toJson({ documents: [], oversized: [] })
  }

  async #fit(serving: ServingShards, growths: readonly number[]): Promise<object> {
    const sizes = Array.from({ length: serving.shards }, () => 0)
    await inGroups([...sizes.keys()], async (shard) => {
      const bytes = fromJson(await this.#ask(serving, shard, { op: 'fit', growths: [] })) as number
      sizes[shard] = bytes + (growths[shard] ?? 0)
    })
    await serving.checkSizes(sizes, this.#left())
    return {}
  }

  async #write(request: Writes): Promise<RecordResponses['write']> {
    const { spec, cluster, exists } = this.#store
    const demand = demandOf(cluster.host.clock)
    const { commands } = demand
    // A `plan` request is the dry run of an import. If the store's shards do not exist yet, run it
    // against an empty local state. Sending it to the shards would create them. The number of
    // shards would then be set even if the imported file turned out to be invalid.
    const isUnused = request.op === 'plan' && !(await exists(this.#left()))
    const empty = isUnused ? new ProgramMachine(spec.program, cluster.host.clock) : undefined
    const outcomes: WriteOutcome[] = []
    const growths: [ShardId, number][] = []
    await this.#following(async (serving) => {
      const byShard = new Map<ShardId, Map<number, RecordDocument>>()
      for (const [at, document] of request.documents.entries()) {
        const shard = serving.shardOf(document.key)
        if (at in outcomes) continue
        byShard.set(
          shard,
          (byShard.get(shard) ?? new Map<number, RecordDocument>()).set(at, document),
        )
      }
      await inGroups([...byShard], async ([shard, documents]) => {
        while (documents.size > 0) {
          const part = { ...request, documents: [...documents.values()], resendsRest: true }
          const result =
            empty === undefined
              ? (fromJson(await this.#ask(serving, shard, part)) as WriteResult)
              : planWrites(empty, { ...part, type: 'write' })
          const positions = [...documents.keys()]
          for (const [index, outcome] of result.outcomes.entries()) {
            const at = positions[index] as number
            outcomes[at] = outcome
            documents.delete(at)
          }
          growths.push([shard, result.growth])
        }
      })
    })
    const unrelated = request.documents.filter(({ state }) =>
      isUnrelated(state, spec.program.initial),
    )
    return { outcomes, growths, unrelated: unrelated.length, isBusy: demand.commands > commands }
  }

  #following<T>(attempt: (serving: ServingShards) => Promise<T>): Promise<T> {
    return followingMoves(this.#store.routes, this.#left(), (layouts) =>
      attempt(servingUnder(this.#store, layouts)),
    )
  }

  #ask({ send }: ServingShards, shard: ShardId, request: RecordRequest): Promise<Uint8Array> {
    // Never retry a write, because the retry could overwrite what a command has written since the
    // first attempt.
    const options = { ...this.#left(), once: request.op === 'write' }
    const message = tagged(TAGS.recordAdmin, toJson(request))
    return send(shard, message, options)
  }

  #left(): CallOptions {
    return {
      timeoutMs: Math.max(1, Math.ceil(this.#untilMs - this.#store.cluster.host.clock.now())),
    }
  }
}

/** Whether `state` and the defaults in `perKey` are both non-empty, but share no field name. */
function isUnrelated(state: object | null, perKey: object): boolean {
  const fields = Object.keys(perKey)
  if (state === null || Array.isArray(perKey) || fields.length === 0) return false
  return !fields.some((field) => Object.hasOwn(state, field)) && Object.keys(state).length > 0
}

// Routes a host's requests to the leaders of a store's shards. If this host leads the shard,
// commands and queries are passed to the leader as strings in a direct function call, without being
// encoded as bytes. Otherwise they are sent in a message that starts with a tag, a byte that gives
// the type of the request.
//
// Shards are numbered in two ways. The cluster's shard map gives every shard a cluster-wide number.
// Callers number the store's original shards from 0 instead, and use the cluster-wide number only
// for shards added by a reshard. The parameter `shard` is always the caller's number.
import { QuorateError, decodeUtf8 } from '@quorate/core'
import type { CallOptions, NodeId, ShardId } from '@quorate/core'
import type { Host } from '@quorate/runtime'
import { EXPIRED, MOVED, askHere, linesOf, movedError } from '@quorate/runtime/internal'
import type { SubmitOptions } from '@quorate/runtime/internal'
import type { KindHandle, ShardCallOptions, ShardSet } from '../api/sets.ts'
import { isSetShard, placementOf } from '../map/shards.ts'
import type { ShardMap } from '../protocol/shard-map.ts'
import type { SendOptions } from '../routing/peer-channel.ts'
import { protocolOf } from './form-protocol.ts'
import type { HostRoutes } from './reshard/host-routes.ts'
import type { StoreSpec } from './spec.ts'
import type { ShardPlace } from './store-access.ts'
import type { StoreShard } from './store-shard.ts'
import { TAGS, tagged, taggedText } from './tags.ts'

/**
 * The handle that `cluster.register` returns for a store, extended with non-public methods of
 * `RegisteredKind`. These methods identify a shard by its number in the shard map.
 */
export interface StoreHandle extends KindHandle<StoreShard> {
  serving(shard: ShardId): StoreShard | undefined
  send(shard: ShardId, payload: Uint8Array, options: SendOptions): Promise<Uint8Array>
  replayNotice(shard: ShardId): string | undefined
}

interface LeadersContext {
  readonly host: Host
  readonly spec: StoreSpec
  readonly routes: HostRoutes
  handle(): StoreHandle
  /** The host that `handle().send` would try first, for a shard's number in the shard map. */
  leaderOf(number: ShardId): NodeId | undefined
  /**
   * Returns the set of shards that the store had before any reshard. The first call creates the set
   * if necessary. Throws if the store's definition conflicts with the existing set.
   */
  set(options: CallOptions): Promise<ShardSet>
}

export class ShardLeaders {
  readonly #context: LeadersContext
  readonly #wrapper: readonly number[]
  /** The most recent shard map that was found to agree with the store's definition. */
  #checked: ShardMap | undefined

  constructor(context: LeadersContext) {
    this.#context = context
    this.#wrapper = protocolOf(context.spec).wrapper
  }

  /**
   * Delivers a batch of a client session's requests to the shard's leader, at most once. If the
   * shard has no leader, this method waits for a leader until the timeout expires.
   */
  async commands(
    shard: ShardId,
    requests: readonly string[],
    options: SubmitOptions,
  ): Promise<readonly string[]> {
    const { host, handle } = this.#context
    const { timeoutMs, signal, parsed } = options
    const number = this.#known(shard) ?? (await this.#find(shard, options))
    if (number === undefined) return requests.map(responseOfRetired)
    const local = handle().serving(number)
    if (local?.program.isLeader)
      return await askHere(host, options, () => local.submit(requests, { timeoutMs, parsed }))
    const message = taggedText([...this.#wrapper, TAGS.commands], requests.join('\n'))
    const how = { timeoutMs, signal, once: true, isResent: true }
    return linesOf(await handle().send(number, message, how))
  }

  query(shard: ShardId, query: string, options: CallOptions): Promise<string> {
    const number = this.#known(shard)
    if (number !== undefined) return this.#query(number, query, options)
    return this.#find(shard, options).then((found) =>
      found === undefined ? MOVED : this.#query(found, query, options),
    )
  }

  /**
   * Sends a request to the shard's leader, with retries. The request must already start with its
   * tag. Backups and key listings use this method.
   *
   * @throws QuorateError `CROSS_SHARD` if a reshard has stopped the shard in order to replace it
   */
  async send(shard: ShardId, request: Uint8Array, options: ShardCallOptions): Promise<Uint8Array> {
    const number = this.#known(shard) ?? (await this.#find(shard, options))
    if (number === undefined) throw movedError()
    const message = this.#wrapper.length === 0 ? request : tagged(this.#wrapper, request)
    const response = await this.#context.handle().send(number, message, options)
    if (response.length === MOVED.length && MOVED === String.fromCharCode(...response))
      throw movedError()
    return response
  }

  placeOf(shard: ShardId): ShardPlace | undefined {
    const { host, handle, leaderOf } = this.#context
    const number = this.#known(shard)
    if (number === undefined) return undefined
    const local = handle().serving(number)
    const leader = local?.program.isLeader ? host.id : leaderOf(number)
    return { number, leader, local: local?.ordered }
  }

  #query(number: ShardId, query: string, options: CallOptions): Promise<string> {
    const { host, handle } = this.#context
    const local = handle().serving(number)
    if (local?.program.isLeader)
      return askHere(host, options, (within) => local.query(query, within))
    const message = taggedText([...this.#wrapper, TAGS.query], query)
    return handle().send(number, message, options).then(decodeUtf8)
  }

  /**
   * Returns the shard's number in the shard map. Returns `undefined` if the map lacks the shard, or
   * if the current map has not been checked against the store's definition yet.
   */
  #known(shard: ShardId): ShardId | undefined {
    const { routes } = this.#context
    if (this.#checked !== routes.map) return undefined
    const number = routes.numberOf(shard)
    return placementOf(routes.map, number)?.voters.length ? number : undefined
  }

  /**
   * Called when `#known` returns `undefined`. Creates the store if necessary, checks its
   * definition, and resolves with the shard's number in the shard map. Resolves with `undefined` if
   * a reshard has replaced and deleted the shard, or if the caller must choose the shard again.
   */
  async #find(shard: ShardId, options: CallOptions): Promise<ShardId | undefined> {
    const { host, routes, set, spec } = this.#context
    const before = routes.layouts()
    await set(options)
    if (isSetShard(shard) && routes.layouts()?.layoutOf(shard) === undefined) await routes.relearn()
    const layouts = routes.layouts()
    this.#checked = routes.map
    // If this host has only just learned that the store was resharded, the caller has chosen one of
    // the original shards by using the store's definition. That choice may be wrong if the
    // definition's number of shards differs from the original number. In that case, report the
    // shard as moved, so that the caller chooses again.
    if (
      layouts &&
      !before &&
      !isSetShard(shard) &&
      layouts.layoutOf(0)?.shards !== spec.partitioner.shards
    )
      return undefined
    const number = this.#known(shard)
    if (number !== undefined || (layouts && (!isSetShard(shard) || layouts.layoutOf(shard))))
      return number
    throw new QuorateError(
      'UNAVAILABLE',
      `host ${host.id} does not know this shard of store "${spec.name}" yet`,
    )
  }
}

/**
 * Returns the response to a request for a shard that a reshard has deleted. The shard's client
 * sessions recorded which commands had run, and they were deleted too. A command therefore gets
 * `EXPIRED`, which means that an earlier attempt may have run. Any other request gets `MOVED`,
 * which tells the caller to choose the shard again.
 */
function responseOfRetired(request: string): string {
  return (JSON.parse(request) as { readonly type: string }).type === 'call' ? EXPIRED : MOVED
}

// Takes the requests of a host to the leaders of a store's shards. The commands and queries of a session stay text, and
// reach a leader on this host by a function call.
import { QuorateError, decodeUtf8 } from '@quorate/core'
import type { CallOptions, ShardId } from '@quorate/core'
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
import type { StoreShard } from './store-shard.ts'
import { TAGS, tagged, taggedText } from './tags.ts'

/** The handle of a store's kind, with the non-public members of `RegisteredKind`. They take shard numbers of the shard map. */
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
  /** The store's first set, which the first call creates. Throws if the definition does not fit it. */
  set(options: CallOptions): Promise<ShardSet>
}

export class ShardLeaders {
  readonly #context: LeadersContext
  readonly #wrapper: readonly number[]
  /** The last map that has agreed with the definition. */
  #checked: ShardMap | undefined

  constructor(context: LeadersContext) {
    this.#context = context
    this.#wrapper = protocolOf(context.spec).wrapper
  }

  /** Delivers the requests of a session at most once. A message for another host waits for a leader until its timeout. */
  async commands(
    shard: ShardId,
    requests: readonly string[],
    options: SubmitOptions,
  ): Promise<readonly string[]> {
    const { host, spec, handle } = this.#context
    const { timeoutMs, signal, parsed } = options
    const number = this.#known(shard) ?? (await this.#find(shard, options))
    if (number === undefined) return requests.map(responseOfRetired)
    const local = handle().serving(number)
    if (local?.program.isLeader)
      return await askHere(host, options, () => local.submit(requests, { timeoutMs, parsed }))
    // A leader of release 0.2.0 would log a `command` for replay. It refuses `commands`, so stores with a context always use
    // that tag.
    const tag = requests.length > 1 || spec.program.hasContext ? TAGS.commands : TAGS.command
    const message = taggedText([...this.#wrapper, tag], requests.join('\n'))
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
   * Sends any other tagged request, with retries.
   *
   * @throws QuorateError `CROSS_SHARD` if a reshard has sealed the shard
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

  #query(number: ShardId, query: string, options: CallOptions): Promise<string> {
    const { host, handle } = this.#context
    const local = handle().serving(number)
    if (local?.program.isLeader)
      return askHere(host, options, (within) => local.query(query, within))
    const message = taggedText([...this.#wrapper, TAGS.query], query)
    return handle().send(number, message, options).then(decodeUtf8)
  }

  /** The number of a shard in the map, if it exists there and the map has been checked. */
  #known(shard: ShardId): ShardId | undefined {
    const { routes } = this.#context
    if (this.#checked !== routes.map) return undefined
    const number = routes.numberOf(shard)
    return placementOf(routes.map, number)?.voters.length ? number : undefined
  }

  /** Resolves with `undefined` if a reshard has replaced and deleted the shard. */
  async #find(shard: ShardId, options: CallOptions): Promise<ShardId | undefined> {
    const { host, routes, set, spec } = this.#context
    const before = routes.layouts()
    await set(options)
    if (isSetShard(shard) && routes.layouts()?.layoutOf(shard) === undefined) await routes.relearn()
    const layouts = routes.layouts()
    this.#checked = routes.map
    // The caller did not know of the reshard, and has chosen the shard by a definition that already has the new number of
    // shards. Treat the shard as moved, so that the caller routes again.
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

/** The response on behalf of a deleted shard. Its sessions are gone, so it is unknown whether a call has run. */
function responseOfRetired(request: string): string {
  return (JSON.parse(request) as { readonly type: string }).type === 'call' ? EXPIRED : MOVED
}

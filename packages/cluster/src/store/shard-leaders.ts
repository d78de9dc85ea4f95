// Takes the requests of a host to the leaders of a store's shards. The commands and queries of a session stay text, and
// reach a leader on this host by a function call.
import { decodeUtf8 } from '@quorate/core'
import type { CallOptions, ShardId } from '@quorate/core'
import type { Host } from '@quorate/runtime'
import { askHere, linesOf } from '@quorate/runtime/internal'
import type { SubmitOptions } from '@quorate/runtime/internal'
import type { KindHandle, ShardCallOptions, ShardSet } from '../api/sets.ts'
import { protocolOf } from './form-protocol.ts'
import type { StoreSpec } from './spec.ts'
import type { StoreShard } from './store-shard.ts'
import { TAGS, tagged, taggedText } from './tags.ts'

/** The handle of a store's kind, with the members of `RegisteredKind` that are not public. */
export interface StoreHandle extends KindHandle<StoreShard> {
  serving(set: number, shard: ShardId): StoreShard | undefined
  replayNotice(set: number, shard: ShardId): string | undefined
}

interface LeadersContext {
  readonly host: Host
  readonly spec: StoreSpec
  handle(): StoreHandle
  /** The store's set, which the first call creates. */
  set(options: CallOptions): Promise<ShardSet>
}

export class ShardLeaders {
  readonly #context: LeadersContext
  readonly #wrapper: readonly number[]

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
    const { host, spec, handle, set } = this.#context
    const { timeoutMs, signal, parsed } = options
    const { id } = await set(options)
    const local = handle().serving(id, shard)
    if (local?.program.isLeader)
      return askHere(host, options, () => local.submit(requests, { timeoutMs, parsed }))
    // A leader of release 0.2.0 refuses `commands`. It would log a `command` for replay.
    const tag = requests.length > 1 || spec.program.hasContext ? TAGS.commands : TAGS.command
    const message = taggedText([...this.#wrapper, tag], requests.join('\n'))
    return linesOf(await handle().call(id, shard, message, { timeoutMs, signal, once: true }))
  }

  async query(shard: ShardId, query: string, options: CallOptions): Promise<string> {
    const { host, handle, set } = this.#context
    const { id } = await set(options)
    const local = handle().serving(id, shard)
    if (local?.program.isLeader)
      return askHere(host, options, (within) => local.query(query, within))
    const message = taggedText([...this.#wrapper, TAGS.query], query)
    return decodeUtf8(await handle().call(id, shard, message, options))
  }

  /** Sends any other tagged request, with retries. */
  async send(shard: ShardId, request: Uint8Array, options: ShardCallOptions): Promise<Uint8Array> {
    const { handle, set } = this.#context
    const { id } = await set(options)
    const message = this.#wrapper.length === 0 ? request : tagged(this.#wrapper, request)
    return handle().call(id, shard, message, options)
  }
}

// Implements `storeAdmin`, the API counterpart of the `quorate stores` CLI commands. This file
// validates arguments. The permissions of remote clients are checked by the hosts.
import { QuorateError, abortError, flatKey, flatPrefix } from '@quorate/core'
import type { CallOptions, ShardId } from '@quorate/core'
import {
  activeCalls,
  checkSignal,
  checkTimeout,
  rejectUnknownOptions,
} from '@quorate/core/internal'
import { DEFAULT_TIMEOUT_MS } from '../rpc/routed-call.ts'
import { adminLinks, recordLink } from './admin-link.ts'
import type { AdminLink, RecordLink, Send } from './admin-link.ts'
import { exportRecords, importRecords, putRecord } from './records/admin-records.ts'
import { checkedKey } from './records/checked-key.ts'
import type { RecordResponses } from './records/protocol.ts'
import type { StoreClient } from './store-client.ts'
import type { FailureAction } from './timers/protocol.ts'
import type { FailureFilter, FailureTotals, StoreAdmin } from './typing/admin.ts'
import type { PerKeyClient } from './typing/clients.ts'

const FILTERS = ['id', 'prefix', 'key', 'shard', 'name', 'user']
const STATES = [undefined, 'waiting', 'running', 'failed']
const RESOLVED_ROWS = 250

/**
 * Returns the admin functions of a custom store, which manage its timers, tasks and records.
 *
 * The admin functions bypass the store's commands and any checks that those commands make.
 *
 * A client on a host needs no permission. For a remote client, `serveStores` must permit access to
 * timers and tasks with `allowAdmin`, and access to records with `allowRecords`. If the host runs
 * `quorate serve`, the client needs the `admin` permission on the store instead. A port that serves
 * the application's end users refuses all admin functions with `UNAUTHORIZED`.
 *
 * @param store A client from `hostStore`, `connectStore` or `testStore`, or from the `use` method
 *   of a host that `openStore` returned.
 * @throws `INVALID_ARGUMENT` for any other client, such as the result of `this.use` in a task.
 *
 * @example
 * ```ts
 * import { defineStore, storeAdmin } from '@quorate/cluster'
 * import { testStore } from '@quorate/cluster/testing'
 *
 * const likes = defineStore({
 *   name: 'likes',
 *   perKey: { count: 0 },
 *   commands: { add: (post) => ++post.count },
 * })
 * const store = testStore(likes)
 * await store.key('post-1').add()
 *
 * const admin = storeAdmin(store)
 * const record = await admin.getRecord('post-1')
 * if (record) await admin.putRecord({ ...record, state: { count: 0 } })
 * console.log(await admin.retryFailures({ all: true })) // { count: 0, skipped: 0 }
 * ```
 */
export function storeAdmin(
  store: Pick<StoreClient<unknown, unknown> | PerKeyClient<unknown, unknown>, 'shards'>,
): StoreAdmin {
  const link = adminLinks().get(store)
  if (link === undefined)
    throw invalid(
      'storeAdmin needs the result of hostStore, connectStore or testStore, or of use of openStore',
    )
  const sender = (of: string, options: CallOptions, names: readonly string[]): Send =>
    senderOf(store, of, options, names)
  const timed = (...given: Parameters<typeof sender>): RecordLink =>
    recordLink(link, sender(...given))
  return {
    async listTimers(options = {}) {
      const send = sender('listTimers', options, [...FILTERS, 'state', 'limit', 'after'])
      const { state, limit = 100, after } = options
      if (!STATES.includes(state)) throw invalid('state must be "waiting", "running" or "failed"')
      const filter = { ...filterOf(options), state, limit, after }
      return send((timeoutMs) => link.timers.list(filter, timeoutMs))
    },
    async cancelTimer(id, options = {}) {
      const send = sender('cancelTimer', options, ['key', 'shard'])
      const key = options.key === undefined ? undefined : checkedKey(flatKey(options.key))
      const shard = await shardOfTimer(link, send, key, options.shard ?? soleShard(store))
      const timer = { kind: 'timer', shard, id, key: link.hasRecords ? key : undefined } as const
      return send((timeoutMs) => link.timers.cancel(timer, timeoutMs))
    },
    retryFailures: async (filter) =>
      resolve(link, sender('retryFailures', filter, [...FILTERS, 'all']), 'retry', filter),
    dismissFailures: async (filter) =>
      resolve(link, sender('dismissFailures', filter, [...FILTERS, 'all']), 'dismiss', filter),
    async getRecord(key, options = {}) {
      const request = JSON.stringify({ op: 'get', key: checkedKey(flatKey(key)) })
      const response = await timed('getRecord', options, []).ask('get', request)
      return (JSON.parse(response) as RecordResponses['get']).document as never
    },
    putRecord: async (record, options = {}) =>
      putRecord(timed('putRecord', options, ['overwrite']), record, options.overwrite === true),
    async deleteRecord(key, options = {}) {
      const record = { key, state: null, etag: options.etag }
      const within = timed('deleteRecord', options, ['etag'])
      return (await putRecord(within, record, true)) === 'deleted'
    },
    exportRecords(options = {}) {
      const within = timed('exportRecords', options, ['prefix', 'forEdit', 'onProgress'])
      const settings = { ...options, prefix: checkedKey(flatPrefix(options.prefix ?? '')) }
      return { [Symbol.asyncIterator]: () => exportRecords(within, settings) as never }
    },
    async importRecords(records, options = {}) {
      const names = ['overwrite', 'dryRun', 'onProgress']
      // A write in flight could replace a record that the caller repairs after the abort.
      const send = senderOf(store, 'importRecords', options, names, 'finish')
      return importRecords(recordLink(link, send), records, options)
    },
  }
}

/**
 * Validates the options of the operation named `of`, and returns the function that sends its
 * requests. Unknown options are rejected, because ignoring a misspelt filter would make the
 * operation affect more than the caller intended.
 *
 * @param onAbort - what happens to the requests in flight when the signal aborts
 */
function senderOf(
  store: object,
  of: string,
  options: CallOptions,
  names: readonly string[],
  onAbort: 'abandon' | 'finish' = 'abandon',
): Send {
  rejectUnknownOptions(options, [...names, 'timeoutMs', 'signal'], of)
  const { signal, timeoutMs = DEFAULT_TIMEOUT_MS } = options
  checkTimeout(timeoutMs)
  checkSignal(signal)
  return (request) =>
    new Promise((fulfil, reject) => {
      const abort = (): void => reject(abortError(signal as AbortSignal, of))
      if (signal?.aborted === true) return abort()
      const sent = activeCalls(store).run(() => request(timeoutMs))
      if (onAbort === 'abandon') signal?.addEventListener('abort', abort)
      sent.finally(() => signal?.removeEventListener('abort', abort)).then(fulfil, reject)
    })
}

function filterOf({ id, prefix, key, shard, name, user }: FailureFilter): object {
  return { id, prefix, key: flatKey(key), shard, name, user }
}

function soleShard({ shards }: { readonly shards: number }): ShardId | undefined {
  return shards === 1 ? 0 : undefined
}

async function shardOfTimer(
  link: AdminLink,
  send: Send,
  key: string | undefined,
  shard: ShardId | undefined,
): Promise<ShardId> {
  if (!link.hasRecords && shard !== undefined) return shard
  if (key !== undefined) return send(async (timeoutMs) => link.locate(key, { timeoutMs }))
  throw invalid(`cancelTimer needs the ${link.hasRecords ? 'key' : 'key or shard'} of the timer`)
}

async function resolve(
  { timers }: AdminLink,
  send: Send,
  action: FailureAction,
  given: FailureFilter,
): Promise<FailureTotals> {
  const filter = { ...filterOf(given), state: 'failed', limit: RESOLVED_ROWS }
  if (given.all !== true) {
    if (given.id === undefined)
      throw invalid(`pass the id of a failure, or all: true to ${action} many`)
    const { next } = await send((timeoutMs) => timers.list({ ...filter, limit: 1 }, timeoutMs))
    if (next !== undefined)
      throw invalid('several failures have this id: add key, shard or all', { isAmbiguous: true })
  }
  const totals = { count: 0, skipped: 0 }
  let after: string | undefined
  do {
    const request = { ...filter, after }
    const page = await send((timeoutMs) => timers.resolve(action, request, timeoutMs))
    totals.count += page.count
    totals.skipped += page.skipped
    after = page.next
  } while (after !== undefined)
  return totals
}

function invalid(message: string, details?: Record<string, unknown>): QuorateError {
  return new QuorateError('INVALID_ARGUMENT', message, details && { details })
}

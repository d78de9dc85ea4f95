// Computes one page of results for `each`, which runs a query on every record in a key range. Any
// host can compute a page. The host lists the keys, checks the caller's permission for each key,
// and asks the keys' shards to run the query. It asks the shards in rounds, a few shards per round.
// ADR 116 explains the design.
import type { CallOptions, Clock, MaybePromise, ShardId } from '@quorate/core'
import { checkTimeout } from '@quorate/core/internal'
import { MOVED, isErrorResponse, linesOf, movedError, ownTurn } from '@quorate/runtime/internal'
import { DEFAULT_TIMEOUT_MS } from '../../rpc/routed-call.ts'
import { valueJsonOf } from '../queries/watch-results.ts'
import { callBudgetOf } from '../remote/call-budget.ts'
import { followingMoves, leftMs } from '../reshard/routes.ts'
import { servingUnder } from '../store-access.ts'
import type { ServingShards, StoreAccess } from '../store-access.ts'
import { TAGS, taggedText } from '../tags.ts'
import type { KeyRange, StoreKeysPage } from './key-range.ts'
import { listPage } from './store-keys.ts'

/**
 * The size limit of a page, in characters. The page ends after the result that crosses this limit.
 */
const PAGE_LENGTH_MAX = 1_048_576
/**
 * The heap to reserve while a page is computed. The reservation is larger than the page for two
 * reasons: the last round can return more results than fit into the page, and results are held both
 * as bytes and as strings.
 */
const PAGE_HEAP_BYTES = 16 * PAGE_LENGTH_MAX
/**
 * The permission checks may take this fraction of the call's timeout, and the queries may take the
 * same fraction again. If either step takes longer, the page ends early.
 */
const STEP_RATIO = 1 / 8
const PARALLEL_SHARDS = 8
/**
 * The approximate number of keys that are queried concurrently. A higher number would finish a page
 * sooner, but would take CPU time away from commands.
 */
const PARALLEL_KEYS = 512
/**
 * The first round queries one shard for each `KEYS_PER_FIRST_SHARD` keys in the page. It is safe to
 * start a large page with more shards, because a client requests a large page only after the
 * previous page has shown that the query is fast.
 */
const KEYS_PER_FIRST_SHARD = 256
const PARALLEL_PERMITS = 64
/**
 * Permission checks yield to the event loop after running for this long, so that a synchronous
 * permission callback does not block other calls.
 */
const PERMITS_MS_MAX = 1
/**
 * The minimum number of keys to list from each shard. Dividing the page size by the number of
 * shards could give too few keys, because a custom partitioner may put all keys of the range into
 * one shard.
 */
const SHARD_KEYS_MIN = 128

/**
 * Checks whether the caller may run the query on a key. It throws or rejects to deny permission.
 */
export type KeyPermit = (key: string) => MaybePromise<void>

/**
 * Runs `query` on one page of the keys in `range`, and resolves with the JSON of an `EachPage`.
 * `query` must already be validated, and must not name a key.
 */
export async function queryEach(
  store: StoreAccess,
  range: KeyRange,
  query: string,
  options: CallOptions,
  permit?: KeyPermit,
): Promise<string> {
  checkTimeout(options.timeoutMs)
  const { host } = store.cluster
  const { clock } = host
  const { signal, timeoutMs = DEFAULT_TIMEOUT_MS } = options
  const [untilMs, stepMs] = [clock.now() + timeoutMs, STEP_RATIO * timeoutMs]
  const left = (): { signal: AbortSignal | undefined; timeoutMs: number } => ({
    signal,
    timeoutMs: leftMs(clock, untilMs),
  })
  const disconnection = (): AbortSignal => signal ?? new AbortController().signal
  return followingMoves(store.routes, options, async (layouts) => {
    const serving = servingUnder(store, layouts)
    const share = Math.max(Math.ceil(range.limit / serving.shards), SHARD_KEYS_MIN)
    const listed = await listPage(store, serving, range, left(), Math.min(share, range.limit))
    const keys = permit ? await permitted(clock, stepMs, listed.keys, permit) : listed.keys
    const lengthMax = Math.ceil(PAGE_LENGTH_MAX / 2 / serving.shards)
    const head = `${JSON.stringify({ each: range.prefix, lengthMax, first: keys[0] }).slice(0, -1)},${query.slice(1)}`
    const ask = async (shard: ShardId, own: readonly string[]): Promise<readonly string[]> => {
      const request = taggedText([TAGS.each], `${head}\n${JSON.stringify(own)}`)
      return linesOf(await serving.send(shard, request, left()))
    }
    const call = { user: undefined, json: new Uint8Array(0), heapBytes: PAGE_HEAP_BYTES }
    return callBudgetOf(host).run({ ...call, ...left(), disconnection }, async () => {
      await ownTurn(clock)
      const page = eachPageOf(listed, await responsesTo(clock, stepMs, keys, serving, ask))
      // Yield to the event loop before returning. A caller in this process parses and processes the
      // page as soon as this function returns. Without the yield, that work and the work above
      // would block the event loop in one stretch.
      await ownTurn(clock)
      return page
    })
  })
}

/**
 * Builds the JSON of an `EachPage` from the listed keys and their responses. The page ends before
 * the first key whose response is missing or is an error. If the very first response is an error,
 * the page reports that error in its `failure` field.
 */
export function eachPageOf(
  listed: StoreKeysPage,
  responses: readonly (string | undefined)[],
): string {
  const { keys } = listed
  const [found, values]: [string[], string[]] = [[], []]
  let count = 0
  for (let length = 0; length <= PAGE_LENGTH_MAX; count++) {
    const key = keys[count] as string
    const response = responses[count]
    if (response === undefined) break
    if (isErrorResponse(response)) {
      if (count === 0)
        return JSON.stringify({ keys: [], values, count, failure: { key, response } })
      break
    }
    const value = valueJsonOf(response)
    if (value === undefined) continue
    found.push(key)
    values.push(value)
    length += key.length + value.length
  }
  const next = count < keys.length ? keys[count - 1] : listed.next
  return `{"values":[${values.join()}],${JSON.stringify({ keys: found, count, next }).slice(1)}`
}

/**
 * Checks the permission for the keys in order, and returns the leading keys that are permitted. The
 * checks stop at the first denied key, or after `stepMs`. If the very first key is denied, this
 * function throws the error from `permit`.
 */
async function permitted(
  clock: Clock,
  stepMs: number,
  keys: readonly string[],
  permit: KeyPermit,
): Promise<readonly string[]> {
  const untilMs = clock.now() + stepMs
  let [count, pauseMs] = [0, -Infinity]
  do {
    if (clock.now() >= pauseMs) {
      await ownTurn(clock)
      pauseMs = clock.now() + PERMITS_MS_MAX
    }
    const group = keys.slice(count, count + PARALLEL_PERMITS)
    for (const verdict of await Promise.allSettled(group.map(async (key) => permit(key)))) {
      if (verdict.status === 'fulfilled') count++
      else if (count === 0) throw verdict.reason
      else return keys.slice(0, count)
    }
  } while (count < keys.length && clock.now() < untilMs)
  return keys.slice(0, count)
}

/**
 * Runs the query on the keys' shards, and returns the responses in key order. A key that was not
 * queried has the response `undefined`, but the first key is always queried.
 *
 * A shard limits the time and size of its reply, so it may answer only some of the keys that it was
 * sent. The work therefore proceeds in rounds. Each round asks the shards with the lowest
 * unanswered keys. The first rounds ask only a few shards, because the query may be slow or its
 * results may be large.
 */
async function responsesTo(
  clock: Clock,
  stepMs: number,
  keys: readonly string[],
  { shardOf }: ServingShards,
  ask: (shard: ShardId, keys: readonly string[]) => Promise<readonly string[]>,
): Promise<readonly (string | undefined)[]> {
  const untilMs = clock.now() + stepMs
  const responses = keys.map((): string | undefined => undefined)
  const positions = new Map<ShardId, number[]>()
  for (let at = 0; at < keys.length; at++) {
    const shard = shardOf(keys[at] as string)
    if (positions.get(shard)?.push(at) === undefined) positions.set(shard, [at])
  }
  let [end, length] = [keys.length, 0]
  const advance = async ([shard, left]: [ShardId, number[]]): Promise<void> => {
    const own = left.map((at) => keys[at] as string)
    const lines = await ask(shard, own)
    let index = 0
    for (const at of left.splice(0, lines.length)) {
      const response = (responses[at] = lines[index++] as string)
      if (response === MOVED) throw movedError()
      if (isErrorResponse(response)) end = Math.min(end, at)
      length += response.length
    }
  }
  const fitting = Math.round((PARALLEL_KEYS * positions.size) / (keys.length || 1))
  const widthMax = Math.min(Math.max(fitting, 2), PARALLEL_SHARDS)
  for (let width = Math.ceil(keys.length / KEYS_PER_FIRST_SHARD); ; width *= 2) {
    const open = [...positions].filter(([, [first = end]]) => first < end)
    open.sort(([, [one = 0]], [, [other = 0]]) => one - other)
    await Promise.all(open.slice(0, Math.min(width, widthMax)).map(advance))
    if (open.length === 0 || length > PAGE_LENGTH_MAX || clock.now() > untilMs) return responses
  }
}

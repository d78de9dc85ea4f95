// Computes one page of results for `each`, which runs a query on every record in a key range. Any
// host can compute a page. The host lists the keys, checks the caller's permission for each key,
// and asks the keys' shards to run the query. It asks the shards in rounds, a few shards per round.
// ADR 116 explains the design, and ADR 122 its use for indexes.
import type { CallOptions, Clock, MaybePromise, ShardId } from '@quorate/core'
import { checkTimeout } from '@quorate/core/internal'
import { MOVED, isErrorResponse, linesOf, movedError, ownTurn } from '@quorate/runtime/internal'
import { DEFAULT_TIMEOUT_MS } from '../../rpc/routed-call.ts'
import { valueJsonOf } from '../queries/watch-results.ts'
import { callBudgetOf } from '../remote/call-budget.ts'
import { followingMoves, leftMs } from '../reshard/routes.ts'
import type { EachAccess } from '../store-access.ts'
import { TAGS, taggedText } from '../tags.ts'
import { cursorsOf, keyAt, planOf, shardsWith } from './each-plan.ts'
import type { EachPlan } from './each-plan.ts'
import { isOrdered } from './key-range.ts'
import type { EachRange, PageGuard, StoreKeysPage } from './key-range.ts'
import { listOrdered, queryListed } from './ordered-listing.ts'
import type { TimeLeft } from './ordered-listing.ts'
import { withFirst } from './ordered-shard.ts'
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
/** A page up to this size takes too little time to be worth further turns of the event loop. */
const [SMALL_PAGE_KEYS, SMALL_PAGE_LENGTH] = [64, 65_536]
const NO_JSON = /* @__PURE__ */ new Uint8Array(0)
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

/** One attempt at a page, under one assignment of keys to shards. */
interface PageJob {
  readonly store: EachAccess
  readonly plan: EachPlan
  readonly shards: readonly ShardId[]
  /** The number of positions to list from each shard. */
  readonly shardLimit: number
  /** The JSON of the query, with the fields that shards need for `each`. */
  readonly head: string
  readonly left: TimeLeft
  readonly guard: PageGuard | undefined
}

/** Listed positions, and the way to query their records. */
interface Listed {
  readonly page: StoreKeysPage
  /** The responses for the first positions, if their shard has already run the query. */
  readonly responses?: readonly string[] | undefined
  ask(shard: ShardId, query: string, positions: string): Promise<readonly string[]>
}

/**
 * Runs `query` on one page of the records in `range`, and resolves with the JSON of an `EachPage`.
 * `query` must already be validated, and must not name a key.
 */
export async function queryEach(
  store: EachAccess,
  range: EachRange,
  query: string,
  options: CallOptions,
  permit?: KeyPermit,
): Promise<string> {
  checkTimeout(options.timeoutMs)
  const plan = planOf(range)
  const { guard } = range
  const { partitioner } = store.spec
  const { clock } = store.cluster.host
  const { signal, timeoutMs = DEFAULT_TIMEOUT_MS } = options
  const [untilMs, stepMs] = [clock.now() + timeoutMs, STEP_RATIO * timeoutMs]
  const left: TimeLeft = () => ({ signal, timeoutMs: leftMs(clock, untilMs) })
  return followingMoves(store.routes, options, async (layouts) => {
    const shards = shardsWith(plan.prefix, partitioner, layouts)
    const share = Math.max(Math.ceil(plan.limit / shards.length), SHARD_KEYS_MIN)
    const head = headOf(plan, query, shards.length, guard && true)
    const job = { store, plan, shards, shardLimit: Math.min(share, plan.limit), head, left, guard }
    const listed = await (isOrdered(range) ? listInOrder(job, permit === undefined) : listKeys(job))
    const { page } = listed
    const found = page.keys.map((position) => keyAt(plan, position))
    const keys = permit ? await permitted(clock, stepMs, found, permit) : found
    const shardOf = (key: string): ShardId => (layouts ?? partitioner).shardOf(key)
    const owners = keys.map((key) => (shards.length === 1 ? (shards[0] as ShardId) : shardOf(key)))
    const first = withFirst(head, page.keys[0] ?? '')
    const ask = (shard: ShardId, places: readonly number[]): Promise<readonly string[]> =>
      listed.ask(shard, first, JSON.stringify(places.map((at) => page.keys[at])))
    return withinBudget(job, async () => {
      const isLarge = keys.length > SMALL_PAGE_KEYS
      if (isLarge) await ownTurn(clock)
      const responses = await responsesTo(clock, stepMs, owners, listed.responses ?? [], ask)
      const json = eachPageOf(page, responses, plan, found)
      // Yield to the event loop before returning. A caller in this process parses and processes the
      // page as soon as this function returns. Without the yield, that work and the work above
      // would block the event loop in one stretch.
      if (isLarge || json.length > SMALL_PAGE_LENGTH) await ownTurn(clock)
      return json
    })
  })
}

function headOf(
  { prefix, within, reverse }: EachPlan,
  query: string,
  shards: number,
  skipsErrors: true | undefined,
): string {
  const lengthMax = Math.ceil(PAGE_LENGTH_MAX / 2 / shards)
  const fields = JSON.stringify({
    each: prefix,
    lengthMax,
    within,
    reverse: reverse || undefined,
    skipsErrors,
  })
  return `${fields.slice(0, -1)},${query.slice(1)}`
}

/** Lists keys in ascending order, with requests that release 0.8.0 also serves. */
async function listKeys({ store, plan, shards, shardLimit, left }: PageJob): Promise<Listed> {
  const send: EachAccess['send'] = (at, ...rest) => store.send(shards[at] as ShardId, ...rest)
  return {
    page: await listPage(store, { shards: shards.length, send }, plan, left(), shardLimit),
    ask: async (shard, query, keys) =>
      linesOf(await store.send(shard, taggedText([TAGS.each], `${query}\n${keys}`), left())),
  }
}

/** @param mayQuery - whether the query may run on a key before this host has seen the key */
async function listInOrder(job: PageJob, mayQuery: boolean): Promise<Listed> {
  const { store, plan, shards, shardLimit, head, left, guard } = job
  if (!(await store.exists(left()))) return { page: { keys: [] }, ask: async () => [] }
  // Several hosts must not run the query unasked. Most of their records would miss the page, and an
  // endless query would block all of them at once.
  const request = { plan, shardLimit, query: mayQuery && shards.length === 1 ? head : undefined }
  const { page, responses, readIndexes } = await withinBudget(job, () =>
    listOrdered(store, shards, request, left, guard),
  )
  const fields = plan.within?.fields
  return {
    page,
    responses,
    ask(shard, query, positions) {
      const readIndex = readIndexes.get(shard) ?? Number.MAX_SAFE_INTEGER
      return queryListed(store, shard, { query, positions, readIndex, fields }, left)
    },
  }
}

function withinBudget<T>({ store, left }: PageJob, work: () => Promise<T>): Promise<T> {
  const { signal, timeoutMs } = left()
  const disconnection = (): AbortSignal => signal ?? new AbortController().signal
  const call = { user: undefined, json: NO_JSON, heapBytes: PAGE_HEAP_BYTES, timeoutMs }
  return callBudgetOf(store.cluster.host).run({ ...call, disconnection }, work)
}

/**
 * Builds the JSON of an `EachPage` from the listed positions and their responses. The page ends
 * before the first record whose response is missing or is an error. If the very first response is
 * an error, the page reports that error in its `failure` field.
 *
 * The page's `next` is the cursor of a record that has a response, so it reveals no other record.
 */
export function eachPageOf(
  listed: StoreKeysPage,
  responses: readonly (string | undefined)[],
  plan: EachPlan,
  listedKeys: readonly string[] = listed.keys.map((position) => keyAt(plan, position)),
): string {
  const cursorOf = cursorsOf(plan)
  const cursorAt = (at: number): string => cursorOf(listed.keys[at] as string)
  const [keys, values]: [string[], string[]] = [[], []]
  const cursors: string[] | undefined = plan.within && []
  let count = 0
  for (let length = 0; length <= PAGE_LENGTH_MAX; count++) {
    const key = listedKeys[count] as string
    const response = responses[count]
    if (response === undefined) break
    if (isErrorResponse(response)) {
      if (count > 0) break
      const failure = { key, cursor: cursors && cursorAt(0), response }
      return JSON.stringify({ keys, values, count, failure })
    }
    const value = valueJsonOf(response)
    if (value === undefined) continue
    keys.push(key)
    values.push(value)
    cursors?.push(cursorAt(count))
    length += key.length + value.length + (cursors?.at(-1)?.length ?? 0)
  }
  const isLast = count === listed.keys.length && listed.next === undefined
  const next = isLast ? undefined : cursorAt(count - 1)
  return `{"values":[${values.join()}],${JSON.stringify({ keys, cursors, count, next }).slice(1)}`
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
 *
 * @param owners - the shard of each key
 * @param known - the responses that the first keys already have
 * @param ask - queries the keys with the given places in the page
 */
async function responsesTo(
  clock: Clock,
  stepMs: number,
  owners: readonly ShardId[],
  known: readonly string[],
  ask: (shard: ShardId, places: readonly number[]) => Promise<readonly string[]>,
): Promise<readonly (string | undefined)[]> {
  const untilMs = clock.now() + stepMs
  const responses = owners.map((): string | undefined => undefined)
  let [end, length] = [owners.length, 0]
  const note = (at: number, response: string): void => {
    if (response === MOVED) throw movedError()
    if (isErrorResponse(response)) end = Math.min(end, at)
    responses[at] = response
    length += response.length
  }
  known.forEach((response, at) => note(at, response))
  const places = new Map<ShardId, number[]>()
  for (let at = known.length; at < owners.length; at++) {
    const shard = owners[at] as ShardId
    if (places.get(shard)?.push(at) === undefined) places.set(shard, [at])
  }
  const advance = async ([shard, left]: [ShardId, number[]]): Promise<void> => {
    const lines = await ask(shard, left)
    left.splice(0, lines.length).forEach((at, index) => note(at, lines[index] as string))
  }
  const fitting = Math.round((PARALLEL_KEYS * places.size) / (owners.length || 1))
  const widthMax = Math.min(Math.max(fitting, 2), PARALLEL_SHARDS)
  for (
    let width = Math.ceil(owners.length / KEYS_PER_FIRST_SHARD);
    length <= PAGE_LENGTH_MAX;
    width *= 2
  ) {
    const open = [...places].filter(([, [first = end]]) => first < end)
    open.sort(([, [one = 0]], [, [other = 0]]) => one - other)
    await Promise.all(open.slice(0, Math.min(width, widthMax)).map(advance))
    if (open.length === 0 || clock.now() > untilMs) break
  }
  return responses
}

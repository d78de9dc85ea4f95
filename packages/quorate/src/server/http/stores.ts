// Custom stores over HTTP: commands, queries, and subscriptions as server-sent events.
import type { StoreAction } from '@quorate/cluster'
import { gatewayOf, unknownStore } from '@quorate/cluster/internal'
import { QuorateError, chargeResponse, isQuorateError } from '@quorate/core'
import { callNamed, checkCall, selectShard, watchNamed } from '../../client/untyped-calls.ts'
import type { NamedCall } from '../../client/untyped-calls.ts'
import { textOf } from '../../json/bytes-json.ts'
import { storeNeeds } from '../stores/store-needs.ts'
import { sendJson } from './answer.ts'
import { timeoutOf } from './call.ts'
import type { Call } from './call.ts'
import { EVENT_HEADERS, SIGN_MS, drained, event, takeSlot } from './event-stream.ts'

const BODY_BYTES_MAX = 1_048_576
/** How often a subscription without changes has its permission checked. */
const CHECK_MS = 2_000
/** The shards that a query on all shards reads at once. */
const PARALLEL_SHARDS = 16

type Gateway = ReturnType<typeof gatewayOf>

/** `GET /v1/stores`. */
export async function listStores(call: Call): Promise<void> {
  call.query.allow()
  await permit(call, { operation: 'describe', store: '' })
  const stores = [...call.stores.values()].map((store) => gatewayOf(store).description)
  sendJson(call.response, 200, { stores })
}

/** `POST /v1/stores/{store}/{function}`, and `GET` for a query or a subscription. */
export async function callStore(call: Call): Promise<void> {
  const { query, request, response, stores } = call
  const isPost = request.method === 'POST'
  query.allow('key', 'shard', 'all', 'timeoutMs', ...(isPost ? [] : ['args', 'watch']))
  const [, store = '', name = ''] = /^([^/]*)\/?(.*)$/s.exec(textOf(call.key) ?? '') ?? []
  if (!stores.has(store)) {
    await permit(call, { operation: isPost ? 'command' : 'query', store })
    const { message } = unknownStore('this host', store, [...stores.keys()])
    return sendJson(response, 404, { error: { code: 'NOT_FOUND', message } })
  }
  const gateway = gatewayOf(stores.get(store))
  const isCommand = gateway.description.commands.includes(name)
  const operation = isCommand ? 'command' : query.flag('watch') ? 'watch' : 'query'
  const check = await permit(call, { operation, store })
  const named = { name, shard: shardOf(call, gateway), args: await argumentsOf(call) }
  checkCall(gateway.description, named, isPost ? undefined : 'GET')
  // The body may have taken a long time.
  check()
  try {
    if (operation === 'watch' && request.method === 'GET') await watch(call, gateway, named, check)
    else sendJson(response, 200, { value: await run(call, gateway, named) })
  } catch (error) {
    if (response.headersSent) response.end(event('failure', undefined, failureOf(error)))
    else if (isQuorateError(error)) throw error
    else sendJson(response, 422, { error: failureOf(error) })
  }
}

/** Checks a permission, and returns a function that checks it again. */
async function permit({ access, caller, users }: Call, action: StoreAction): Promise<() => void> {
  const check = (): void => {
    const refusal = access.refusal(caller, `store-${action.operation}`, storeNeeds(action))
    if (refusal !== undefined) throw refusal
  }
  await users.confirm()
  check()
  return check
}

function shardOf({ query }: Call, { description, spec }: Gateway): NamedCall['shard'] {
  const key = query.bytes('key')
  return selectShard(description, {
    key: key && spec.partitioner.shardOf(textOf(key) ?? key),
    shard: query.integer('shard', 0, description.shards - 1),
    all: query.flag('all') ? 'all' : undefined,
  })
}

async function argumentsOf({ request, response, query, bodies }: Call): Promise<unknown[]> {
  const text =
    request.method === 'POST'
      ? await bodies.readJson(request, response, BODY_BYTES_MAX)
      : textOf(query.bytes('args') ?? Buffer.from('[]'))
  try {
    const args: unknown = JSON.parse(text ?? '')
    if (Array.isArray(args)) return args as unknown[]
  } catch {
    // Reported below.
  }
  throw new QuorateError('INVALID_ARGUMENT', 'the arguments must be a JSON array, such as ["12A"]')
}

/** The results of all shards are charged to the response budget as they arrive. */
async function run(
  { caller, query, memory }: Call,
  gateway: Gateway,
  named: NamedCall,
): Promise<unknown> {
  const [client, timeoutMs] = [gateway.clientOf(caller?.user), timeoutOf(query)]
  if (named.shard !== 'all') return callNamed(client, named, { timeoutMs })
  const untilMs = performance.now() + timeoutMs
  const values: unknown[] = []
  let next = 0
  const read = async (): Promise<void> => {
    for (let shard = next++; shard < client.shards; shard = next++) {
      const left = { timeoutMs: Math.max(1, Math.ceil(untilMs - performance.now())) }
      values[shard] = (await callNamed(client, { ...named, shard }, left)) ?? null
      chargeResponse(memory.reads, JSON.stringify(values[shard]).length)
    }
  }
  await Promise.all(Array.from({ length: PARALLEL_SHARDS }, read))
  return values
}

/** Sends results until the client disconnects, its sign-in ends, or `check` throws. */
async function watch(
  call: Call,
  gateway: Gateway,
  named: NamedCall,
  check: () => void,
): Promise<void> {
  const { response, caller, query, signInTtlMs = Infinity } = call
  if (response.destroyed) return
  const ended = new AbortController()
  const options = { signal: ended.signal, timeoutMs: timeoutOf(query) }
  const slot = takeSlot(call)
  response.once('close', () => ended.abort())
  const untilMs = performance.now() + signInTtlMs
  const checks = setInterval(() => {
    try {
      check()
      if (response.headersSent && performance.now() > untilMs) ended.abort()
    } catch (error) {
      ended.abort(error)
    }
  }, CHECK_MS)
  const signs = setInterval(() => {
    if (response.headersSent && !response.writableNeedDrain) response.write(':\n\n')
  }, SIGN_MS)
  try {
    for await (const value of watchNamed(gateway.clientOf(caller?.user), named, options)) {
      check()
      if (!response.headersSent) response.writeHead(200, EVENT_HEADERS)
      if (!response.write(event('value', undefined, { value }))) await drained(call, ended.signal)
    }
    if (isQuorateError(ended.signal.reason)) throw ended.signal.reason
    response.end()
  } finally {
    clearInterval(checks)
    clearInterval(signs)
    slot.close()
  }
}

/** The function's own error has a code that the cluster never uses. */
function failureOf(error: unknown): object {
  const { name, code, message } = error as NodeJS.ErrnoException
  return isQuorateError(error)
    ? { code, message }
    : { code: 'APPLICATION_ERROR', message, cause: { name, code } }
}

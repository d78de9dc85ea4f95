// One key over HTTP: its value is the body as it is, and its version the ETag.
import { kvLimits } from '@quorate/kv'
import type { StepTransactionResult, WriteStep } from '@quorate/kv'
import { entryAsJson } from '../../json/entry-json.ts'
import { send, sendJson } from './answer.ts'
import type { Call } from './call.ts'
import { timeoutOf } from './call.ts'
import { etagOf, passesConditions, preconditionsOf } from './conditions.ts'

/** `GET /v1/kv/{key}`: the value, or the whole entry as JSON where the client prefers that. */
export async function getKey(call: Call): Promise<void> {
  const { kv, key, query, request, response } = call
  query.allow('stale', 'timeoutMs')
  const consistency = query.flag('stale') ? 'local' : 'linearizable'
  const isJson = /\bapplication\/json\b/.test(request.headers.accept ?? '')
  const entry = await kv.get(key, {
    timeoutMs: timeoutOf(query),
    consistency,
    lifetimes: isJson,
  })
  if (entry === undefined) {
    return sendJson(response, 404, {
      error: { code: 'NOT_FOUND', message: 'there is no such key' },
    })
  }
  const headers = { etag: etagOf(entry.version), vary: 'accept' }
  if (!passesConditions(call, entry, headers)) return
  if (isJson) sendJson(response, 200, entryAsJson(entry), headers)
  else send(response, 200, 'application/octet-stream', entry.value, headers)
}

/** `PUT /v1/kv/{key}`: sets the value, under a condition where the request has one. */
export async function putKey(call: Call): Promise<void> {
  const { kv, key, query, request, response, bodies } = call
  query.allow('ttlMs', 'timeoutMs')
  const ttlMs = query.integer('ttlMs', 1, Number.MAX_SAFE_INTEGER)
  const options = { timeoutMs: timeoutOf(query), ttlMs }
  const { match, noneMatch } = preconditionsOf(request)
  const value = await bodies.read(request, response, kvLimits.valueBytesMax)
  const written = await ((match ?? noneMatch)
    ? writeIf(call, { type: 'put', key, value, ttlMs })
    : kv.put(key, value, options))
  if (written)
    sendJson(response, 200, { version: written.version }, { etag: etagOf(written.version) })
}

/** `DELETE /v1/kv/{key}`: removes it, under a condition where the request has one. */
export async function deleteKey(call: Call): Promise<void> {
  const { kv, key, query, request, response } = call
  query.allow('timeoutMs')
  const options = { timeoutMs: timeoutOf(query) }
  const { match, noneMatch } = preconditionsOf(request)
  await call.bodies.earlier(response)
  if (!match && !noneMatch)
    return sendJson(response, 200, { existed: await kv.delete(key, options) })
  const result = (await writeIf(call, { type: 'delete', key }))?.results[0]
  if (result?.type === 'delete') sendJson(response, 200, { existed: result.existed })
}

/** Writes atomically with the preconditions. If they fail, responds with 412 and resolves with `undefined`. */
async function writeIf(call: Call, step: WriteStep): Promise<StepTransactionResult | undefined> {
  const { kv, key, query, request } = call
  const { match, noneMatch = [] } = preconditionsOf(request)
  const excluded = [...(noneMatch === '*' ? [] : noneMatch), ...(match === '*' ? [0] : [])]
  const fixed = [
    ...excluded.map((version) => ({ key, version, relation: '!=' as const })),
    ...(noneMatch === '*' ? [{ key, version: 0 }] : []),
  ]
  // Conditions have no "or": a list is tried with its first version, then with the current one if that is listed.
  let version = typeof match === 'object' ? (match[0] ?? Number.MAX_SAFE_INTEGER) : undefined
  for (;;) {
    const conditions = version === undefined ? fixed : [...fixed, { key, version }]
    const result: StepTransactionResult = await kv.transact(
      { if: conditions, do: [step], else: [{ type: 'get', key }] },
      { timeoutMs: timeoutOf(query) },
    )
    if (result.succeeded) return result
    const [read] = result.results
    version = read?.type === 'get' ? (read.entry?.version ?? 0) : 0
    if (!passesConditions(call, { version })) return undefined
  }
}

// One key over HTTP: its value is the body as it is, and its version the ETag.
import { QuorateError } from '@quorate/core'
import { kvLimits } from '@quorate/kv'
import { entryAsJson } from '../../json/scanned.ts'
import { send, sendJson } from './answer.ts'
import type { Call } from './call.ts'
import { timeoutOf } from './call.ts'
import { etagOf, preconditionOf } from './conditions.ts'

/** `GET /v1/kv/{key}`: the value, or the whole entry as JSON where the client prefers that. */
export async function getKey({ kv, key, query, request, response }: Call): Promise<void> {
  query.allow('stale', 'timeoutMs')
  const consistency = query.flag('stale') ? 'local' : 'linearizable'
  const entry = await kv.get(key, { timeoutMs: timeoutOf(query), consistency })
  if (entry === undefined) {
    return sendJson(response, 404, {
      error: { code: 'NOT_FOUND', message: 'there is no such key' },
    })
  }
  const etag = etagOf(entry.version)
  if (/\bapplication\/json\b/.test(request.headers.accept ?? '')) {
    return sendJson(response, 200, entryAsJson(entry), { etag })
  }
  send(response, 200, 'application/octet-stream', entry.value, { etag })
}

/** `PUT /v1/kv/{key}`: sets the value, under a condition where the request has one. */
export async function putKey(call: Call): Promise<void> {
  const { kv, key, query, request, response, bodies } = call
  query.allow('ttlMs', 'timeoutMs')
  const ttlMs = query.integer('ttlMs', 1, Number.MAX_SAFE_INTEGER)
  const options = { timeoutMs: timeoutOf(query), ttlMs }
  const expected = preconditionOf(request)
  const value = await bodies.read(request, response, kvLimits.valueBytesMax)
  if (expected === undefined) {
    const { version } = await kv.put(key, value, options)
    return sendJson(response, 200, { version }, { etag: etagOf(version) })
  }
  const result = await kv.compareAndSet(key, expected, value, options)
  if (!result.swapped) return sendConflict(call, result.current?.version)
  sendJson(response, 200, { version: result.version }, { etag: etagOf(result.version) })
}

/** `DELETE /v1/kv/{key}`: removes it, under a condition where the request has one. */
export async function deleteKey(call: Call): Promise<void> {
  const { kv, key, query, request, response } = call
  query.allow('timeoutMs')
  const options = { timeoutMs: timeoutOf(query) }
  const expected = preconditionOf(request)
  if (expected === undefined) {
    return sendJson(response, 200, { existed: await kv.delete(key, options) })
  }
  if ('absent' in expected) {
    throw new QuorateError(
      'INVALID_ARGUMENT',
      'a key that is to be deleted has to exist: use If-Match',
    )
  }
  const result = await kv.compareAndSet(key, expected, undefined, options)
  if (result.swapped) sendJson(response, 200, { existed: true })
  else sendConflict(call, result.current?.version)
}

/** The condition did not hold: what the key has instead. */
function sendConflict({ response }: Call, version: number | undefined): void {
  const message = version === undefined ? 'there is no such key' : `the key has version ${version}`
  const headers = version === undefined ? {} : { etag: etagOf(version) }
  sendJson(response, 412, { error: { code: 'CONFLICT', message } }, headers)
}

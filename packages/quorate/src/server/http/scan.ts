// Keys in order over HTTP, a page at a time: pages have a limit in bytes too, and name where the next one
// begins.
import { QuorateError } from '@quorate/core'
import { chargeResponse } from '@quorate/core/internal'
import type { KeyBounds, ScanOptions } from '@quorate/kv'
import { entryAsJson } from '../../json/entry-json.ts'
import { bytesAsJson } from '../../json/bytes-json.ts'
import { sendJson } from './answer.ts'
import type { Call } from './call.ts'
import { timeoutOf } from './call.ts'
import type { Query } from './url-bytes.ts'

const ENTRIES = 1_000
const ENTRIES_MAX = 10_000
const PAGE_BYTES = 4_194_304
const CHARGE_STEP_BYTES = 16_384

/** `GET /v1/kv`: entries in the order of their keys. */
export async function scanKeys({ kv, memory, query, response }: Call): Promise<void> {
  query.allow('prefix', 'start', 'end', 'reverse', 'keysOnly', 'limit', 'after', 'timeoutMs')
  const limit = query.integer('limit', 1, ENTRIES_MAX) ?? ENTRIES
  const keysOnly = query.flag('keysOnly')
  const options = { ...rangeOf(query), keysOnly, lifetimes: !keysOnly, timeoutMs: timeoutOf(query) }
  const entries: object[] = []
  let [bytes, chargedBytes] = [0, 0]
  let last: Uint8Array | undefined
  // One more than are shown says whether there is another page.
  for await (const entry of kv.scan({ ...options, limit: limit + 1 })) {
    if (entries.length === limit || (bytes > 0 && bytes + entry.value.length > PAGE_BYTES)) {
      return sendJson(response, 200, {
        entries,
        next: Buffer.from(last ?? []).toString('base64url'),
      })
    }
    entries.push(keysOnly ? { key: bytesAsJson(entry.key) } : entryAsJson(entry))
    bytes += entry.key.length + entry.value.length
    last = entry.key
    if (bytes - chargedBytes < CHARGE_STEP_BYTES) continue
    chargeResponse(memory.reads, bytes - chargedBytes)
    chargedBytes = bytes
  }
  sendJson(response, 200, { entries })
}

/** `GET /v1/count`: the number of keys. */
export async function countKeys({ kv, query, response }: Call): Promise<void> {
  query.allow('prefix', 'start', 'end', 'timeoutMs')
  sendJson(response, 200, {
    count: await kv.count({ ...boundsOf(query), timeoutMs: timeoutOf(query) }),
  })
}

function boundsOf(query: Query): KeyBounds {
  return { prefix: query.bytes('prefix'), start: query.bytes('start'), end: query.bytes('end') }
}

/** The keys that a request asks for: `after` is the last key of the page before. */
function rangeOf(query: Query): ScanOptions {
  const next = query.text('after')?.replace(/^={1,2}$/, '')
  return {
    ...boundsOf(query),
    reverse: query.flag('reverse'),
    after: next ? keyOfNext(next) : undefined,
  }
}

/** Node decodes any text as base64, and a key in place of `next` would be another key. */
function keyOfNext(text: string): Uint8Array {
  const key = Buffer.from(text, 'base64url')
  if (key.toString('base64url') === text.replace(/={1,2}$/, '')) return Uint8Array.from(key)
  const message = 'after takes the "next" of the page before; to begin at a key, use start'
  throw new QuorateError('INVALID_ARGUMENT', message)
}

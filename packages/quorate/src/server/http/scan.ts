// Keys in order over HTTP, a page at a time: pages have a limit in bytes too, and name where the next one
// begins.
import { QuorateError } from '@quorate/core'
import { prefixEnd } from '@quorate/kv'
import type { ScanOptions } from '@quorate/kv'
import { entryAsJson, scanned } from '../../json/scanned.ts'
import { bytesAsJson } from '../../json/bytes-json.ts'
import { sendJson } from './answer.ts'
import type { Call } from './call.ts'
import { timeoutOf } from './call.ts'
import type { Query } from './url-bytes.ts'

const ENTRIES = 1_000
const ENTRIES_MAX = 10_000
const PAGE_BYTES = 4_194_304

/** `GET /v1/kv`: entries in the order of their keys. */
export async function scanKeys({ kv, query, response }: Call): Promise<void> {
  query.allow('prefix', 'start', 'end', 'reverse', 'keysOnly', 'limit', 'after', 'timeoutMs')
  const limit = query.integer('limit', 1, ENTRIES_MAX) ?? ENTRIES
  const keysOnly = query.flag('keysOnly')
  const options = { ...rangeOf(query), keysOnly, lifetimes: !keysOnly, timeoutMs: timeoutOf(query) }
  const entries: object[] = []
  let bytes = 0
  let last: Uint8Array | undefined
  // One more than are shown says whether there is another page.
  for await (const entry of scanned(kv, { ...options, limit: limit + 1 })) {
    if (entries.length === limit || (bytes > 0 && bytes + entry.value.length > PAGE_BYTES)) {
      return sendJson(response, 200, {
        entries,
        next: Buffer.from(last ?? []).toString('base64url'),
      })
    }
    entries.push(keysOnly ? { key: bytesAsJson(entry.key) } : entryAsJson(entry))
    bytes += entry.key.length + entry.value.length
    last = entry.key
  }
  sendJson(response, 200, { entries })
}

/** The keys that a request asks for: `after` is the last key of the page before. */
function rangeOf(query: Query): Pick<ScanOptions, 'start' | 'end' | 'reverse'> {
  const prefix = query.bytes('prefix')
  let [start, end] = [query.bytes('start'), query.bytes('end')]
  if (prefix !== undefined) {
    if (start !== undefined || end !== undefined) {
      throw new QuorateError('INVALID_ARGUMENT', 'prefix cannot be combined with start or end')
    }
    ;[start, end] = [prefix, prefixEnd(prefix)]
  }
  const reverse = query.flag('reverse')
  const after = query.text('after')
  if (after !== undefined && after !== '') {
    const last = keyOfNext(after)
    // It narrows the range, and never widens it. An empty end is none.
    if (reverse && last.length > 0 && (!end?.length || Buffer.compare(last, end) < 0)) end = last
    if (!reverse && (!start || Buffer.compare(last, start) >= 0)) start = Uint8Array.of(...last, 0)
  }
  return {
    ...(start === undefined || start.length === 0 ? {} : { start }),
    ...(end === undefined ? {} : { end }),
    reverse,
  }
}

/** Node decodes any text as base64, and a key in place of `next` would be another key. */
function keyOfNext(text: string): Uint8Array {
  const key = Buffer.from(text, 'base64url')
  if (key.toString('base64url') === text.replace(/={1,2}$/, '')) return Uint8Array.from(key)
  const message = 'after takes the "next" of the page before; to begin at a key, use start'
  throw new QuorateError('INVALID_ARGUMENT', message)
}

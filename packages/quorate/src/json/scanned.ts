// Entries of a store as lines of JSON, which `import` and `load` restore, and reads with lifetimes from any host.
import { isQuorateError } from '@quorate/core'
import type { BasicKv, KvEntry, ReadOptions, ScanOptions } from '@quorate/kv'
import { bytesAsJson } from './bytes-json.ts'

/** An entry as a line has it; `ttlMs` is the remaining lifetime of the key. */
export function entryAsJson({ key, value, version, ttlMs }: KvEntry): object {
  const left = ttlMs === undefined ? {} : { ttlMs }
  return { key: bytesAsJson(key), value: bytesAsJson(value), version, ...left }
}

/** A scan with lifetimes, or without them if the hosts do not support that. */
export async function* scanned(
  store: Pick<BasicKv, 'scan'>,
  options: ScanOptions,
): AsyncGenerator<KvEntry> {
  let hasEntry = false
  try {
    for await (const entry of store.scan(options)) {
      hasEntry = true
      yield entry
    }
  } catch (error) {
    if (!isOfOlder(error, options) || hasEntry) throw error
    yield* store.scan({ ...options, lifetimes: false })
  }
}

/** The entry of a key, with its lifetime if the hosts support that. */
export async function found(
  store: Pick<BasicKv, 'get'>,
  key: string | Uint8Array,
  options: ReadOptions,
): Promise<KvEntry | undefined> {
  try {
    return await store.get(key, options)
  } catch (error) {
    if (!isOfOlder(error, options)) throw error
    return await store.get(key, { ...options, lifetimes: false })
  }
}

function isOfOlder(error: unknown, { lifetimes }: ReadOptions): boolean {
  return lifetimes === true && isQuorateError(error, 'NOT_SUPPORTED')
}

// Writes the entries of a store as lines of JSON, which `import` and `load` restore.
import type { KvEntry } from '@quorate/kv'
import { bytesAsJson } from './bytes-json.ts'

/** An entry as a line has it; `ttlMs` is the remaining lifetime of the key. */
export function entryAsJson({ key, value, version, ttlMs }: KvEntry): object {
  const left = ttlMs === undefined ? {} : { ttlMs }
  return { key: bytesAsJson(key), value: bytesAsJson(value), version, ...left }
}

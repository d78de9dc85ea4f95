// The search of the key browser: one bounded scan, through the production client.
import type { KvClient } from '@quorate/kv'

/** A search shows at most this many keys. */
const KEYS_MAX = 50

/** A key as the page shows it. */
interface KeyView {
  readonly key: string
  readonly value: string
  readonly version: number
  /** The remaining lifetime at the time of the search. */
  readonly ttlMs: number | undefined
  readonly shard: number
}

/** The result of a search. */
export interface KeySearch {
  readonly prefix: string
  readonly keys: readonly KeyView[]
  readonly hasMore: boolean
}

/** The first keys with a prefix. */
export async function searchKeys(client: KvClient, prefix: string): Promise<KeySearch> {
  const keys: KeyView[] = []
  const options = { prefix, limit: KEYS_MAX + 1, lifetimes: true, timeoutMs: 5_000 }
  for await (const entry of client.scan(options)) {
    const { version, ttlMs } = entry
    const key = entry.keyText()
    keys.push({ key, value: entry.text(), version, ttlMs, shard: client.shardOf(key) })
  }
  return { prefix, keys: keys.slice(0, KEYS_MAX), hasMore: keys.length > KEYS_MAX }
}

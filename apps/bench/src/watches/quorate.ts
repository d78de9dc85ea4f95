// Opens many prefix watches on one client of Quorate, for the suites that measure them.
import type { KvClient } from '@quorate/kv'

/** Resolves once every watch has started. */
export function quorateWatches(
  client: KvClient,
  prefixes: readonly string[],
  onEvent: () => void,
): Promise<unknown> {
  const follow = (prefix: string): Promise<void> => {
    const watch = client.watch({ prefix })
    const read = async (): Promise<void> => {
      for await (const _ of watch) onEvent()
    }
    // A watch that ends early shows as missing events.
    read().catch(() => {})
    return watch.ready
  }
  return Promise.all(prefixes.map(follow))
}

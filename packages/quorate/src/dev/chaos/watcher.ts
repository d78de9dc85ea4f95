// Records a watch of all keys during a chaos run.
import { decodeUtf8, isQuorateError } from '@quorate/core'
import type { KvOperations } from '@quorate/kv'
import type { RecordedWatch } from './history.ts'
import { retry } from './wait.ts'

/** Watches until `signal`, and adds to `watches`. A watch whose history is gone is replaced by a new one. */
export async function recordWatches(
  store: Pick<KvOperations, 'watch'>,
  watches: RecordedWatch[],
  now: () => number,
  signal: AbortSignal,
): Promise<void> {
  const record = async (): Promise<void> => {
    let watch: RecordedWatch | undefined
    const onStart = (): void => {
      watch = { startMs: now(), puts: [], complete: true }
      watches.push(watch)
    }
    try {
      for await (const { key, value, version } of store.watch({ signal, onStart })) {
        if (value !== undefined)
          watch?.puts.push({ key: decodeUtf8(key), value: decodeUtf8(value), version })
      }
    } catch (error) {
      if (signal.aborted) return
      if (watch !== undefined) watch.complete = false
      if (!isQuorateError(error, 'COMPACTED')) throw error
    }
  }
  while (!signal.aborted) await retry(record, signal)
}

// Records a watch of all keys during a chaos run.
import { decodeUtf8, isQuorateError } from '@quorate/core'
import type { BasicKv } from '@quorate/kv'
import type { ListAppend } from '../transactions/list-append.ts'
import { PREFIX } from '../transactions/workload.ts'
import type { RecordedWatch } from './history.ts'
import { retry } from './wait.ts'

/** Watches until `signal`, and adds to `watches` and `lists`. A watch whose history is gone is replaced by a new one. */
export async function recordWatches(
  store: Pick<BasicKv, 'watch'>,
  watches: RecordedWatch[],
  lists: ListAppend,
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
        if (value === undefined) continue
        const put = { key: decodeUtf8(key), value: decodeUtf8(value), version }
        if (put.key.startsWith(PREFIX)) lists.watched(put.key, put.value)
        else watch?.puts.push(put)
      }
    } catch (error) {
      if (signal.aborted) return
      if (watch !== undefined) watch.complete = false
      if (!isQuorateError(error, 'COMPACTED')) throw error
    }
  }
  while (!signal.aborted) await retry(record, signal)
}

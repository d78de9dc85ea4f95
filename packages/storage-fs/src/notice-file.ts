// The file in which the watchdog's thread notes a slow function, so that the next start knows what a crash has interrupted.
import { readFileSync } from 'node:fs'
import { unlink } from 'node:fs/promises'
import { resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { StoredNotices } from '@quorate/core'

const NOTICE_FILE = 'slow-function.json'
const POLL_MS = 5
/** The states of the integer that both threads share. */
const [UNUSED, WRITING, WRITTEN, CLOSED] = [0, 1, 2, 3]

/** The write is asynchronous, because a hung disk must not keep the watchdog from stopping the function. */
const SOURCE = `({ path, state }) => (notice) => {
  const takes = (from) => Atomics.compareExchange(state, 0, from, ${WRITING}) === from
  if (!takes(${UNUSED}) && !takes(${WRITTEN})) return
  process.getBuiltinModule('fs').writeFile(path, notice, { mode: 0o600 }, () => Atomics.store(state, 0, ${WRITTEN}))
}`

/** The notices of a directory. */
export interface NoticeFile extends StoredNotices {
  /** Waits for a write in flight, and prevents further ones. Never rejects. */
  close(): Promise<void>
}

export function noticeFile(directory: string): NoticeFile {
  const path = resolve(directory, NOTICE_FILE)
  const state = new Int32Array(new SharedArrayBuffer(4))
  const takes = (from: number): boolean => Atomics.compareExchange(state, 0, from, CLOSED) === from
  return {
    beacon: { source: SOURCE, data: { path, state } },
    async close() {
      if (takes(UNUSED) || takes(CLOSED)) return
      while (!takes(WRITTEN) && !takes(CLOSED)) await sleep(POLL_MS)
      // The file may still say that a function is running, which the next start would take for a crash.
      await unlink(path).catch(() => {})
    },
    read() {
      try {
        return readFileSync(path, 'utf8')
      } catch {
        return undefined
      }
    },
  }
}

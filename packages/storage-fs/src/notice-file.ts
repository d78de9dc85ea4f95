// The file in which the watchdog's thread notes a slow function, so that the next start knows what a crash has interrupted.
import { readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import type { StoredNotices } from '@quorate/core'

const NOTICE_FILE = 'slow-function.json'

/** The write is asynchronous, because a hung disk must not keep the watchdog from stopping the function. */
const SOURCE = `(path) => {
  let isWriting = false
  return (notice) => {
    if (isWriting) return
    isWriting = true
    process.getBuiltinModule('fs').writeFile(path, notice, { mode: 0o600 }, () => (isWriting = false))
  }
}`

export function noticeFile(directory: string): StoredNotices {
  const path = resolve(directory, NOTICE_FILE)
  return {
    beacon: { source: SOURCE, data: path },
    read() {
      try {
        return readFileSync(path, 'utf8')
      } catch {
        return undefined
      }
    },
  }
}

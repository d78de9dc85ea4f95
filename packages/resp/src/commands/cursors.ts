// Where scans go on. A cursor is a number to clients, and a key to the store; the server keeps
// which belong together for the scans that were used last.
import type { Random } from '@quorate/core'
import { FairCache } from '../store/fair-cache.ts'

/** Most scans that can go on. */
const CURSORS_MAX = 4_096

/** The cursors of a server. */
export interface Cursors {
  /** Names the key after which a scan goes on. */
  add(user: string | undefined, after: Uint8Array): string
  /** The key of a cursor; `undefined` if it belongs to another user or host, or has expired. */
  get(user: string | undefined, cursor: string): Uint8Array | undefined
}

/** Makes cursors; they begin anywhere, so that those of another host or an earlier start are not taken for these. */
export function cursors(random: Random): Cursors {
  const keys = new FairCache<{ readonly user: string | undefined; readonly after: Uint8Array }>(
    CURSORS_MAX,
  )
  // Below 2^53: some clients keep cursors as numbers of their language.
  let next = random.below(2 ** 20) * 2 ** 32 + 1
  return {
    add(user, after) {
      const cursor = (next++).toString()
      // A copy, because the key is a view of its whole page.
      keys.add(user, cursor, { user, after: Uint8Array.from(after) }, 1)
      return cursor
    },
    get(user, cursor) {
      const scan = keys.get(cursor)
      if (scan === undefined || scan.user !== user) return undefined
      return scan.after
    },
  }
}

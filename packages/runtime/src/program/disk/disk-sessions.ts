// Stores each client session of a shard as one row of the database table `derived`, so that a commit
// writes only the sessions that have changed. All sessions also stay in memory.
//
// Replicas must evict the same sessions, which are the least recently used. Each row therefore has a
// rank, and a session that is used gets a higher rank than all others.
import { decodeUtf8, encodeUtf8 } from '@quorate/core'
import type { RawKey } from '../../disk/key-range.ts'
import { Sessions } from '../state/sessions.ts'
import type { SavedSession } from '../state/sessions.ts'
import type { DiskMembers } from './disk-members.ts'
import { rawOf } from './row-keys.ts'

/** In the table `derived`, the key prefix of the sessions. */
const SESSION = 's'

type Row = readonly [rank: number, session: SavedSession]

/** The session rows of one generation. A restore replaces both the generation and the `Sessions`. */
export class DiskSessions {
  readonly members: DiskMembers
  readonly sessions: Sessions
  /** The ids of the sessions that were used or have ended since the last save, in that order. */
  readonly #changed = new Set<string>()
  #rank = 0

  /** Reads the sessions that an earlier process has written. */
  static async load(members: DiskMembers, opened: number): Promise<DiskSessions> {
    const ranks = new Map<string, number>()
    const sessions = new Sessions({ opened, list: [] })
    for (let start: RawKey | undefined = SESSION; start !== undefined;) {
      const { rows, rest } = await members.derivedPage(start)
      for (const [, bytes] of rows) {
        const [rank, session] = JSON.parse(decodeUtf8(bytes)) as Row
        ranks.set(session[0], rank)
        sessions.adopt(session)
      }
      start = rest
    }
    const ranked = [...ranks].sort((a, b) => a[1] - b[1])
    for (const [id] of ranked) sessions.moveToEnd(id)
    const loaded = new DiskSessions(members, sessions)
    loaded.#changed.clear()
    loaded.#rank = ranked.at(-1)?.[1] ?? 0
    return loaded
  }

  /** @param members - a generation without session rows. The first save writes all sessions. */
  constructor(members: DiskMembers, sessions: Sessions) {
    this.members = members
    this.sessions = sessions
    for (const id of sessions.ids()) this.#changed.add(id)
    sessions.onChange = (id) => {
      this.#changed.delete(id)
      this.#changed.add(id)
    }
  }

  /** Writes the changed sessions to the table, which buffers them until the next commit. */
  save(): void {
    for (const id of this.#changed) {
      const session = this.sessions.saveOne(id)
      const row = session && encodeUtf8(JSON.stringify([++this.#rank, session] satisfies Row))
      this.members.derived.set(SESSION + rawOf(id), row, true)
    }
    this.#changed.clear()
  }
}

// The present and former members of each group that has changed its members, in a host record (ADR 103).
//
// A group can replace all of its initial voters. Only its history then shows one of them, when it returns empty, that
// the group is its own, and not a separate group of the same name. Logs are compacted, so they cannot keep the history.
import { decodeUtf8, encodeUtf8, isId } from '@quorate/core'
import type { GroupId, Logger, NodeId } from '@quorate/core'

/** The name of the host record. */
export const MEMBER_HISTORY = 'quorate-members'
/** A longer history keeps this many of its oldest hosts, which include the initial voters, and of its newest. */
const KEPT_PER_END = 24

/** What the history needs of its host. */
export interface HistoryContext {
  readonly logger: Logger
  readonly read: () => Promise<Uint8Array | undefined>
  /** Deletes the record if it is given none. */
  readonly write: (record: Uint8Array | undefined) => Promise<void>
}

interface HistoryRecord {
  readonly format: number
  readonly groups: readonly (readonly [GroupId, readonly NodeId[]])[]
}

export class MemberHistory {
  readonly #context: HistoryContext
  readonly #groups = new Map<GroupId, readonly NodeId[]>()
  #saving: Promise<void> = Promise.resolve()
  /** Whether a write is queued that has not read the histories yet. */
  #isQueued = false
  #isClosed = false

  constructor(context: HistoryContext) {
    this.#context = context
  }

  /** Reads the histories of the stored groups. Other members have them too, so an unreadable record does not prevent a start. */
  async load(stored: ReadonlySet<GroupId>): Promise<void> {
    try {
      const bytes = await this.#context.read()
      if (bytes === undefined) return
      const { format, groups } = JSON.parse(decodeUtf8(bytes)) as HistoryRecord
      for (const [group, hosts] of format === 1 ? groups : [])
        if (stored.has(group)) this.#groups.set(group, hosts.filter(isId))
      // A later group of a dropped group's name must not inherit its history.
      if (format === 1 && this.#groups.size < groups.length) this.#save()
    } catch (error) {
      this.#context.logger.warn({ error }, 'the former members of groups could not be read')
    }
  }

  /** The oldest member comes first. Empty unless the group is known to have changed its members. */
  of(group: GroupId): readonly NodeId[] {
    return this.#groups.get(group) ?? []
  }

  add(group: GroupId, hosts: readonly NodeId[]): void {
    const known = this.of(group)
    // The longer list reaches further back.
    const all = [
      ...new Set(hosts.length > known.length ? [...hosts, ...known] : [...known, ...hosts]),
    ]
    all.splice(KEPT_PER_END, Math.max(0, all.length - 2 * KEPT_PER_END))
    if (all.every((id) => known.includes(id))) return
    this.#groups.set(group, all)
    this.#save()
  }

  /** The host has dropped its replica, and a later group of that name may be another. */
  async forget(group: GroupId): Promise<void> {
    if (!this.#groups.delete(group)) return
    this.#save()
    await this.#saving
  }

  /** Resolves once the pending writes have ended. */
  close(): Promise<void> {
    this.#isClosed = true
    return this.#saving
  }

  #save(): void {
    if (this.#isQueued || this.#isClosed) return
    this.#isQueued = true
    this.#saving = this.#saving.then(async () => {
      this.#isQueued = false
      const record: HistoryRecord = { format: 1, groups: [...this.#groups] }
      try {
        await this.#context.write(
          this.#groups.size === 0 ? undefined : encodeUtf8(JSON.stringify(record)),
        )
      } catch (error) {
        this.#context.logger.warn({ error }, 'the former members of groups could not be stored')
      }
    })
  }
}

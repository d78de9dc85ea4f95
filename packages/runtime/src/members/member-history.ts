// The present and former members of each group that has changed its members, in a host record (ADR 103).
//
// A group can replace all of its initial voters. Only its history then shows one of them, when it returns empty, that
// the group is its own, and not a separate group of the same name. Logs are compacted, so they cannot keep the history.
//
// A change appends only its own groups. The record is rewritten once the changes cover half of all groups, so the cost of
// a change does not depend on their number.
import { decodeUtf8, encodeUtf8, isId } from '@quorate/core'
import type { GroupId, Logger, NodeId } from '@quorate/core'

/** The name of the host record. */
export const MEMBER_HISTORY = 'quorate-members'
/** A longer history keeps this many of its oldest hosts, which include the initial voters, and of its newest. */
const KEPT_PER_END = 24

/** What the history needs of its host. */
export interface HistoryContext {
  readonly logger: Logger
  /** The record, if there is one, followed by the changes. */
  readonly read: () => Promise<readonly Uint8Array[]>
  readonly append: (change: Uint8Array) => Promise<void>
  /** Also deletes the changes, and the record if it is given none. */
  readonly replace: (record: Uint8Array | undefined) => Promise<void>
}

/** The record, or a change. A change lists a forgotten group without hosts. */
interface HistoryRecord {
  readonly format: number
  readonly groups: readonly (readonly [GroupId, readonly NodeId[]])[]
  /** Whether the changes that follow belong to this record. Without it, they are outdated. */
  readonly isContinued?: boolean | undefined
}

export class MemberHistory {
  readonly #context: HistoryContext
  readonly #groups = new Map<GroupId, readonly NodeId[]>()
  #saving: Promise<void> = Promise.resolve()
  /** The groups that the queued write must store. */
  readonly #changed = new Set<GroupId>()
  /** How many histories follow the record; `undefined` if it cannot be continued. */
  #appended: number | undefined
  #isClosed = false

  constructor(context: HistoryContext) {
    this.#context = context
  }

  /** Reads the histories of the stored groups. Other members have them too, so an unreadable record does not prevent a start. */
  async load(stored: ReadonlySet<GroupId>): Promise<void> {
    try {
      const parts = await this.#context.read()
      const [record, ...changes] = parts.map(
        (bytes) => JSON.parse(decodeUtf8(bytes)) as HistoryRecord,
      )
      if (record?.format !== 1) return
      const later = record.isContinued === true ? changes.flatMap(({ groups }) => groups) : []
      for (const [group, hosts] of [...record.groups, ...later]) {
        if (hosts.length > 0) this.#groups.set(group, hosts.filter(isId))
        else this.#groups.delete(group)
      }
      if (record.isContinued === true) this.#appended = later.length
      // A later group of a dropped group's name must not inherit its history.
      for (const group of this.#groups.keys()) if (!stored.has(group)) this.#delete(group)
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
    this.#save(group)
  }

  /** The host has dropped its replica, and a later group of that name may be another. */
  async forget(group: GroupId): Promise<void> {
    if (!this.#groups.has(group)) return
    this.#delete(group)
    await this.#saving
  }

  /** Resolves once every change is stored. */
  async close(): Promise<void> {
    this.#isClosed = true
    await this.#saving
  }

  #delete(group: GroupId): void {
    this.#groups.delete(group)
    this.#save(group)
  }

  #save(group: GroupId): void {
    if (this.#isClosed) return
    if (this.#changed.size === 0) this.#saving = this.#saving.then(() => this.#write())
    this.#changed.add(group)
  }

  async #write(): Promise<void> {
    const { append, replace, logger } = this.#context
    const changes = [...this.#changed].map((group) => [group, this.of(group)] as const)
    const appended = (this.#appended ?? Infinity) + changes.length
    const isAppend = 2 * appended <= this.#groups.size
    const isEmpty = this.#groups.size === 0
    this.#changed.clear()
    this.#appended = undefined
    try {
      if (isAppend) await append(encodeRecord(changes))
      else await replace(isEmpty ? undefined : encodeRecord([...this.#groups]))
      if (!isEmpty) this.#appended = isAppend ? appended : 0
    } catch (error) {
      logger.warn({ error }, 'the former members of groups could not be stored')
    }
  }
}

function encodeRecord(groups: HistoryRecord['groups']): Uint8Array {
  const record: HistoryRecord = { format: 1, groups, isContinued: true }
  return encodeUtf8(JSON.stringify(record))
}

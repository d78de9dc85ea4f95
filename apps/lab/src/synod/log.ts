// The log of a replica. It holds only chosen entries, so it never differs from another one, and the members
// that choose an entry are those in force after the entry before it.
import type { DurableState, Entry, Limits, LogIndex, Membership, SnapshotMeta } from '@quorate/core'
import { decode, entryBytes, membershipCodec } from '@quorate/core'
import type { Outbox } from '@quorate/core/algorithm'

const NO_MEMBERS: Membership = {
  version: 0,
  voters: [],
  learners: [],
  witnesses: [],
  outgoing: [],
  learnersNext: [],
}

/** The entries since the last snapshot, all in memory once they are read back. */
export class ChosenLog {
  first: LogIndex
  last: LogIndex
  snapshot: SnapshotMeta | undefined
  /** Ends at `last`. */
  #entries: Entry[]
  #configs: { readonly index: LogIndex; readonly membership: Membership }[] = []
  #isReading = false
  readonly #out: Outbox<unknown>

  constructor(recovered: DurableState, founders: Membership | undefined, out: Outbox<unknown>) {
    const { firstIndex, lastIndex, snapshot, faulty, tail, membershipEntries } = recovered
    const base = snapshot?.index ?? 0
    this.#out = out
    this.snapshot = snapshot
    this.first = firstIndex
    this.last = lastIndex
    // Damaged entries are removed with all that follow, and learned again.
    const lost = faulty.find(({ last }) => last > base)
    if (lost !== undefined) {
      out.truncateFrom = Math.max(lost.first, base + 1)
      this.last = out.truncateFrom - 1
    }
    if (faulty.some(({ first }) => first <= base)) {
      out.compactTo = base
      this.first = base + 1
    }
    this.#entries = tail.filter(({ index }) => index >= this.first && index <= this.last)
    this.#configs.push({ index: base, membership: snapshot?.membership ?? founders ?? NO_MEMBERS })
    for (const entry of membershipEntries) {
      if (entry.index > base && entry.index <= this.last) this.#configure(entry)
    }
  }

  /** The members that choose the next entry. */
  get membership(): Membership {
    return this.membershipAt(this.last)
  }

  membershipAt(index: LogIndex): Membership {
    return this.#configs.findLast((each) => each.index <= index)?.membership ?? NO_MEMBERS
  }

  /** Sets the first members of an empty log. */
  found(membership: Membership): void {
    this.#configs = [{ index: 0, membership }]
  }

  append(entry: Entry): void {
    this.last = entry.index
    this.#entries.push(entry)
    this.#out.append([entry])
    if (entry.kind === 'membership') this.#configure(entry)
  }

  /** At least one entry, within a limit; none while the first one is not in memory. */
  slice(first: LogIndex, last: LogIndex, bytesMax: number): Entry[] {
    const from = first - this.#missing - 1
    if (from < 0) return []
    let bytes = 0
    const all = this.#entries.slice(from, from + last - first + 1)
    const end = all.findIndex((entry, at) => (bytes += entryBytes(entry)) > bytesMax && at > 0)
    return end < 0 ? all : all.slice(0, end)
  }

  /** Whether entries are missing in memory, and have not been requested. */
  get mustRead(): boolean {
    return this.#missing >= this.first && !this.#isReading
  }

  /** Requests the next older entries. */
  read({ commandBytesMax }: Limits): void {
    const last = this.#missing
    const first = Math.max(this.first, last - 15)
    this.#isReading = true
    this.#out.readEntries({ id: last, first, last, bytesMax: 16 * commandBytesMax })
  }

  takeRead(entries: readonly Entry[] | undefined): void {
    this.#isReading = false
    if (entries?.at(-1)?.index === this.#missing)
      this.#entries.unshift(...entries.filter(({ index }) => index >= this.first))
  }

  /** Records a snapshot, and removes entries up to an index. */
  compact(snapshot: SnapshotMeta, to: LogIndex): void {
    if (snapshot.index <= (this.snapshot?.index ?? 0)) return
    this.snapshot = this.#out.snapshot = snapshot
    this.#out.compactTo = Math.max(to, this.first - 1)
    this.first = this.#out.compactTo + 1
    this.#entries = this.#entries.filter(({ index }) => index >= this.first)
  }

  /** Replaces the log by a later snapshot. */
  install(snapshot: SnapshotMeta): void {
    this.compact(snapshot, snapshot.index)
    this.#out.install = snapshot
    this.last = snapshot.index
    this.#configs = [snapshot]
  }

  /** The newest index that is not in memory. */
  get #missing(): LogIndex {
    return this.last - this.#entries.length
  }

  #configure({ index, payload }: Entry): void {
    this.#configs.push({ index, membership: decode(membershipCodec, payload) })
  }
}

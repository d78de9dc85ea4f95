// The memberships in a replica's log. Truncating the log also removes the memberships of the
// removed entries, which restores the previous one.
import { assert } from '../assert.ts'
import { decode, encode } from '../codec.ts'
import type { Entry } from '../entry.ts'
import type { LogIndex, NodeId } from '../ids.ts'
import type { Membership } from '../membership.ts'
import { membershipCodec } from '../membership.ts'
import type { DurableState } from '../storage.ts'

/** A membership and its entry. */
export interface Config {
  /** The entry's index; the base's is where the log begins. */
  readonly index: LogIndex
  /** The members of the group from there on. */
  readonly membership: Membership
}

// The membership of a replica that joins a group and does not know its members.
const noMembers: Membership = {
  version: 0,
  voters: [],
  learners: [],
  witnesses: [],
  outgoing: [],
  learnersNext: [],
}

/** The memberships of one log, oldest first: at least the base, which is in force where the log begins. */
export class ConfigHistory {
  #configs: Config[]

  /** See {@link configHistory}. */
  constructor(base: Config) {
    this.#configs = [base]
  }

  /** The first index whose membership is known. */
  get firstIndex(): LogIndex {
    return (this.#configs[0] as Config).index
  }

  /** The last membership, whether or not its entry is committed. */
  get last(): Membership {
    return this.#last.membership
  }

  /** The index of its entry. */
  get lastIndex(): LogIndex {
    return this.#last.index
  }

  /** An independent copy. */
  clone(): ConfigHistory {
    const copy = new ConfigHistory(this.#configs[0] as Config)
    copy.#configs = [...this.#configs]
    return copy
  }

  get #last(): Config {
    return this.#configs[this.#configs.length - 1] as Config
  }

  /** The last membership at or before an index; the base where the log begins after it. */
  at(index: LogIndex): Config {
    let found = this.#configs[0] as Config
    for (const config of this.#configs) if (config.index <= index) found = config
    return found
  }

  /** Whether one of these memberships names a replica as a witness. */
  hasWitness(id: NodeId): boolean {
    return this.#configs.some(({ membership }) => membership.witnesses.includes(id))
  }

  /** The first entry that names a replica as a witness; infinity where none does. */
  firstAsWitness(id: NodeId): LogIndex {
    const first = this.#configs.find(({ membership }) => membership.witnesses.includes(id))
    return first?.index ?? Number.POSITIVE_INFINITY
  }

  /**
   * The entry from which on every membership names a replica as a witness; infinity where the last one does
   * not.
   */
  witnessFrom(id: NodeId): LogIndex {
    const isWitness = ({ membership }: Config): boolean => membership.witnesses.includes(id)
    const other = this.#configs.findLastIndex((config) => !isWitness(config))
    return this.#configs[other + 1]?.index ?? Number.POSITIVE_INFINITY
  }

  /** Adds the membership of an entry. */
  append(entry: Entry): void {
    assert(entry.index > this.lastIndex, 'memberships follow each other')
    this.#configs.push({ index: entry.index, membership: decode(membershipCodec, entry.payload) })
  }

  /** Removes the memberships of entries from an index on; `true` if there was one. */
  truncateFrom(from: LogIndex): boolean {
    const before = this.#configs.length
    while (this.#configs.length > 1 && this.#last.index >= from) this.#configs.pop()
    return this.#configs.length < before
  }

  /** Makes the one at an index the base, unless the base is later. */
  compactTo(index: LogIndex): void {
    // A recovered log may begin before its snapshot, whose members need not be those of earlier entries.
    if (index < this.firstIndex) return
    const base: Config = { index, membership: this.at(index).membership }
    this.#configs = [base, ...this.#configs.filter((config) => config.index > index)]
  }

  /** Replaces all by one membership that is in force at an index. */
  restore(index: LogIndex, membership: Membership): void {
    this.#configs = [{ index, membership }]
  }
}

/**
 * The memberships of a log as recovered. The base is the snapshot's.
 *
 * @param initial - the base where there is no snapshot; `undefined` where no member is known
 * @param lastIndex - where the log ends
 */
export function configHistory(
  recovered: DurableState,
  initial: Membership | undefined,
  lastIndex: LogIndex,
): ConfigHistory {
  const { snapshot, membershipEntries } = recovered
  const index = snapshot?.index ?? 0
  const history = new ConfigHistory({
    index,
    membership: snapshot?.membership ?? initial ?? noMembers,
  })
  for (const entry of membershipEntries) {
    if (entry.index > index && entry.index <= lastIndex) history.append(entry)
  }
  return history
}

/** The payload of a membership entry. */
export function membershipPayload(membership: Membership): Uint8Array {
  return encode(membershipCodec, membership)
}

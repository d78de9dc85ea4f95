// Witnesses: voters that store the index and term of each entry, but no commands. A witness breaks
// ties between full replicas at little cost. It never leads, because it could not supply commands.
//
// Example: A leads term 2, B is a full replica, and W is a witness. While B is down, A and W commit
// entry 8, which W stores as a no-op. Then A fails, and B returns with a log that ends at 7. W
// refuses to vote for B, so the group waits for A. If W led, it would replicate its no-op in place
// of the committed command.
//
// An entry that only W has could block elections in the same way. So A sends entry 9 to W only once
// it is durable at A. Otherwise A could restart with a log that ends at 8, and W would refuse both
// A and B.
//
// The commands are still missing after the role ends, until a snapshot replaces the replica's
// state.
import type { Entry, LogIndex, Membership, SnapshotMeta } from '@quorate/core'
import { isMember } from '@quorate/core'
import type { RaftState } from '../state/state.ts'

const NO_PAYLOAD: Uint8Array = new Uint8Array(0)

/**
 * Whether commands may be missing from this replica's log and state. Such a replica votes and
 * acknowledges, but it never leads and serves no read, in any later role, until a snapshot has
 * restored it.
 *
 * A leader leaves commands out only after it has committed a membership that names the witness. Any
 * replica that can win an election has that entry, even if it does not know that it is committed,
 * so the log itself is proof. The flag preserves it when another replica's snapshot replaces the
 * entry.
 */
export function lacksCommands(r: RaftState): boolean {
  return r.lacksCommands || r.configs.hasWitness(r.id)
}

/**
 * Whether an earlier membership in the log names this replica as a witness, but the last does not.
 * The hard state must then record that commands are missing: the entry may become unreadable while
 * a durable state machine survives, and no later snapshot or entry shows the former role.
 */
export function isFormerWitness(r: RaftState): boolean {
  return r.configs.hasWitness(r.id) && !r.membership.witnesses.includes(r.id)
}

/**
 * Whether {@link lacksCommands} is conclusive. The initial members are in no entry, so an initial
 * witness that lost its disk learns its role only from the first membership in the log.
 */
export function knowsRole(r: RaftState): boolean {
  return r.membership.voters.length > 0
}

/**
 * Whether this replica may be an initial witness that has lost its disk: it does not know the
 * initial members, and its log has no membership yet or the first one names it as a witness.
 * Commands may then be missing from the first entry on.
 */
function mayBeInitialWitness({ configs, id }: RaftState): boolean {
  if (configs.at(0).membership.voters.length > 0) return false
  return configs.at(configs.firstAsWitness(id) - 1).membership.voters.length === 0
}

/**
 * Whether applying must wait until the role is committed. An initial witness must apply no command,
 * and any other replica all of them. An uncommitted membership may still be replaced by one that
 * names no witness.
 */
export function awaitsRole(r: RaftState): boolean {
  return mayBeInitialWitness(r) && r.commitIndex < r.configs.firstAsWitness(r.id)
}

/**
 * Whether a snapshot at `index` would lack commands although its membership does not name this
 * replica as a witness. Nothing else marks a snapshot as incomplete: the log before it is
 * compacted, and storage may fall back to it after a restore has cleared the flag.
 */
export function hidesMissingCommands(r: RaftState, index: LogIndex): boolean {
  const lacks = commandsUpTo(r) <= index
  return lacks && !r.configs.at(index).membership.witnesses.includes(r.id)
}

/**
 * Whether this leader has appended its removal from the voters of a group with witnesses. It never
 * campaigns once that is committed, and a witness votes for no log that is shorter than its own. So
 * its log ends there, and is committed only when a voter that can lead has all of it.
 */
export function leavesWitnesses(r: RaftState): boolean {
  return r.membership.witnesses.length > 0 && !r.isVoter
}

/** The entries with an empty no-op in the place of each command after an index. */
export function withoutCommands(entries: readonly Entry[], after: LogIndex): readonly Entry[] {
  return entries.map((entry) =>
    entry.kind === 'command' && entry.index > after
      ? { ...entry, kind: 'noop', payload: NO_PAYLOAD }
      : entry,
  )
}

/**
 * What the state machine gets of committed entries. The log of a witness has some commands, such as
 * those sent during a membership change, and a state machine must not apply a command without all
 * earlier ones.
 */
export function applicable(r: RaftState, entries: readonly Entry[]): readonly Entry[] {
  return withoutCommands(entries, commandsUpTo(r))
}

/** The last entry that the state machine gets with its command; infinity if it gets all. */
function commandsUpTo(r: RaftState): LogIndex {
  return r.lacksCommands || mayBeInitialWitness(r) ? 0 : r.configs.firstAsWitness(r.id)
}

/**
 * How far entries may be delivered. A read may have passed before the log showed that this replica
 * was a witness, and is served as soon as its index is applied: only a snapshot may bring the state
 * there. See {@link needsSnapshot}.
 */
export function deliverableUpTo(r: RaftState): LogIndex {
  if (r.applying >= r.readIndex) return Number.POSITIVE_INFINITY
  const last = commandsUpTo(r)
  return last < r.readIndex ? last : Number.POSITIVE_INFINITY
}

/**
 * Whether this replica keeps state under a membership. Entries after such a membership were sent
 * with their commands, so a later snapshot replaces all missing ones.
 */
function keepsState(r: RaftState, membership: Membership): boolean {
  return isMember(membership, r.id) && !membership.witnesses.includes(r.id)
}

/**
 * Whether this replica should have a state but lacks it, so that it must be restored from a
 * snapshot.
 */
export function mustRestore(r: RaftState): boolean {
  return lacksCommands(r) && keepsState(r, r.membership)
}

/**
 * Whether this replica requests a snapshot by itself: to be restored, or because a read keeps it
 * from applying. A leader that has not seen the loss of its disk may make it a witness after that
 * read has passed.
 */
export function needsSnapshot(r: RaftState): boolean {
  if (mustRestore(r)) return true
  return Number.isFinite(deliverableUpTo(r)) && isMember(r.membership, r.id)
}

/** Whether a voter other than a witness has the whole log. */
export function hasSuccessor(r: RaftState): boolean {
  const { voters, witnesses } = r.membership
  return voters.some((id) => !witnesses.includes(id) && r.matchOf(id) >= r.log.lastIndex)
}

/** Records whether a current or former witness still lacks commands after installing a snapshot. */
export function noteCommandsRestored(
  r: RaftState,
  snapshot: SnapshotMeta,
  restores: boolean,
): void {
  if (lacksCommands(r)) {
    r.lacksCommands = !restores || !keepsState(r, snapshot.membership)
    // A learner reports that it is restored only once the snapshot is durable.
    if (!r.lacksCommands && !r.isVoter) r.readmittedSeq = r.seq + 1
  }
}

// A witness receives entries without their commands, so neither its log nor its state is that of the
// group. That outlives the role: it is true until the replica's data are replaced.
import type { Entry, LogIndex, Membership } from '@quorate/core'
import { isMember } from '@quorate/core'
import type { RaftState } from './state.ts'

/** The payload of every no-op entry. */
export const NO_PAYLOAD: Uint8Array = new Uint8Array(0)

/**
 * Whether commands may be missing from this replica's log and state. Such a replica votes and
 * acknowledges, but it never leads and answers no read, in any later role, until a snapshot has
 * restored it.
 *
 * A leader leaves commands out only after it has committed a membership that names the witness. Any
 * replica that can win an election has that entry, even if it does not know that it is committed,
 * so the log itself is proof. The flag preserves it when another replica's snapshot replaces the entry.
 */
export function lacksCommands(r: RaftState): boolean {
  return r.lacksCommands || r.configs.hasWitness(r.id)
}

/**
 * Whether the log names this replica as a witness, and its last membership does not. The hard state then says that it
 * lacks commands: a state machine that keeps its own state outlives the log's proof where that becomes unreadable, and
 * neither the members of a later snapshot nor later entries tell.
 */
export function isFormerWitness(r: RaftState): boolean {
  return r.configs.hasWitness(r.id) && !r.membership.witnesses.includes(r.id)
}

/**
 * Whether {@link lacksCommands} is conclusive. The founding members are in no entry, so a founding witness that lost its
 * disk learns its role only from the first membership in the log.
 */
export function knowsRole(r: RaftState): boolean {
  return r.membership.voters.length > 0
}

/**
 * Whether this replica may be a founding witness that has lost its disk: it does not know the founding members, and its
 * log has no membership yet, or the first one names it as a witness. Commands may then be missing from its first entry on.
 */
function mayBeFoundingWitness({ configs, id }: RaftState): boolean {
  if (configs.at(0).membership.voters.length > 0) return false
  return configs.at(configs.firstAsWitness(id) - 1).membership.voters.length === 0
}

/**
 * Whether it is still open if the state machine may get the commands of this log. That of a founding witness must get none,
 * and any other all of them; a membership that is not committed may be replaced by one that names no witness.
 */
export function awaitsRole(r: RaftState): boolean {
  return mayBeFoundingWitness(r) && r.commitIndex < r.configs.firstAsWitness(r.id)
}

/**
 * Whether a snapshot of the state at an index would lack commands without saying so. Its members are all that tells: the
 * log before it is dropped, and a storage may fall back to it after a restore has cleared the flag.
 */
export function hidesMissingCommands(r: RaftState, index: LogIndex): boolean {
  const lacks = commandsUpTo(r) <= index
  return lacks && !r.configs.at(index).membership.witnesses.includes(r.id)
}

/**
 * Whether this leader has appended its removal from the voters of a group with witnesses. It never campaigns once that is
 * committed, and a witness votes for no log that is shorter than its own. So its log ends there, and is committed only
 * when a voter that can lead has all of it.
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
 * What the state machine gets of committed entries. The log of a witness has some commands, such as those sent during a
 * membership change, and a state machine must not apply a command without all earlier ones.
 */
export function applicable(r: RaftState, entries: readonly Entry[]): readonly Entry[] {
  return withoutCommands(entries, commandsUpTo(r))
}

/** The last entry that the state machine gets with its command; infinity where it gets all. */
function commandsUpTo(r: RaftState): LogIndex {
  return r.lacksCommands || mayBeFoundingWitness(r) ? 0 : r.configs.firstAsWitness(r.id)
}

/**
 * How far entries may be delivered. A read may have passed before the log showed that this replica was a witness, and is
 * served as soon as its index is applied: only a snapshot may bring the state there. See {@link needsSnapshot}.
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
export function keepsState(r: RaftState, membership: Membership): boolean {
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
 * Whether this replica requests a snapshot by itself: to be restored, or because a read keeps it from applying. A leader
 * that has not seen the loss of its disk may make it a witness after that read has passed.
 */
export function needsSnapshot(r: RaftState): boolean {
  if (mustRestore(r)) return true
  return Number.isFinite(deliverableUpTo(r)) && isMember(r.membership, r.id)
}

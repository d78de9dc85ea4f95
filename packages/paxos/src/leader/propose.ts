// Proposals: commands are appended in the same step, in order, all or none, or refused at once with
// a reason. Their outcome follows from the applied entries.
import type { CallId } from '@quorate/core'
import { hasRoom, proposedBytes } from '@quorate/core/algorithm'
import { commandEntries } from '@quorate/core/internal'
import { wakeFollower } from '../extensions/hibernation.ts'
import type { PaxosState } from '../state/state.ts'
import { appendOwn, broadcastAccept } from './replication.ts'
import { wakeLeader } from './rounds.ts'

/** Appends commands to a leader's log and sends them. */
export function propose(r: PaxosState, id: CallId, commands: readonly Uint8Array[]): void {
  if (r.role !== 'leader') {
    // Hibernation: not in plain Paxos. The caller may have failed to reach the leader, and a
    // hibernating follower would not notice its loss.
    wakeFollower(r)
    r.out.reject(id, 'NOT_LEADER', 'only a leader takes commands', r.leader)
    return
  }
  // Leadership transfer: not in plain Paxos.
  if (r.transfer !== undefined) {
    // Further entries would keep the target behind forever, or be lost with this leader.
    r.mark('paxos/propose/during-transfer')
    r.out.reject(id, 'PROPOSAL_DROPPED', 'leadership is being transferred', r.leader)
    return
  }
  if (r.sealed || r.change?.stage === 'seal') {
    // Nothing is accepted after a stop-sign: it could be decided twice, here and in the next
    // configuration.
    r.mark('paxos/propose/sealed')
    r.out.reject(id, 'PROPOSAL_DROPPED', 'the members are about to change', r.leader)
    return
  }
  const bytes = proposedBytes(r.limits, r.out, id, commands)
  if (bytes === undefined) return
  const waiting = r.log.lastIndex - r.decided
  if (!hasRoom(r.limits, waiting, r.undecided.bytes, commands.length, bytes)) {
    r.mark('paxos/propose/no-room')
    r.out.reject(id, 'PROPOSAL_DROPPED', 'too much is waiting to be decided', r.leader)
    return
  }
  // Hibernation: plain Paxos skips these two lines.
  if (r.hibernating) wakeLeader(r)
  r.busyAt = r.now
  appendOwn(r, commandEntries(commands, r.log.lastIndex, r.promised), bytes)
  broadcastAccept(r)
}

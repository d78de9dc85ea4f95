// Replicas that stay empty or damaged because their group hibernates.
import type { Mutant } from '../../src/mutant.ts'

const killer = (name: string) => [
  { file: 'tests/integration/test/hibernation/hibernating-repairs.test.ts', name },
]

export const mutants: readonly Mutant[] = [
  {
    id: 'hibernating-repairs-empty-acceptor-ignored',
    file: 'packages/paxos/src/receive.ts',
    find: "m.type === 'wake' && isMember(r.membership, from)",
    replace: "m.type === 'wake' && isMember(r.membership, from) && r.now < 0",
    breaks: 'A replica of Paxos that has lost its disk wakes its group.',
    killedBy: killer('readmits an empty replica'),
  },
  {
    id: 'hibernating-repairs-raft-ignores-connection',
    file: 'packages/raft/src/core.ts',
    find: '  wakeLeader(r)\n',
    replace: '  if (r.now < 0) wakeLeader(r)\n',
    breaks: 'A leader of Raft resumes heartbeats for a member that connects again.',
    killedBy: killer('names only former members'),
  },
  {
    id: 'hibernating-repairs-paxos-ignores-connection',
    file: 'packages/paxos/src/core.ts',
    find: '  wakeLeader(r)\n',
    replace: '  if (r.now < 0) wakeLeader(r)\n',
    breaks: 'A leader of Paxos resumes heartbeats for a member that connects again.',
    killedBy: killer('names only former members'),
  },
  {
    id: 'hibernating-repairs-raft-trusts-damaged-members',
    file: 'packages/raft/src/core.ts',
    find: ' || r.lostIndex > 0)) {',
    replace: ')) {',
    breaks: 'A damaged replica of Raft asks hosts that its log does not name.',
    killedBy: [
      { file: 'tests/integration/test/recovery/reopened-replica.test.ts', name: 'raft repairs' },
    ],
  },
  {
    id: 'hibernating-repairs-paxos-trusts-damaged-members',
    file: 'packages/paxos/src/core.ts',
    find: 'else if (r.relearn !== undefined)',
    replace: 'else if (r.now < 0)',
    breaks: 'A damaged replica of Paxos asks hosts that its log does not name.',
    killedBy: [
      { file: 'tests/integration/test/recovery/reopened-replica.test.ts', name: 'paxos repairs' },
    ],
  },
  {
    id: 'hibernating-repairs-raft-asks-once',
    file: 'packages/raft/src/extensions/hibernation.ts',
    find: '  if (!r.contacts.includes(peer)) r.contacts = [...r.contacts, peer]\n',
    replace: '',
    breaks: 'A replica of Raft that does not know the members asks again after a lost message.',
    killedBy: [
      {
        file: 'packages/raft/test/recovery/damage.test.ts',
        name: 'asks for the members again after its request',
      },
    ],
  },
  {
    id: 'hibernating-repairs-raft-trusts-late-heartbeat',
    file: 'packages/raft/src/follower/election-timer.ts',
    find: 'if (r.contacts.length > 0) return true',
    replace: 'if (r.contacts.length > 0) return r.leader === undefined',
    breaks: 'An empty or damaged replica of Raft goes on asking after a late heartbeat.',
    killedBy: [
      { file: 'packages/raft/test/recovery/damage.test.ts', name: 'after a late heartbeat' },
    ],
  },
  {
    id: 'hibernating-repairs-raft-asks-for-ever',
    file: 'packages/raft/src/extensions/hibernation.ts',
    find: 'r.lostIndex === 0) r.contacts = []',
    replace: 'r.lostIndex < 0) r.contacts = []',
    breaks: 'A replica of Raft that is repaired asks no host for a leader.',
    killedBy: [{ file: 'packages/raft/test/recovery/damage.test.ts', name: 'stops asking once' }],
  },
  {
    id: 'hibernating-repairs-raft-trusts-late-entries',
    file: 'packages/raft/src/extensions/hibernation.ts',
    find: ' && !r.hasLostState && r.lostIndex === 0',
    replace: '',
    breaks: 'An empty or damaged replica of Raft goes on asking after late entries.',
    killedBy: [{ file: 'packages/raft/test/recovery/damage.test.ts', name: 'after late entries' }],
  },
  {
    id: 'hibernating-repairs-raft-woken-by-any-host',
    file: 'packages/raft/src/extensions/hibernation.ts',
    find: '  if (!isMember(r.membership, from)) return\n',
    replace: '',
    breaks: 'A replica that is no member lets a group of Raft hibernate.',
    killedBy: [
      {
        file: 'packages/raft/test/recovery/damage.test.ts',
        name: 'that does not know the members of a hibernating group does not',
      },
    ],
  },
]

// Replicas of Paxos that catch up while their disk is slow or full.
import type { Mutant } from '../../src/mutant.ts'

const killedBy = ['packages/paxos/test/replication/slow-disk.test.ts']

export const mutants: readonly Mutant[] = [
  {
    id: 'slow-disks-asked-at-once',
    file: 'packages/paxos/src/state/log.ts',
    find: 'if (isDiskBehind(r)) r.out',
    replace: 'if (r.now < 0) r.out',
    breaks: 'The entries that wait for a disk are limited.',
    killedBy,
  },
  {
    id: 'slow-disks-requests-pile-up',
    file: 'packages/paxos/src/follower/pull.ts',
    find: '!== from) || isDiskBehind(r)',
    replace: '!== from)',
    breaks: 'A request that waits for the disk is not repeated.',
    killedBy,
  },
  {
    id: 'slow-disks-adopted-at-once',
    file: 'packages/paxos/src/adopt.ts',
    find: 'sendForEntries(r, adoption.from, {',
    replace: 'r.out.send(adoption.from, {',
    breaks: 'A proposer adopts a log no faster than it is written.',
    killedBy,
  },
  {
    id: 'slow-disks-repair-in-one-write',
    file: 'packages/paxos/src/follower/accept.ts',
    find: '  advanceDecided(r, Math.min(decided, first - 1, r.log.lastIndex))\n',
    replace: '  if (first > r.decided + 1) return\n',
    breaks: 'The decided entries of a repair are written as they arrive, however many there are.',
    killedBy,
  },
  {
    id: 'slow-disks-decided-stored-late',
    file: 'packages/paxos/src/core.ts',
    find: '  if (r.savedDecided + 1 < r.log.windowFirst) return true\n',
    replace: '',
    breaks: 'A restart forgets of only a limited number of bytes that they are decided.',
    killedBy,
  },
  {
    id: 'slow-disks-adopted-bytes-not-counted',
    file: 'packages/paxos/src/leader/lead.ts',
    find: '  if (r.decided < r.syncIndex) r.undecided.add(r.syncIndex, adoptedBytes(r))\n',
    replace: '',
    breaks: 'The limit on undecided bytes holds across leaderships.',
    killedBy,
  },
]

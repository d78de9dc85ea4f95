// Bugs of Paxos's repairs: what a leader does until an acceptor's log is in step with its own, whatever is
// lost on the way or overtaken.
import type { Mutant } from '../../src/mutant.ts'

const src = 'packages/paxos/src'
const test = 'packages/paxos/test'
const edges = `${test}/edges/edges.test.ts`
const scenarios = `${test}/scenarios/scenarios.test.ts`

export const mutants: readonly Mutant[] = [
  {
    id: 'paxos-repair-cut-short',
    file: `${src}/follower/accept.ts`,
    find: '  const reached = Math.max(syncEnd(buffered), r.decided, currentBallotEnd(r))\n',
    replace: '  const reached = Math.max(syncEnd(buffered), currentBallotEnd(r))\n',
    breaks: 'A repair is whole where all that the leader adopted is known to be decided.',
    killedBy: [edges],
  },
  {
    id: 'paxos-repair-cuts-its-own',
    file: `${src}/follower/accept.ts`,
    find: '  return r.log.lastEpoch === r.promised ? r.log.lastIndex : 0\n',
    replace: '  return r.log.lastEpoch > r.promised ? r.log.lastIndex : 0\n',
    breaks: 'A repair never removes what its own ballot brought, decided or not.',
    killedBy: [edges],
  },
  {
    id: 'paxos-repair-keeps-any',
    file: `${src}/follower/accept.ts`,
    find: '  return r.log.lastEpoch === r.promised ? r.log.lastIndex : 0\n',
    replace: '  return r.log.lastEpoch <= r.promised ? r.log.lastIndex : 0\n',
    breaks: 'A repair keeps of another ballot’s entries only those that the leader has.',
    killedBy: [edges],
  },
  {
    id: 'paxos-repair-without-meeting',
    file: `${src}/follower/accept.ts`,
    find: 'return m.prev <= r.decided || r.log.matches(m.prev, m.prevEpoch)',
    replace: 'return m.prev <= r.log.lastIndex || r.log.matches(m.prev, m.prevEpoch)',
    breaks: 'A repair begins only where both logs hold the same entry.',
    killedBy: [edges],
  },
  {
    id: 'paxos-repair-drops-what-came',
    file: `${src}/follower/accept.ts`,
    find: '  const { sync } = r\n  // Entries that only',
    replace: '  const { sync } = r\n  r.sync = undefined\n  // Entries that only',
    breaks: 'A repair comes to an end though its messages overtake each other.',
    killedBy: [edges],
  },
  {
    id: 'paxos-repair-begins-again',
    file: `${src}/follower/accept.ts`,
    find: '  if (sync === undefined || r.hasLostState || lostSuffix(r) !== undefined) {\n',
    replace: '  if (sync === undefined || r.promised > 0) {\n',
    breaks: 'What a repair lacks is sent, and not all of it again.',
    killedBy: [edges],
  },
  {
    id: 'paxos-repair-hides-a-loss',
    file: `${src}/follower/accept.ts`,
    find: '  if (sync === undefined || r.hasLostState || lostSuffix(r) !== undefined) {\n',
    replace: '  if (sync === undefined || r.hasLostState) {\n',
    breaks:
      'A replica that lost what it had acknowledged tells its leader so, even while it is repaired.',
    killedBy: [edges],
  },
  {
    id: 'paxos-repair-taken-back',
    file: `${src}/follower/accept.ts`,
    find: '  const extend = sync !== undefined && m.prev <= held\n',
    replace: '  const extend = sync !== undefined && m.prev + 1 >= sync.first && m.prev <= held\n',
    breaks: 'The beginning of a repair that comes again takes back nothing of it.',
    killedBy: [edges],
  },
  {
    id: 'paxos-repair-sent-twice',
    file: `${src}/leader/acknowledgements.ts`,
    find: '      p.next = Math.max(p.next, m.index + 1)\n      p.movedAt',
    replace: '      p.movedAt',
    breaks: 'A leader does not send again what has come of a repair.',
    killedBy: [edges],
  },
  {
    id: 'paxos-repair-keeps-unreadable',
    file: `${src}/state/log.ts`,
    find: '  const { log } = r\n  removeLeftover(r)\n',
    replace: '  const { log } = r\n',
    breaks: 'A log that is made a leader’s keeps nothing behind its end, readable or not.',
    killedBy: [scenarios],
  },
  {
    id: 'paxos-repair-emptied-donor-gives',
    file: `${src}/follower/serve-pull.ts`,
    find: 'ballot === r.promised && !r.hasLostState',
    replace: 'ballot === r.promised',
    breaks: 'A voter that has lost its disk gives a proposer only decided entries.',
    killedBy: ['packages/paxos/test/recovery/emptied-donor.test.ts'],
  },
  {
    id: 'paxos-repair-emptied-donor-adopted',
    file: `${src}/promises.ts`,
    find: 'else if (!blank) handleAdoptedEntries(r, from, m)',
    replace: 'else handleAdoptedEntries(r, from, m)',
    breaks: 'A proposer adopts no entries from the promise of a voter that has lost its disk.',
    killedBy: ['packages/paxos/test/recovery/emptied-donor.test.ts'],
  },
  {
    id: 'paxos-repair-briefed-by-a-late-answer',
    file: `${src}/leader/acknowledgements.ts`,
    find: 'if (m.blank || m.round > p.lostStateRound) p.briefed',
    replace: 'p.briefed',
    breaks: 'An answer from before the loss of a disk does not count as a briefing.',
    killedBy: [
      {
        file: `${test}/recovery/earlier-disks.test.ts`,
        name: 'a late heartbeat reply from before',
      },
    ],
  },
  {
    id: 'paxos-repair-entries-without-members',
    file: `${src}/catch-up.ts`,
    find: 'm.prev <= decided && r.config > 0',
    replace: 'm.prev <= decided',
    breaks: 'An empty replica learns entries only with the members before them.',
    killedBy: [{ file: `${test}/recovery/earlier-disks.test.ts`, name: 'without the members' }],
  },
  {
    id: 'paxos-repair-readable-again-undecided',
    file: `${src}/recover.ts`,
    find: 'hard.relearn?.decided ?? 0, ',
    replace: '',
    breaks: 'Entries that can be read again are still known to be decided.',
    killedBy: [{ file: `${test}/recovery/passing-damage.test.ts`, name: 'readable again' }],
  },
]

// Replicas of Paxos that fetch decided entries over a slow line.
import type { Mutant } from '../src/mutant.ts'

const killedBy = ['packages/paxos/test/slow-line.test.ts']
const silent = ['packages/paxos/test/silent-donors.test.ts']

export const mutants: readonly Mutant[] = [
  {
    id: 'slow-pulls-fixed-wait',
    file: 'packages/paxos/src/follower/pull.ts',
    find: 'Math.max(3 * beat, r.pulling.backoffMs)',
    replace: '3 * beat',
    breaks: 'A replica behind a slow line catches up.',
    killedBy,
  },
  {
    id: 'slow-pulls-copy-is-a-failure',
    file: 'packages/paxos/src/arrivals.ts',
    find: 'm.prev + 1 < stretch.next',
    replace: 'r.now < 0',
    breaks: 'A second answer to a repeated request causes no further request.',
    killedBy,
  },
  {
    id: 'slow-pulls-wait-never-shrinks',
    file: 'packages/paxos/src/follower/pull.ts',
    find: '  pulling.backoffMs = Math.min(pulling.backoffMs, 8 * (r.now - stretch.since))\n',
    replace: '',
    breaks: 'A lost request on a fast line is repeated soon, whatever was lost before.',
    killedBy,
  },
  {
    id: 'slow-pulls-wait-outlasts-outage',
    file: 'packages/paxos/src/core.ts',
    find: '  if (r.pulling !== undefined) r.pulling.backoffMs = 0\n',
    replace: '',
    breaks: 'A replica continues to catch up as soon as it is connected again.',
    killedBy,
  },
  {
    id: 'slow-pulls-new-donor-waits',
    file: 'packages/paxos/src/follower/pull.ts',
    find: 'isSender && !up.has(from) ? 3 * beat : longMs',
    replace: 'longMs',
    breaks: 'A donor that is up is asked soon, however long others were silent.',
    killedBy: silent,
  },
  {
    id: 'slow-pulls-gone-donor-counts',
    file: 'packages/paxos/src/follower/pull.ts',
    find: '!isSender || up.has(stretch.from)',
    replace: 'r.now >= 0',
    breaks: 'Members that are gone do not lengthen the wait for others.',
    killedBy: silent,
  },
  {
    id: 'slow-pulls-old-part-counts',
    file: 'packages/paxos/src/follower/pull.ts',
    find: '  for (const each of stretches) if (each.from === from) each.since = r.now\n',
    replace: '',
    breaks: 'A quick answer shortens the wait, however long its part has waited for a donor.',
    killedBy: silent,
  },
  {
    id: 'slow-pulls-one-member-for-ever',
    file: 'packages/paxos/src/follower/pull.ts',
    find: 'if (isAsked(r, donor)) r.askRound += 1',
    replace: 'r.askRound += 1',
    breaks: 'A damaged replica asks each member in turn.',
    killedBy: silent,
  },
  {
    id: 'slow-pulls-wait-outlasts-need',
    file: 'packages/paxos/src/follower/heartbeats.ts',
    find: 'if (r.decided >= m.decided) stopPull(r)',
    replace: 'if (r.now < 0) stopPull(r)',
    breaks: 'A request that the leader has made unnecessary does not delay the next one.',
    killedBy: silent,
  },
  {
    id: 'slow-pulls-copy-proves-nothing',
    file: 'packages/paxos/src/arrivals.ts',
    find: 'pulling.backoffMs *= 2',
    replace: 'pulling.backoffMs *= 1',
    breaks: 'A second answer to a repeated request lengthens the wait.',
    killedBy,
  },
  {
    id: 'slow-pulls-returning-donor-waits',
    file: 'packages/paxos/src/follower/pull.ts',
    find: 'if (!isSender) up.delete(stretch.from)',
    replace: 'if (r.now < 0) up.delete(stretch.from)',
    breaks: 'A donor that returns after a long silence is asked soon.',
    killedBy: silent,
  },
  {
    id: 'slow-pulls-single-wake',
    file: 'packages/paxos/src/follower/pull.ts',
    find: '(r.relearn !== undefined || r.config === 0)',
    replace: 'r.config === 0',
    breaks: 'A damaged replica repeats a wake that may have been lost.',
    killedBy: silent,
  },
]

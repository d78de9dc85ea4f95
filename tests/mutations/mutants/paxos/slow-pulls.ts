// Replicas of Paxos that fetch decided entries over a slow line.
import type { Mutant } from '../../src/mutant.ts'

const killedBy = ['packages/paxos/test/replication/slow-line.test.ts']
const silent = ['packages/paxos/test/replication/silent-donors.test.ts']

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
    file: 'packages/paxos/src/catch-up.ts',
    find: 'm.prev + 1 < range.next',
    replace: 'r.now < 0',
    breaks: 'A second answer to a repeated request causes no further request.',
    killedBy,
  },
  {
    id: 'slow-pulls-wait-never-shrinks',
    file: 'packages/paxos/src/follower/pull.ts',
    find: '  pulling.backoffMs = Math.min(pulling.backoffMs, 8 * (r.now - range.since))\n',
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
    find: '!isSender || up.has(range.from)',
    replace: 'r.now >= 0',
    breaks: 'Members that are gone do not lengthen the wait for others.',
    killedBy: silent,
  },
  {
    id: 'slow-pulls-old-part-counts',
    file: 'packages/paxos/src/follower/pull.ts',
    find: '  for (const each of ranges) if (each.from === from) each.since = r.now\n',
    replace: '',
    breaks: 'A quick answer shortens the wait, however long its part has waited for a donor.',
    killedBy: silent,
  },
  {
    id: 'slow-pulls-one-member-for-ever',
    file: 'packages/paxos/src/extensions/lost-state/discovery.ts',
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
    file: 'packages/paxos/src/catch-up.ts',
    find: 'pulling.backoffMs *= 2',
    replace: 'pulling.backoffMs *= 1',
    breaks: 'A second answer to a repeated request lengthens the wait.',
    killedBy,
  },
  {
    id: 'slow-pulls-returning-donor-waits',
    file: 'packages/paxos/src/follower/pull.ts',
    find: 'if (!isSender) up.delete(range.from)',
    replace: 'if (r.now < 0) up.delete(range.from)',
    breaks: 'A donor that returns after a long silence is asked soon.',
    killedBy: silent,
  },
  {
    id: 'slow-pulls-single-wake',
    file: 'packages/paxos/src/extensions/lost-state/discovery.ts',
    find: 'r.relearn !== undefined || r.lostStateUpTo',
    replace: 'r.lostStateUpTo',
    breaks: 'A damaged replica repeats a wake that may have been lost.',
    killedBy: silent,
  },
  {
    id: 'slow-pulls-damaged-donor',
    file: 'packages/paxos/src/receive.ts',
    find: 'm.config === 0 ? undefined : startPull(r, from)',
    replace: 'startPull(r, from)',
    breaks: 'A damaged replica does not fetch from another one that only asks for a leader.',
    killedBy: [
      {
        file: 'packages/paxos/test/replication/silent-donors.test.ts',
        name: 'a replica does not fetch entries',
      },
    ],
  },
  {
    id: 'slow-pulls-snapshot-refused-for-ever',
    file: 'packages/paxos/src/follower/pull.ts',
    find: ' || r.now >= range.since + r.options.electionTimeoutMs',
    replace: '',
    breaks: 'Requests to members that are gone do not keep a replica from a snapshot.',
    killedBy: [
      {
        file: 'packages/paxos/test/replication/silent-donors.test.ts',
        name: 'a damaged log installs a snapshot',
      },
    ],
  },
  {
    id: 'slow-pulls-parts-only-shrink',
    file: 'packages/paxos/src/follower/pull.ts',
    find: 'wasHalfEmpty ? 2 * entries.length',
    replace: 'wasHalfEmpty ? entries.length',
    breaks: 'A replica fetches full messages again after a long entry.',
    killedBy: [
      { file: 'packages/paxos/test/election/distant-voters.test.ts', name: 'one long entry' },
    ],
  },
  {
    id: 'slow-pulls-first-members-end-wakes',
    file: 'packages/paxos/src/extensions/lost-state/discovery.ts',
    find: 'r.lostStateUpTo === NO_CONFIGURATION',
    replace: 'r.config === 0',
    breaks: 'An empty voter that knows only former members wakes its group.',
    killedBy: [
      { file: 'packages/paxos/test/replication/silent-donors.test.ts', name: 'that joined later' },
    ],
  },
  {
    id: 'slow-pulls-first-member-wakes-no-host',
    file: 'packages/paxos/src/election.ts',
    find: 'seekLeader(r)\n    wakeNextHost(r)',
    replace: 'seekLeader(r)',
    breaks: 'An empty voter wakes its group if the others of its first members are gone.',
    killedBy: [
      {
        file: 'packages/paxos/test/replication/silent-donors.test.ts',
        name: 'is an initial member',
      },
    ],
  },
  {
    id: 'slow-pulls-early-parts-without-limit',
    file: 'packages/paxos/src/follower/pull.ts',
    find: 'DONORS_MAX * bytesOf(range.entries) >=',
    replace: '0 >=',
    breaks: 'Entries that arrive early are limited in bytes.',
    killedBy: [
      {
        file: 'packages/paxos/test/replication/silent-donors.test.ts',
        name: 'a replica limits the bytes of',
      },
    ],
  },
  {
    id: 'slow-pulls-old-snapshot-ends-wakes',
    file: 'packages/paxos/src/catch-up.ts',
    find: 'seekGroup(r, fetch.donor)',
    replace: 'stopPull(r)',
    breaks: 'An empty voter goes on at once after a snapshot that does not name it.',
    killedBy: [
      { file: 'packages/paxos/test/replication/silent-donors.test.ts', name: 'before it joined' },
    ],
  },
  {
    id: 'slow-pulls-old-removal-ends-wakes',
    file: 'packages/paxos/src/election.ts',
    find: 'wakeNextHost(r)\n  } else if (joining(r))',
    replace: '} else if (joining(r))',
    breaks: 'An empty voter wakes its group, also when it has learned of an earlier removal.',
    killedBy: [
      { file: 'packages/paxos/test/replication/silent-donors.test.ts', name: 'added again' },
    ],
  },
  {
    id: 'slow-pulls-old-entries-end-wakes',
    file: 'packages/paxos/src/follower/election-timer.ts',
    find: ' || wakesHosts(r)',
    replace: ' || (wakesHosts(r) && mustSeekLeader(r))',
    breaks: 'An empty voter wakes its group, also with a complete old log that does not name it.',
    killedBy: [
      {
        file: 'packages/paxos/test/replication/silent-donors.test.ts',
        name: 'fetched all entries',
      },
    ],
  },
  {
    id: 'slow-pulls-old-leader-ends-wakes',
    file: 'packages/paxos/src/follower/next-configuration.ts',
    find: '  scheduleElectionTimer(r)\n',
    replace: '  scheduleElectionTimer(r)\n  r.actAt = Number.POSITIVE_INFINITY\n',
    breaks: 'An empty voter wakes its group, also when an old configuration had a leader.',
    killedBy: [
      { file: 'packages/paxos/test/replication/silent-donors.test.ts', name: 'reported a leader' },
    ],
  },
  {
    id: 'slow-pulls-restart-ends-wakes',
    file: 'packages/paxos/src/recover.ts',
    find: 'if (r.lostStateUpTo === NO_CONFIGURATION) {',
    replace: 'if (false) {',
    breaks: 'An empty voter wakes its group, also after a restart with an old membership.',
    killedBy: [
      {
        file: 'packages/paxos/test/replication/silent-donors.test.ts',
        name: 'restarts with an old',
      },
    ],
  },
  {
    id: 'slow-pulls-repaired-without-timer',
    file: 'packages/paxos/src/follower/election-timer.ts',
    find: "(r.role === 'follower' && r.isVoter)",
    replace: "(r.role === 'follower' && r.isVoter && r.leftoverFrom === undefined)",
    breaks: 'A voter misses its leader, also when the last message has repaired its log.',
    killedBy: [
      {
        file: 'packages/paxos/test/replication/silent-donors.test.ts',
        name: 'right after it has repaired',
      },
    ],
  },
  {
    id: 'slow-pulls-empty-voter-starts-campaigns',
    file: 'packages/paxos/src/election.ts',
    find: 'hasLiveLeader(r) || mayCount(r) ? m.round : 0',
    replace: 'hasLiveLeader(r) || mayCount(r) ? m.round : m.round',
    breaks: 'A voter campaigns only if those that answer can elect it.',
    killedBy: [
      {
        file: 'packages/paxos/test/membership/flexible-quorums.test.ts',
        name: 'a voter that has lost its disk does not count',
      },
    ],
  },
  {
    id: 'slow-pulls-failed-campaigns-hold-draining-voter',
    file: 'packages/paxos/src/follower/promise.ts',
    find: '  if (r.avoidsLeading) r.timeouts += 1\n',
    replace: '',
    breaks: 'A draining voter leads where no other can, also if another keeps campaigning.',
    killedBy: [
      { file: 'packages/paxos/test/replication/silent-donors.test.ts', name: 'keep failing' },
    ],
  },
  {
    id: 'slow-pulls-keeps-to-follower',
    file: 'packages/paxos/src/follower/snapshot.ts',
    find: ' && fetch.leader !== from',
    replace: '',
    breaks:
      'A follower whose snapshot cannot be read does not keep a replica from that of the leader.',
    killedBy: [
      { file: 'packages/paxos/test/replication/catching-up.test.ts', name: 'prefers the snapshot' },
    ],
  },
  {
    id: 'slow-pulls-leader-not-asked',
    file: 'packages/paxos/src/follower/pull.ts',
    find: '(isCovered && r.fetch?.leader !== from)',
    replace: 'isCovered',
    breaks: 'An empty replica asks its leader for a snapshot while it fetches one from a follower.',
    killedBy: [
      {
        file: 'packages/paxos/test/replication/catching-up.test.ts',
        name: 'entries only from the leader',
      },
    ],
  },
  {
    id: 'slow-pulls-leader-replaces-own-offer',
    file: 'packages/paxos/src/follower/snapshot.ts',
    find: ' && fetch.donor !== from) r.fetch',
    replace: ') r.fetch',
    breaks: 'A leader that takes snapshots faster than they travel does not restart a transfer.',
    killedBy: [
      { file: 'packages/paxos/test/replication/catching-up.test.ts', name: 'prefers the snapshot' },
    ],
  },
  {
    id: 'slow-pulls-any-leader-preferred',
    file: 'packages/paxos/src/follower/snapshot.ts',
    find: 'fetch?.ballot === ballot &&',
    replace: 'fetch !== undefined && ballot > 0 &&',
    breaks: 'Two leaders do not take turns as the donor of a snapshot.',
    killedBy: [
      {
        file: 'packages/paxos/test/replication/catching-up.test.ts',
        name: 'entries only from the leader',
      },
    ],
  },
  {
    id: 'slow-pulls-failed-donor-asked-again',
    file: 'packages/paxos/src/follower/snapshot.ts',
    find: '  if (times % FAILURES_MAX !== 0) return\n',
    replace:
      '  r.out.send(fetch.donor, { type: `pull`, config: 0, ballot: 0, first: 1, last: 0 })\n  if (times % FAILURES_MAX !== 0) return\n',
    breaks: 'An empty replica does not keep to a donor whose snapshot it could not fetch.',
    killedBy: [
      { file: 'packages/paxos/test/replication/catching-up.test.ts', name: 'asks the next sender' },
    ],
  },
  {
    id: 'slow-pulls-only-donor-forgotten',
    file: 'packages/paxos/src/extensions/lost-state/discovery.ts',
    find: ' ?? r.failedDonor',
    replace: '',
    breaks: 'An empty replica that reaches only a follower catches up after a failed transfer.',
    killedBy: [
      {
        file: 'packages/paxos/test/replication/catching-up.test.ts',
        name: 'retries the same peer',
      },
    ],
  },
  {
    id: 'slow-pulls-failure-puts-off-campaign',
    file: 'packages/paxos/src/follower/snapshot.ts',
    find: 'if (r.config === 0) scheduleElectionTimer(r)',
    replace: 'scheduleElectionTimer(r)',
    breaks: 'Snapshots that fail do not keep a voter from looking for a leader.',
    killedBy: [
      {
        file: 'packages/paxos/test/replication/catching-up.test.ts',
        name: 'does not postpone its campaign',
      },
    ],
  },
]

// The rules of fast failover (ADR 110), in the shared code, both cores, the transport and the runtime.
import type { Killer, Mutant } from '../../src/mutant.ts'

const demand = 'packages/core/src/algorithm/lease-demand.ts'
const gone = 'packages/core/src/algorithm/gone-leader.ts'
const raft = 'packages/raft/src'
const paxos = 'packages/paxos/src'

const cores = (name: string): Killer[] => [
  { file: 'tests/integration/test/failover/early-election.test.ts', name },
]

/** The mutants of the rules that each core has in its own code. */
function mutantsOf(name: string, src: string, restartedUntil: string): Mutant[] {
  const own = `${src}/extensions/fast-failover.ts`
  return [
    {
      id: `fast-failover-${name}-any-lost-connection`,
      file: `${src}/core.ts`,
      find: 'if (input.isGone === true) handlePeerGone',
      replace: 'handlePeerGone',
      breaks: 'A closed connection alone starts no early election.',
      killedBy: cores('without a refusal'),
    },
    {
      id: `fast-failover-${name}-report-stays`,
      file: own,
      find: 'report(r, BACK_STAMP)',
      replace: 'return',
      breaks: 'A follower that hears its leader again withdraws its report from the others.',
      killedBy: cores('one follower after another'),
    },
    {
      id: `fast-failover-${name}-transfer-to-any`,
      file: `${src}/${name === 'raft' ? 'leader/transfer' : 'extensions/leadership-transfer'}.ts`,
      find: ' && !hasReported(r, p.id)',
      replace: ' && false',
      breaks: 'A provisional leader transfers only to a voter that has reported.',
      killedBy: cores('has missed the early election'),
    },
    {
      id: `fast-failover-${name}-any-peer`,
      file: own,
      find: ' || peer !== r.leader',
      replace: '',
      breaks: 'Only the loss of the leader starts an early election.',
      killedBy: cores('a gone follower'),
    },
    {
      id: `fast-failover-${name}-after-restart`,
      file: own,
      find: `r.now < r.${restartedUntil} || `,
      replace: '',
      breaks: 'A restarted follower keeps the promises that it has forgotten.',
      killedBy: cores('a restarted follower'),
    },
    {
      id: `fast-failover-${name}-unwilling-candidate`,
      file: own,
      find: name === 'raft' ? ' && leaderPriority(r) > 0' : ' || leaderPriority(r) === 0',
      replace: '',
      breaks: 'A voter that should not lead does not campaign early.',
      killedBy: cores('should not lead'),
    },
    {
      id: `fast-failover-${name}-no-quorum-of-reports`,
      file: own,
      find: '(id) => agreesGone(r, id)',
      replace: '() => true',
      breaks: "One follower's report starts no campaign.",
      killedBy: cores("one follower's refusal"),
    },
    {
      id: `fast-failover-${name}-leaseless-lease`,
      file: `${src}/leader/rounds.ts`,
      find: name === 'raft' ? '&& mayUseLease(r)' : 'isLeased: mayUseLease',
      replace:
        name === 'raft' ? '&& r.now < r.leaseUntil' : 'isLeased: (r) => r.now < r.leaseUntil',
      breaks: 'A leader that says that it holds no lease uses none.',
      killedBy: cores('gives up an unused lease'),
    },
    {
      id: `fast-failover-${name}-forwarded-demand`,
      file: `${src}/leader/reads.ts`,
      find: 'if (m.lease) wantLease(r)',
      replace: '',
      breaks: "A follower's lease read makes the leader take a lease.",
      killedBy: cores('makes the leader take a lease'),
    },
    {
      id: `fast-failover-${name}-hibernates-provisional`,
      file: `${src}/leader/tick.ts`,
      find: ' || isProvisional(r)',
      replace: '',
      breaks: 'A provisional leader notices the end of that state.',
      killedBy: cores('does not hibernate'),
    },
  ]
}

export const mutants: readonly Mutant[] = [
  ...mutantsOf('raft', raft, 'noVotesUntil'),
  ...mutantsOf('paxos', paxos, 'startupGrantUntil'),
  {
    id: 'fast-failover-lease-before-confirmation',
    file: demand,
    find: 'r.confirmedRound > (r.demand',
    replace: 'r.round > (r.demand',
    breaks: 'A lease begins only when a quorum has confirmed a round that is not leaseless.',
    killedBy: cores('the first lease read'),
  },
  {
    id: 'fast-failover-lease-kept',
    file: demand,
    find: 'now + KEPT_TIMEOUTS * options.electionTimeoutMs',
    replace: 'Infinity',
    breaks: 'A leader gives up a lease that no read uses.',
    killedBy: cores('gives up an unused lease'),
  },
  {
    id: 'fast-failover-hibernates-with-lease',
    file: demand,
    find: 'hibernate || r.now',
    replace: 'r.now',
    breaks: 'A group hibernates without a lease.',
    killedBy: cores('a hibernating group'),
  },
  {
    id: 'fast-failover-unproven-stamp',
    file: demand,
    find: '  if (r.confirmedRound < demand.stampRound) return\n',
    replace: '',
    breaks: 'Without a lease, a stamp is echoed only after a quorum has confirmed a later round.',
    killedBy: cores('proves no freshness'),
  },
  {
    id: 'fast-failover-ignores-lease',
    file: gone,
    find: ' || !failover.isLeaseless',
    replace: '',
    breaks: 'A leader that may hold a lease is not replaced early.',
    killedBy: cores('a leader with a lease'),
  },
  {
    id: 'fast-failover-any-epoch',
    file: gone,
    find: 'failover.epoch !== epoch || ',
    replace: '',
    breaks: "An earlier leader's statement says nothing about the current leader.",
    killedBy: cores("an earlier leader's statement"),
  },
  {
    id: 'fast-failover-delayed-round',
    file: gone,
    find: '  else if (m.round < failover.round) return\n',
    replace: '',
    breaks: 'Only the newest round says whether the leader holds a lease.',
    killedBy: cores('a delayed leaseless heartbeat'),
  },
  {
    id: 'fast-failover-stays-gone',
    file: gone,
    find: '  failover.isGone = false\n',
    replace: '',
    breaks: 'A follower that hears its leader protects it again.',
    killedBy: cores('withdraws its report'),
  },
  {
    id: 'fast-failover-reports-last',
    file: gone,
    find: ' && r.now < at + reportLifeMs(r)',
    replace: '',
    breaks: 'An old report does not count.',
    killedBy: cores('a report expires'),
  },
  {
    id: 'fast-failover-raft-any-candidate',
    file: `${raft}/election.ts`,
    find: 'if (agreesGone(r, m.candidate))',
    replace: 'if (r.failover.isGone)',
    breaks: 'Only a candidate that has reported the leader gone is elected early.',
    killedBy: cores('has made no report'),
  },
  {
    id: 'fast-failover-paxos-any-candidate',
    file: `${paxos}/extensions/leases.ts`,
    find: 'agreesGone(r, owner)',
    replace: 'r.failover.isGone',
    breaks: 'Only a proposer that has reported the leader gone is elected early.',
    killedBy: cores('has made no report'),
  },
  {
    id: 'fast-failover-split-vote',
    file: `${raft}/election.ts`,
    find: 'yieldToEarlyCandidate(r, m)',
    replace: '',
    breaks: 'Early campaigns that start together do not split the vote.',
    killedBy: cores('start together'),
  },
  {
    id: 'fast-failover-without-check-quorum',
    file: `${raft}/election.ts`,
    find: 'r.reportsGonePeers && r.options.checkQuorum',
    replace: 'r.reportsGonePeers',
    breaks: 'A leader that never steps down is not replaced early.',
    killedBy: cores('without check quorum'),
  },
  {
    id: 'fast-failover-ignores-priority',
    file: gone,
    find: '(yields ? 0.5 : 0)',
    replace: '0',
    breaks: 'A voter of higher priority campaigns first.',
    killedBy: cores('higher priority'),
  },
  {
    id: 'fast-failover-short-overlap',
    file: gone,
    find: '(failover.isIdle ? 0.5 : 0)',
    replace: '0',
    breaks: 'A successor is provisional until a hibernating predecessor has stepped down.',
    killedBy: cores('until its predecessor'),
  },
  {
    id: 'fast-failover-transfer-ends-overlap',
    file: gone,
    find: '  extendOverlap(r, now)\n',
    replace: '',
    breaks: 'A transfer does not end the provisional time.',
    killedBy: cores('the target of a transfer'),
  },
  {
    id: 'fast-failover-overlap-from-reports',
    file: gone,
    find: 'if (!isTransfer) extendOverlap',
    replace: 'if (false) extendOverlap',
    breaks:
      'The provisional time counts from the last moment at which a voter heard the old leader.',
    killedBy: cores('a slow early election'),
  },
]

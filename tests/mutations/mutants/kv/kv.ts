// Bugs of the store: sessions that forget, shard versions that are not checked, moves and range transfers that
// lose or double what was written.
import type { Mutant } from '../../src/mutant.ts'

const machine = 'packages/kv/src/machine'
const rangeTransfer = 'packages/kv/test/machine/range-transfer.test.ts'
const sessions = 'packages/kv/test/machine/sessions.test.ts'
const planner = 'packages/cluster/test/plan/planner.test.ts'
const routing = 'packages/kv/test/routing/router.test.ts'
const healing = 'packages/kv/test/routing/healing.test.ts'
const placement = 'packages/kv/src/placement'
const mapMachine = 'packages/cluster/test/map/map-machine.test.ts'
const managed = 'packages/kv/test/placement/managed.test.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'kv-history-keeps-dropped-values',
    file: 'packages/kv/src/machine/history.ts',
    find: 'groups[first++] = []',
    replace: 'first++',
    breaks: 'The values of a thousand commands stay in memory beyond the limit of the history.',
    killedBy: ['packages/kv/test/machine/memory.test.ts'],
  },
  {
    id: 'kv-states-numbered-by-seed',
    file: 'packages/kv/src/backup/captures.ts',
    find: 'host.random.fork(label)',
    replace: 'host.random.fork(label.slice(0, 11))',
    breaks: 'A backup never continues in the state of another after a restart with the same seed.',
    killedBy: ['packages/kv/test/backup/captures.test.ts'],
  },
  {
    id: 'kv-session-not-recorded',
    file: `${machine}/shard-machine.ts`,
    find: '    this.#sessions.record(session, seq, answer)\n',
    replace: '    if (!answer) this.#sessions.record(session, seq, answer)\n',
    breaks: 'A retried command is applied once.',
    killedBy: [sessions],
  },
  {
    id: 'kv-session-floor-ignored',
    file: `${machine}/sessions.ts`,
    find: 'if (found === undefined || seq < found.floor) return EXPIRED',
    replace: 'if (found === undefined) return EXPIRED',
    breaks: 'A command whose answer has arrived does not apply when a copy of it comes late.',
    killedBy: [sessions],
  },
  {
    id: 'kv-session-lost-in-snapshot',
    file: `${machine}/shard-machine.ts`,
    find: 'this.#sessions = sessionTable(state.sessions)',
    replace: 'this.#sessions = sessionTable()',
    breaks: 'Sessions live in the snapshot.',
    killedBy: ['packages/kv/test/machine/snapshot.test.ts'],
  },
  {
    id: 'kv-epoch-unchecked-at-apply',
    file: `${machine}/shard-machine.ts`,
    find: 'if (epoch === this.#epoch) return undefined',
    replace: 'if (epoch === this.#epoch || epoch > 0) return undefined',
    breaks: 'A command of an older epoch is refused when it is applied, too.',
    killedBy: [sessions],
  },
  {
    id: 'kv-due-key-stays',
    file: `${machine}/shard-machine.ts`,
    find: '    this.#keys.expire(timeMs, index, kvLimits.expiredPerCommandMax, changes)\n',
    replace: '    if (index < 0) this.#keys.expire(timeMs, index, 1, changes)\n',
    breaks: 'A key goes once its time has come.',
    killedBy: ['packages/kv/test/machine/model.test.ts'],
  },
  {
    id: 'kv-handover-late-piece',
    file: `${machine}/ownership.ts`,
    find: 'if (incoming.next !== command.piece) return',
    replace: 'if (incoming.next < command.piece) return',
    breaks:
      'A piece of a range transfer that comes twice does not bring back what was removed since.',
    killedBy: [rangeTransfer],
  },
  {
    id: 'kv-handover-old-runner',
    file: `${machine}/ownership.ts`,
    find: `  if (incoming?.handover !== command.handover || incoming.token !== command.token) {
    return refused('pieces`,
    replace: `  if (incoming?.handover !== command.handover) {
    return refused('pieces`,
    breaks: 'A leader that was replaced during a range transfer cannot go on with it.',
    killedBy: [rangeTransfer],
  },
  {
    id: 'kv-handover-no-last-copy',
    file: 'packages/kv/src/placement/copy/source-copy.ts',
    find: 'await this.#copyChanged(Infinity)',
    replace: '',
    breaks: 'What was written while keys were copied is there once the other shard serves them.',
    killedBy: [rangeTransfer],
  },
  {
    id: 'kv-handover-still-served',
    file: `${machine}/ownership.ts`,
    find: 'state: { ...state, owned: left, outgoing }',
    replace: 'state: { ...state, outgoing }',
    breaks: 'A key is served by one shard at a time.',
    killedBy: [rangeTransfer],
  },
  {
    id: 'kv-handover-version-reused',
    file: `${machine}/ownership.ts`,
    find: 'const offset = state.offset + Math.max(0, command.revision + 1 - revision)',
    replace: 'const offset = state.offset + Math.max(0, command.revision - command.revision)',
    breaks: 'A version of a key is never used twice, wherever the key is.',
    killedBy: [rangeTransfer],
  },
  {
    id: 'kv-handover-keeps-rubbish',
    file: `${machine}/ownership.ts`,
    find: '  for (const key of due.slice(0, command.max)) keys.place(key, undefined)\n',
    replace: '',
    breaks: 'A shard forgets what it has given away.',
    killedBy: [rangeTransfer],
  },
  {
    id: 'kv-balance-ping-pong',
    file: 'packages/cluster/src/plan/planner.ts',
    find: 'if (loads.loadOf(from) - loads.loadOf(target) < 2) break',
    replace: 'if (loads.loadOf(from) - loads.loadOf(target) < 1) break',
    breaks: 'What is balanced stays where it is.',
    killedBy: [planner],
  },
  {
    id: 'kv-plan-against-old-epoch',
    file: 'packages/cluster/src/map/map-machine.ts',
    find: '    if (held.epoch !== command.epoch) return `shard ${shard} has epoch ${held.epoch}`\n',
    replace: '',
    breaks: 'A move that was planned against something older does not apply.',
    killedBy: [planner],
  },
  {
    id: 'kv-route-epoch-not-learnt',
    file: 'packages/cluster/src/rpc/routed-call.ts',
    find: '        route.epoch = error.epoch\n',
    replace: '',
    breaks: 'A stale client heals with the first reply.',
    killedBy: [routing],
  },
  {
    id: 'kv-retry-in-new-session',
    file: 'packages/cluster/src/rpc/routed-call.ts',
    find: 'if (this.#mayHaveRun || this.#spec.renew === undefined) {',
    replace: 'if (this.#spec.renew === undefined) {',
    breaks: 'A command that may have run is never sent again under another session.',
    killedBy: [routing],
  },
  {
    id: 'kv-bug-says-nothing-happened',
    file: 'packages/cluster/src/protocol/reply.ts',
    find: "return { code: 'OUTCOME_UNKNOWN', message, leader",
    replace: "return { code: 'UNAVAILABLE', message, leader",
    breaks: 'An error without a code says nothing of what was done before it.',
    killedBy: [routing],
  },
  {
    id: 'kv-unknown-read-stays',
    file: 'packages/cluster/src/rpc/routed-call.ts',
    find: 'this.#mayHaveRun = this.#spec.write',
    replace: 'this.#mayHaveRun = true',
    breaks: 'A read follows its keys to another shard, whatever became of an attempt.',
    killedBy: [routing],
  },
  {
    id: 'kv-map-not-asked-for-again',
    file: 'packages/cluster/src/rpc/pool.ts',
    find: "isQuorateError(error) && (error.retryable || error.code === 'OUTCOME_UNKNOWN')",
    replace: 'isQuorateError(error) && error.retryable',
    breaks: 'A client that lost its connection asks again where the map is.',
    killedBy: [{ file: 'packages/kv/test/client/client.test.ts', name: 'where the map is' }],
  },
  {
    id: 'kv-own-replica-leads-back',
    file: 'packages/kv/src/replica/store.ts',
    find: 'if (leader !== this.routes.route(shard).failed) ',
    replace: '',
    breaks:
      'Where the leader cannot be asked, the others are, whatever a replica that sleeps believes.',
    killedBy: [
      { file: 'tests/integration/test/hibernation/woken-by-requests.test.ts', name: 'a write' },
    ],
  },
  {
    id: 'kv-follower-read-asks-no-core',
    file: 'packages/kv/src/replica/shard/reads.ts',
    find: 'DECIDED.has(reply.error.code) ? respond(reply) : readWithBarrier()',
    replace: 'respond(reply)',
    breaks: 'A read at the level follower finds that the leader of a group that sleeps is gone.',
    killedBy: [
      {
        file: 'tests/integration/test/hibernation/woken-by-requests.test.ts',
        name: 'level follower',
      },
    ],
  },
  {
    id: 'kv-map-asked-for-by-each',
    file: 'packages/kv/src/routing/router.ts',
    find: 'if (waiting !== undefined) return void waiting.push(done)',
    replace: 'if (waiting !== undefined) waiting.length = 0',
    breaks: 'The map is asked for once, however many calls wait for it.',
    killedBy: [healing],
    hangs: true,
  },
  {
    id: 'kv-pace-forgives',
    file: 'packages/cluster/src/rebalance/rate-limiter.ts',
    find: '    owed += bytes\n',
    replace: '    owed = Math.min(bytes, bytesPerSecond)\n',
    breaks: 'Moves copy no more bytes a second than they may.',
    killedBy: ['packages/cluster/test/rebalance/rate-limiter.test.ts'],
  },
  {
    id: 'kv-merge-too-soon',
    file: 'packages/kv/src/placement/ranges/range-planner.ts',
    find: '} else if (unchangedMs >= mergeAfterMs) {',
    replace: '} else {',
    breaks: 'What was changed a moment ago is not merged.',
    killedBy: ['packages/kv/test/placement/ranges/range-planner.test.ts'],
  },
  {
    id: 'kv-order-given-twice',
    file: 'packages/cluster/src/map/map-machine.ts',
    find: 'if (before !== undefined) return before',
    replace: 'if (before !== undefined && index < 0) return before',
    breaks: 'An order whose answer was lost is carried out once.',
    killedBy: [mapMachine],
  },
  {
    id: 'kv-orders-lost-in-snapshot',
    file: 'packages/cluster/src/map/map-machine.ts',
    find: 'this.#operations = new Map(operationsOf(body))',
    replace: 'this.#operations = new Map(operationsOf(body).slice(0, 0))',
    breaks: 'Orders are remembered in the snapshot of the map.',
    killedBy: [mapMachine],
  },
  {
    id: 'kv-grows-to-two',
    file: 'packages/cluster/src/plan/planner.ts',
    find: 'return possible % 2 === 0 ? possible - 1 : possible',
    replace: 'return possible',
    breaks: 'A shard does not stay at an even number of replicas that was not asked for.',
    killedBy: [planner],
  },
  {
    id: 'kv-founder-without-a-shard-unknown',
    file: 'packages/kv/src/replica/initial-placement.ts',
    find: 'new Set([...named, ...owners])',
    replace: 'new Set([...named.slice(0, 0), ...owners])',
    breaks: 'Every host that a store was founded with is one of its hosts.',
    killedBy: [managed],
  },
  {
    id: 'kv-left-map-founded-again',
    file: 'packages/cluster/src/compose/managed.ts',
    find: 'if (isFounder && !left.exists) await left.create(reconciler.placement)',
    replace:
      'if (isFounder && !left.exists && intervalMs < 0) await left.create(reconciler.placement)',
    breaks: 'A host that has left the map and dropped it does not found it once more.',
    killedBy: [managed],
  },
  {
    id: 'kv-watch-begins-in-a-gap',
    file: 'packages/kv/src/operations/watch.ts',
    find: 'if (!isWhole(routes.sorted)) throw new KeysInTransitError()',
    replace: 'if (!isWhole(routes.sorted) && routes.version < 0) throw new KeysInTransitError()',
    breaks: 'A watch shows what happens to keys that were on their way when it began.',
    killedBy: [healing],
  },
  {
    id: 'kv-hot-key-splits-for-ever',
    file: `${placement}/ranges/range-planner.ts`,
    find: 'return smaller < sorted.length * SHARE_MIN ? undefined : at',
    replace: 'return smaller < sorted.length * SHARE_MIN - sorted.length ? undefined : at',
    breaks: 'A range that nearly all clients ask for one key is left whole: no split relieves it.',
    killedBy: ['packages/kv/test/placement/ranges/range-planner.test.ts'],
  },
  {
    id: 'kv-stray-learner-stays',
    file: 'packages/cluster/src/rebalance/shard-mover.ts',
    find: 'if (!settled || learners.length === 0) return',
    replace: 'if (!settled || learners.length >= 0) return',
    breaks: 'A learner that came after its move had been given up is taken away.',
    killedBy: [managed],
  },
  {
    id: 'kv-raft-sleeps-through-a-write',
    file: 'packages/raft/src/leader/propose.ts',
    find: '    wakeFollower(r)\n',
    replace: '    if (r.now < 0) wakeFollower(r)\n',
    breaks: 'A write at a follower finds out that the leader of a sleeping group is gone.',
    killedBy: [
      {
        file: 'packages/raft/test/replication/sleeping.test.ts',
        name: 'a write at a follower has a leader elected where that of a sleeping group has died',
      },
    ],
  },
  {
    id: 'kv-paxos-sleeps-through-a-write',
    file: 'packages/paxos/src/leader/propose.ts',
    find: '    wakeFollower(r)\n',
    replace: '    if (r.now < 0) wakeFollower(r)\n',
    breaks: 'A write at a follower finds out that the leader of a sleeping group is gone.',
    killedBy: [
      {
        file: 'packages/paxos/test/scenarios/scenarios.test.ts',
        name: 'a write at a follower has a leader elected where that of a sleeping group has died',
      },
    ],
  },
  {
    id: 'kv-sleepers-count-as-gone',
    file: 'packages/raft/src/state/status.ts',
    find: 'active: r.hibernating || p.heardAt > since',
    replace: 'active: p.heardAt > since',
    breaks: 'No replica is reported missing because a group sleeps.',
    killedBy: [
      {
        file: 'packages/raft/test/replication/sleeping.test.ts',
        name: 'a leader that sleeps holds the others for there, whatever happens meanwhile',
      },
    ],
  },
  {
    id: 'kv-lost-asleep-for-long',
    file: 'packages/raft/src/core.ts',
    find: 'if (peer === r.leader) wakeFollower(r)',
    replace: 'if (peer === r.leader && r.now < 0) wakeFollower(r)',
    also: [
      {
        file: 'packages/raft/src/leader/propose.ts',
        find: '    wakeFollower(r)\n',
        replace: '    if (r.now < 0) wakeFollower(r)\n',
      },
    ],
    breaks: 'A store whose groups sleep takes writes soon after it has lost a host.',
    killedBy: [
      {
        file: 'tests/integration/test/simulation/store/raft.test.ts',
        name: 'keeps its promises while shards move and hosts come and go',
        env: { SIM_KV_SEEDS: '40' },
      },
    ],
  },
  {
    id: 'kv-led-back-by-maps',
    file: 'packages/kv/src/routing/routes.ts',
    find: 'if (record.leader !== route.failed) route.leader ??= record.leader',
    replace: 'if (record.leader !== undefined) route.leader ??= record.leader',
    breaks:
      'Where a leader is gone its shard is looked for at its other members, whatever maps say.',
    killedBy: [routing],
  },
  {
    id: 'kv-forwarded-in-vain',
    file: 'packages/runtime/src/replica/forwarding.ts',
    find: 'if (to !== id && to === forwarder.leader()) forwarder.doubt(to)',
    replace: 'if (to === id && to === forwarder.leader()) forwarder.doubt(to)',
    breaks: 'A leader that is gone from its host is doubted by who forwards a proposal to it.',
    killedBy: ['packages/runtime/test/replica/forwarding.test.ts'],
  },
]

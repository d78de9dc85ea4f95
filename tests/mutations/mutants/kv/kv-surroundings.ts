// Stores among distant hosts, closed stores, unequal priorities and buffers of the caller.
import type { Mutant } from '../../src/mutant.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'kv-surroundings-short-attempts',
    file: 'packages/cluster/src/rpc/routed-call.ts',
    find: 'if (tookMs > SLOW_MS) route.isSlow = true',
    replace: 'if (tookMs > SLOW_MS) route.isSlow = false',
    breaks: 'A call between distant hosts is done if it has time for its round trips.',
    killedBy: [{ file: 'packages/kv/test/routing/distant-hosts.test.ts', name: 'has time for' }],
  },
  {
    id: 'kv-surroundings-endless-take',
    file: 'packages/kv/src/locks/contender.ts',
    find: 'holder.take({ signal }, deadlineMs)',
    replace: 'holder.take({ signal })',
    breaks: 'The wait for a lock ends after `waitMs`, however late answers are.',
    killedBy: [{ file: 'packages/kv/test/routing/distant-hosts.test.ts', name: 'too late' }],
  },
  {
    id: 'kv-surroundings-chunk-not-copied',
    file: 'packages/cluster/src/backup/bytes.ts',
    find: 'have < length ? new Uint8Array(value) : value',
    replace: 'value',
    breaks: 'A backup is read from a source that reuses its buffer.',
    killedBy: [{ file: 'packages/kv/test/backup/streams.test.ts', name: 'one buffer' }],
  },
  {
    id: 'kv-surroundings-closed-store-kept',
    file: 'packages/cluster/src/rebalance/failures.ts',
    find: "if (code === 'UNAVAILABLE' && reply.mapVersion === 0) return 'closed'",
    replace: '',
    breaks: 'The replicas of a closed store are replaced although its host answers.',
    killedBy: ['packages/cluster/test/moves/closed-stores.test.ts'],
  },
  {
    id: 'kv-surroundings-stopped-host-failed',
    file: 'packages/cluster/src/rebalance/failures.ts',
    find: 'if (hosts.includes(id)) continue',
    replace: 'if (id) continue',
    breaks: 'A host that has stopped is replaced only by the rules for unreachable hosts.',
    killedBy: [{ file: 'packages/cluster/test/rebalance/failures.test.ts', name: 'closed store' }],
  },
  {
    id: 'kv-surroundings-leaders-back-and-forth',
    file: 'packages/cluster/src/plan/planner.ts',
    find: 'if (resting.has(shard)) continue',
    replace: 'if (resting.size < 0) continue',
    breaks: 'Leadership that returns by its priority is not transferred at every check.',
    killedBy: ['packages/cluster/test/moves/preferred-leaders.test.ts'],
  },
  {
    id: 'kv-surroundings-refusal-is-closed-store',
    file: 'packages/cluster/src/rebalance/failures.ts',
    find: ' && reply.mapVersion === 0',
    replace: '',
    breaks: 'A running store that refuses a request is not taken for a closed one.',
    killedBy: [
      { file: 'packages/cluster/test/rebalance/failures.test.ts', name: 'a running store' },
    ],
  },
  {
    id: 'kv-surroundings-unanswered-route-not-slow',
    file: 'packages/cluster/src/rpc/routed-call.ts',
    find: '++this.#unansweredCount > 1',
    replace: '++this.#unansweredCount < 0',
    breaks: 'A distant host that does not hold the map reads it.',
    killedBy: [
      { file: 'packages/kv/test/routing/distant-hosts.test.ts', name: 'reads the map from' },
    ],
  },
  {
    id: 'kv-surroundings-late-routes-dropped',
    file: 'packages/kv/src/replica/late-reads.ts',
    find: " || request.kind === 'map'",
    replace: '',
    breaks: 'A host follows the new epoch of a range although routes take over two seconds.',
    killedBy: [{ file: 'packages/kv/test/routing/distant-hosts.test.ts', name: 'whose fence' }],
  },
  {
    id: 'kv-surroundings-distant-features-unknown',
    file: 'packages/cluster/src/hosts/features.ts',
    find: 'EARLY_TIMEOUT_MS = SHORT_ANSWER_MS',
    replace: 'EARLY_TIMEOUT_MS = 1_000',
    breaks: 'Hosts learn the features of distant hosts.',
    killedBy: [
      { file: 'packages/kv/test/routing/distant-hosts.test.ts', name: 'a lifetime is changed' },
    ],
  },
  {
    id: 'kv-surroundings-distant-failures-unknown',
    file: 'packages/cluster/src/rebalance/failures.ts',
    find: 'timeoutMs: SHORT_ANSWER_MS',
    replace: 'timeoutMs: 1_000',
    breaks: 'A failed replica on a distant host is replaced.',
    killedBy: [
      { file: 'packages/kv/test/routing/distant-hosts.test.ts', name: 'reports its failure' },
    ],
  },
  {
    id: 'kv-surroundings-slow-routes-without-map',
    file: 'packages/kv/src/placement/reconcile/fallback-routes.ts',
    find: '? LONG_ANSWER_MS',
    replace: '? 3_000',
    breaks: 'A host without the map gets routes over a slow line.',
    killedBy: [
      { file: 'packages/kv/test/placement/ranges/slow-lines.test.ts', name: 'take four seconds' },
    ],
  },
  {
    id: 'kv-surroundings-short-map-reads-only',
    file: 'packages/cluster/src/reconcile/map-follower.ts',
    find: 'if (this.mapRoute.isSlow === true)',
    replace: 'if (this.isClosed)',
    breaks: 'A distant host reads the map although each read waits for an earlier one.',
    killedBy: [{ file: 'packages/kv/test/routing/distant-hosts.test.ts', name: 'users confirmed' }],
  },
]

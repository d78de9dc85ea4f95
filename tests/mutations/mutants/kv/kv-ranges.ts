// Several splits and merges at once: in which order a watch comes to them, and which of them is worked on.
import type { Mutant } from '../../src/mutant.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'kv-ranges-watch-begins-at-merge',
    file: 'packages/kv/src/operations/watching.ts',
    find: '!last && !this.#positions.has(to)',
    replace: '!this.#positions.has(to)',
    breaks: 'A watch shows every change of a range that was split off, in order.',
    killedBy: ['packages/kv/test/watch/watch-ranges.test.ts'],
  },
  {
    id: 'kv-ranges-revision-in-two-pages',
    file: 'packages/kv/src/machine/shard-machine.ts',
    find: 'revision > before',
    replace: 'revision >= before',
    breaks: 'A page of a watch does not end between an expiry and a merge of the same revision.',
    killedBy: [{ file: 'packages/kv/test/machine/range-transfer.test.ts', name: 'same revision' }],
  },
  {
    id: 'kv-ranges-stuck-transfers-first',
    file: 'packages/kv/src/placement/ranges/transfer-scheduler.ts',
    find: 'this.#nextTransfer = shard + 1',
    replace: 'this.#nextTransfer = 0',
    breaks: 'Ranges without a quorum do not keep the transfer of another one from its end.',
    killedBy: ['packages/kv/test/placement/ranges/stuck-transfers.test.ts'],
  },
  {
    id: 'kv-ranges-epoch-without-range',
    file: 'packages/kv/src/routing/router.ts',
    find: '        ...this.#whileKeysStay(route, () => []),\n',
    replace: '',
    breaks:
      'A watch that begins after a late step of a split was refused shows the keys of the new shard.',
    killedBy: [{ file: 'packages/kv/test/watch/watch-ranges.test.ts', name: 'was refused' }],
  },
  {
    id: 'kv-ranges-unserved-keys-wait-for-room',
    file: 'packages/kv/src/placement/ranges/range-transfer.ts',
    find: 'return info?.ownership.outgoing?.handover === id',
    replace: 'return info?.ownership.outgoing?.handover === -id',
    breaks: 'Keys that no shard serves do not wait until other ranges are copied.',
    killedBy: [
      { file: 'packages/kv/test/placement/ranges/stuck-transfers.test.ts', name: 'copied slowly' },
    ],
  },
  {
    id: 'kv-ranges-fixed-time-for-pages',
    file: 'packages/kv/src/placement/copy/context.ts',
    find: 'CALL_MS * 2 ** failures',
    replace: 'CALL_MS',
    breaks: 'A range transfer ends on a line on which a page takes seconds.',
    killedBy: [
      { file: 'packages/kv/test/placement/ranges/slow-lines.test.ts', name: 'a split ends' },
    ],
  },
  {
    id: 'kv-ranges-not-retired-by-hand',
    file: 'packages/kv/src/placement/ranges/ranges.ts',
    find: '    await this.#retire(placement)',
    replace: '    if (options !== false) await this.#retire(placement)',
    breaks: 'The shard that a merge has emptied is removed, whatever planned the merge.',
    killedBy: [
      { file: 'packages/kv/test/placement/ranges/emptied-shards.test.ts', name: 'is removed' },
    ],
  },
  {
    id: 'kv-ranges-split-during-its-merge',
    file: 'packages/kv/src/placement/admin.ts',
    find: 'range.start === at ? !isInTransfer : isInTransfer',
    replace: 'range.start === at || isInTransfer',
    breaks: 'A split does not resolve for a boundary that a merge is about to remove.',
    killedBy: [{ file: 'packages/kv/test/placement/map/admin.test.ts', name: 'about to remove' }],
  },
  {
    id: 'kv-ranges-merge-key-not-recorded',
    file: 'packages/kv/src/placement/admin.ts',
    find: 'options?.operation === undefined && now.shards',
    replace: 'now.shards',
    breaks: 'A merge that is repeated with its key does not merge a further range.',
    killedBy: [
      {
        file: 'packages/kv/test/placement/map/admin.test.ts',
        name: 'returns the same result for a retried merge that overlapped another merge',
      },
    ],
  },
  {
    id: 'kv-ranges-merge-outcome-before-map',
    file: 'packages/kv/src/placement/admin.ts',
    find: '    const now = await this.placement(options)\n    // The outcome is read after the map. In the other order, an earlier attempt could complete\n    // between the two reads, and this retry would take the merged range for its starting point.\n    if (await this.#wasDone(options)) return\n    const { shard: before',
    replace:
      '    if (await this.#wasDone(options)) return\n    const now = await this.placement(options)\n    const { shard: before',
    breaks: 'A repeated merge does not fail because its first attempt has made the last range.',
    killedBy: [
      {
        file: 'packages/kv/test/placement/map/admin.test.ts',
        name: 'resolves a retried merge of the last range if the first attempt completes concurrently',
      },
    ],
  },
  {
    id: 'kv-ranges-scan-past-the-next-route',
    file: 'packages/kv/src/operations/ranged-scan.ts',
    find: 'earlier(route.range?.end, next?.range?.start)',
    replace: 'route.range?.end',
    breaks: 'A scan of a session sees its own writes to a range that was split off.',
    killedBy: [
      { file: 'packages/kv/test/routing/session-reads.test.ts', name: 'whose route is old' },
    ],
  },
  {
    id: 'kv-ranges-lifetimes-not-shifted',
    file: 'packages/kv/src/placement/copy/source-copy.ts',
    find: 'shifted(entry, shiftMs)',
    replace: 'shifted(entry, 0)',
    breaks: 'Keys keep their lifetimes in a shard with another log time.',
    killedBy: [
      { file: 'packages/kv/test/time/transferred-lifetimes.test.ts', name: 'stays the same' },
    ],
  },
  {
    id: 'kv-ranges-delay-shifts-lifetimes',
    file: 'packages/kv/src/placement/ranges/time-shift.ts',
    find: 'router.clock.now() - beganMs <= APART_MS',
    replace: 'beganMs >= 0',
    breaks: 'Slow answers change no lifetime of a transferred key.',
    killedBy: [
      { file: 'packages/kv/test/time/transferred-lifetimes.test.ts', name: 'slow answers' },
    ],
  },
  {
    id: 'kv-ranges-given-keys-wait-for-a-tick',
    file: 'packages/kv/src/placement/ranges/time-shift.ts',
    find: 'if (!isGiven) throw error',
    replace: 'if (isGiven || !isGiven) throw error',
    breaks: 'Keys that no shard serves do not wait for room on the disk of their source.',
    killedBy: [
      { file: 'packages/kv/test/time/transferred-lifetimes.test.ts', name: 'cannot commit' },
    ],
  },
  {
    id: 'kv-ranges-full-source-shifts-nothing',
    file: 'packages/kv/src/placement/ranges/time-shift.ts',
    find: 'if (Math.abs(shiftMs) <= APART_MS) return 0',
    replace: 'if (!canCommit || Math.abs(shiftMs) <= APART_MS) return 0',
    breaks: 'Keys from a full disk keep their lifetimes in a shard with another log time.',
    killedBy: [
      { file: 'packages/kv/test/time/transferred-lifetimes.test.ts', name: 'refuses a tick' },
    ],
  },
  {
    id: 'kv-ranges-overlapped-route-trusted',
    file: 'packages/kv/src/routing/routes.ts',
    find: 'overlaps(other.range, before) || ',
    replace: '',
    breaks: 'A session sees its own writes to a range that was split off and merged back.',
    killedBy: [
      {
        file: 'packages/kv/test/routing/session-reads.test.ts',
        name: 'merged back behind an old route',
      },
    ],
  },
  {
    id: 'kv-ranges-route-under-a-grown-one-trusted',
    file: 'packages/kv/src/routing/routes.ts',
    find: ' || overlaps(other.range, range)',
    replace: '',
    breaks: 'A session sees a write that was repeated until its range had got the key back.',
    killedBy: [
      { file: 'packages/kv/test/routing/session-reads.test.ts', name: 'has seen the split' },
    ],
  },
  {
    id: 'kv-ranges-new-epoch-raises-no-doubt',
    file: 'packages/kv/src/routing/routes.ts',
    find: '    if (!isSame) this.#doubts.set(route.shard, change)',
    replace: '    if (isSame) return\n    this.#doubts.set(route.shard, change)',
    breaks: 'A session sees a repeated write also where its route has missed a split and a merge.',
    killedBy: [
      { file: 'packages/kv/test/routing/session-reads.test.ts', name: 'has missed the split' },
    ],
  },
  {
    id: 'kv-ranges-any-read-confirms-a-route',
    file: 'packages/kv/src/routing/router.ts',
    find: "(level.mode === 'quorum' || level.mode === 'follower') && query",
    replace: 'query',
    breaks: 'Only the leader of a shard confirms a route for reads of a session.',
    killedBy: [
      {
        file: 'packages/kv/test/routing/session-reads.test.ts',
        name: 'once its leader has answered',
      },
    ],
  },
  {
    id: 'kv-ranges-slow-target-shortens-lifetimes',
    file: 'packages/kv/src/placement/ranges/time-shift.ts',
    find: 'isTimeAgreed() ? timeMs() : sourceMs',
    replace: 'isTimeAgreed() ? 0 : sourceMs',
    breaks: 'A slow clock at the leader of the target ends no transferred key early.',
    killedBy: [
      {
        file: 'packages/kv/test/time/transferred-lifetimes.test.ts',
        name: 'a slow clock at the leader',
      },
    ],
  },
  {
    id: 'kv-ranges-few-clocks-shorten-lifetimes',
    file: 'packages/cluster/src/time/cluster-time.ts',
    find: 'this.now() !== undefined && this.#isAgreed',
    replace: 'this.now() !== undefined',
    breaks: 'The time of a minority of the clocks ends no transferred key early.',
    killedBy: [
      {
        file: 'packages/kv/test/time/transferred-lifetimes.test.ts',
        name: 'while no time is agreed',
      },
    ],
  },
  {
    id: 'kv-ranges-late-answer-ends-doubt',
    file: 'packages/kv/src/routing/routes.ts',
    find: 'change !== undefined && change <= changes',
    replace: 'change !== undefined && changes >= 0',
    breaks: 'A route stays in doubt after an answer to a request from before its last change.',
    killedBy: [
      {
        file: 'packages/kv/test/routing/routes.test.ts',
        name: 'stay unconfirmed after the response to a request that predates their last change',
      },
    ],
  },
  {
    id: 'kv-ranges-right-clocks-shift-lifetimes',
    file: 'packages/kv/src/placement/copy/source-copy.ts',
    find: 'const ms = mayDiffer ?',
    replace: 'const ms = mayDiffer || !mayDiffer ?',
    breaks: 'With right clocks no delay changes the end of a transferred key.',
    killedBy: [
      { file: 'packages/kv/test/time/transferred-lifetimes.test.ts', name: 'with right clocks' },
    ],
  },
  {
    id: 'kv-ranges-idle-shard-not-ahead',
    file: 'packages/kv/src/placement/reconcile/group-requests.ts',
    find: 'nowMs - store.timeMs()',
    replace: '0',
    breaks: 'A shard that is ahead is noticed also after a long time without writes.',
    killedBy: [
      { file: 'packages/kv/test/time/transferred-lifetimes.test.ts', name: 'long without writes' },
    ],
  },
  {
    id: 'kv-ranges-unserved-keys-wait-for-a-report',
    file: 'packages/kv/src/placement/ranges/time-shift.ts',
    find: 'shard === from && isGiven',
    replace: 'shard === from && isGiven && !isGiven',
    breaks: 'A transfer ends after the yield although the leader of its source is not reached.',
    killedBy: [
      {
        file: 'packages/kv/test/time/unreached-leaders.test.ts',
        name: 'do not wait for the leader of their source',
      },
    ],
  },
  {
    id: 'kv-ranges-older-target-not-ticked',
    file: 'packages/kv/src/placement/ranges/time-shift.ts',
    find: "await router.propose({ type: 'tick', epoch: toEpoch }, router.routes.route(to), options)",
    replace: 'void toEpoch',
    breaks: 'No key ends early in a target whose leader has restarted or is of an earlier release.',
    killedBy: [
      { file: 'packages/kv/test/time/idle-targets.test.ts', name: 'at the next leader' },
      {
        file: 'packages/kv/test/time/transferred-lifetimes.test.ts',
        name: 'an older leader of a target',
      },
    ],
  },
  {
    id: 'kv-ranges-slow-reading-shifts-nothing',
    file: 'packages/kv/src/placement/ranges/time-shift.ts',
    find: 'if (isExact || readings === READINGS_MAX) return shiftMs',
    replace: 'return isExact ? shiftMs : 0',
    breaks: 'Slow answers end no key early in a target that is ahead.',
    killedBy: [
      { file: 'packages/kv/test/time/transferred-lifetimes.test.ts', name: 'slow answers hide' },
    ],
  },
  {
    id: 'kv-ranges-given-keys-wait-out-a-tick',
    file: 'packages/kv/src/placement/ranges/time-shift.ts',
    find: '{ ...options, timeoutMs: GIVEN_TICK_MS }',
    replace: 'options',
    breaks: 'Keys that no shard serves wait only a second for a source whose followers are full.',
    killedBy: [
      {
        file: 'packages/kv/test/time/transferred-lifetimes.test.ts',
        name: 'wait a second for a tick',
      },
    ],
  },
  {
    id: 'kv-ranges-shift-read-once',
    file: 'packages/kv/src/placement/copy/source-copy.ts',
    find: 'clock.now() + SHIFT_VALID_MS',
    replace: 'Infinity',
    breaks: 'Keys that are written late in a long transfer keep their lifetimes.',
    killedBy: [
      { file: 'packages/kv/test/time/transferred-lifetimes.test.ts', name: 'late in a long copy' },
    ],
  },
  {
    id: 'kv-ranges-silent-host-forgotten',
    file: 'packages/kv/src/placement/ranges/ranges.ts',
    find: 'const asked = new Map(before?.asked)',
    replace:
      'const asked = new Map(before?.asked)\n      for (const id of asked.keys()) if (!replicas.some(({ host }) => host === id)) asked.set(id, { requests: 0, atMs: now })',
    breaks: 'A quiet range is not split because a host answers again.',
    killedBy: [
      { file: 'packages/kv/test/placement/ranges/ranges.test.ts', name: 'a host answers again' },
    ],
  },
  {
    id: 'kv-ranges-urgent-copy-waits',
    file: 'packages/kv/src/placement/rebalancer-hooks.ts',
    find: 'if (isUrgent) tools.limiter.owe(bytes)',
    replace: 'if (isUrgent && bytes < 0) tools.limiter.owe(bytes)',
    breaks: 'A put does not wait for moveBytesPerSecond while no shard serves its key.',
    killedBy: [
      {
        file: 'packages/kv/test/placement/ranges/writes-during-splits.test.ts',
        name: 'a put does not wait',
      },
    ],
  },
]

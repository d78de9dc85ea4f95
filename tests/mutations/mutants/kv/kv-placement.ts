// Bugs of keys and replicas on their way: steps that come late, copies that are too large or wait too
// long, and one range or replica that keeps all others from being looked after.
import type { Mutant } from '../../src/mutant.ts'

const machine = 'packages/kv/src/machine'
const placement = 'packages/kv/src/placement'
const rangeTransfer = 'packages/kv/test/machine/range-transfer.test.ts'
const hostile = 'packages/kv/test/machine/hostile.test.ts'
const back = 'packages/kv/test/placement/ranges/handed-back.test.ts'
const leaders = 'packages/kv/test/placement/leadership/leaders.test.ts'
const lostData = 'packages/kv/test/placement/bootstrap/lost-data.test.ts'
const managed = 'packages/kv/test/placement/managed.test.ts'
const ranges = 'packages/kv/test/placement/ranges/ranges.test.ts'
const founding = 'packages/kv/test/placement/bootstrap/founding.test.ts'
const repaired = 'packages/kv/test/placement/bootstrap/repaired.test.ts'
const splits = 'packages/kv/test/placement/ranges/writes-during-splits.test.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'kv-placement-replayed-on-own-range',
    file: 'packages/runtime/src/snapshot/retention.ts',
    find: 'initial ? 1 : 0',
    replace: 'initial ? 0 : 0',
    breaks: 'A new replica on a host with other splits lacks acknowledged keys.',
    killedBy: ['packages/kv/test/placement/bootstrap/refounded.test.ts'],
  },
  {
    id: 'kv-placement-map-snapshot-late',
    file: 'packages/cluster/src/map/map-machine.ts',
    find: '  snapshot(): Iterable<Uint8Array> {',
    replace:
      '  *snapshot(): Iterable<Uint8Array> {\n    yield* this.chunks()\n  }\n\n  chunks(): Iterable<Uint8Array> {',
    breaks: 'A snapshot of the map has no entries that are applied after its index.',
    killedBy: ['packages/cluster/test/map/map-machine.test.ts'],
  },
  {
    id: 'kv-placement-version-of-options-wins',
    file: 'packages/cluster/src/reconcile/map-follower.ts',
    find: '(isOlder && this.#placement !== initial)',
    replace: '(isOlder && placement !== initial)',
    breaks: 'The map of a store replaces a partitioner of any version.',
    killedBy: [{ file: founding, name: 'version' }],
  },
  {
    id: 'kv-placement-routes-of-options-win',
    file: 'packages/kv/src/create-kv.ts',
    find: 'Math.min(1, partitioner.version)',
    replace: 'partitioner.version',
    breaks: 'The map of a store replaces the routes of a partitioner of any version.',
    killedBy: [{ file: founding, name: 'version' }],
  },
  {
    id: 'kv-placement-yield-names-no-epoch',
    file: `${placement}/ranges/range-transfer.ts`,
    find: '(await this.#context.refusesOutdated()) ? giverEpoch : undefined',
    replace: '(await this.#context.refusesOutdated()) && giverEpoch < 0 ? giverEpoch : undefined',
    breaks: 'A yield names the epoch by which a late copy of it is refused.',
    killedBy: [back],
  },
  {
    id: 'kv-placement-yield-always-names-an-epoch',
    file: `${placement}/ranges/range-transfer.ts`,
    find: '(await this.#context.refusesOutdated()) ? giverEpoch : undefined',
    replace: '(await this.#context.refusesOutdated()) || giverEpoch ? giverEpoch : undefined',
    breaks: 'Replicas of two releases do the same with a step.',
    killedBy: [{ file: rangeTransfer, name: 'as the first release does it' }],
  },
  {
    id: 'kv-placement-one-large-piece',
    file: `${placement}/ranges/range-transfer.ts`,
    find: 'if (some.length === PIECE_ENTRIES || (some.length > 0 && inAll > bytesMax)) {',
    replace: 'if (some.length < 0) {',
    breaks: 'A split ends however many of its keys are deleted meanwhile.',
    killedBy: [{ file: rangeTransfer, name: 'are forgotten where they are deleted' }, splits],
  },
  {
    id: 'kv-placement-piece-of-any-bytes',
    file: `${placement}/ranges/range-transfer.ts`,
    find: '(some.length > 0 && inAll > bytesMax)',
    replace: '(some.length < 0 && inAll > bytesMax)',
    breaks: 'No piece of a range transfer is larger than a command may be.',
    killedBy: [{ file: rangeTransfer, name: 'are forgotten where they are deleted' }],
  },
  {
    id: 'kv-placement-pieces-of-one-size',
    file: `${placement}/ranges/range-transfer.ts`,
    find: 'Math.min(PIECE_BYTES, commandBytesMax / 2)',
    replace: 'Math.max(PIECE_BYTES, commandBytesMax / 2)',
    breaks: 'A range can be split on hosts that take small commands only.',
    killedBy: [{ file: rangeTransfer, name: 'hosts with small ones take' }],
  },
  {
    id: 'kv-placement-paced-after-yield',
    file: `${placement}/ranges/range-transfer.ts`,
    find: 'await limitRate(bytes, this.#isGiven)',
    replace: 'await limitRate(bytes, this.#isGiven && bytes < 0)',
    breaks: 'Keys that no shard serves wait for no bound on copying.',
    killedBy: [{ file: rangeTransfer, name: 'wait for no bound' }],
  },
  {
    id: 'kv-placement-expires-before-owning',
    file: `${machine}/shard-machine.ts`,
    find: '(onDisk ?? emptyKeys)(this.#ownership.owned)',
    replace: '(onDisk ?? emptyKeys)(this.#ownership.owned ?? ALL_KEYS)',
    breaks: 'Keys do not expire in a shard that does not serve them yet.',
    killedBy: [{ file: rangeTransfer, name: 'do not expire' }],
  },
  {
    id: 'kv-placement-steps-carry-time',
    file: `${machine}/command.ts`,
    find: 'isStep ? 0 :',
    replace: 'isStep && timeMs < 0 ? 0 :',
    breaks: 'What a shard receives is not due before it serves it, in any release.',
    killedBy: [{ file: rangeTransfer, name: 'are not due by the time of a step' }],
  },
  {
    id: 'kv-placement-failed-for-ever',
    file: 'packages/cluster/src/reconcile/store-replicas.ts',
    find: '    store.dropped(shard)\n',
    replace: '    if (shard < 0) store.dropped(shard)\n',
    breaks: 'A shard comes back to a host where its replica had failed.',
    killedBy: [{ file: managed, name: 'where its replica had failed' }],
  },
  {
    id: 'kv-placement-counts-a-whole-life',
    file: `${placement}/ranges/ranges.ts`,
    find: 'const last = asked.get(host) ?? { requests, atMs: now }',
    replace: 'const last = asked.get(host) ?? { requests: 0, atMs: now }',
    breaks: 'A quiet range is not split because a host is seen for the first time.',
    killedBy: [ranges],
  },
  {
    id: 'kv-placement-old-samples',
    file: `${placement}/ranges/ranges.ts`,
    find: 'key !== null && isHere(key)',
    replace: 'key !== null && (isHere(key) || true)',
    breaks: 'A range is split by keys that are in it.',
    killedBy: [ranges],
  },
  {
    id: 'kv-placement-one-stops-all',
    file: `${placement}/ranges/ranges.ts`,
    find: 'await this.#attempt(planned.shard, () => this.#plan(planned, placement))',
    replace: 'await this.#plan(planned, placement)',
    breaks: 'A range that cannot be split keeps no other from it.',
    killedBy: [ranges],
  },
  {
    id: 'kv-placement-opens-at-nobody',
    file: 'packages/kv/src/routing/router.ts',
    find: 'this.ranged && { stays: () => route.members.length > 0',
    replace: 'this.ranged && { stays: () => route.members.length >= 0',
    breaks: 'A write to a key whose range was merged and dropped finds its way.',
    killedBy: [{ file: 'packages/kv/test/routing/healing.test.ts', name: 'is no more' }],
  },
  {
    id: 'kv-placement-shard-by-name',
    file: 'packages/cluster/src/map/map-machine.ts',
    find: 'return isShard(value.shard) && Number.isSafeInteger(value.epoch)',
    replace: 'return Number.isSafeInteger(value.epoch)',
    breaks: 'No change of the map can make a replica stop.',
    killedBy: [hostile],
  },
  {
    id: 'kv-placement-any-revision',
    file: `${machine}/ownership.ts`,
    find: 'if (command.revision > REVISION_MAX) return',
    replace: 'if (command.revision < 0) return',
    breaks: 'No command can make a replica stop.',
    killedBy: [hostile],
  },
  {
    id: 'kv-placement-range-without-keys',
    file: `${machine}/range-transfer-command.ts`,
    find: 'end.length > 0 && compareBytes(start, end) >= 0',
    replace: 'end.length < 0 && compareBytes(start, end) >= 0',
    breaks: 'What was applied can be read again after a restart.',
    killedBy: [hostile],
  },
  {
    id: 'kv-placement-waits-when-closed',
    file: 'packages/core/src/sleep.ts',
    find: 'if (signal !== undefined) onAbort(signal, end)',
    replace: 'if (signal !== undefined && delayMs < 0) onAbort(signal, end)',
    breaks: 'A store closes although a split waits for a bound on copying.',
    killedBy: [
      {
        file: 'packages/cluster/test/rebalance/rate-limiter.test.ts',
        name: 'charges urgent copies',
      },
    ],
  },
  {
    id: 'kv-placement-asks-who-refuses',
    file: 'packages/cluster/src/rebalance/successors.ts',
    find: 'this.#clock.now() - refusedAt < REFUSED_MS',
    replace: 'this.#clock.now() < refusedAt',
    breaks: 'A shard leaves its leader, and leaders are spread, although some hosts avoid leading.',
    killedBy: [leaders],
  },
  {
    id: 'kv-placement-lists-by-status',
    file: 'packages/quorate/src/membership/overview.ts',
    find: 'if (placement === undefined) return hosts',
    replace: 'if (placement !== undefined || hosts.length > 0) return hosts',
    breaks: 'A host that has left is listed no more, whichever host is asked.',
    killedBy: [
      { file: 'packages/quorate/test/cli/cluster.test.ts', name: 'has the hosts of the map' },
    ],
  },
  {
    id: 'kv-placement-late-yield',
    file: `${machine}/ownership.ts`,
    find: "  if (isOutdated) return refused('the shard has changed since')\n",
    replace: "  if (isOutdated && revision < 0) return refused('the shard has changed since')\n",
    breaks: 'A late copy of the step that gave keys away gives none away that have come back.',
    killedBy: [{ file: rangeTransfer, name: 'by no late copy' }],
  },
  {
    id: 'kv-placement-session-read-of-old-epoch',
    file: 'packages/kv/src/replica/shard/reads.ts',
    find: 'machine.revision >= revisionMin && machine.epoch >= epoch',
    replace: 'machine.revision >= revisionMin && machine.epoch >= 0',
    breaks: 'A session sees what it has written while another shard had the keys.',
    killedBy: [{ file: back, name: 'a session sees' }],
  },
  {
    id: 'kv-placement-session-read-unseen',
    file: 'packages/kv/src/routing/router.ts',
    find: "mode: hasChanged ? 'follower' : 'local', revisionMin: 0",
    replace: "mode: hasChanged && shard < 0 ? 'follower' : 'local', revisionMin: 0",
    breaks:
      'A session sees what it has written to another shard alone, also where its keys are merged.',
    killedBy: ['packages/kv/test/routing/session-reads.test.ts'],
  },
  {
    id: 'kv-placement-failed-and-gone',
    file: 'packages/cluster/src/plan/planner.ts',
    find: 'dead.size === 0 && isWhole',
    replace: 'dead.size === 0 && isWhole && failed.size === 0',
    breaks: 'A host that is gone for good does not keep the others from being balanced.',
    killedBy: [
      {
        file: 'packages/cluster/test/plan/planner.test.ts',
        name: 'ignores failed replicas of a removed host when balancing',
      },
    ],
  },
  {
    id: 'kv-placement-failed-stays',
    file: 'packages/cluster/src/rebalance/failures.ts',
    find: 'if (now - since < ms) continue',
    replace: 'if (now - since >= 0) continue',
    breaks: 'A replica that has failed is replaced, also where its host answers.',
    killedBy: [{ file: managed, name: 'is replaced although its host answers' }],
  },
  {
    id: 'kv-placement-unopened-stays',
    file: 'packages/cluster/src/reconcile/local-replicas.ts',
    find: "? 'open-failed' : 'drop-failed'",
    replace: "? 'absent' : 'drop-failed'",
    breaks: 'A replica whose log is damaged is replaced.',
    killedBy: [{ file: managed, name: 'does not open' }],
  },
  {
    id: 'kv-placement-undropped-stays',
    file: 'packages/cluster/src/reconcile/local-replicas.ts',
    find: "? 'open-failed' : 'drop-failed'",
    replace: "? 'open-failed' : 'absent'",
    breaks: 'What could not be dropped on a full disk is dropped once that is possible.',
    killedBy: ['packages/kv/test/placement/reconcile/undropped.test.ts'],
  },
  {
    id: 'kv-placement-back-to-the-unsound',
    file: 'packages/cluster/src/plan/planner.ts',
    find: '![dead, suspects, unsound].some(',
    replace: '![dead, suspects].some(',
    breaks: 'No replica is brought to a host where one has just failed.',
    killedBy: ['packages/cluster/test/plan/planner.test.ts'],
  },
  {
    id: 'kv-placement-silent-leader-is-none',
    file: 'packages/kv/src/replica/report.ts',
    find: 'leader: leading?.host ?? leaderByHearsay(sorted, parts.reports)',
    replace: 'leader: leading?.host ?? leaderByHearsay([], parts.reports)',
    breaks:
      'A shard has a leader also where that does not answer the host that is asked for the status.',
    killedBy: ['packages/kv/test/replica/report.test.ts'],
  },
  {
    id: 'kv-placement-founds-what-it-has-lost',
    file: 'packages/cluster/src/reconcile/loss.ts',
    find: "this.#before = identity.record.state === 'joining' ? Number.POSITIVE_INFINITY : 0",
    replace: 'this.#before = 0',
    breaks: 'A host that has lost its data founds no shard again that it may have had.',
    killedBy: [{ file: lostData, name: 'has no vote at its next start' }],
  },
  {
    id: 'kv-placement-loss-never-ends',
    file: 'packages/cluster/src/reconcile/loss.ts',
    find: 'this.#before = Math.min(this.#before, shards.length)',
    replace: '',
    breaks: 'A shard can be split on hosts that have come back without their data.',
    killedBy: [{ file: lostData, name: 'founds the shards that are made after' }],
  },
  {
    id: 'kv-placement-stopped-stays-open',
    file: 'packages/kv/src/create-kv.ts',
    find: '...this.#store.stopped().map(',
    replace: '...this.#store.stopped().slice(9).map(',
    breaks: 'A store can be opened again on its host after one of its replicas has stopped.',
    killedBy: ['packages/kv/test/embedded/closing.test.ts'],
  },
  {
    id: 'kv-placement-stopped-map-stays',
    file: 'packages/cluster/src/reconcile/map-replica.ts',
    find: "map ? map.replica.status !== 'open' :",
    replace: 'map ? false :',
    breaks: 'A replica of the map that has stopped is replaced, also where its host answers.',
    killedBy: ['packages/kv/test/placement/map/stopped-map.test.ts'],
  },
  {
    id: 'kv-placement-loss-with-data',
    file: 'packages/cluster/src/identity/decide.ts',
    find: 'facts.rejoin && heldShards === undefined',
    replace: 'facts.rejoin',
    breaks: 'A host that has its data founds new shards, also where it is started with "rejoin".',
    killedBy: ['packages/kv/test/placement/bootstrap/rejoin-kept.test.ts'],
  },
  {
    id: 'kv-placement-mark-needs-others',
    file: 'packages/cluster/src/compat/host-mark.ts',
    find: 'this.#consensus = consensus.alone ?? consensus',
    replace: 'this.#consensus = consensus',
    breaks: 'A host that has lost its disk starts again also if it should never lead.',
    killedBy: ['tests/integration/test/membership/rejoin-options.test.ts'],
  },
  {
    id: 'kv-placement-paxos-alone-keeps-quorums',
    file: 'packages/paxos/src/index.ts',
    find: 'priority: 1, quorums: undefined',
    replace: 'priority: 1',
    breaks:
      'A host that has lost its disk starts again also with quorums that need several voters.',
    killedBy: ['tests/integration/test/membership/rejoin-options.test.ts'],
  },
  {
    id: 'kv-placement-peers-not-asked',
    file: 'packages/cluster/src/reconcile/map-follower.ts',
    find: ', ...peers])',
    replace: '])',
    breaks: 'No host can join once all founding hosts have left.',
    killedBy: ['packages/kv/test/placement/bootstrap/founders-gone.test.ts'],
  },
  {
    id: 'kv-placement-forgets-an-early-end',
    file: 'packages/kv/src/embedded/fixed-placement.ts',
    find: "state === 'bootstrapping' ||",
    replace: "state !== 'member' ||",
    breaks:
      'A host whose first start after a loss ended early founds none of its shards at the next.',
    killedBy: ['packages/kv/test/embedded/faults.test.ts'],
  },
  {
    id: 'kv-placement-whole-with-some-data',
    file: 'packages/cluster/src/reconcile/loss.ts',
    find: '    if (!wasComplete && !wanted.every((shard) => this.#stores(shard))) return false\n',
    replace: '',
    breaks:
      'A host that has lost its data has no vote in what it had, though a start without "rejoin" came first.',
    killedBy: ['packages/kv/test/placement/bootstrap/rejoin-late.test.ts'],
  },
  {
    id: 'kv-placement-no-room-for-a-record',
    file: 'packages/cluster/src/reconcile/store-replicas.ts',
    find: 'confirmed).catch(() => false)',
    replace: 'confirmed)',
    breaks:
      'A full disk gives back the space of shards that have moved away, though it takes no record.',
    killedBy: [
      {
        file: 'packages/kv/test/placement/reconcile/undropped.test.ts',
        name: 'too full for a record',
      },
    ],
    hangs: true,
  },
  {
    id: 'kv-placement-founds-what-was-lost',
    file: 'packages/cluster/src/reconcile/loss.ts',
    find: ' || (shard < this.#heldBelow(map) && !this.#stores(shard))',
    replace: '',
    breaks: 'A host founds no shard again that a repair of its disk has dropped.',
    killedBy: [repaired],
  },
  {
    id: 'kv-placement-counts-shards-once',
    file: 'packages/cluster/src/reconcile/loss.ts',
    find: 'Math.max(heldShards, firstSplit',
    replace: 'Math.max(0, firstSplit',
    breaks: 'The same holds for a range that was split off since the last start.',
    killedBy: [{ file: repaired, name: 'split off since its start' }],
  },
  {
    id: 'kv-placement-counts-shards-of-options',
    file: 'packages/cluster/src/reconcile/store-replicas.ts',
    find: 'mayHaveHeld(shard, placement)',
    replace: 'mayHaveHeld(shard, this.#context.initial)',
    breaks: 'A split ends, also where the options name more ranges than the store has.',
    killedBy: [{ file: founding, name: 'more splits than it has' }],
  },
  {
    id: 'kv-placement-split-gets-range-of-options',
    file: 'packages/kv/src/embedded/shard-replicas.ts',
    find: 'isSplitOff ? undefined : this.#first[shard]?.range',
    replace: 'this.#first[shard]?.range',
    breaks: 'A shard that is split off begins without keys, whatever ranges the options name.',
    killedBy: [{ file: founding, name: 'more splits than it has' }],
  },
  {
    id: 'kv-placement-founds-a-lost-map',
    file: 'packages/cluster/src/compose/managed.ts',
    find: ' || (record.heldShards !== undefined && !host.stores(group))',
    replace: '',
    breaks: 'A host founds the map no second time after a repair of its disk has dropped it.',
    killedBy: [{ file: repaired, name: 'lost the map' }],
  },
  {
    id: 'kv-placement-founds-by-new-options',
    file: 'packages/runtime/src/snapshot/snapshot-taker.ts',
    find: 'policy.initial === true && this.#lastIndex === 0',
    replace: 'false',
    breaks:
      'The ranges and hosts of a store are those it was founded with, whatever its options are now.',
    killedBy: [founding],
  },
  {
    id: 'kv-placement-routes-to-ranges-of-options',
    file: 'packages/kv/src/routing/routes.ts',
    find: 'this.ranged && next.version >= this.#version',
    replace: 'false',
    breaks: 'Keys are looked for in the ranges of the map, and not in more of the options.',
    killedBy: [founding],
  },
  {
    id: 'kv-placement-drop-without-pause',
    file: 'packages/cluster/src/reconcile/store-replicas.ts',
    find: 'FETCH_TIMEOUT_MS }, false)',
    replace: 'FETCH_TIMEOUT_MS })',
    breaks: 'A host that cannot drop a replica does not keep the leader of the map busy.',
    killedBy: [
      {
        file: 'packages/cluster/test/reconcile/reconciler.test.ts',
        name: 'retries a drop once per poll while',
      },
    ],
  },
  {
    id: 'kv-placement-drain-adds-host',
    file: 'packages/kv/src/placement/reconcile/user-keeper.ts',
    find: "isKnown ? command : { ...command, state: 'gone' }",
    replace: 'command',
    breaks: 'The drain of a host that has left does not add it again.',
    killedBy: [
      {
        file: 'packages/kv/test/placement/map/orders.test.ts',
        name: 'to drain a removed or unknown host does not add the host',
      },
    ],
  },
  {
    id: 'kv-placement-move-to-full-disk-stays',
    file: 'packages/cluster/src/reconcile/admin-handler.ts',
    find: '[...report.shards, ...coming]',
    replace: 'report.shards',
    breaks: 'A move to a full disk is abandoned, so that its shard can be repaired.',
    killedBy: [{ file: 'packages/cluster/test/plan/full-disks.test.ts', name: 'count as failed' }],
  },
  {
    id: 'kv-placement-balances-onto-full-disk',
    file: 'packages/cluster/src/plan/planner.ts',
    find: '      if (this.#options.full?.has(target)) continue\n',
    replace: '',
    breaks: 'A host whose disk is full gets no new replicas.',
    killedBy: [
      {
        file: 'packages/cluster/test/plan/full-disks.test.ts',
        name: 'balancing moves replicas off full disks',
      },
    ],
  },
  {
    id: 'kv-placement-map-waits-for-space',
    file: 'packages/cluster/src/plan/map-planner.ts',
    find: 'lost === undefined ? undefined : others[0]',
    replace: 'undefined',
    breaks: 'A lost host of the map is replaced although all other disks are nearly full.',
    killedBy: [
      {
        file: 'packages/cluster/test/plan/full-disks.test.ts',
        name: 'a nearly full disk gets a shard map replica only as the last resort for a lost host',
      },
    ],
  },
  {
    id: 'kv-placement-leave-out-of-turn',
    file: 'packages/kv/src/placement/reconcile/user-keeper.ts',
    find: "if (command.type !== 'host') return",
    replace: "if (command.type !== 'host' || command.state === 'gone') return",
    breaks: 'The drain of a host that is leaving does not add it again.',
    killedBy: [{ file: 'packages/kv/test/placement/map/orders.test.ts', name: 'while it leaves' }],
  },
  {
    id: 'kv-placement-stopped-outlives-start',
    file: 'packages/kv/src/create-kv.ts',
    find: '...this.#store.stopped().map((replica) => replica.close(options).catch(() => {})),',
    replace: '',
    breaks: 'A store can be started again after a failed start in which a replica has stopped.',
    killedBy: [{ file: 'packages/kv/test/embedded/closing.test.ts', name: 'during a start' }],
  },
  {
    id: 'kv-placement-map-outlives-start',
    file: 'packages/cluster/src/compose/managed.ts',
    find: '    look()\n  } catch (error) {\n    await reconciler.close()\n    await reconciler.setReplicas.close()\n    await held?.replica.close()\n    throw error\n  }\n',
    replace:
      '  } catch (error) {\n    await reconciler.close()\n    await reconciler.setReplicas.close()\n    await held?.replica.close()\n    throw error\n  }\n  look()\n',
    breaks: 'A managed store whose start fails leaves no replica of the map and no timer.',
    killedBy: [
      { file: 'packages/kv/test/embedded/closing.test.ts', name: 'last step of the start' },
    ],
  },
  {
    id: 'kv-placement-map-opens-before-record',
    file: 'packages/cluster/src/compose/managed.ts',
    find: '  const known = (hasLeft ?',
    replace:
      '  if (hasLeft) await left.read().catch(() => startMap(undefined))\n  const known = (hasLeft ?',
    breaks: 'A start that fails at the record of having left the map leaves no replica of the map.',
    killedBy: [{ file: 'packages/kv/test/embedded/closing.test.ts', name: 'having left the map' }],
  },
  {
    id: 'kv-placement-move-outruns-cancel',
    file: 'packages/cluster/src/rebalance/rebalancer.ts',
    find: 'this.#cancelled.set(shard, move.id)',
    replace: 'this.#cancelled.delete(shard)',
    breaks: 'A move gets no learner while its cancellation waits.',
    killedBy: [
      {
        file: 'packages/kv/test/placement/moves/late-cancel.test.ts',
        name: 'a shard move does not advance while its cancellation is uncommitted',
      },
    ],
  },
  {
    id: 'kv-placement-map-move-outruns-cancel',
    file: 'packages/cluster/src/rebalance/map-rebalancer.ts',
    find: 'context.cancelled.set(THE_MAP, move.id)',
    replace: 'context.cancelled.delete(THE_MAP)',
    breaks: 'A cancellation that is committed late leaves the members of the map as they were.',
    killedBy: [
      { file: 'packages/cluster/test/rebalance/late-cancel.test.ts', name: 'does not advance' },
    ],
  },
  {
    id: 'kv-placement-lost-cancel-repeated',
    file: 'packages/cluster/src/rebalance/rebalancer.ts',
    find: 'isOpen && this.#cancelled',
    replace: '(isOpen || !isBlocked) && this.#cancelled',
    also: [
      {
        file: `${placement}/rebalance/rebalancer.ts`,
        find: '!hasPromoted(moving) && ',
        replace: '',
      },
    ],
    breaks: 'A move whose voters have changed since a lost cancellation is completed.',
    killedBy: [
      { file: 'packages/kv/test/placement/moves/late-cancel.test.ts', name: 'another leader' },
    ],
  },
  {
    id: 'kv-placement-cancel-of-earlier-epoch',
    file: 'packages/cluster/src/rebalance/rebalancer.ts',
    find: "role === 'leader' && epoch === since",
    replace: "role === 'leader' && epoch >= since",
    breaks:
      'A move is not cancelled after another leader of the map has made its new host a voter.',
    killedBy: [
      {
        file: 'packages/kv/test/placement/moves/changing-map-leaders.test.ts',
        name: 'elected again',
      },
    ],
  },
  {
    id: 'kv-placement-follower-continues-move',
    file: 'packages/cluster/src/rebalance/rebalancer.ts',
    find: "if (role === 'leader' && epoch",
    replace: "if (role !== 'leader' || epoch",
    breaks: 'A former leader of the map changes no members while its successor cancels the move.',
    killedBy: [
      {
        file: 'packages/kv/test/placement/moves/changing-map-leaders.test.ts',
        name: 'former leader',
      },
    ],
  },
  {
    id: 'kv-placement-map-learner-of-earlier-epoch',
    file: 'packages/cluster/src/rebalance/map-rebalancer.ts',
    find: 'replica.consensus().epoch !== epoch',
    replace: 'replica.consensus().epoch < epoch',
    breaks: 'The map gets no learner for a move that another leader has cancelled.',
    killedBy: [
      { file: 'packages/kv/test/placement/moves/changing-map-leaders.test.ts', name: 'no learner' },
    ],
  },
  {
    id: 'kv-placement-cancel-revived',
    file: 'packages/cluster/src/rebalance/rebalancer.ts',
    find: 'await replica.propose(encodeChange(NO_CHANGE), this.#options())',
    replace: "await replica.readBarrier('quorum', this.#options())",
    breaks: 'A move changes the voters only when no cancellation of it can be decided any more.',
    killedBy: [
      {
        file: 'tests/integration/test/reads/revived-cancellation.test.ts',
        name: 'deletes no voter',
      },
    ],
  },
  {
    id: 'kv-placement-cancelled-move-fences',
    file: 'packages/cluster/src/rebalance/rebalancer.ts',
    find: 'const held = await this.#uncancelled(shard, move)',
    replace: 'const held = map.machine.placement.shards[shard]',
    breaks: 'A shard gets its next epoch only from a move that the map will complete.',
    killedBy: [
      {
        file: 'packages/kv/test/placement/moves/changing-map-leaders.test.ts',
        name: 'no new epoch',
      },
    ],
  },
  {
    id: 'kv-placement-orphan-before-opening',
    file: 'packages/cluster/src/reconcile/store-replicas.ts',
    find: 'confirmed)) isComplete = false',
    replace: 'confirmed)) continue',
    breaks: 'A stored replica that moves away during the start of its host is dropped.',
    killedBy: [
      { file: 'packages/cluster/test/reconcile/reconciler.test.ts', name: 'before it is opened' },
    ],
  },
]

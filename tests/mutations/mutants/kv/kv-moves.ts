// Which moves get the limited room while some shards have lost their majority, and when a move is abandoned.
import type { Mutant } from '../../src/mutant.ts'

const file = 'packages/cluster/src/plan/planner.ts'
const killedBy = ['packages/cluster/test/plan/stuck-moves.test.ts']

export const mutants: readonly Mutant[] = [
  {
    id: 'kv-moves-stuck-take-room',
    file,
    find: 'move !== undefined && !skipped.has(shard)',
    replace: 'move !== undefined && shard >= 0',
    breaks: 'Shards without a majority do not keep others from their repair.',
    killedBy,
  },
  {
    id: 'kv-moves-stuck-occupy-hosts',
    file,
    find: 'move !== undefined && !options.skipped?.has(shard)',
    replace: 'move !== undefined && shard >= 0',
    breaks: 'A host gets replicas although moves without a majority wait to give it others.',
    killedBy,
  },
  {
    id: 'kv-moves-map-waits-for-failed-replica',
    file: 'packages/cluster/src/rebalance/map-rebalancer.ts',
    find: 'dead.has(id) || context.stopped?.has(id) === true',
    replace: 'dead.has(id)',
    breaks: 'A move of the map is abandoned if its new replica has failed.',
    killedBy: [
      {
        file: 'packages/cluster/test/rebalance/rebalancer.test.ts',
        name: 'its new replica fails',
      },
    ],
  },
  {
    id: 'kv-moves-unopened-map-not-reported',
    file: 'packages/cluster/src/reconcile/map-replica.ts',
    find: ": this.#failure === 'open-failed')",
    replace: ': false)',
    breaks: 'A move of the map is abandoned if its new replica does not open.',
    killedBy: [{ file: 'packages/cluster/test/moves/stopped-map.test.ts', name: 'does not open' }],
  },
  {
    id: 'kv-moves-cancelled-by-deposed-leader',
    file: 'packages/cluster/src/rebalance/shard-mover.ts',
    find: 'await groups.changeMembers(shard, voters, kept, version)',
    replace:
      'if (kept.length < learners.length) await groups.changeMembers(shard, voters, kept, version)',
    breaks: 'The map names the voters that the group of a shard has.',
    killedBy: ['packages/cluster/test/moves/deposed-leader.test.ts'],
  },
  {
    id: 'kv-moves-leadership-offered-for-ever',
    file: 'packages/cluster/src/rebalance/successors.ts',
    find: '    if (next !== undefined) hosts.add(next)\n',
    replace: '',
    breaks: 'A move away from a leader ends, whatever comes of the transfers of its leadership.',
    killedBy: [
      {
        file: 'packages/cluster/test/rebalance/rebalancer.test.ts',
        name: 'tries a leadership transfer once per host',
      },
      'packages/kv/test/placement/leadership/leaving-leaders.test.ts',
    ],
  },
  {
    id: 'kv-moves-lost-report-ends-failure',
    file: 'packages/cluster/src/rebalance/failures.ts',
    find: "code === 'MALFORMED' ? NONE : undefined",
    replace: 'NONE',
    breaks: 'A failed replica is replaced although some answers of its host are lost.',
    killedBy: ['packages/cluster/test/rebalance/failures.test.ts'],
  },
  {
    id: 'kv-moves-full-groups-unreported',
    file: 'packages/cluster/src/compose/managed.ts',
    find: 'voters < membersMax',
    replace: 'voters <= membersMax',
    breaks: 'A limit that leaves no room for a learner is reported.',
    killedBy: [{ file: 'packages/cluster/test/moves/host-limits.test.ts', name: 'membersMax' }],
  },
  {
    id: 'kv-moves-large-value-unreported',
    file: 'packages/kv/src/placement/ranges/transfer-scheduler.ts',
    find: '.warn({ shard, error }, message)',
    replace: '.debug({ shard, error }, message)',
    breaks: 'A split that waits for a higher limit is reported.',
    killedBy: [
      { file: 'packages/kv/test/placement/moves/host-limits.test.ts', name: 'commandBytesMax' },
    ],
  },
  {
    id: 'kv-moves-starved-by-range-transfer',
    file: 'packages/cluster/src/rebalance/rate-limiter.ts',
    find: 'if (ahead > 0) return false',
    replace: 'if (owed > 0) return false',
    breaks: 'A repair begins although a range transfer uses all of moveBytesPerSecond.',
    killedBy: [
      {
        file: 'packages/cluster/test/rebalance/rate-limiter.test.ts',
        name: 'admits moves between the chunks of a range transfer',
      },
    ],
  },
  {
    id: 'kv-moves-redirect-to-former-member',
    file: 'packages/kv/src/replica/dispatcher.ts',
    find: 'route?.members.find((id) => id === route.leader)',
    replace: 'route?.leader',
    breaks: 'Two former leaders of a shard redirect its calls to each other for ever.',
    killedBy: ['packages/kv/test/placement/leadership/former-leaders.test.ts'],
  },
  {
    id: 'kv-moves-replica-begun-by-older-map',
    file: 'packages/cluster/src/reconcile/store-replicas.ts',
    find: '    if (!this.wants(shard)) return this.stateOf(shard)\n',
    replace: '',
    breaks: 'A host creates no replica that its map has elsewhere by now.',
    killedBy: [
      {
        file: 'packages/kv/test/placement/reconcile/reconciler.test.ts',
        name: 'persists the users marker before creating a replica',
      },
    ],
  },
  {
    id: 'kv-moves-own-prepare-without-limit',
    file: 'packages/cluster/src/reconcile/admin-handler.ts',
    find: 'finishesWithin(store.host.clock, replicas.idle, timeoutMs)',
    replace: 'replicas.idle.then(() => true)',
    breaks: 'A host leaves the map although its rebalancer has waited for one of its own replicas.',
    killedBy: [
      {
        file: 'packages/kv/test/placement/leadership/leaving-leaders.test.ts',
        name: 'opened slowly',
      },
    ],
  },
  {
    id: 'kv-moves-prepared-before-a-drop',
    file: 'packages/cluster/src/reconcile/admin-handler.ts',
    find: 'isThere = isCurrent && ',
    replace: 'isThere = ',
    breaks: 'A move uses no replica that its host is about to drop.',
    killedBy: [
      {
        file: 'packages/kv/test/placement/reconcile/undropped.test.ts',
        name: 'returns to the leader',
      },
    ],
  },
  {
    id: 'kv-moves-postponed-drop-forgotten',
    file: 'packages/cluster/src/reconcile/store-replicas.ts',
    find: 'isBehind(map, confirmed)) return this.stateOf(shard)',
    replace: "isBehind(map, confirmed)) return 'absent'",
    breaks:
      'The data of a replica that is not open is dropped also if the first attempt has to wait.',
    killedBy: [
      {
        file: 'packages/cluster/test/reconcile/reconciler.test.ts',
        name: 'even if the local map lagged at first',
      },
    ],
  },
  {
    id: 'kv-moves-passes-pile-up',
    file: 'packages/cluster/src/reconcile/local-replicas.ts',
    find: '    if (this.#isPassQueued) return\n',
    replace: '',
    breaks:
      'A replica that is slow to fail to open does not keep moves of other shards from its host.',
    killedBy: [
      {
        file: 'packages/cluster/test/reconcile/reconciler.test.ts',
        name: 'prepares a shard while another shard is slow to fail to open',
      },
    ],
  },
  {
    id: 'kv-moves-new-host-founds',
    file: 'packages/cluster/src/reconcile/store-replicas.ts',
    find: 'if (held?.voters.includes(id) !== true) return undefined',
    replace: 'if (held === undefined) return undefined',
    breaks: 'A host to which a shard is moved joins its group, whatever its options say.',
    killedBy: [
      { file: 'packages/kv/test/placement/bootstrap/founding.test.ts', name: 'a new host whose' },
    ],
  },
  {
    id: 'kv-moves-removal-waits-for-good',
    file: 'packages/cluster/src/rebalance/working-voters.ts',
    find: 'voters.length > to.length && lackMajority(to, isDown)',
    replace: 'false',
    breaks: 'A move that only removes a voter does not wait for good for a host that has failed.',
    killedBy: [
      { file: 'packages/cluster/test/rebalance/rebalancer.test.ts', name: 'only removes a voter' },
    ],
  },
  {
    id: 'kv-moves-removal-without-majority',
    file: 'packages/cluster/src/plan/planner.ts',
    find: 'areEnough && this.#haveMajority(others, shard)',
    replace: 'areEnough',
    breaks: 'A removal that would be abandoned at once is not planned.',
    killedBy: [
      {
        file: 'packages/cluster/test/plan/stuck-moves.test.ts',
        name: 'a voter is removed without replacement only if the remaining voters have a quorum',
      },
    ],
  },
  {
    id: 'kv-moves-more-owners-found-again',
    file: 'packages/cluster/src/identity/decide.ts',
    find: 'stored && layoutConflict(own.options, stored,',
    replace: 'stored && layoutConflict(stored, stored,',
    breaks: 'New owners of a shard that is not managed do not found it again without its keys.',
    killedBy: [
      {
        file: 'packages/kv/test/placement/bootstrap/founding.test.ts',
        name: 'not managed refuses',
      },
    ],
  },
  {
    id: 'kv-moves-survivor-refused',
    file: 'packages/kv/src/embedded/fixed-placement.ts',
    find: 'membership?.version !== 1',
    replace: 'membership === undefined',
    also: [
      {
        file: 'packages/kv/src/embedded/fixed-placement.ts',
        find: 'layout === undefined && ',
        replace: '',
      },
    ],
    breaks: 'A host starts after the recovery from a lost majority has left a shard one voter.',
    killedBy: [
      { file: 'packages/kv/test/placement/bootstrap/founding.test.ts', name: 'the only voter' },
    ],
  },
  {
    id: 'kv-moves-uncommitted-members',
    file: 'packages/cluster/src/reconcile/group-leader.ts',
    find: 'return commitIndex >= first.lastIndex',
    replace: 'return commitIndex >= 0',
    breaks: 'A move acts on no membership whose version can be used again.',
    killedBy: [
      {
        file: 'packages/cluster/test/moves/uncommitted-members.test.ts',
        name: 'before its learner is committed',
      },
    ],
  },
  {
    id: 'kv-moves-removal-waits-for-writes',
    file: 'packages/cluster/src/reconcile/group-leader.ts',
    find: 'if (isStalled) return confirmsMembers(replica, membership, timeoutMs)',
    replace: 'if (isStalled) return false',
    breaks: 'A voter that keeps its shard from committing can be removed.',
    killedBy: [
      {
        file: 'packages/cluster/test/moves/uncommitted-members.test.ts',
        name: 'keeps a write from being committed',
      },
    ],
  },
  {
    id: 'kv-moves-stalled-members-unconfirmed',
    file: 'packages/cluster/src/reconcile/group-leader.ts',
    find: 'if (isStalled) return confirmsMembers(replica, membership, timeoutMs)',
    replace: 'if (isStalled) return true',
    breaks: 'A leader that commits nothing reports only committed members as settled.',
    killedBy: [
      {
        file: 'packages/cluster/test/moves/uncommitted-members.test.ts',
        name: 'before its learner is committed',
      },
    ],
  },
  {
    id: 'kv-moves-map-keeps-strays',
    file: 'packages/cluster/src/rebalance/map-rebalancer.ts',
    find: '    await removeStrays(context)\n',
    replace: '',
    breaks: 'A learner of the map that belongs to no move is removed.',
    killedBy: [
      { file: 'packages/cluster/test/rebalance/late-cancel.test.ts', name: 'belongs to no move' },
    ],
  },
  {
    id: 'kv-moves-repeated-join-checked-again',
    file: 'packages/cluster/src/reconcile/admin-handler.ts',
    find: 'if (known) return encodeAnswerJson(known)',
    replace: '',
    breaks: 'A command that is repeated with its key gets the same answer.',
    killedBy: [
      { file: 'packages/kv/test/access/repeated-join.test.ts', name: 'although the host is down' },
    ],
  },
  {
    id: 'kv-moves-recovered-shard-stays-alone',
    file: 'packages/cluster/src/rebalance/shard-mover.ts',
    find: 'to: targetOf(moving, isLost)',
    replace: 'to: planned.to',
    breaks: 'A shard that was made of its last replica gets its replicas back.',
    killedBy: [
      {
        file: 'packages/cluster/test/moves/last-replica.test.ts',
        name: 'a recovered shard',
      },
    ],
  },
  {
    id: 'kv-moves-recovered-map-stays-alone',
    file: 'packages/cluster/src/rebalance/map-rebalancer.ts',
    find: 'to: targetOf(moving, isLost)',
    replace: 'to: planned.to',
    breaks: 'A map that was made of its last replica gets its replicas back.',
    killedBy: [
      {
        file: 'packages/cluster/test/rebalance/recovered-map.test.ts',
        name: 'a recovered shard map regains its replicas while the lost hosts stay down',
      },
    ],
  },
  {
    id: 'kv-moves-promoted-survivor-dropped',
    file: 'packages/cluster/src/rebalance/move-target.ts',
    find: 'voters.includes(id) && !named.includes(id))',
    replace: 'voters.includes(id) && named.length === 0)',
    breaks: 'A move is not cancelled once a new host of it is a voter.',
    killedBy: [
      {
        file: 'packages/cluster/test/moves/last-replica.test.ts',
        name: 'the survivor is kept',
      },
    ],
  },
  {
    id: 'kv-moves-survivor-leaves-without-lost-hosts',
    file: 'packages/cluster/src/rebalance/move-target.ts',
    find: 'if (!to.some((id) => voters.includes(id))) return to',
    replace: '',
    breaks: 'A move that leaves out lost hosts keeps a voter of the group.',
    killedBy: [
      {
        file: 'packages/cluster/test/rebalance/recovered-map.test.ts',
        name: 'a move target keeps lost hosts if it would remove the survivor',
      },
    ],
  },
  {
    id: 'kv-moves-survivor-keeps-old-epoch',
    file: 'packages/kv/src/placement/reconcile/recovered-shards.ts',
    find: 'if (!routes.ranged) return true',
    replace: 'if (!routes.ranged) return false',
    breaks: 'A recovered shard takes writes although its survivor has missed a move.',
    killedBy: [
      { file: 'packages/kv/test/placement/recovery/missed-epochs.test.ts', name: 'hash slot' },
    ],
  },
  {
    id: 'kv-moves-unreached-host-awaited',
    file: 'packages/cluster/src/rebalance/shard-mover.ts',
    find: 'detector.unreached.lasts(group.leader, id) ||',
    replace: '',
    breaks: 'A move ends although the leader of the shard does not reach its new host.',
    killedBy: [
      {
        file: 'packages/cluster/test/moves/unreached-learners.test.ts',
        name: 'a repair picks a third destination if the shard leader cannot reach the first two',
      },
    ],
  },
  {
    id: 'kv-moves-unreached-host-avoided-for-good',
    file: 'packages/cluster/src/rebalance/rebalancer.ts',
    find: '!due.includes(shard) &&',
    replace: 'shard !== next &&',
    breaks: 'A host gets replicas again once the leader of the shard reaches it.',
    killedBy: [
      {
        file: 'packages/cluster/test/moves/unreached-learners.test.ts',
        name: 'a repair without a reachable destination uses no move slot until the link heals',
      },
    ],
  },
  {
    id: 'kv-moves-merged-survivor-fenced',
    file: 'packages/kv/src/placement/ranges/ownership-checks.ts',
    find: 'return owned === range',
    replace: 'return true',
    breaks: 'A move does not route merged keys back to a survivor that has missed the merge.',
    killedBy: [
      { file: 'packages/kv/test/placement/recovery/missed-epochs.test.ts', name: 'merged keys' },
    ],
  },
  {
    id: 'kv-moves-backup-trusts-survivor',
    file: 'packages/kv/src/backup/cut.ts',
    find: 'const isWider = own <= epoch',
    replace: 'const isWider = own < 0',
    breaks: 'A backup has the current values of keys whose split a survivor has missed.',
    killedBy: [
      {
        file: 'packages/kv/test/placement/recovery/missed-ranges.test.ts',
        name: 'from the new shard',
      },
    ],
  },
  {
    id: 'kv-moves-survivor-keeps-given-keys',
    file: 'packages/kv/src/placement/reconcile/recovered-shards.ts',
    find: 'if (handover === undefined) return',
    replace: 'if (handover !== -1) return',
    breaks: 'A survivor that has missed only the deletion of given keys is split and merged again.',
    killedBy: [
      { file: 'packages/kv/test/placement/recovery/survivors.test.ts', name: 'a merge waits' },
    ],
  },
  {
    id: 'kv-moves-survivor-forgets-returned-keys',
    file: 'packages/kv/src/placement/reconcile/recovered-shards.ts',
    find: '|| holds(owned, outgoing.start)',
    replace: '|| holds(undefined, outgoing.start)',
    breaks: 'A repeated deletion spares keys that were merged back.',
    killedBy: [
      { file: 'packages/kv/test/placement/recovery/survivors.test.ts', name: 'earlier release' },
    ],
  },
  {
    id: 'kv-moves-old-map-forgets-current-split',
    file: 'packages/kv/src/placement/reconcile/recovered-shards.ts',
    find: 'machine.epoch > held.epoch ||',
    replace: '',
    breaks: 'Keys are deleted only once the map has recorded their transfer.',
    killedBy: [
      { file: 'packages/kv/test/placement/recovery/survivors.test.ts', name: 'an old map' },
    ],
  },
  {
    id: 'kv-moves-survivor-gives-range',
    file: 'packages/kv/src/placement/ranges/range-transfer.ts',
    find: '!this.#isGiven && !isAsMapped(source, giver)',
    replace: 'id < 0',
    breaks: 'A survivor with another range gets no epoch by a split or merge.',
    killedBy: [
      { file: 'packages/kv/test/placement/recovery/survivors.test.ts', name: 'gives no survivor' },
    ],
  },
  {
    id: 'kv-moves-survivor-merge-planned',
    file: 'packages/kv/src/placement/ranges/ownership-checks.ts',
    find: 'of [change.shard, to]',
    replace: 'of [change.shard]',
    breaks: 'No automatic merge keeps the neighbor of a survivor busy for ever.',
    killedBy: [
      {
        file: 'packages/kv/test/placement/recovery/survivors.test.ts',
        name: 'no merge is planned',
      },
    ],
  },
  {
    id: 'kv-moves-begun-merge-refused',
    file: 'packages/kv/src/placement/ranges/range-transfer.ts',
    find: '=== id ? hasMappedRange : isAsMapped',
    replace: '=== -1 ? hasMappedRange : isAsMapped',
    breaks: 'A merge ends that an earlier release has begun with a survivor of the right range.',
    killedBy: [
      { file: 'packages/kv/test/placement/recovery/survivors.test.ts', name: 'a merge ends' },
    ],
  },
  {
    id: 'kv-moves-read-map-not-followed',
    file: 'packages/cluster/src/compose/managed.ts',
    find: 'map.version > store.routes.version',
    replace: 'map.version < 0',
    breaks: 'A backup after a read of the placement takes each key from the shard that it names.',
    killedBy: [
      { file: 'packages/kv/test/placement/recovery/missed-ranges.test.ts', name: 'has just read' },
    ],
  },
  {
    id: 'kv-moves-map-hosts-stay-unlisted',
    file: 'packages/cluster/src/rebalance/map-rebalancer.ts',
    find: 'if (leaving.length < 2)',
    replace: 'if (leaving.length < 9)',
    breaks:
      'A failed host of the map is replaced although the partitioner does not name the others.',
    killedBy: [
      { file: 'packages/kv/test/placement/map/unlisted-map-hosts.test.ts', name: 'failed host a' },
    ],
  },
  {
    id: 'kv-moves-unlisted-map-host-not-drained',
    file: 'packages/kv/src/placement/reconcile/user-keeper.ts',
    find: 'isKnown ? command :',
    replace: 'isKnown && isThere ? command :',
    breaks: 'A host of the map can be drained although the partitioner does not name it.',
    killedBy: [
      {
        file: 'packages/kv/test/placement/map/unlisted-map-hosts.test.ts',
        name: 'after their drain',
      },
    ],
  },
  {
    id: 'kv-moves-unlisted-map-host-before-drained',
    file: 'packages/cluster/src/rebalance/map-rebalancer.ts',
    find: "(hosts[id] ?? 'draining') === 'draining'",
    replace: 'hosts[id] === undefined',
    breaks:
      'A running host that only `mapHosts` names does not take the successor of a drained one.',
    killedBy: [
      {
        file: 'packages/kv/test/placement/map/unlisted-map-hosts.test.ts',
        name: 'leave the successors',
      },
    ],
  },
  {
    id: 'kv-moves-single-unlisted-map-host-stays',
    file: 'packages/cluster/src/rebalance/map-rebalancer.ts',
    find: 'leaving.length < 2',
    replace: 'leaving.length < 1',
    breaks: 'The map moves off a single host that the partitioner does not name.',
    killedBy: [
      {
        file: 'packages/kv/test/placement/map/unlisted-map-hosts.test.ts',
        name: 'a single such host',
      },
    ],
  },
  {
    id: 'kv-moves-refused-cordon-blocks-map',
    file: 'packages/cluster/src/rebalance/map-rebalancer.ts',
    find: "results.some(({ status }) => status === 'fulfilled')",
    replace: 'results.length > 0',
    breaks: 'A host of the map that cannot be cordoned is replaced.',
    killedBy: [
      {
        file: 'packages/kv/test/placement/map/unlisted-map-hosts.test.ts',
        name: 'gives no promise',
      },
    ],
  },
  {
    id: 'kv-moves-cordon-undoes-drain',
    file: 'packages/kv/src/placement/reconcile/user-keeper.ts',
    find: 'if (ifUnlisted && !isUnlisted)',
    replace: 'if (ifUnlisted && !isUnlisted && !isThere)',
    breaks: 'The cordon by the leader of the map does not undo an order of an operator.',
    killedBy: [
      { file: 'packages/kv/test/placement/map/unlisted-map-hosts.test.ts', name: 'does not undo' },
    ],
  },
  {
    id: 'kv-moves-unlisted-map-host-blocks-others',
    file: 'packages/cluster/src/plan/map-planner.ts',
    find: 'unlisted.length > 0 ?',
    replace: 'unlisted.length > 1 ?',
    breaks:
      'One failed host that only `mapHosts` names does not keep other hosts of the map from being replaced.',
    killedBy: [
      { file: 'packages/kv/test/placement/map/unlisted-map-hosts.test.ts', name: 'before another' },
    ],
  },
  {
    id: 'kv-moves-unlisted-map-host-asked-late',
    file: 'packages/kv/src/replica/store.ts',
    find: '...context.unlistedHosts()',
    replace: '...context.unlistedHosts().slice(1)',
    breaks: 'A host of the map that has run and failed does not delay the abandonment of a split.',
    killedBy: [
      {
        file: 'packages/kv/test/placement/map/unlisted-map-hosts.test.ts',
        name: 'has run and failed',
      },
    ],
  },
  {
    id: 'kv-moves-unlisted-map-host-not-awaited',
    file: 'packages/kv/src/placement/reconcile/user-keeper.ts',
    find: 'withMapHosts(placement())',
    replace: 'Object.keys(placement().hosts)',
    breaks: 'A change of users ends once every host that is reached has it.',
    killedBy: [
      {
        file: 'packages/kv/test/placement/map/unlisted-map-hosts.test.ts',
        name: 'a change of users',
      },
    ],
  },
  {
    id: 'kv-moves-repair-waits-for-busy-host',
    file: 'packages/cluster/src/plan/planner.ts',
    find: '[...free, ...candidates]',
    replace: '[...candidates, ...free]',
    breaks: 'A host whose moves never end does not keep other shards from repair.',
    killedBy: ['packages/cluster/test/plan/busy-hosts.test.ts'],
  },
  {
    id: 'kv-moves-refused-writes-are-not-full',
    file: 'packages/cluster/src/reconcile/admin-handler.ts',
    find: " || code === 'DISK_FULL'",
    replace: '',
    breaks: 'A move to a disk that refuses writes is abandoned, also if the disk reports space.',
    killedBy: [
      {
        file: 'packages/cluster/test/moves/full-disks.test.ts',
        name: 'shards are repaired while moving to a disk that refuses writes without reporting low space',
      },
    ],
  },
  {
    id: 'kv-moves-votes-before-restore',
    file: 'packages/cluster/src/reconcile/replica-progress.ts',
    find: 'if (waitedMs >= WAIT_MAX_MS) return false',
    replace: 'if (waitedMs >= WAIT_MAX_MS) return true',
    breaks: 'A new replica becomes a voter only once it has restored its snapshot.',
    killedBy: ['packages/kv/test/placement/moves/restoring-learners.test.ts'],
  },
  {
    id: 'kv-moves-waits-for-lasting-backlog',
    file: 'packages/cluster/src/reconcile/replica-progress.ts',
    find: '? commitIndex : firstIndex - 1',
    replace: '? commitIndex : commitIndex',
    breaks:
      'A move of one of three replicas ends also under a load that keeps the new replica behind.',
    killedBy: [
      { file: 'packages/kv/test/placement/moves/restoring-learners.test.ts', name: 'a load' },
    ],
  },
  {
    id: 'kv-moves-prepare-renamed-on-the-wire',
    file: 'packages/cluster/src/protocol/admin.ts',
    find: 'isLearner: mayVoteNext',
    replace: 'mayVoteNext',
    breaks: 'A released host can read that its new replica may vote next.',
    killedBy: [
      {
        file: 'packages/kv/test/placement/map/admin.test.ts',
        name: 'to prepare a voter keeps the wire format of released hosts',
      },
    ],
  },
  {
    id: 'kv-moves-first-map-not-stored',
    file: 'packages/cluster/src/rebalance/rebalancer.ts',
    find: 'map.replica.consensus().appliedIndex === 0',
    replace: 'map.replica.consensus().appliedIndex < 0',
    breaks: 'A map that has never changed is stored, so other options do not replace it.',
    killedBy: ['tests/integration/test/membership/unchanged-map.test.ts'],
  },
  {
    id: 'kv-moves-founds-with-other-replicas',
    file: 'packages/cluster/src/map/first-voters.ts',
    find: 'map.replicas !== initial.replicas',
    replace: 'map.replicas < 0',
    breaks: 'A host that first starts after `replicas` has changed founds no second group.',
    killedBy: ['packages/cluster/test/map/first-voters.test.ts'],
  },
  {
    id: 'kv-moves-first-voter-only-joins',
    file: 'packages/cluster/src/map/first-voters.ts',
    find: 'held?.epoch === 1',
    replace: 'held?.epoch === 1 && map.replicas === initial.replicas',
    breaks: 'A shard begins also if a voter that it needs first starts with another `replicas`.',
    killedBy: ['packages/cluster/test/map/first-voters.test.ts'],
  },
]

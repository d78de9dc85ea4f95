// The entry point of the package, and a guide to its source.
//
// The algorithm is Sequence Paxos: Multi-Paxos in which the value of a ballot is a whole log. A
// proposer runs phase 1 once, for all slots, and then extends the log with phase 2.
//
// Reading order:
//
//    1. synod.ts                              both phases for a single value; stands alone
//    2. wire/ballot.ts, state/quorums.ts      ballots, and why quorums must intersect
//    3. state/state.ts                        the state of each role
//    4. prepare.ts                            phase 1a: request promises
//    5. follower/promise.ts                   phase 1b: promise
//    6. promises.ts, adopt.ts                 adopt the log of the highest ballot
//    7. leader/{lead,propose,replication}.ts  phase 2a: send entries
//    8. follower/accept.ts                    phase 2b: accept
//    9. leader/decide.ts, follower/learn.ts   learn what is chosen
//   10. core.ts, receive.ts, recover.ts       inputs, persistence and restarts
//   11. election.ts                           who starts phase 1, and when
//   12. leader/membership.ts, activate.ts     reconfiguration
//   13. reads.ts, follower/snapshot.ts        reads and compaction
//
// These files hold "plain Paxos". All other rules are extensions. They are in extensions/, and for
// fast failover also in `@quorate/core/internal`. You need not open either: at each call, a comment
// names the extension and says what plain Paxos does there. "Not in plain Paxos" means that you can
// skip the statement or block. The extensions are:
//
//   leases.ts               reads without a round trip
//   quorum-reads.ts         reads without a leader
//   bounded-staleness.ts    local reads of a known maximum age
//   leadership-transfer.ts  a change of leader without an election timeout
//   fast-failover.ts        an early election when the leader's process has ended
//   hibernation.ts          no heartbeats in idle groups
//   stalled-disk.ts         a leader steps down if its disk hangs
//   state-transfer/         a snapshot replaces a damaged state machine
//   lost-state/             empty disks and damaged logs; begin with voting.ts
//
// Unless an example says otherwise, the voters are a, b and c, with default options. Ballot 2b is
// round 2 of proposer b, so 1a < 2a < 2b. The log [x y] has x in slot 1 and y in slot 2. The code
// says "index" for slot, and "decided" for chosen. A configuration is one version of the
// membership. A donor is a replica that serves entries or a snapshot. In signatures, `r` is this
// replica, `m` a message and `p` the leader's record of a peer. The transcripts in test/testdata
// show complete runs, message by message.
/**
 * Multi-Paxos consensus for replicated logs, and single-decree Paxos for study.
 *
 * @packageDocumentation
 */
import type { ConsensusFactory } from '@quorate/core'
import { PaxosCore } from './core.ts'
import type { PaxosOptions, ResolvedOptions } from './options.ts'
import { resolveOptions } from './options.ts'
import { recover } from './recover.ts'
import { FORMAT } from './state/hard-state.ts'
import { recovery } from './extensions/lost-state/quorum-loss.ts'
import { WIRE_VERSION, paxosCodec } from './wire/codec.ts'
import type { PaxosMessage } from './wire/messages.ts'
import { acceptQuorum } from './state/quorums.ts'

export { partsOf as ballotParts } from './wire/ballot.ts'
export type { Ballot, BallotParts } from './wire/ballot.ts'
export type { Floor } from './wire/floor.ts'
export type * from './wire/messages.ts'
export type { PaxosOptions, PaxosQuorums } from './options.ts'
export * from './synod.ts'

/**
 * Creates the Multi-Paxos consensus algorithm for a store or a replica.
 *
 * Pass the result as the `consensus` option of `openStore`, `createKv` or `createReplica`. The
 * algorithm is Lamport's (1998), in the sequence form of Haridi et al. (2019).
 *
 * @example
 * ```ts
 * import { paxos } from '@quorate/paxos'
 * import { createHost, replicate } from '@quorate/runtime'
 * import { memoryStorage } from '@quorate/storage-memory'
 * import { memoryNetwork } from '@quorate/transport-memory'
 *
 * const transport = memoryNetwork().transport()
 * const host = await createHost({ id: 'a', storage: memoryStorage(), transport })
 * const counter = await replicate(host, {
 *   group: 'counter',
 *   consensus: paxos({ electionTimeoutMs: 2_000 }),
 *   voters: ['a'], // in a cluster, list every host
 *   initial: { count: 0 },
 *   commands: { add: (state, by: number) => (state.count += by) },
 * })
 * console.log(await counter.add(2)) // → 2
 * await host.close()
 * ```
 *
 * @param options Timeouts, quorum sizes and this replica's leadership priority.
 * @returns A factory that creates one consensus core per replica.
 * @throws `INVALID_OPTIONS` if an option is unknown or out of range. `quorums` is checked against
 * the number of voters later, when a replica is created.
 */
export function paxos(options: PaxosOptions = {}): ConsensusFactory<PaxosMessage> {
  const resolved = resolveOptions(options)
  // With `alone`, a read barrier must prove that the replica leads. A quorum read does not.
  const alone = factory({ ...resolved, priority: 1, quorums: undefined, quorumReads: false })
  const { quorums, quorumReads: _, ...shared } = options
  return { ...factory(resolved), alone, sharedOptions: quorums === undefined ? shared : undefined }
}

function factory(options: ResolvedOptions): ConsensusFactory<PaxosMessage> {
  const { quorums } = options
  return {
    name: 'paxos',
    wireVersion: WIRE_VERSION,
    format: FORMAT,
    codec: paxosCodec,
    isCommitNotice: ({ type }) => type === 'decide',
    hasOrderedEpochs: true,
    electionTimeoutMs: options.electionTimeoutMs,
    commitQuorum: (voters) => acceptQuorum(voters, options),
    quorumOptions: quorums && `quorums: { prepare: ${quorums.prepare}, accept: ${quorums.accept} }`,
    create: (init) => new PaxosCore(recover(init, options)),
    // Recovery leaves one voter, and judges by majorities what may be lost.
    recovery: quorums === undefined ? recovery : undefined,
  }
}

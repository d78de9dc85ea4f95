// The entry point of the package: the factory, its options and the message types.
//
// Reading order:
//
//   1. state/state.ts                the state of a replica, by role
//   2. core.ts, receive.ts           one step; persistence; the rules for terms
//   3. follower/election-timer.ts    the election timeout
//      election.ts                   votes, election restriction, pre-vote
//   4. leader/propose.ts             a client's command
//      leader/replication.ts         sending entries
//      follower/append.ts            log matching and conflicts
//      leader/acknowledgements.ts    the leader's view of each follower
//   5. leader/commit.ts, apply.ts    when an entry is committed and applied
//      state/quorums.ts              majorities
//   6. leader/tick.ts                the leader's timer; check quorum
//      leader/rounds.ts              sending heartbeats; leases
//      follower/heartbeats.ts        receiving heartbeats
//   7. leader/reads.ts               ReadIndex
//   8. leader/membership.ts          joint consensus
//   9. follower/snapshot.ts          compaction and snapshots
//  10. leader/transfer.ts            leadership transfer
//
// These files hold "plain Raft": the rules of the paper and the dissertation. README.md in this
// folder follows an election and a commit through them, function by function.
//
// All other rules are extensions. They are in extensions/, and for fast failover also in
// `@quorate/core/internal`. You need not open either: at each call, a comment names the extension
// and says what plain Raft does there. "Not in plain Raft" means that you can skip the statement
// or block. The fields of extensions come last in state/state.ts and state/progress.ts; read a flag
// such as `hasLostState` or `hibernating` as false.
//
// `core/src/algorithm` has the log, the outbox and other parts that Paxos uses too.
//
// "Raft, section N" cites the extended paper by Ongaro and Ousterhout (2014), and "Ongaro, section
// N" the dissertation (2014). In the code, `r` is the replica, `m` a message and `p` the leader's
// record of a peer. `r.mark` and `r.event` only trace. Types shared with Paxos call a term an
// `epoch`. Examples use the default options and the voters A, B and C unless they say otherwise,
// and draw a log as the terms of its entries.
/**
 * Raft as a pure, synchronous state machine.
 *
 * @packageDocumentation
 */
import type { ConsensusFactory } from '@quorate/core'
import { raftCodec, WIRE_VERSION } from './wire/codec.ts'
import { RaftCore } from './core.ts'
import { FORMAT } from './state/hard-state.ts'
import { recovery } from './state/offline.ts'
import type { RaftMessage } from './wire/messages.ts'
import type { RaftOptions, ResolvedOptions } from './options.ts'
import { resolveOptions, sharedOptions } from './options.ts'
import { recover } from './recover.ts'
import { commitQuorum } from './state/quorums.ts'

export type * from './wire/messages.ts'
export type { RaftOptions } from './options.ts'

/**
 * Creates the Raft consensus algorithm, for the `consensus` option of a store or replica.
 *
 * @example
 * ```ts
 * import { raft } from '@quorate/raft'
 * import { createHost, replicate } from '@quorate/runtime'
 * import { memoryStorage } from '@quorate/storage-memory'
 * import { memoryNetwork } from '@quorate/transport-memory'
 *
 * const transport = memoryNetwork().transport()
 * const host = await createHost({ id: 'a', storage: memoryStorage(), transport })
 * const counter = await replicate(host, {
 *   group: 'counter',
 *   consensus: raft({ electionTimeoutMs: 2_000 }),
 *   voters: ['a'], // in a cluster, list every host
 *   initial: { count: 0 },
 *   commands: { add: (state, by: number) => (state.count += by) },
 * })
 * console.log(await counter.add(2)) // → 2
 * await host.close()
 * ```
 *
 * @returns A factory that creates one consensus core per replica. Groups can share the factory.
 * @throws `INVALID_OPTIONS` if an option is unknown, has the wrong type or is out of range, or if
 * `heartbeatIntervalMs` exceeds a third of `electionTimeoutMs`.
 */
export function raft(options: RaftOptions = {}): ConsensusFactory<RaftMessage> {
  const resolved = resolveOptions(options)
  const alone = factory({ ...resolved, priority: 1 })
  return { ...factory(resolved), alone, sharedOptions: sharedOptions(options) }
}

function factory(options: ResolvedOptions): ConsensusFactory<RaftMessage> {
  return {
    name: 'raft',
    wireVersion: WIRE_VERSION,
    format: FORMAT,
    codec: raftCodec,
    isCommitNotice: ({ type }) => type === 'commit',
    hasOrderedEpochs: true,
    electionTimeoutMs: options.electionTimeoutMs,
    commitQuorum: (voters) => commitQuorum(voters, options),
    quorumOptions: options.commitSlack > 0 ? `commitSlack: ${options.commitSlack}` : undefined,
    create: (init) => new RaftCore(recover(init, options)),
    recovery,
  }
}

// Paxos for Quorate: one factory, with the types of its messages and options.
/**
 * Multi-Paxos in the sequence form, as an algorithm to give to a host.
 *
 * @packageDocumentation
 */
import type { ConsensusFactory } from '@quorate/core'
import { PaxosCore } from './core.ts'
import type { PaxosOptions, ResolvedOptions } from './options.ts'
import { resolveOptions } from './options.ts'
import { recover } from './recover.ts'
import { FORMAT } from './state/hard-state.ts'
import { recovery } from './state/offline.ts'
import { WIRE_VERSION, paxosCodec } from './wire/codec.ts'
import type { PaxosMessage } from './wire/messages.ts'

export { paxosCodec } from './wire/codec.ts'
export { partsOf as ballotParts } from './wire/ballot.ts'
export type { Ballot, BallotParts } from './wire/ballot.ts'
export type { Floor } from './wire/floor.ts'
export type * from './wire/messages.ts'
export type { PaxosOptions, PaxosQuorums } from './options.ts'
export * from './synod.ts'

/**
 * Multi-Paxos (Lamport, 1998, in the sequence form of Haridi et al., 2019), as an algorithm to give
 * to a host.
 *
 * @throws QuorateError `INVALID_OPTIONS`
 *
 * @example
 * ```ts
 * const store = await openStore({ data: './data', consensus: paxos({ electionTimeoutMs: 2_000 }) })
 * ```
 */
export function paxos(options: PaxosOptions = {}): ConsensusFactory<PaxosMessage> {
  const resolved = resolveOptions(options)
  // A read barrier there has to mean that the replica leads, which a quorum read does not.
  const alone = factory({ ...resolved, priority: 1, quorums: undefined, quorumReads: false })
  return { ...factory(resolved), alone }
}

function factory(options: ResolvedOptions): ConsensusFactory<PaxosMessage> {
  return {
    name: 'paxos',
    wireVersion: WIRE_VERSION,
    format: FORMAT,
    codec: paxosCodec,
    isCommitNotice: ({ type }) => type === 'decide',
    hasOrderedEpochs: true,
    create: (init) => new PaxosCore(recover(init, options)),
    // Recovery leaves one voter, and judges by majorities what may be lost.
    recovery: options.quorums === undefined ? recovery : undefined,
  }
}

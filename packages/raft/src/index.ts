// Raft for Quorate: one factory, with the types of its messages and options.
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
import { resolveOptions } from './options.ts'
import { recover } from './recover.ts'

export { raftCodec } from './wire/codec.ts'
export type * from './wire/messages.ts'
export type { RaftOptions } from './options.ts'

/**
 * Raft (Ongaro, 2014), as an algorithm to give to a host.
 *
 * @throws QuorateError `INVALID_OPTIONS`
 *
 * @example
 * ```ts
 * const store = await openStore({ data: './data', consensus: raft({ electionTimeoutMs: 2_000 }) })
 * ```
 */
export function raft(options: RaftOptions = {}): ConsensusFactory<RaftMessage> {
  const resolved = resolveOptions(options)
  return { ...factory(resolved), alone: factory({ ...resolved, priority: 1 }) }
}

function factory(options: ResolvedOptions): ConsensusFactory<RaftMessage> {
  return {
    name: 'raft',
    wireVersion: WIRE_VERSION,
    format: FORMAT,
    codec: raftCodec,
    isCommitNotice: ({ type }) => type === 'commit',
    hasOrderedEpochs: true,
    create: (init) => new RaftCore(recover(init, options)),
    recovery,
  }
}

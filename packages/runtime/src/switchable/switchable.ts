// A consensus algorithm that runs one of several others on one log, and changes between them while
// the group runs. A group passes through numbered eras, each with one algorithm. An era ends at a
// committed entry, its seal:
//
//     index   1  2  3  4     5  6
//     entry   x  y  z  seal  u  v
//             era 0: Raft    era 1: Paxos
//
// Reading order:
//
//   1. era.ts, state.ts   eras, seals and the state of a replica
//   2. core.ts            one step, and the rule for messages of other eras
//   3. seal.ts            the leader checks its members, and appends the seal
//   4. inner.ts           a step of the current algorithm, which may commit the seal
//   5. enter.ts           the old core stops, and the new core starts
//   6. catch-up.ts        a replica that lacks the seal fetches it
//
// "Rule N" cites the safety argument of ADR 104. In the code, `r` is the replica and `m` a message.
// Examples have the voters A, B and C.
import { QuorateError } from '@quorate/core'
import type { ConsensusFactory } from '@quorate/core'
import { SwitchableCore } from './core.ts'
import type { Algorithm, Algorithms } from './era.ts'
import { isSwapMessage, messageCodec } from './messages.ts'
import { recoveryOf } from './offline.ts'
import { SwitchState } from './state.ts'

/**
 * Combines consensus algorithms, so that a running group can change between them with `changeConsensus`.
 *
 * A group starts with the first algorithm, and opens data that this algorithm has written on its own.
 * Keep it first, also after a change: each replica stores which algorithm it runs.
 *
 * @throws `INVALID_OPTIONS` if two algorithms have one name, or one lacks `hasOrderedEpochs` or
 *   `recovery.takeOver`.
 *
 * @example
 * ```ts
 * import { paxos } from '@quorate/paxos'
 * import { raft } from '@quorate/raft'
 * import { replicate, switchable, type Host } from '@quorate/runtime'
 *
 * declare const host: Host
 *
 * const counter = await replicate(host, {
 *   group: 'counter',
 *   consensus: switchable(raft(), paxos()),
 *   voters: ['a', 'b', 'c'],
 *   initial: { count: 0 },
 *   commands: { add: (state, by: number) => (state.count += by) },
 * })
 * await counter.changeConsensus('paxos')
 * ```
 */
export function switchable(
  first: ConsensusFactory,
  ...others: readonly ConsensusFactory[]
): ConsensusFactory {
  const algorithms: Algorithms = [checked(first), ...others.map(checked)]
  const names = algorithms.map(({ name }) => name)
  if (new Set(names).size < names.length)
    throw refusal(`pass each algorithm once, got ${names.join(', ')}`)
  const { name, wireVersion, format, electionTimeoutMs } = first
  return {
    name,
    wireVersion,
    format,
    electionTimeoutMs,
    algorithms,
    codec: messageCodec(algorithms),
    hasOrderedEpochs: true,
    isCommitNotice(m) {
      if (!isSwapMessage(m)) return first.isCommitNotice?.(m) === true
      return (
        m.swapType === 'inner' &&
        algorithms[names.indexOf(m.algorithm)]?.isCommitNotice?.(m.inner) === true
      )
    },
    commitQuorum: (voters) =>
      Math.min(...algorithms.map((each) => each.commitQuorum?.(voters) ?? 0)),
    create: (init) => new SwitchableCore(new SwitchState(init, algorithms)),
    alone: first.alone ?? first,
    recovery: recoveryOf(algorithms),
  }
}

function checked(factory: ConsensusFactory | undefined): Algorithm {
  if (typeof factory?.create !== 'function')
    throw refusal('pass algorithms, as in switchable(raft(), paxos())')
  const { name, algorithms, hasOrderedEpochs, recovery } = factory
  if (algorithms !== undefined)
    throw refusal('pass all algorithms to one call instead of nesting calls')
  if (hasOrderedEpochs !== true)
    throw refusal(
      `${name} must have hasOrderedEpochs, because replicas identify the last entry of an algorithm by its index and epoch`,
    )
  if (recovery?.takeOver === undefined)
    throw refusal(
      `${name} cannot continue another algorithm's log; it needs recovery.takeOver, and must elect by majorities instead of custom quorums`,
    )
  return factory as Algorithm
}

function refusal(reason: string): QuorateError {
  return new QuorateError('INVALID_OPTIONS', `switchable: ${reason}`)
}

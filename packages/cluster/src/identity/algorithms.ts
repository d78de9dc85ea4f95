// The name of a cluster's initial algorithm stays in its storage and frames, also after a change (ADR 104). Options may name
// any algorithm that the cluster has used, so a host arranges them with the initial algorithm first.
import { QuorateError } from '@quorate/core'
import type { ConsensusFactory } from '@quorate/core'
import { switchable } from '@quorate/runtime'

/** The names of the algorithms that a factory can run. */
export function algorithmNames(consensus: ConsensusFactory): readonly string[] {
  return (consensus.algorithms ?? [consensus]).map(({ name }) => name)
}

/** The same algorithms, beginning with `initial` if that is among them. */
export function startingWith(
  consensus: ConsensusFactory,
  initial: string | undefined,
): ConsensusFactory {
  const { algorithms = [] } = consensus
  const first = algorithms.find(({ name }) => name === initial)
  if (first === undefined || initial === consensus.name) return consensus
  return switchable(first, ...algorithms.filter((other) => other !== first))
}

/** Why a host cannot serve a cluster that has used these algorithms, with the remedy. */
export function algorithmConflict(
  consensus: ConsensusFactory,
  used: readonly string[] = [],
): string | undefined {
  const names = algorithmNames(consensus)
  if (used.every((name) => names.includes(name))) return undefined
  const calls = used.map((name) => `${name}()`).join(', ')
  return `the store has changed its consensus algorithm, but its options allow only ${names.join(', ')}: start it with consensus: switchable(${calls})`
}

/**
 * The factory for a shard whose kind passes its own, as a log does. The shard keeps the kind's options, and changes its
 * algorithm with the cluster unless those options rule that out.
 */
export function consensusOfKind(
  kind: string,
  given: ConsensusFactory,
  cluster: ConsensusFactory,
  used: readonly string[] = [],
): ConsensusFactory {
  if (given === cluster) return cluster
  const own = given.algorithms ?? (given.sharedOptions && [given])
  const [first, ...others] = (cluster.algorithms ?? []).map(
    (each) => own?.find(({ name }) => name === each.name) ?? each,
  )
  if (own && first && [cluster.name, ...used].includes(given.name))
    return switchable(first, ...others)
  if (given.name === cluster.name) return given
  throw new QuorateError(
    'INVALID_OPTIONS',
    `the shards of "${kind}" must use the cluster's algorithm, ${cluster.name}`,
  )
}

// Compares the quorum options of two replicas. Quorums of different sizes need not intersect, which loses committed entries.
import type { ConsensusFactory, NodeId } from '@quorate/core'
import type { HostedReplica } from '../replica/hosted-replica.ts'

/** The `quorumOptions` of each algorithm that a replica can run; empty for majorities. */
export type QuorumOptions = Readonly<Record<string, string>>

export function quorumOptionsOf(factory: ConsensusFactory): QuorumOptions {
  const all = factory.algorithms ?? [factory]
  return Object.fromEntries(all.map(({ name, quorumOptions = '' }) => [name, quorumOptions]))
}

export function hasQuorumOptions({ algorithms, quorumOptions }: ConsensusFactory): boolean {
  return algorithms?.some(hasQuorumOptions) ?? quorumOptions !== undefined
}

/** Whether two hosts differ in any algorithm that both can run. */
export function differ(own: QuorumOptions, theirs: QuorumOptions): boolean {
  return Object.keys(own).some((name) => (theirs[name] ?? own[name]) !== own[name])
}

/** Why a replica refuses a peer. Only its current algorithm counts, so that hosts can prepare a change one at a time. */
export function quorumRefusal(
  replica: HostedReplica,
  peer: NodeId,
  theirs: QuorumOptions,
): string | undefined {
  const { id, group, consensusFactory } = replica
  const { algorithm = consensusFactory.name } = replica.consensus()
  const own = quorumOptionsOf(consensusFactory)[algorithm]
  const other = theirs[algorithm] ?? own
  if (other === own) return undefined
  const shown = (options = ''): string =>
    options === '' ? 'majority quorums' : `${algorithm}({ ${options} })`
  return `host ${peer} runs group "${group}" with ${shown(other)}, but host ${id} with ${shown(own)}: use the same quorum options on every host`
}

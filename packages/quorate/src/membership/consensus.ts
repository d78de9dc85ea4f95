// Describes the consensus algorithm of a cluster and the progress of a change, for the commands and the console.
import type { ConsensusProgress } from '@quorate/cluster'

/** Such as `paxos`, or `changing to paxos, 5 of 17 groups done`. */
export function consensusText({
  algorithm,
  groups,
  pending,
  waitingFor,
}: ConsensusProgress): string {
  if (pending === 0) return algorithm
  const obstacle = waitingFor === undefined ? '' : ` (${waitingFor})`
  return `changing to ${algorithm}, ${groups - pending} of ${groups} groups done${obstacle}`
}

// Chooses the replica that a group is recovered from, and decides whether committed entries may be missing.
import type { LogIndex, NodeId, StoredReplicaStatus } from '@quorate/core'
import { compareIds, majority } from '@quorate/core'

/** A replica on a stopped host. Plain data, which can be sent as JSON. */
export interface SurvivingReplica extends StoredReplicaStatus {
  /** The host of the replica. */
  readonly host: NodeId
  /** The last index in its log. */
  readonly lastIndex: LogIndex
}

/** The replica to recover a group from. */
export interface SurvivorChoice {
  /** The most up-to-date replica with an intact log; the first by host among equals. */
  readonly replica: SurvivingReplica
  /** Whether every majority includes a survivor, which proves that the replica has all committed entries. */
  readonly isComplete: boolean
  /** Whether the survivors are a majority, so that the group needs no recovery. */
  readonly hasQuorum: boolean
}

/** Chooses among the surviving replicas of one group; `undefined` if none has an intact log. */
export function chooseSurvivor(replicas: readonly SurvivingReplica[]): SurvivorChoice | undefined {
  const intact = replicas.filter(({ lacksEntries }) => !lacksEntries)
  const [replica] = intact.toSorted(bestFirst)
  if (replica === undefined) return undefined
  const voting = new Set(intact.filter(({ isJoining }) => !isJoining).map(({ host }) => host))
  const counts = replica.memberships
    .flatMap(({ voters, outgoing }) => (outgoing.length > 0 ? [voters, outgoing] : [voters]))
    .map((voters) => ({ all: voters.length, alive: voters.filter((id) => voting.has(id)).length }))
  return {
    replica,
    isComplete: counts.every(({ all, alive }) => alive > 0 && all - alive < majority(all)),
    hasQuorum: counts.every(({ all, alive }) => alive >= majority(all)),
  }
}

function bestFirst(a: SurvivingReplica, b: SurvivingReplica): number {
  const differences = a.rank.map((value, at) => (b.rank[at] ?? 0) - value)
  return differences.find((difference) => difference !== 0) ?? compareIds(a.host, b.host)
}

// A repair that rolls a log back may take votes and acknowledged entries with it. The replica then has no vote until
// it is readmitted, as after the loss of its disk (ADR 34). It keeps its entries: if most replicas were repaired, a
// recovery from quorum loss needs them.
import { QuorateError, createRandom, membershipOf, noTracer } from '@quorate/core'
import type { ConsensusRecovery, DurableState, LogStorage, Membership, NodeId } from '@quorate/core'
import type { ReplicaOptions } from '../api/host.ts'
import { takeOverIn } from '../switchable/offline.ts'
import type { ReplicaContext } from './hosted-replica.ts'

/**
 * Rewrites the hard state of a rolled-back log before its replica opens. It is safe to repeat.
 *
 * @throws QuorateError `STORAGE_CORRUPT` if the algorithm cannot continue the log without a vote
 */
export async function withdrawVote(
  { id, clock, coreLimits, logger }: ReplicaContext,
  { group, consensus, stateMachine, members }: ReplicaOptions,
  log: LogStorage,
): Promise<void> {
  const recovered = await log.load({ tailBytesMax: coreLimits.logWindowBytesMax })
  const { lastIndex, snapshot, epochs } = recovered
  const appliedIndex = Math.max(stateMachine.appliedIndex ?? 0, snapshot?.index ?? 0)
  const core = consensus.create({
    id,
    group,
    recovered,
    bootstrap: members && membershipOf(members),
    appliedIndex,
    now: clock.now(),
    random: createRandom(0),
    limits: coreLimits,
    tracer: noTracer,
  })
  const { commitIndex, epoch, membership } = core.status()
  if (isInEveryQuorum(id, membership)) return
  const { recovery } = consensus
  const inspector = recovered.hardState && recovery
  // A new hard state would not record that entries are missing, as they are on a witness.
  const hardState = inspector?.inspect(id, recovered).lacksEntries
    ? undefined
    : takeOverIn(recovery, recovered, {
        index: Math.min(lastIndex, Math.max(commitIndex, appliedIndex)),
        epoch: Math.max(epoch, epochs.at(-1)?.epoch ?? 0),
        initial: inspector && initialOf(inspector, id, recovered),
        isJoining: true,
      })
  if (hardState === undefined) {
    throw new QuorateError(
      'STORAGE_CORRUPT',
      `a repair has rolled back the log of group "${group}", so host ${id} must not vote with it; call dropReplica, or start the host on an empty directory`,
    )
  }
  await log.write({ seq: 1, hardState, append: [] })
  logger.warn(
    { group },
    'a repair has rolled back the log: no vote until a leader readmits this replica; if most replicas were repaired, recover from quorum loss',
  )
}

/** Such a voter keeps its vote. No leader could readmit it, and a second voter has every committed entry. */
export function isInEveryQuorum(id: NodeId, { voters, outgoing }: Membership): boolean {
  return voters.includes(id) && new Set([...voters, ...outgoing]).size <= 2
}

/** Without entries and a snapshot, only the initial members remain. */
function initialOf(
  recovery: ConsensusRecovery,
  id: NodeId,
  { hardState }: DurableState,
): Membership | undefined {
  const nothing = { epochs: [], tail: [], membershipEntries: [], faulty: [] }
  const state = { ...nothing, hardState, snapshot: undefined, firstIndex: 1, lastIndex: 0 }
  const [, initial] = recovery.inspect(id, state).memberships
  return initial.voters.length > 0 ? initial : undefined
}

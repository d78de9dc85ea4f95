// Records a new consensus algorithm in the shard map, once every host has confirmed that it can run it. Unlike the features of
// a release, that depends on a host's options, so the hosts are asked each time.
import { QuorateError } from '@quorate/core'
import type { NodeId } from '@quorate/core'
import { askJson } from '../hosts/placed-store.ts'
import { algorithmNames } from '../identity/algorithms.ts'
import { hostsToAsk } from '../map/map-group.ts'
import { encodeChange } from '../map/map-machine.ts'
import { encodeAnswerJson } from '../protocol/admin.ts'
import type { ShardMap } from '../protocol/shard-map.ts'
import { askStarting } from './ask-starting.ts'
import type { ReconcilerContext } from './context.ts'
import { notLeader } from './group-leader.ts'
import type { MapReplica } from './map-replica.ts'
import type { ReconnectWait } from './reconnect-wait.ts'

const REMEDY = 'restart it with consensus: switchable(…), which keeps its data'

/** Why this host cannot change its groups to an algorithm. */
export function consensusObjection(
  { consensus, sets }: ReconcilerContext,
  algorithm: string,
): string | undefined {
  if (consensus.algorithms === undefined)
    return `its options allow only ${consensus.name}; ${REMEDY}`
  const names = algorithmNames(consensus)
  if (!names.includes(algorithm)) return `its algorithms are ${names.join(', ')}`
  const fixed = [...sets.open.values()].find(
    ({ opened }) => opened.replica.consensus().algorithm === undefined,
  )
  return fixed && `the options of "${fixed.kind}" allow only ${consensus.name}; ${REMEDY}`
}

/** Proposes an algorithm, on the leader of the map. */
export async function proposeConsensus(
  context: ReconcilerContext,
  mapReplica: MapReplica,
  reconnects: ReconnectWait,
  { algorithm, operation }: { readonly algorithm: string; readonly operation: string },
  timeoutMs: number,
): Promise<Uint8Array> {
  const { replica, machine, rebalancer } = mapReplica.require()
  await replica.readBarrier('quorum', { timeoutMs })
  const known = machine.outcome(operation)
  if (known !== undefined) return encodeAnswerJson(known)
  const { placement } = machine
  const used = context.usedAlgorithms()
  // A command that changes nothing succeeds also while a host is down.
  if (used === undefined && algorithm === context.consensus.name)
    return encodeAnswerJson({ ok: true, version: placement.version })
  const { role, leader } = replica.consensus()
  if (role !== 'leader') throw notLeader(replica.id, 'the shard map', leader)
  // All hosts have confirmed such an algorithm before. A host that has failed since must not prevent a reversal.
  const wasUsed = used?.includes(algorithm) === true
  await Promise.all(
    hostsToAsk(placement, rebalancer?.lostHosts).map(async (host) => {
      const objection = await objectionOf(context, host, algorithm, timeoutMs / 2)
      if (objection === null || (objection === undefined && wasUsed)) return
      const reason = objection ?? 'it does not respond; start it, or remove it from the cluster'
      throw new QuorateError(
        'NOT_SUPPORTED',
        `host ${host} cannot change to ${JSON.stringify(algorithm)}: ${reason}`,
        {
          retryable: objection === undefined && reconnects.isRetryable(operation, host),
          details: { host },
        },
      )
    }),
  )
  return replica.propose(encodeChange({ type: 'consensus', algorithm }, operation), { timeoutMs })
}

/** Refuses a new host that cannot run the cluster's algorithm. Every move to it would stall, and hold up other moves. */
export async function checkJoiningHost(
  context: ReconcilerContext,
  { consensus, hosts }: ShardMap,
  host: NodeId,
  timeoutMs: number,
): Promise<void> {
  // A host may be added before it is started.
  if (consensus === undefined || Object.hasOwn(hosts, host) || !context.store.host.reachable(host))
    return
  const objection = await objectionOf(context, host, consensus, timeoutMs / 2, askStarting)
  if (typeof objection !== 'string') return
  const message = `host ${host} cannot join a cluster that has changed its consensus algorithm: ${objection}`
  throw new QuorateError('NOT_SUPPORTED', message, { details: { host } })
}

/** Resolves with `null` if the host has no objection, and with `undefined` if it does not respond. */
function objectionOf(
  { store }: ReconcilerContext,
  host: NodeId,
  algorithm: string,
  timeoutMs: number,
  ask: typeof askStarting = askJson,
): Promise<string | null | undefined> {
  return ask<string | null>(store, host, { op: 'consensus-check', algorithm }, timeoutMs).catch(
    () => undefined,
  )
}

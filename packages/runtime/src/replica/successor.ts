// How a replica that should not lead any longer finds a successor: it asks all reachable members,
// and considers only those that answer, since others may be closing too.
import type { CallOptions, Clock, ConsensusStatus, GroupId, NodeId } from '@quorate/core'
import { decodeGroupRequest, encodeGroupRequest } from '../rpc/group-request.ts'
import { within } from '../time/waiting.ts'

/** The service with which hosts ask each other whether they can lead a group. */
export const SUCCESSOR_SERVICE = 'quorate-handover'

/** Calls a service on another host. */
export type AskHost = (
  to: NodeId,
  service: string,
  request: Uint8Array,
  options: CallOptions,
) => Promise<Uint8Array>

/**
 * Whether a replica can lead its group.
 *
 * - `cramped`: it can, but its host is slow or low on disk space.
 * - `behind`: it soon can, but its host is still replaying logs.
 * - `avoids`: it should not, because its host is closing, its disk is full or it has stalled.
 * - `no`: it is not a voter as far as it knows.
 *
 * A host treats a value that its release does not know as `no`.
 */
export type Readiness = 'no' | 'cramped' | 'yes' | 'avoids' | 'behind'

const READINESS: readonly Readiness[] = ['no', 'yes', 'cramped', 'avoids', 'behind']

/** Answers the question of another host; `canLead` returns whether this one can lead a group. */
export function answerReadiness(
  request: Uint8Array,
  canLead: (group: GroupId) => Readiness,
): Uint8Array {
  return Uint8Array.of(READINESS.indexOf(canLead(decodeGroupRequest(request))))
}

/** The state of a replica that looks for a successor. */
export interface Succession {
  readonly clock: Clock
  readonly status: ConsensusStatus
  readonly group: GroupId
  /** Whether there is a connection to a host. */
  reachable(peer: NodeId): boolean
  /** Calls a host. */
  readonly ask: AskHost
  /** Whether a successor must have room on its disk. */
  readonly needsRoom: boolean
}

/**
 * The voter that is furthest of those that can be reached and would lead, one with room before others. Once half of the time
 * has passed, a willing voter is preferred to waiting for a silent one: the transfer needs the rest.
 */
export async function findSuccessor(
  { clock, status, group, reachable, ask, needsRoom }: Succession,
  options: CallOptions & { readonly timeoutMs: number },
): Promise<NodeId | undefined> {
  const { id, membership, peers } = status
  const match = (voter: NodeId): number => peers.find((peer) => peer.id === voter)?.matchIndex ?? -1
  const candidates = membership.voters
    .filter((voter) => voter !== id && reachable(voter))
    .sort((a, b) => match(b) - match(a))
  const answers: Readiness[] = []
  const all = Promise.all(
    candidates.map(async (voter, at) => {
      answers[at] = await readinessOf(voter, group, ask, options)
    }),
  )
  const best = (readiness: Readiness): NodeId | undefined => candidates[answers.indexOf(readiness)]
  await within(clock, all, options.timeoutMs / 2)
  if (best('yes') === undefined) await all
  return best('yes') ?? (needsRoom ? undefined : best('cramped')) ?? best('behind')
}

/** The readiness of a host's replica of a group; `no` without an answer. */
export async function readinessOf(
  host: NodeId,
  group: GroupId,
  ask: AskHost,
  options: CallOptions,
): Promise<Readiness> {
  const request = encodeGroupRequest(group)
  const answer = await ask(host, SUCCESSOR_SERVICE, request, options).catch(() => undefined)
  return READINESS[answer?.[0] ?? 0] ?? 'no'
}

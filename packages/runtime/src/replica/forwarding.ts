// Proposals at followers: sent to the leader's host as a call, at most a few times, and never again
// once one may have arrived. Their outcome stays exact.
import type { CallOptions, Clock, GroupId, NodeId, ProposeOptions } from '@quorate/core'
import { ByteReader, ByteWriter, isQuorateError, QuorateError as Failure } from '@quorate/core'
import type { AskHost } from './successor.ts'
import { timeoutOf } from '../time/waiting.ts'

/** The service on which hosts hand each other proposals. */
export const FORWARD_SERVICE = 'quorate-proposals'

/** How often one proposal is handed to another host. */
const HOPS_MAX = 2

/** Error codes of the leader's replica that are passed on unchanged. */
const OUTCOMES: ReadonlySet<string> = new Set([
  'NOT_LEADER',
  'PROPOSAL_DROPPED',
  'LIMIT_EXCEEDED',
  'NO_SPACE',
  'INVALID_ARGUMENT',
  'OUTCOME_UNKNOWN',
])
/** What a call ends with here before anything has left. */
const BEFORE_IT_LEFT: ReadonlySet<string> = new Set(['ABORTED', 'CLOSED'])

/** What forwarding needs of a replica. */
export interface Forwarder {
  /** Its host. */
  readonly id: NodeId
  readonly group: GroupId
  readonly clock: Pick<Clock, 'now'>
  /** The known leader. */
  leader(): NodeId | undefined
  /** Whether a host is a member of the group. */
  isMember(host: NodeId): boolean
  /** Proposes at this replica. */
  here(command: Uint8Array, options: CallOptions): Promise<Uint8Array>
  /** Whether there is a connection to a host. */
  reachable(host: NodeId): boolean
  /** Calls another host. */
  ask: AskHost
  /** The known leader did not accept a proposal: there may be no leader any more. */
  doubt(leader: NodeId): void
}

/** Proposes at the group's leader. */
export async function proposeAnywhere(
  forwarder: Forwarder,
  given: Uint8Array,
  how: ProposeOptions,
): Promise<Uint8Array> {
  const { signal } = how
  const { id, clock } = forwarder
  // It may be sent a second time, when the caller may have reused its buffer.
  const command = new Uint8Array(given)
  const deadline = clock.now() + timeoutOf(how)
  let to = forwarder.leader() ?? id
  for (let hops = 0; ;) {
    const options = { signal, timeoutMs: Math.max(1, deadline - clock.now()) }
    try {
      if (to === id) return await forwarder.here(command, options)
      hops++
      return await forwardTo(forwarder, to, command, options)
    } catch (error) {
      // A hibernating group does not notice that a replica is missing on a running host.
      if (to !== id && to === forwarder.leader()) forwarder.doubt(to)
      // Only a `NOT_LEADER` answer proves that the command was not applied, and names the next
      // host.
      if (!isQuorateError(error, 'NOT_LEADER')) throw error
      const next = leaderAfter(error, forwarder)
      if (next === undefined || next === to || clock.now() >= deadline) throw error
      if (next !== id && hops === HOPS_MAX) throw error
      to = next
    }
  }
}

function leaderAfter(
  { details }: { readonly details: Readonly<Record<string, unknown>> },
  { leader, isMember }: Forwarder,
): NodeId | undefined {
  const named = details['leader']
  return typeof named === 'string' && isMember(named) ? named : leader()
}

async function forwardTo(
  { group, reachable, ask }: Forwarder,
  to: NodeId,
  command: Uint8Array,
  options: CallOptions & { readonly timeoutMs: number },
): Promise<Uint8Array> {
  if (!reachable(to)) throw dropped(new Failure('UNAVAILABLE', `${to} cannot be reached`))
  const writer = new ByteWriter(command.length + 64)
  writer.text(group)
  // A caller may wait for ever, which is no integer.
  writer.varint(Math.min(Math.ceil(options.timeoutMs), Number.MAX_SAFE_INTEGER))
  writer.bytes(command)
  try {
    return await ask(to, FORWARD_SERVICE, writer.finish(), options)
  } catch (error) {
    if (!isQuorateError(error)) throw error
    if (OUTCOMES.has(error.code) || BEFORE_IT_LEFT.has(error.code)) throw error
    // A call fails as unavailable only if it was certainly not sent.
    if (error.code === 'UNAVAILABLE') throw dropped(error)
    throw new Failure('OUTCOME_UNKNOWN', `${to} did not report the outcome: ${error.message}`, {
      cause: error,
    })
  }
}

/**
 * Answers a forwarded proposal: it is proposed at the local replica, and not forwarded again.
 *
 * @param propose - proposes at the group's replica; `undefined` where there is none
 */
export async function answerForward(
  request: Uint8Array,
  signal: AbortSignal,
  propose: (
    group: GroupId,
  ) => ((command: Uint8Array, options: CallOptions) => Promise<Uint8Array>) | undefined,
): Promise<Uint8Array> {
  // With an empty request, a host of release 0.8.0 asks whether this one applies the effects of commands.
  if (request.length === 0) return request
  const reader = new ByteReader(request)
  const group = reader.text()
  const timeoutMs = reader.varint()
  const command = reader.bytes()
  reader.end()
  const here = propose(group)
  if (here === undefined) throw new Failure('NOT_LEADER', `no replica of group "${group}" here`)
  try {
    return await here(command, { signal, timeoutMs })
  } catch (error) {
    // All other errors of a replica occur before its core has the proposal.
    throw isQuorateError(error) && !OUTCOMES.has(error.code) ? dropped(error) : error
  }
}

function dropped(cause: Error): Failure {
  return new Failure('PROPOSAL_DROPPED', `the leader rejected the proposal: ${cause.message}`, {
    cause,
  })
}

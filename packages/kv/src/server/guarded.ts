// Requests of clients on their way to the store: each is held against the rights of its user, and the sessions of
// a user are used by that user alone.
import { QuorateError } from '@quorate/core'
import type { KvCaller } from '../access/access.ts'
import { demandOf } from '../access/demands.ts'
import type { Demand } from '../access/demands.ts'
import { isBatch } from '../machine/command-batch.ts'
import { withUser } from '../protocol/admin.ts'
import { answerBatch } from '../protocol/batch-reply.ts'
import type { CommandRequest } from '../protocol/batch-reply.ts'
import { decodeCommitRequest } from '../protocol/commit-request.ts'
import type { CommitRequest } from '../protocol/commit-request.ts'
import { decodeResult } from '../machine/result.ts'
import { errorReply, isForAnyReplica } from '../protocol/wire.ts'
import type { Forward, KvReply, KvRequest } from '../protocol/wire.ts'
import type { Store } from '../replica/store.ts'
import type { SignIn } from './sign-in.ts'

type Respond = (reply: KvReply) => void

/**
 * Does a request for a user, on this host or, with a target, on another one; calls `respond` once.
 *
 * @param signIn - chooses the user for each command of a batch
 * @param forward - sends a permitted request to its target
 */
export function handleFor(
  store: Store,
  caller: KvCaller | undefined,
  target: string,
  request: KvRequest,
  respond: Respond,
  signIn?: SignIn,
  forward: Forward = store.passOn,
): void {
  const go = (then: Respond): void => {
    if (target === '') store.handle(request, then)
    else forward(target, request, then)
  }
  const { access } = store
  if (request.kind === 'command' && isBatch(request.payload)) {
    if (!access.isOn) return go(respond)
    try {
      return answerBatch(
        request,
        store.commandBytesMax,
        (one, then) => handleFor(store, signIn?.callerOf(one) ?? caller, target, one, then),
        respond,
      )
    } catch (error) {
      return respond(errorReply(store.routes.version, error))
    }
  }
  const doubt = needsNoQuorum(request) ? access.localReadRefusal() : undefined
  if (doubt !== undefined) return respond(errorReply(store.routes.version, doubt))
  if (!access.isOn) respond = checkedLater(store, caller, request, respond)
  // The first user comes while nothing is checked, and is noted too.
  if (!access.isOn && request.kind !== 'admin') return go(respond)
  const refuse = (error: unknown): void => respond(errorReply(store.routes.version, error))
  let demand: Demand
  try {
    demand = demandOf(request)
  } catch (error) {
    // The host that it is for may have a later release, and can read it.
    return access.isOn ? refuse(error) : go(respond)
  }
  const refusal = access.check(caller, demand)
  if (refusal !== undefined) return refuse(refusal)
  // The store may have users that this host does not know of yet, and other hosts would give it their records.
  if (demand.ofHosts === true) {
    return refuse(new QuorateError('UNAUTHORIZED', 'only hosts of the cluster may ask for this'))
  }
  if (demand.isNoted === true) {
    if (request.kind === 'admin')
      request = { ...request, payload: withUser(request.payload, caller?.user) }
    return go((reply) => {
      if (reply.ok) access.note(caller, demand, reply.body)
      respond(reply)
    })
  }
  if (demand.session === undefined) return go(respond)
  const { shard, id } = demand.session
  const { owners } = store
  // No user has the name of an operator.
  const user = caller?.isOperator === true ? '' : (caller?.user ?? '')
  if (id === undefined) {
    return go((reply) => {
      const opened = reply.ok ? decodeResult(reply.body) : undefined
      if (opened?.ok !== true) return respond(reply)
      owners.announce(shard, opened.revision, user).then(() => respond(reply), refuse)
    })
  }
  const goIfOwn = (owner: string | undefined): void => {
    if (owner === user) return go(respond)
    refuse(new QuorateError('SESSION_EXPIRED', `session ${id} does not belong to this user`))
  }
  const known = owners.of(shard, id)
  if (known !== undefined) return goIfOwn(known)
  owners.find(shard, id).then(goIfOwn, refuse)
}

/**
 * Coordinates a commit. Each command is checked as if the client had sent it alone.
 *
 * @param onEnd - called after `respond`, once no command of the commit is in flight
 */
export function coordinateFor(
  store: Store,
  caller: KvCaller | undefined,
  { payload, timeoutMs }: CommandRequest,
  respond: Respond,
  onEnd: () => void,
  signIn?: SignIn,
): void {
  let commit: CommitRequest
  try {
    commit = decodeCommitRequest(payload)
  } catch (error) {
    respond(errorReply(store.routes.version, error))
    return onEnd()
  }
  const { coordinator } = store
  const send: Forward = (to, one, then) => coordinator.send(to, one, then)
  const checkAndSend: Forward = (to, one, then) =>
    handleFor(store, signIn?.callerOf(one) ?? caller, to, one, then, undefined, send)
  coordinator.coordinate(commit, timeoutMs, checkAndSend, respond, onEnd)
}

/** Whether a replica could reveal keys for a request without hearing from another host. */
function needsNoQuorum(request: KvRequest): boolean {
  if (request.kind === 'query') return isForAnyReplica(request.level)
  return request.kind === 'watch' || request.kind === 'stream'
}

/** Withholds what an unchecked request has read if the host has learnt of users since, and they do not allow it. */
function checkedLater(
  { access, routes }: Store,
  caller: KvCaller | undefined,
  request: KvRequest,
  respond: Respond,
): Respond {
  return (reply) => {
    // The request may have waited for a replica that has then opened without a quorum.
    const doubt = reply.ok && needsNoQuorum(request) ? access.localReadRefusal() : undefined
    if (doubt !== undefined) return respond(errorReply(routes.version, doubt))
    if (!access.isOn || !reply.ok) return respond(reply)
    let refusal: unknown
    try {
      const demand = demandOf(request)
      // A change has been made, such as that of the first user, and a refusal would deny that.
      const isDone =
        request.kind === 'command' ||
        (demand.isNoted === true && demand.operation !== 'user-export')
      refusal = isDone ? undefined : access.check(caller, demand)
    } catch (error) {
      refusal = error
    }
    respond(refusal === undefined ? reply : errorReply(routes.version, refusal))
  }
}

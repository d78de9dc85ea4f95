// The leader's side of a swap: it checks that every member is ready, lets the proposals in flight
// finish, and appends the seal.
//
// A quorum of ready members would be safe, but could cost a vote (rule 8). Example: C has just been
// added, and its admission is committed but has not reached C. The new algorithm knows nothing of that,
// and must admit C again, with a commit by A and B. If B fails first, the group stops after one failure.
import { isVoter, membersOf, noEffects } from '@quorate/core'
import type {
  AlgorithmChange,
  ConsensusCore,
  ConsensusStatus,
  Effects,
  Membership,
  NodeId,
} from '@quorate/core'
import { algorithmOf, isMarked, sealCommand } from './era.ts'
import { stepInner } from './inner.ts'
import type { Check, CheckReply } from './messages.ts'
import { CHANGING, reject } from './state.ts'
import type { Call, Request, Round, SwitchState } from './state.ts'
import { EMPTY_LOG } from './stored-log.ts'

/** The shares of an election timeout after which a check is repeated, and for which proposals may drain. */
const RETRY = 0.1
const DRAIN = 0.5

type Obstacle = Omit<AlgorithmChange, 'to'>

/** Takes the next step towards a seal. */
export function tickRequest(r: SwitchState, core: ConsensusCore, request: Request): Effects {
  const status = core.status()
  request.actAt = r.now + RETRY * r.timeoutMs
  if (obstacleOf(r, request, status) !== undefined) return sendChecks(r, request, status)
  // The driver fails the proposals that a leader has not applied when it stops leading.
  request.sealBy ??= r.now + DRAIN * r.timeoutMs
  if (r.applied < status.lastIndex && r.now < request.sealBy) return noEffects
  // If the core refuses the seal, as during a leadership transfer, another round begins.
  request.round = request.sealBy = undefined
  const id = --r.lastId
  const effects = stepInner(r, core, {
    type: 'propose',
    id,
    commands: [sealCommand(request.algorithm)],
  })
  if (r.seal !== undefined) r.request = undefined
  return { ...effects, rejected: effects.rejected.filter((rejection) => rejection.id !== id) }
}

function sendChecks(r: SwitchState, request: Request, status: ConsensusStatus): Effects {
  request.sealBy = undefined
  if (!isCurrent(r, request.round) || r.now >= request.round.endsAt) {
    const replies = [...(request.round?.replies ?? [])].filter(
      ([, m]) => m.round === request.round?.id,
    )
    request.round = {
      id: r.init.random.fork(`round/${--r.lastId}`).uint32(),
      endsAt: r.now + r.timeoutMs,
      index: status.commitIndex,
      replies: new Map(replies),
    }
  }
  const { name, wireVersion } = algorithmOf(r.algorithms, request.algorithm)
  const check: Check = {
    swapType: 'check',
    round: request.round.id,
    algorithm: name,
    wireVersion,
    index: request.round.index,
  }
  return { ...noEffects, send: peersOf(status).map((to) => r.envelope(to, check)) }
}

/** A later membership entry may readmit a voter that has lost its disk since it responded. */
function isCurrent(r: SwitchState, round: Round | undefined): round is Round {
  return round !== undefined && (r.log.membershipEntries.at(-1)?.index ?? 0) <= round.index
}

/** Why the leader cannot append the seal now (rules 7 and 8). */
export function obstacleOf(
  r: SwitchState,
  { algorithm, round }: Request,
  status: ConsensusStatus,
): Obstacle | undefined {
  const { membership, commitIndex } = status
  if (membership.witnesses.length > 0)
    return {
      stage: 'refused',
      reason: `the group has witnesses (${membership.witnesses.join(', ')}); remove them first`,
    }
  const isChanging =
    membership.outgoing.length > 0 ||
    (r.log.membershipEntries.at(-1)?.index ?? 0) > commitIndex ||
    [...(r.calls?.values() ?? [])].some(({ type }) => type === 'changeMembership')
  if (isChanging) return waiting('a membership change is in progress')
  if (r.lacksEntries) return waiting(`host ${status.id} has an incomplete log`)
  const refusal = refusalOf(r, algorithm, membership)
  if (refusal !== '') return { stage: 'refused', reason: `host ${status.id} ${refusal}` }
  for (const id of peersOf(status)) {
    const m = round?.replies.get(id)
    if (m === undefined) return waiting(`host ${id} does not respond`)
    if (m.refusal !== '') return { stage: 'refused', reason: `host ${id} ${m.refusal}` }
    if (m.isJoining && isVoter(membership, id))
      return waiting(`host ${id} is joining, and cannot vote yet`)
    if (m.isBehind) return waiting(`host ${id} is catching up`)
  }
  const late = peersOf(status).find(
    (id) => !isCurrent(r, round) || round.replies.get(id)?.round !== round.id,
  )
  return late === undefined ? undefined : waiting(`host ${late} does not respond`)
}

/** The response waits for the disk, because a crash could undo an admission that is not durable. */
export function handleCheck(r: SwitchState, core: ConsensusCore, from: NodeId, m: Check): Effects {
  const { isJoining = false, lastIndex, membership } = core.status()
  const canRun = r.algorithms.some(
    ({ name, wireVersion }) => name === m.algorithm && wireVersion === m.wireVersion,
  )
  const isBehind = lastIndex < m.index
  let refusal = canRun
    ? ''
    : `lacks this version of ${m.algorithm}; add it to the arguments of switchable()`
  if (canRun && !isBehind && membership.witnesses.length === 0)
    refusal = refusalOf(r, m.algorithm, membership)
  const reply: CheckReply = { swapType: 'checkReply', round: m.round, isJoining, isBehind, refusal }
  return { ...noEffects, sendAfterPersist: [r.envelope(from, reply)] }
}

export function handleCheckReply(
  r: SwitchState,
  core: ConsensusCore,
  from: NodeId,
  m: CheckReply,
): Effects {
  const { request } = r
  if (request?.round?.id !== m.round || r.now > request.round.endsAt) return noEffects
  request.round.replies.set(from, m)
  return obstacleOf(r, request, core.status()) === undefined
    ? tickRequest(r, core, request)
    : noEffects
}

/** An algorithm refuses members that it cannot serve when a core is created, such as too many voters. */
function refusalOf(r: SwitchState, algorithm: string, bootstrap: Membership): string {
  try {
    algorithmOf(r.algorithms, algorithm).create({
      ...r.init,
      recovered: EMPTY_LOG,
      bootstrap,
      appliedIndex: 0,
      random: r.init.random.fork('trial'),
    })
    return ''
  } catch (error) {
    return `cannot run ${algorithm}: ${(error as Error).message}`
  }
}

/** Refuses the calls that must not reach the core. An entry after the seal would be lost (rule 7). */
export function refuseCall(r: SwitchState, core: ConsensusCore, call: Call): Effects | undefined {
  if (call.type === 'propose') {
    if (call.commands.some(isMarked))
      return reject(
        call.id,
        'INVALID_ARGUMENT',
        'a command must not begin with the bytes of a seal',
      )
  } else if (call.type !== 'changeMembership') return undefined
  else if (r.era.number > 0 && (call.target.witnesses?.length ?? 0) > 0)
    return reject(
      call.id,
      'NOT_SUPPORTED',
      'a group that has changed its algorithm cannot have witnesses',
    )
  const isSealing = r.seal !== undefined || r.request?.sealBy !== undefined
  if (!isSealing || core.status().role !== 'leader') return undefined
  return reject(
    call.id,
    call.type === 'propose' ? 'PROPOSAL_DROPPED' : 'CONFLICT',
    CHANGING,
    r.init.id,
  )
}

function peersOf({ id, membership }: ConsensusStatus): NodeId[] {
  return membersOf(membership).filter((member) => member !== id)
}

function waiting(reason: string): Obstacle {
  return { stage: 'waiting', reason }
}

// One replica as a pure state machine. It passes each input to the core of its era, and stands in
// for that core between two eras.
import { noEffects } from '@quorate/core'
import { assertNever } from '@quorate/core/internal'
import type {
  AlgorithmChange,
  ConsensusCore,
  ConsensusStatus,
  Effects,
  Input,
  NodeId,
  SnapshotPosition,
} from '@quorate/core'
import {
  fetchAt,
  handleEntries,
  handleFetch,
  handleOffer,
  sendEntries,
  sendFetch,
  snapshotFetchFailed,
  snapshotFetched,
} from './catch-up.ts'
import { canStart, leaveEra, startCore } from './enter.ts'
import { stepInner } from './inner.ts'
import { isSwapMessage } from './messages.ts'
import { handleCheck, handleCheckReply, obstacleOf, refuseCall, tickRequest } from './seal.ts'
import { reject } from './state.ts'
import type { SwitchState, Transition } from './state.ts'
import { appliedPosition, statusOf } from './status.ts'

/** Beyond this number of inputs for a starting core, messages are dropped and reads refused. */
const HELD_MAX = 256

type Receive = Extract<Input, { readonly type: 'receive' }>

export class SwitchableCore implements ConsensusCore {
  readonly id: NodeId
  /** All of the replica's state. */
  protected readonly r: SwitchState

  constructor(r: SwitchState) {
    this.id = r.init.id
    this.r = r
  }

  get wakeAt(): number {
    const { r } = this
    if (r.core === undefined) return fetchAt(r, r.transition as Transition)
    if (r.held.length > 0) return r.now
    return Math.min(Math.max(r.core.wakeAt, r.quietUntil), r.request?.actAt ?? Infinity)
  }

  step(input: Input, now: number): Effects {
    const { r } = this
    r.now = now
    const { type } = input
    if (type === 'persisted') r.durableSeq = input.seq
    else if (type === 'applied') r.applied = Math.max(r.applied, input.index)
    else if (type === 'entriesRead') {
      if (r.readers?.has(input.id) === true) return sendEntries(r, input.id, input.entries)
      r.pendingReads -= 1
    }
    return dispatch(r, input)
  }

  avoidLeading(avoid: boolean): void {
    this.r.avoidsLeading = avoid
    this.r.core?.avoidLeading?.(avoid)
  }

  changeAlgorithm(name: string | undefined): void {
    const { r } = this
    if (name === r.request?.algorithm) return
    const next = r.algorithms.find((each) => each.name === name && each !== r.algorithm)
    const canSeal = r.seal === undefined && statusOf(r).role === 'leader'
    r.request = next !== undefined && canSeal ? { algorithm: next.name, actAt: r.now } : undefined
  }

  status(): ConsensusStatus {
    // A status is a new object, so it need not be copied.
    const status: { -readonly [Key in keyof ConsensusStatus]: ConsensusStatus[Key] } = statusOf(
      this.r,
    )
    status.algorithm = this.r.latest.algorithm
    if (this.r.latest.number > 0) status.hasChangedAlgorithm = true
    status.algorithmChange = changeOf(this.r, status)
    return status
  }

  appliedPosition(): SnapshotPosition {
    return appliedPosition(this.r)
  }
}

function dispatch(r: SwitchState, input: Input): Effects {
  const { type } = input
  if (type === 'receive') return receive(r, input)
  const { core, request } = r
  if (core === undefined) return stepBetweenEras(r, r.transition as Transition, input)
  if (type === 'tick') {
    if (r.held.length > 0) return dispatch(r, r.held.shift() as Input)
    if (request !== undefined && r.now >= request.actAt) return tickRequest(r, core, request)
    if (r.now < r.quietUntil) return noEffects
  } else if (type === 'persisted') {
    if (r.baseSeq > 0) return stepInner(r, core, { type: 'persisted', seq: input.seq - r.baseSeq })
  } else if (type === 'applied') {
    // The seal may be waiting for this entry.
    if (request?.sealBy !== undefined) request.actAt = r.now
  } else if (type === 'propose') {
    return refuseCall(r, core, input) ?? stepInner(r, core, input)
  } else if ('id' in input && type !== 'entriesRead') {
    const refusal = refuseCall(r, core, input)
    if (refusal !== undefined) return refusal
    r.calls ??= new Map()
    r.calls.set(input.id, input)
  }
  return stepInner(r, core, input)
}

/**
 * Only the messages of the replica's latest era are handled (rule 3). Any other gets an announcement.
 * If the sender is ahead, it responds to that with its own announcement.
 */
function receive(r: SwitchState, input: Receive): Effects {
  const { from, message } = input
  const { core, transition } = r
  const m = isSwapMessage(message) ? message : undefined
  if (m?.swapType === 'announce' && m.era > r.latest.number) {
    // No replica applies a seal before its era. Otherwise the histories differ, as after a forced recovery.
    const isAhead = m.latest.index > Math.max(r.applying, r.latest.index)
    return isAhead ? leaveEra(r, m.latest, from, m.initial) : noEffects
  }
  if ((m?.era ?? 0) !== r.latest.number) return r.send(from, r.announcement())
  if (core === undefined) {
    addDonor(transition as Transition, from)
    if (r.target === undefined) return hold(r, input)
    if (m?.swapType === 'entries') return handleEntries(r, transition as Transition, from, m)
    return m?.swapType === 'offer' ? handleOffer(r, transition as Transition, from, m) : noEffects
  }
  if (m === undefined) return stepInner(r, core, input)
  switch (m.swapType) {
    case 'inner':
      if (m.algorithm !== r.era.algorithm) return noEffects
      return stepInner(r, core, { type: 'receive', from, message: m.inner })
    case 'check':
      return handleCheck(r, core, from, m)
    case 'checkReply':
      return handleCheckReply(r, core, from, m)
    case 'fetch':
      return handleFetch(r, from, m)
    case 'announce':
    case 'entries':
    case 'offer':
      return noEffects
    default:
      return assertNever(m, 'an unknown message')
  }
}

function stepBetweenEras(
  r: SwitchState,
  transition: Transition,
  input: Exclude<Input, Receive>,
): Effects {
  switch (input.type) {
    case 'read':
      if (input.mode === 'local')
        return { ...noEffects, reads: [{ id: input.id, index: r.applied }] }
      return hold(r, input)
    case 'propose':
    case 'changeMembership':
    case 'transferLeadership':
    case 'requestSnapshot':
      return reject(input.id, 'NOT_LEADER')
    case 'snapshotFetched':
      return snapshotFetched(r, transition, input.snapshot)
    case 'snapshotFetchFailed':
      return snapshotFetchFailed(transition, input.snapshot)
    case 'peerReachable':
      addDonor(transition, input.peer)
      return noEffects
    default:
      if (!canStart(r))
        return r.now >= fetchAt(r, transition) ? sendFetch(r, transition) : noEffects
      startCore(r, transition)
      return { ...dispatch(r, { type: 'tick' }), statusChanged: true }
  }
}

function hold(r: SwitchState, input: Input): Effects {
  if (r.target === undefined && r.held.length < HELD_MAX) r.held.push(input)
  else if (input.type === 'read') return reject(input.id, 'NOT_LEADER')
  return noEffects
}

function addDonor({ donors }: Transition, peer: NodeId): void {
  if (!donors.includes(peer)) donors.unshift(peer)
}

function changeOf(r: SwitchState, status: ConsensusStatus): AlgorithmChange | undefined {
  if (r.seal !== undefined)
    return { to: r.seal.algorithm, stage: 'switching', reason: 'the change is not committed yet' }
  if (r.core === undefined)
    return {
      to: r.latest.algorithm,
      stage: 'switching',
      reason: `host ${status.id} is catching up`,
    }
  return (
    r.request && {
      to: r.request.algorithm,
      stage: 'waiting',
      reason: 'proposals are in flight',
      ...obstacleOf(r, r.request, status),
    }
  )
}

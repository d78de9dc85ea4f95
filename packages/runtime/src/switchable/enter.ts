// Moves a replica to a later era: stops the old core, converts the stored state, and starts the new core.
import { assert, membersOf, noEffects } from '@quorate/core'
import type {
  ConsensusCore,
  Effects,
  LogIndex,
  Membership,
  NodeId,
  Rejection,
  WriteBatch,
} from '@quorate/core'
import type { Era } from './era.ts'
import { CHANGING } from './state.ts'
import type { Call, SwitchState, Transition } from './state.ts'
import { statusOf } from './status.ts'
import { applyWrite, epochAt } from './stored-log.ts'
import type { Write } from './stored-log.ts'

/** The share of an election timeout for which only the last leader campaigns. */
const HEAD_START = 0.25

/**
 * Stops the core because `era` has begun.
 *
 * Example: the seal is entry 4 of epoch 2. B has that entry, so its log matches the leader's up to
 * there. C's entry 4 has epoch 1, and C knows only that entry 2 is committed. B keeps four entries and
 * enters the era at once. C first fetches entries 3 and 4.
 *
 * @param informant The peer that has announced the era; `undefined` if this replica has committed the seal.
 */
export function leaveEra(
  r: SwitchState,
  era: Era,
  informant?: NodeId,
  initial?: Membership,
): Effects {
  const status = statusOf(r)
  const needsSnapshot = r.lacksEntries
  const hasSeal = !needsSnapshot && epochAt(r.log, era.index) === era.epoch
  const index = hasSeal ? era.index : Math.min(status.commitIndex, era.index - 1)
  const peers = membersOf(status.membership).filter((id) => id !== r.init.id && id !== informant)
  // Rule 5. Suppose that A has committed the seal in term 2 and crashed, and B and C have elected C in
  // term 3 of the old era. The new era needs the vote of B or C, so its leader has at least epoch 4.
  const epoch = status.epoch + 1
  // Rule 6: a lost disk may have held a vote of the new era.
  const isJoining = status.isJoining === true
  const committed = { index, epoch, isJoining, initial: r.initial ?? initial }
  r.transition = {
    hasLed: informant === undefined,
    committed,
    donors: informant === undefined ? [...peers] : [informant, ...peers],
    askAt: r.now,
  }
  r.target = { era, committed, needsSnapshot }
  r.core = r.seal = r.request = undefined
  r.mark(hasSeal ? 'swap/enter/with-seal' : 'swap/enter/without-seal')
  const truncateFrom = hasSeal && index < r.log.lastIndex ? index + 1 : undefined
  const persist = storeCommitted(r, index, { truncateFrom, append: [] })
  const send = informant === undefined ? peers.map((to) => r.envelope(to, r.announcement())) : []
  return { ...noEffects, persist, send, rejected: endCalls(r), statusChanged: true }
}

/** Reads wait for the new core if it is about to start. The other calls fail as after a lost leadership. */
function endCalls(r: SwitchState): Rejection[] {
  const calls = [
    ...(r.calls?.values() ?? []),
    ...r.held.splice(0).filter((input): input is Call => input.type === 'read'),
  ]
  r.calls = undefined
  const rejected: Rejection[] = []
  for (const call of calls) {
    if (call.type === 'read' && r.target === undefined) r.held.push(call)
    else
      rejected.push({
        id: call.id,
        code: call.type === 'changeMembership' ? 'OUTCOME_UNKNOWN' : 'NOT_LEADER',
        reason: CHANGING,
      })
  }
  return rejected
}

/**
 * Makes a write after which the log is committed up to `index`. If that includes the seal, the same
 * batch enters the era (rule 4). A crash therefore never pairs one algorithm's log with another's hard state.
 */
export function storeCommitted(r: SwitchState, index: LogIndex, write: Write): WriteBatch {
  const { log, target, transition } = r
  assert(target !== undefined && transition !== undefined, 'the replica is between two eras')
  applyWrite(log, write)
  const epoch = Math.max(transition.committed.epoch, epochAt(log, index) ?? 0)
  const committed = (transition.committed = { ...transition.committed, index, epoch })
  if (index < target.era.index) r.target = { ...target, committed }
  else {
    assert(index === log.lastIndex, 'no entry of the old era follows the seal')
    r.era = target.era
    r.target = log.hardState = undefined
  }
  // A replica that has never written has no hard state of the old era either.
  log.hardState ??= r.algorithm.recovery.takeOver(committed)
  return r.batchOf(write)
}

/** A new core takes its log for durable, and expects no response to the requests of the old core. */
export function canStart(r: SwitchState): boolean {
  return (
    r.target === undefined &&
    r.durableSeq === r.seq &&
    r.applied >= r.applying &&
    r.pendingReads === 0
  )
}

/**
 * Starts the new core as if it had restarted a while ago. A restarted core refuses votes for an
 * election timeout, in case it has granted a lease. This one has granted none (rule 2).
 */
export function startCore(r: SwitchState, { hasLed, committed, donors }: Transition): void {
  const create = (agoMs: number): ConsensusCore =>
    r.algorithm.create({
      ...r.init,
      recovered: { ...r.log },
      bootstrap: undefined,
      appliedIndex: r.applied,
      now: r.now - agoMs,
      random: r.init.random.fork(`era/${r.era.number}`),
    })
  // The last leader starts so long ago that its first timer expires now.
  const firstTimerMs = create(0).wakeAt - r.now
  const goesFirst = hasLed && Number.isFinite(firstTimerMs)
  r.core = create(goesFirst ? Math.max(0, firstTimerMs) : r.timeoutMs)
  r.core.avoidLeading?.(r.avoidsLeading)
  r.quietUntil = goesFirst ? -Infinity : r.now + HEAD_START * r.timeoutMs
  r.baseSeq = r.seq
  r.transition = undefined
  // A hibernating leader would not contact a replica that is waiting for its admission.
  if (committed.isJoining) for (const peer of donors) r.held.push({ type: 'peerReachable', peer })
}

// One instance of single-decree Paxos for each entry, one after the other. Both phases run for every entry:
// that is what Multi-Paxos saves.
import type { Entry, LogIndex, NodeId, SnapshotMeta } from '@quorate/core'
import { equalBytes } from '@quorate/core'
import { SynodAttempt, answer, newAcceptor } from '@quorate/paxos'
import type { Message, SlotMessage } from './messages.ts'
import type { Leading, Round, State, Wish } from './state.ts'
import { peersOf, remembers, store } from './state.ts'

/** A value without a command. */
export const noop = (): Wish => ({ kind: 'noop', payload: new Uint8Array() })

/** Entries are the same whichever leader proposes them. */
const ENTRY_EPOCH = 1

/** Begins an attempt for the next slot, if a value or a barrier waits. */
export function maybePrepare(r: State, leading: Leading): void {
  if (leading.round !== undefined) return
  const { wishes, barriers } = leading
  if (wishes.length + barriers.length === 0) return
  const { voters } = r.log.membership
  const [wish] = wishes
  const { kind, payload } = wish ?? noop()
  const own = { index: r.log.last + 1, epoch: ENTRY_EPOCH, kind, payload }
  store(r, { attempt: r.stored.attempt + 1 })
  const attempt = new SynodAttempt({ attempt: r.stored.attempt, proposer: r.id }, voters, own)
  leading.round = { attempt, wish, own, barriers: barriers.length, sentAt: r.now }
  sendRequests(r, leading.round)
}

/** Sends the current request of an attempt to all acceptors, after its ballot is durable. */
export function sendRequests(r: State, round: Round): void {
  const request = { ...round.attempt.asks, slot: round.own.index }
  round.sentAt = r.now
  for (const to of r.log.membership.voters) {
    if (to === r.id) vote(r, to, request)
    else r.out.sendAfterPersist(to, request)
  }
}

/** The acceptor. It votes only in the slot after its log, so it stores the state of one instance. */
export function vote(r: State, from: NodeId, request: SlotMessage): void {
  const { slot } = request
  if (slot <= r.log.last) return sendChosen(r, from, slot)
  if (slot > r.log.last + 1 || !remembers(r)) return
  const { acceptor, reply } = answer(
    r.stored.slot === slot ? r.stored.acceptor : newAcceptor,
    request,
  )
  if (reply === undefined) return
  store(r, { slot, acceptor })
  if (from === r.id) r.replies.push({ ...reply, slot })
  else r.out.sendAfterPersist(from, { ...reply, slot })
}

/** The proposer takes the reply of an acceptor. */
export function takeReply(r: State, from: NodeId, reply: SlotMessage): void {
  const { leading } = r
  const round = leading?.round
  if (leading === undefined || round?.own.index !== reply.slot) return
  const { attempt, own, wish } = round
  const wasPreparing = attempt.asks.type === 'prepare'
  attempt.take(from, reply)
  const { asks, chosen, refusedBy } = attempt
  if (chosen !== undefined) {
    const message = decideOf(r, [chosen.value])
    for (const to of peersOf(r)) r.out.send(to, message)
    return learn(r, chosen.value)
  }
  if (refusedBy !== undefined) {
    store(r, { attempt: Math.max(r.stored.attempt, refusedBy.attempt) })
    leading.round = undefined
  }
  if (refusedBy !== undefined || !wasPreparing || asks.type !== 'accept') return
  if (asks.value === own) {
    // A majority had accepted nothing here after the barriers arrived, so no later entry was chosen then.
    passBarriers(r, leading, round)
    if (wish === undefined) return void (leading.round = undefined)
    for (const other of leading.wishes) other.isOffered ||= other.call === wish.call
  }
  sendRequests(r, round)
}

function passBarriers(r: State, { barriers, wishes }: Leading, round: Round): void {
  for (const barrier of barriers.splice(0, round.barriers)) {
    if ('read' in barrier) r.out.read(barrier.read, r.log.last)
    else {
      // The peer may have voted in the open slot before it lost its data: the others close that one.
      r.out.send(barrier.peer, { type: 'admit', token: barrier.token, slot: r.log.last + 2 })
      wishes.push(noop())
    }
  }
}

/** Appends the chosen entry of the next slot. */
export function learn(r: State, entry: Entry): void {
  r.log.append(entry)
  const { leading } = r
  if (leading === undefined) return
  leading.round = undefined
  const [wish] = leading.wishes
  // Also where another proposer has adopted the value: it must not get a second slot.
  if (wish?.kind === entry.kind && equalBytes(wish.payload, entry.payload)) leading.wishes.shift()
  if (entry.kind === 'membership') forgetChange(leading)
}

/** Replaces the log by a snapshot, which may contain the value that was being proposed. */
export function install(r: State, snapshot: SnapshotMeta): void {
  r.log.install(snapshot)
  r.handed = snapshot.index
  const { leading } = r
  if (leading === undefined) return
  leading.round = undefined
  // The rest of its call goes too, so that no command is chosen without the ones before it.
  leading.wishes = leading.wishes.filter(({ isOffered }) => isOffered !== true)
  forgetChange(leading)
}

/** A change that was made for earlier members must not be proposed. */
function forgetChange(leading: Leading): void {
  leading.wishes = leading.wishes.filter(({ kind }) => kind !== 'membership')
}

/** Sends a replica what it lacks. */
export function sendChosen(r: State, to: NodeId, first: LogIndex): void {
  const { log } = r
  if (first < log.first) {
    if (log.snapshot !== undefined)
      r.out.sendAfterPersist(to, { type: 'offer', snapshot: log.snapshot })
    return
  }
  const entries = log.slice(first, log.last, r.limits.messageBytesMax)
  if (entries.length > 0) r.out.send(to, decideOf(r, entries))
}

function decideOf(r: State, entries: readonly Entry[]): Message {
  const founders = entries[0]?.index === 1 ? r.stored.founders : undefined
  return { type: 'decide', entries, founders }
}

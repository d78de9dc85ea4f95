// All fields of one replica, and the questions that its parts ask about them.
import type { CallId, ConsensusInit, Entry, EntryKind, Epoch } from '@quorate/core'
import type { LogIndex, Membership, NodeId } from '@quorate/core'
import { decode, membersOf } from '@quorate/core'
import type { Outbox } from '@quorate/core/algorithm'
import { outbox } from '@quorate/core/algorithm'
import type { SynodAttempt } from '@quorate/paxos'
import { newAcceptor } from '@quorate/paxos'
import { ChosenLog } from './log.ts'
import type { Message, SlotMessage, Stored } from './messages.ts'
import { storedCodec } from './messages.ts'

/** The defaults of `raft` and `paxos`, so that stores can be compared. */
export const HEARTBEAT_MS = 100
/** A follower waits between one and two of these for a leader. */
export const ELECTION_MS = 1_000

/** A value that waits for a slot. */
export interface Wish {
  readonly kind: EntryKind
  readonly payload: Uint8Array
  readonly call?: CallId
  /** Whether it or an earlier command of its call was proposed: the call can no longer be rejected. */
  isOffered?: boolean
}

/** Waits for an index up to which all chosen entries lie: a read, or a replica that started without data. */
export type Barrier = { readonly read: CallId } | { readonly peer: NodeId; readonly token: number }

/** One attempt for the next slot. */
export interface Round {
  readonly attempt: SynodAttempt<Entry>
  readonly wish: Wish | undefined
  /** The wish as an entry. It is compared by identity with what the attempt proposes. */
  readonly own: Entry
  /** How many barriers are older than the attempt. */
  readonly barriers: number
  sentAt: number
}

/** The last reply of a peer. */
export interface Peer {
  readonly last: LogIndex
  readonly isAdmitted: boolean
  readonly heardAt: number
}

/** A change of members that was asked for. */
interface Change {
  readonly call: CallId
  readonly target: Membership
  readonly deadline: number
  /** Whether its entry was ever among the wishes: the call can no longer be rejected. */
  wasQueued?: boolean
}

/** What only a leader has. */
export interface Leading {
  readonly since: number
  readonly peers: Map<NodeId, Peer>
  wishes: Wish[]
  readonly barriers: Barrier[]
  round?: Round | undefined
  change?: Change | undefined
  transfer?: { readonly call: CallId; readonly to: NodeId; readonly deadline: number } | undefined
}

/** A replica. */
export interface State extends ConsensusInit {
  now: number
  /** The next heartbeat of a leader; the election timeout of any other replica. */
  wakeAt: number
  readonly out: Outbox<Message>
  readonly log: ChosenLog
  readonly stored: Stored
  /** Names this start, while the replica may have forgotten votes. */
  readonly token: number
  leader: NodeId | undefined
  heardAt: number
  campaign: { readonly epoch: Epoch; readonly answers: Set<NodeId> } | undefined
  leading: Leading | undefined
  /** The number of the last batch. */
  seq: number
  /** Batches that are not durable yet, and the replies of the own acceptor that wait for them. */
  readonly writes: { readonly seq: number; readonly last: LogIndex; replies: SlotMessage[] }[]
  /** The replies of the own acceptor in this step. */
  replies: SlotMessage[]
  durable: LogIndex
  handed: LogIndex
  applied: LogIndex
  fetching: string | undefined
}

/** A follower with the stored state. */
export function recover(init: ConsensusInit): State {
  const { recovered, bootstrap, appliedIndex, random, now } = init
  const { hardState } = recovered
  const slot = bootstrap === undefined ? 0 : 1
  const stored: Stored =
    hardState === undefined
      ? { founders: bootstrap, epoch: 0, attempt: 0, slot, acceptor: newAcceptor }
      : decode(storedCodec, hardState)
  const out = outbox<Message>()
  out.hardStateChanged = hardState === undefined
  const log = new ChosenLog(recovered, stored.founders, out)
  const waitMs = ELECTION_MS * (random.fraction() + (hardState === undefined ? 0 : 1))
  return {
    ...init,
    // The only voter has no leader to wait for.
    wakeAt: log.membership.voters.join() === init.id ? now : now + waitMs,
    out,
    log,
    stored,
    token: 1 + random.below(2 ** 31),
    leader: undefined,
    heardAt: -Infinity,
    campaign: undefined,
    leading: undefined,
    seq: 0,
    writes: [],
    replies: [],
    durable: log.last,
    handed: appliedIndex,
    applied: appliedIndex,
    fetching: undefined,
  }
}

/** Changes the hard state. */
export function store(r: State, changes: Partial<Stored>): void {
  Object.assign(r.stored, changes)
  r.out.hardStateChanged = true
}

/** Whether the replica knows everything that it has promised or accepted in the next slot. */
export function remembers({ stored, log }: State): boolean {
  return stored.slot > 0 && stored.slot <= log.last + 1
}

/** Whether something is true of most voters. */
export function isMajority({ voters }: Membership, isTrue: (id: NodeId) => boolean): boolean {
  return voters.filter(isTrue).length * 2 > voters.length
}

/** The other members, and those that are about to join. */
export function peersOf({ id, log, leading }: State): readonly NodeId[] {
  const joining = leading?.change === undefined ? [] : membersOf(leading.change.target)
  return [...new Set([...membersOf(log.membership), ...joining])].filter((each) => each !== id)
}

/** Reports an event to the tracer. */
export function trace(r: State, name: string): void {
  if (r.tracer.enabled) r.tracer.event(name, { id: r.id, term: r.stored.epoch })
}

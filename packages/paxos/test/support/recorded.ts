// One core among peers that the test plays, with a record of what it sends and answers, and when. The replica
// is `a`; as a follower it has the leader `b`.
import type {
  CallId,
  ConsensusStatus,
  Effects,
  ErrorCode,
  Input,
  LogFields,
  LogIndex,
  Membership,
  MembershipTarget,
  NodeId,
  ReadMode,
} from '@quorate/core'
import { assert, membersOf } from '@quorate/core'
import type { Answer, Heartbeat, HeartbeatReply, PaxosMessage, Prepare } from '../../src/index.ts'
import type { BenchOptions } from '../edges/edge-bench.ts'
import {
  Bench,
  accept,
  accepted,
  answer,
  ballot,
  entriesOf,
  heartbeat,
  heartbeatReply,
  promise,
} from '../edges/edge-bench.ts'

export const a1 = ballot(1, 'a')
export const b1 = ballot(1, 'b')
export const c2 = ballot(2, 'c')

export const withLearner: MembershipTarget = { voters: ['a', 'b', 'c'], learners: ['l'] }
export const five: MembershipTarget = { voters: ['a', 'b', 'c', 'd', 'e'], learners: ['l'] }

type Kind = PaxosMessage['type']

/** A message, its time since the last `clear`, and whether it waits for the disk. */
type Sent<K extends Kind = Kind> = Extract<PaxosMessage, { type: K }> & {
  readonly at: number
  readonly to: NodeId
  readonly afterPersist: boolean
}

/** The end of a call: a read has an `index`, a rejection a `code`. */
interface Outcome {
  readonly at: number
  readonly done?: true
  readonly index?: LogIndex
  readonly membership?: Membership | undefined
  readonly code?: ErrorCode
  readonly leader?: NodeId | undefined
}

export class Recorded extends Bench {
  /** The peers that answer the heartbeats of ticks at once. */
  readonly answering = new Map<NodeId, Partial<HeartbeatReply>>()
  readonly events: (readonly [string, LogFields | undefined])[]
  readonly #outcomes = new Map<CallId, Outcome>()
  #sent: Sent[] = []
  #effects: Effects<PaxosMessage>[] = []
  #origin = 0
  #durable = 0
  #calls = 0
  #round = 0

  constructor(options: BenchOptions = {}) {
    const events: Recorded['events'] = []
    super({ enabled: true, mark() {}, event: (...event) => void events.push(event) }, options)
    this.events = events
  }

  get status(): ConsensusStatus {
    return this.core.status()
  }

  override step(input: Input<PaxosMessage>): Effects<PaxosMessage> {
    const effects = super.step(input)
    const at = Math.round((this.now - this.#origin) * 1_000) / 1_000
    for (const afterPersist of [false, true]) {
      for (const { to, message } of afterPersist ? effects.sendAfterPersist : effects.send) {
        this.#sent.push({ ...message, at, to, afterPersist })
        if (message.type === 'heartbeat') this.#round = message.round
      }
    }
    for (const { id, index } of effects.reads) this.#end(id, { at, index })
    for (const { id, code, leader } of effects.rejected) this.#end(id, { at, code, leader })
    for (const { id, membership } of effects.completed) {
      this.#end(id, { at, done: true, membership })
    }
    this.#effects.push(effects)
    return effects
  }

  #end(id: CallId, outcome: Outcome): void {
    assert(id <= this.#calls && !this.#outcomes.has(id), 'a call ends once')
    this.#outcomes.set(id, outcome)
  }

  /** Empties the record, and counts time from now. */
  clear(): this {
    this.#origin = this.now
    this.#sent = []
    this.#effects = []
    return this
  }

  sent<K extends Kind>(type?: K, to?: NodeId): Sent<K>[] {
    return this.#sent.filter(
      (m): m is Sent<K> => m.type === (type ?? m.type) && m.to === (to ?? m.to),
    )
  }

  times(type: Kind, to?: NodeId): number[] {
    return this.sent(type, to).map(({ at }) => at)
  }

  receivers(type: Kind): NodeId[] {
    return this.sent(type).map(({ to }) => to)
  }

  /** The indexes of the entries in each `accept` to a peer. */
  streamed(to: NodeId): LogIndex[][] {
    return this.sent('accept', to).map(({ entries }) => entries.map(({ index }) => index))
  }

  /** The indexes of the entries that were delivered to the state machine. */
  delivered(): LogIndex[] {
    return this.#effects.flatMap(({ apply }) => apply.map(({ index }) => index))
  }

  outcome(id: CallId): Outcome | undefined {
    return this.#outcomes.get(id)
  }

  /** Reports all batches as durable. */
  sync(): void {
    while (this.#durable < this.seq) {
      this.#durable = this.seq
      this.persisted()
    }
  }

  /** Ticks whenever the core asks for it, until so long after the last `clear`. */
  until(ms: number): void {
    for (let ticks = 0; this.core.wakeAt <= this.#origin + ms; ticks++) {
      assert(ticks < 1_000, 'a tick moves the time of the next one')
      for (const { to, message } of this.tick().send) {
        const more = this.answering.get(to)
        if (message.type !== 'heartbeat' || more === undefined) continue
        this.confirm(to, { hibernating: message.hibernate, ...more })
      }
    }
    this.now = Math.max(this.now, this.#origin + ms)
  }

  /** A peer answers the latest round of heartbeats. */
  confirm(from: NodeId, more: Partial<HeartbeatReply> = {}): void {
    const { epoch, commitIndex: decided, membership } = this.status
    const config = membership.version
    this.from(from, heartbeatReply(epoch, this.#round, { decided, config, ...more }))
  }

  /** Proposes commands of these sizes together. */
  propose(...sizes: number[]): CallId {
    const commands = sizes.map((size) => new Uint8Array(size))
    this.step({ type: 'propose', id: ++this.#calls, commands })
    return this.#calls
  }

  /** Has commands of these sizes decided with the help of some peers, and applied. */
  commit(sizes: readonly number[], by: readonly NodeId[] = ['b']): void {
    this.propose(...sizes)
    const { epoch, lastIndex } = this.status
    for (const id of by) this.from(id, accepted(epoch, lastIndex))
    this.sync()
    this.step({ type: 'applied', index: lastIndex })
  }

  read(mode: ReadMode = 'quorum'): CallId {
    this.step({ type: 'read', id: ++this.#calls, mode })
    return this.#calls
  }

  change(target: MembershipTarget, expectedVersion?: number): CallId {
    this.step({ type: 'changeMembership', id: ++this.#calls, target, expectedVersion })
    return this.#calls
  }

  transfer(to?: NodeId): CallId {
    this.step({ type: 'transferLeadership', id: ++this.#calls, to })
    return this.#calls
  }

  refill(): CallId {
    this.step({ type: 'requestSnapshot', id: ++this.#calls })
    return this.#calls
  }

  /** Waits until it asks for a leader, and lets all voters answer that they have none: it prepares. */
  campaign(at: number = this.now): void {
    let asked: PaxosMessage | undefined
    for (let ticks = 0; asked?.type !== 'ask'; ticks++) {
      assert(ticks < 10, 'it asks for a leader')
      asked = this.tick().send[0]?.message
    }
    this.now = Math.max(at, Math.ceil(this.now))
    this.clear()
    const { voters, version: config } = this.status.membership
    for (const id of voters.slice(1)) this.from(id, answerOf(asked.round, { config, priority: 0 }))
  }
}

/** A follower of b in its first ballot, with so many entries. */
export function follower(options: BenchOptions = {}, length = 0, decided = 0): Recorded {
  const r = new Recorded(options)
  const entries = entriesOf(1, ...Array.from({ length }, () => b1))
  // The first message makes it promise.
  for (let n = 0; n < 2; n++) {
    r.from('b', accept(b1, [0, 0], entries, { decided }))
    r.sync()
  }
  return r.clear()
}

/** A proposer whose own promise is not durable yet. The time is a multiple of the heartbeat interval. */
export function candidate(options: BenchOptions = {}): Recorded {
  const r = new Recorded(options)
  r.campaign(1_000)
  return r
}

/** A leader with a lease and an empty log. Its peers are synchronised and answer, except for the silent ones. */
export function leader(options: BenchOptions = {}, silent: readonly NodeId[] = []): Recorded {
  const r = candidate(options)
  const peers = membersOf(r.status.membership).filter((id) => id !== 'a' && !silent.includes(id))
  r.sync()
  const { epoch } = r.status
  for (const id of peers) r.from(id, promise(epoch))
  r.sync()
  for (const id of peers) {
    r.from(id, promise(epoch))
    r.from(id, accepted(epoch, 0))
    r.confirm(id)
    r.answering.set(id, {})
  }
  return r.clear()
}

export function answerOf(round: number, more: Partial<Answer> = {}): Answer {
  return { ...(answer(round) as Answer), ...more }
}

export function prepare(of: number, more: Partial<Prepare> = {}): Prepare {
  const standing = { accepted: 0, length: 0, decided: 0, transfer: false }
  return { type: 'prepare', config: 1, ballot: of, ...standing, ...more }
}

/** A heartbeat of b. */
export function beat(more: Partial<Heartbeat> = {}): Heartbeat {
  return { ...(heartbeat(b1, 1, 0) as Heartbeat), ...more }
}

/** A message without a body. */
export function bare(type: 'nack' | 'takeOver' | 'wake', of: number): PaxosMessage {
  return { type, config: 1, ballot: of }
}

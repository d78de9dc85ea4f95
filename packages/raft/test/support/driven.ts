// The replica `a` with scripted peers and a fixed random fraction, so that a test can state the exact
// time, size and code of what it does.
import type {
  ConsensusCore,
  ConsensusFactory,
  DurableState,
  Effects,
  Envelope,
  ErrorCode,
  Input,
  Limits,
  LogIndex,
  MembershipTarget,
  NodeId,
  Random,
  ReadMode,
  Tracer,
} from '@quorate/core'
import { createRandom, encode, membershipOf, noTracer, resolveLimits } from '@quorate/core'
import type {
  Heartbeat,
  HeartbeatReply,
  RaftMessage,
  RaftOptions,
  VoteRequest,
} from '../../src/index.ts'
import { raft } from '../../src/index.ts'
import type { HardState } from '../../src/state/hard-state.ts'
import { hardStateCodec, noHardState } from '../../src/state/hard-state.ts'
import { append, entriesOf, snapshotAt } from '../edges/edge-bench.ts'

export const abc: MembershipTarget = { voters: ['a', 'b', 'c'] }

export interface Setup {
  readonly options?: RaftOptions
  /** In place of `raft(options)`. */
  readonly factory?: ConsensusFactory<RaftMessage>
  readonly limits?: Partial<Limits>
  readonly members?: MembershipTarget
  /** Whether it starts without members, as after the loss of its disk. */
  readonly joins?: boolean
  readonly recovered?: DurableState
  readonly appliedIndex?: LogIndex
  /** Every random fraction. Default 0.5. */
  readonly fraction?: number
  readonly tracer?: Tracer
}

/** A call; its `outcome` is the index of a read, the code of a rejection, `done`, or absent so far. */
export interface Call {
  outcome?: LogIndex | ErrorCode | 'done'
  leader?: NodeId | undefined
}

type Sent<Type> = Extract<RaftMessage, { type: Type }> & { readonly to: NodeId }

/** A log with entries of these terms, and its hard state. */
export function stored(terms: readonly number[], hard: Partial<HardState> = {}): DurableState {
  const tail = entriesOf(1, ...terms)
  const state = { ...noHardState, initial: membershipOf(abc), term: terms.at(-1) ?? 0, ...hard }
  const runs = tail.filter(({ epoch }, at) => epoch !== terms[at - 1])
  return {
    hardState: encode(hardStateCodec, state),
    snapshot: undefined,
    firstIndex: 1,
    lastIndex: terms.length,
    epochs: [{ from: 0, epoch: 0 }, ...runs.map(({ index, epoch }) => ({ from: index, epoch }))],
    tail,
    membershipEntries: [],
    faulty: [],
  }
}

function withFraction(fraction: number): Random {
  const random = createRandom(1)
  return {
    seed: random.seed,
    uint32: () => random.uint32(),
    below: (bound) => random.below(bound),
    fork: (label) => random.fork(label),
    fraction: () => fraction,
  }
}

export class Driven {
  readonly core: ConsensusCore<RaftMessage>
  now = 0
  /** Peers that acknowledge everything as soon as time passes or the test calls `settle`. */
  answering: readonly NodeId[] = []
  /** What peers report in their answers to heartbeats, where it is unusual. */
  reports: Record<NodeId, Partial<HeartbeatReply>> = {}
  /** The effects of all steps. */
  readonly history: Effects<RaftMessage>[] = []
  readonly #calls: Call[] = []
  #sent: Envelope<RaftMessage>[] = []
  #unanswered: Envelope<RaftMessage>[] = []
  #issued = 0
  #durable = 0

  constructor(setup: Setup = {}) {
    this.core = (setup.factory ?? raft(setup.options)).create({
      reportsLostPeers: true,
      id: 'a',
      group: 'g',
      bootstrap: setup.joins === true ? undefined : membershipOf(setup.members ?? abc),
      recovered: setup.recovered ?? { ...stored([]), hardState: undefined },
      appliedIndex: setup.appliedIndex ?? 0,
      now: 0,
      random: withFraction(setup.fraction ?? 0.5),
      limits: resolveLimits(setup.limits),
      tracer: setup.tracer ?? noTracer,
    })
  }

  get status(): ReturnType<ConsensusCore['status']> {
    return this.core.status()
  }

  step(input: Input<RaftMessage>): Effects<RaftMessage> {
    const effects = this.core.step(input, this.now)
    this.history.push(effects)
    this.#issued = effects.persist?.seq ?? this.#issued
    this.#sent.push(...effects.send, ...effects.sendAfterPersist)
    this.#unanswered.push(...effects.send, ...effects.sendAfterPersist)
    for (const { id, index } of effects.reads) this.#end(id, { outcome: index })
    for (const { id } of effects.completed) this.#end(id, { outcome: 'done' })
    for (const { id, code, leader } of effects.rejected) this.#end(id, { outcome: code, leader })
    return effects
  }

  #end(id: number, result: Call): void {
    const call = this.#calls[id - 1]
    if (call === undefined || call.outcome !== undefined) throw new Error(`no call ${id} waits`)
    Object.assign(call, result)
  }

  #call(input: (id: number) => Input<RaftMessage>): Call {
    const call: Call = {}
    this.step(input(this.#calls.push(call)))
    return call
  }

  /** Proposes commands of these sizes; an accepted proposal has no outcome. */
  propose(...sizes: readonly number[]): Call {
    const commands = sizes.map((size) => new Uint8Array(size))
    return this.#call((id) => ({ type: 'propose', id, commands }))
  }

  read(mode: ReadMode): Call {
    return this.#call((id) => ({ type: 'read', id, mode }))
  }

  change(target: MembershipTarget, expectedVersion?: number): Call {
    return this.#call((id) => ({ type: 'changeMembership', id, target, expectedVersion }))
  }

  transfer(to?: NodeId): Call {
    return this.#call((id) => ({ type: 'transferLeadership', id, to }))
  }

  refill(): Call {
    return this.#call((id) => ({ type: 'requestSnapshot', id }))
  }

  from(from: NodeId, message: RaftMessage): Effects<RaftMessage> {
    return this.step({ type: 'receive', from, message })
  }

  /** Reports that entries of term 1 up to `index` are applied, and in a snapshot. */
  snapshot(index: LogIndex, compactTo = index): Effects<RaftMessage> {
    this.step({ type: 'applied', index })
    return this.step({ type: 'snapshotTaken', snapshot: snapshotAt(index, 1), compactTo })
  }

  /** The messages of a type that were sent since the last call for that type. */
  take<Type extends RaftMessage['type']>(type: Type, to?: NodeId): Sent<Type>[] {
    const taken = this.#sent.filter(({ message }) => message.type === type)
    this.#sent = this.#sent.filter(({ message }) => message.type !== type)
    return taken
      .filter((envelope) => to === undefined || envelope.to === to)
      .map((envelope) => ({ ...envelope.message, to: envelope.to }) as unknown as Sent<Type>)
  }

  /** Forgets the messages sent so far: they are neither taken nor answered. */
  forget(): void {
    this.#sent = []
    this.#unanswered = []
  }

  /** Makes all batches durable. */
  sync(): void {
    while (this.#durable < this.#issued) {
      this.#durable = this.#issued
      this.step({ type: 'persisted', seq: this.#durable })
    }
  }

  /** A peer accepts the oldest messages that it has not answered; returns how many. */
  answer(peer: NodeId, most = Number.POSITIVE_INFINITY): number {
    const due = this.#unanswered.filter(({ to }) => to === peer).slice(0, most)
    this.#unanswered = this.#unanswered.filter((envelope) => !due.includes(envelope))
    for (const { message } of due) {
      const reply = replyTo(message, this.reports[peer] ?? {})
      if (reply !== undefined) this.from(peer, reply)
    }
    return due.length
  }

  /** The disk and the answering peers respond until nothing is left. */
  settle(): void {
    do this.sync()
    while (this.answering.some((peer) => this.answer(peer) > 0))
  }

  /** Lets time pass, with each tick exactly when it is due. */
  runTo(time: number): void {
    for (let ticks = 0; this.core.wakeAt <= time; ticks++) {
      if (ticks === 10_000) throw new Error('time does not pass')
      this.now = Math.max(this.now, this.core.wakeAt)
      this.step({ type: 'tick' })
      this.settle()
    }
    this.now = time
  }

  /** Campaigns when that is due, and gets every vote. */
  win(): void {
    this.now = Math.max(this.now, this.core.wakeAt)
    this.step({ type: 'tick' })
    for (let stage = 0; stage < 2; stage++) {
      for (const { to, term, pre } of this.take('vote')) {
        this.from(to, { type: 'voteReply', term, pre, granted: true, candidate: 'a', voter: to })
      }
      this.sync()
    }
    if (this.status.role !== 'leader') throw new Error('it does not lead')
  }
}

function replyTo(m: RaftMessage, report: Partial<HeartbeatReply>): RaftMessage | undefined {
  const { term } = m
  const blank = report.blank ?? 0
  if (m.type === 'append') {
    const index = m.prevIndex + m.entries.length
    return { type: 'appendReply', term, id: m.id, ok: true, index, hint: 0, hintTerm: 0, blank }
  }
  if (m.type !== 'heartbeat') return undefined
  const { round, hibernate: hibernating } = m
  const usual = { term, round, stamp: 100 + round, priority: 1, blank, hibernating, starved: [] }
  return { type: 'heartbeatReply', ...usual, ...report }
}

/**
 * The leader of term 1 since half an election timeout, by default 500 ms. All members have entry 1 and
 * go on answering.
 */
export function leader(setup: Setup = {}): Driven {
  const a = new Driven(setup)
  a.win()
  a.answering = a.status.peers.map(({ id }) => id)
  a.settle()
  a.forget()
  return a
}

/** A follower of `b` in term 1 at time 0, with three committed entries. */
export function follower(setup: Setup = {}): Driven {
  const a = new Driven(setup)
  a.from('b', append(1, [0, 0], entriesOf(1, 1, 1, 1), 3))
  a.sync()
  a.forget()
  return a
}

export function heartbeat(fields: Partial<Heartbeat> = {}): Heartbeat {
  const usual = { term: 1, round: 1, commit: 0, leaderCommit: 0, echo: 0, vouch: 0 }
  return { type: 'heartbeat', hibernate: false, ...usual, ...fields }
}

/** The request of `c` for term 2, with the log of {@link follower}. */
export function vote(fields: Partial<VoteRequest> = {}): VoteRequest {
  const usual = { term: 2, pre: false, transfer: false, relay: false, lastIndex: 3, lastTerm: 1 }
  return { type: 'vote', candidate: 'c', ...usual, ...fields }
}

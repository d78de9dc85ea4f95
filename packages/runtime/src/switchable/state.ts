// The state of a replica. It is in one of three phases:
//
//   running    `core` is set, and gets nearly all inputs
//   fetching   `target` is set: a later era has begun, and the log lacks its seal
//   starting   neither is set: the new core waits for the disk and the state machine
import { assert, noEffects } from '@quorate/core'
import type {
  CallId,
  ConsensusCore,
  ConsensusInit,
  Effects,
  Envelope,
  CommittedLog,
  ErrorCode,
  Input,
  LogIndex,
  Membership,
  NodeId,
  SnapshotMeta,
  StoredReplicaStatus,
  WriteBatch,
} from '@quorate/core'
import { algorithmOf } from './era.ts'
import type { Algorithm, Algorithms, Era } from './era.ts'
import { decodeHardState, encodeHardState } from './hard-state.ts'
import type { Target } from './hard-state.ts'
import type { Body, CheckReply } from './messages.ts'
import { EMPTY_LOG } from './stored-log.ts'
import type { StoredLog, Write } from './stored-log.ts'

/** An input that the core answers by its ID. */
export type Call = Exclude<
  Extract<Input, { readonly id: CallId }>,
  { readonly type: 'entriesRead' }
>

/** A leader's preparation of a seal. */
export interface Request {
  readonly algorithm: string
  actAt: number
  /** All members must be ready in one round, so that no response is outdated. */
  round?: Round | undefined
  /** Set once all are ready. Proposals are refused from then on. */
  sealBy?: number | undefined
}

export interface Round {
  readonly id: number
  readonly endsAt: number
  /** The commit index at its start. */
  readonly index: LogIndex
  /** The last response of each member, which may be of the previous round. */
  readonly replies: Map<NodeId, CheckReply>
}

/** The state of a replica without a core. */
export interface Transition {
  /** Whether the replica led the previous era. */
  readonly hasLed: boolean
  committed: CommittedLog
  /** Hosts that may have the seal, in the order in which to ask them. */
  readonly donors: NodeId[]
  askAt: number
  fetching?: SnapshotMeta | undefined
  failedId?: string
}

export class SwitchState {
  readonly init: ConsensusInit
  readonly algorithms: Algorithms
  /** Its hard state is that of the algorithm of `era`. */
  readonly log: StoredLog
  era: Era
  /** The era that begins if the seal in this log commits. */
  seal: Era | undefined
  target: Target | undefined
  core: ConsensusCore | undefined
  transition: Transition | undefined
  request: Request | undefined
  now: number
  /** The core gets no tick before this time, unless its status changes. */
  quietUntil: number = -Infinity
  avoidsLeading = false

  seq = 0
  durableSeq = 0
  /** The last batch before the current core, which numbers its own from 1. */
  baseSeq = 0
  /** The last index that was delivered to the state machine. */
  applying: LogIndex
  applied: LogIndex
  /** The reads of the log that cores have requested, and that have not returned. */
  pendingReads = 0
  /** The calls that the core has yet to answer. The driver tracks proposals itself. */
  calls: Map<CallId, Call> | undefined
  /** Inputs that wait for the new core. */
  readonly held: Input[] = []
  /** The peers for which entries are being read, by the negative ID of the read. */
  readers: Map<CallId, { readonly peer: NodeId; readonly era: number }> | undefined
  lastId = 0

  constructor(init: ConsensusInit, algorithms: Algorithms) {
    const { era, seal, target, inner } = decodeHardState(algorithms, init.recovered.hardState)
    this.init = { ...init, recovered: EMPTY_LOG }
    this.algorithms = algorithms
    this.log = { ...init.recovered, hardState: inner, tail: EMPTY_LOG.tail }
    this.era = era
    this.seal = seal
    this.target = target
    this.now = init.now
    this.applying = this.applied = init.appliedIndex
    if (target === undefined)
      this.core = this.algorithm.create({
        ...init,
        recovered: { ...init.recovered, hardState: inner },
      })
    else {
      const { memberships } = this.inspect() as StoredReplicaStatus
      const donors = memberships[1].voters.filter((id) => id !== init.id)
      this.transition = {
        hasLed: false,
        committed: target.committed,
        donors,
        askAt: init.now,
      }
    }
  }

  get algorithm(): Algorithm {
    return algorithmOf(this.algorithms, this.era.algorithm)
  }

  /** The latest era that is known to have begun. */
  get latest(): Era {
    return this.target?.era ?? this.era
  }

  /** The unit of all timers. */
  get timeoutMs(): number {
    return this.algorithm.electionTimeoutMs ?? 1_000
  }

  /** The group's first membership. A replica that has joined later may not know it. */
  get initial(): Membership | undefined {
    if (this.transition !== undefined) return this.transition.committed.initial
    const first =
      this.inspect({ ...EMPTY_LOG, hardState: this.log.hardState })?.memberships[0] ??
      this.init.bootstrap
    return first !== undefined && first.voters.length > 0 ? first : undefined
  }

  /** Whether the log is damaged, or lacks commands because the replica was a witness. */
  get lacksEntries(): boolean {
    const { faulty, snapshot } = this.log
    if (faulty.some(({ last }) => last > (snapshot?.index ?? 0))) return true
    return this.target?.needsSnapshot ?? this.inspect()?.lacksEntries === true
  }

  inspect(log: StoredLog = this.log): StoredReplicaStatus | undefined {
    return log.hardState && this.algorithm.recovery.inspect(this.init.id, log)
  }

  /** Numbers a write that `log` already includes, and adds the current hard state. */
  batchOf(write: Write): WriteBatch {
    assert(this.log.hardState !== undefined, 'a log has a hard state')
    return {
      ...write,
      seq: ++this.seq,
      hardState: encodeHardState(this.algorithms, this, this.log.hardState),
    }
  }

  envelope(to: NodeId, body: Body): Envelope {
    return { to, message: { ...body, era: this.latest.number } }
  }

  send(to: NodeId, body: Body): Effects {
    return { ...noEffects, send: [this.envelope(to, body)] }
  }

  announcement(): Body {
    return { swapType: 'announce', latest: this.latest, initial: this.initial }
  }

  mark(name: string): void {
    this.init.tracer.mark(name)
  }
}

export const CHANGING = 'the group is changing its consensus algorithm'

export function reject(
  id: CallId,
  code: ErrorCode,
  reason: string = CHANGING,
  leader?: NodeId,
): Effects {
  return { ...noEffects, rejected: [{ id, code, reason, leader }] }
}

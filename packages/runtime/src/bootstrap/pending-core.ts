// The core of a replica that began empty. It neither sends nor writes until its host has decided how it starts, so a
// crash before that leaves nothing behind.
import { noEffects } from '@quorate/core'
import type {
  ConsensusCore,
  ConsensusStatus,
  Effects,
  Input,
  Membership,
  NodeId,
  SnapshotPosition,
} from '@quorate/core'
import type { GroupDecision } from './decide.ts'

/** Beyond this number, the oldest call is refused. Its caller has probably given up. */
const HELD_MAX = 1_024

/** After a shorter wait, the election timer is not restarted, since that would delay every ordinary first start. */
const LONG_WAIT_MS = 1_500

type Call = Extract<Input, { readonly id: unknown }>

/** Creates a core that bootstraps with these members, or joins without them. */
type CreateCore = (bootstrap: Membership | undefined) => ConsensusCore

export class PendingCore implements ConsensusCore {
  readonly id: NodeId
  readonly initial: Membership
  decision: GroupDecision = { action: 'wait', awaited: 'its peers' }
  /** The hosts whose messages have reached the core. */
  readonly heard: NodeId[] = []
  /** How long it has waited, not counting time in which its host was blocked. */
  idleMs = 0
  #create: CreateCore | undefined
  #core: ConsensusCore
  #avoidsLeading = false
  /** Whether it needs no election: it is the only voter, or its algorithm has a fixed leader. */
  readonly #leadsAtOnce: boolean
  /** Calls that wait for the decision. */
  readonly #held: Call[] = []

  constructor(initial: Membership, create: CreateCore, mayBootstrap: boolean) {
    this.initial = initial
    this.#create = create
    // The algorithm may refuse the members, which `createReplica` must report.
    this.#core = create(initial)
    this.id = this.#core.id
    this.#leadsAtOnce =
      mayBootstrap && (initial.voters.join() === this.id || this.status().role === 'leader')
  }

  get isWaiting(): boolean {
    return this.#create !== undefined
  }

  get wakeAt(): number {
    return this.isWaiting ? Infinity : this.#core.wakeAt
  }

  /** Carries out the decision, and returns the calls that have waited for it. */
  begin(now: number): readonly Input[] {
    const create = this.#create as CreateCore
    if (this.decision.action === 'join') this.#core = create(undefined)
    // With expired election timers, all voters would campaign at once and split the vote.
    else if (this.idleMs >= LONG_WAIT_MS && this.#core.wakeAt < now && !this.#leadsAtOnce)
      this.#core = create(this.initial)
    this.#create = undefined
    if (this.#avoidsLeading) this.#core.avoidLeading?.(true)
    return this.#held.splice(0)
  }

  step(input: Input, now: number): Effects {
    if (!this.isWaiting) {
      if (input.type === 'receive' && !this.heard.includes(input.from)) this.heard.push(input.from)
      return this.#core.step(input, now)
    }
    if (!('id' in input)) return noEffects
    // Callers expect a read to wait for the first election, and a sole voter to lead at once.
    if (input.type !== 'read' && !this.#leadsAtOnce) return refusalOf(input)
    return this.#held.push(input) > HELD_MAX ? refusalOf(this.#held.shift() as Call) : noEffects
  }

  avoidLeading(avoid: boolean): void {
    this.#avoidsLeading = avoid
    if (!this.isWaiting) this.#core.avoidLeading?.(avoid)
  }

  changeAlgorithm(name: string | undefined): void {
    if (!this.isWaiting) this.#core.changeAlgorithm?.(name)
  }

  status(): ConsensusStatus {
    return this.#core.status()
  }

  appliedPosition(): SnapshotPosition {
    return this.#core.appliedPosition()
  }
}

function refusalOf({ id }: Call): Effects {
  return { ...noEffects, rejected: [{ id, code: 'NOT_LEADER', reason: 'no leader is known' }] }
}

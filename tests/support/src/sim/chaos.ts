// Random faults for a group of any algorithm, drawn from a seed. The simulator checks every guarantee after every
// step, and afterwards the group must recover by itself. Each algorithm's tests add their own faults in a subclass.
import type {
  ConsensusFactory,
  MembershipTarget,
  NodeId,
  Random,
  ReadMode,
  Tracer,
} from '../../../../packages/core/src/index.ts'
import { createRandom, encodeUtf8, noTracer } from '../../../../packages/core/src/index.ts'
import type { FlightMessage } from '../../../../packages/sim/src/index.ts'
import { CoreCluster } from '../../../../packages/sim/src/index.ts'

/** The options that all algorithms have. */
export interface ChaosSettings {
  readonly seed: number
  readonly steps: number
  readonly members?: MembershipTarget
  readonly changes?: boolean
  readonly commitQuorum?: (voters: number) => number
  readonly limits?: ConstructorParameters<typeof CoreCluster>[0]['limits']
  readonly tracer?: Tracer
}

/** Limits that a few commands reach. */
export const tight: ChaosSettings['limits'] = {
  messageBytesMax: 4,
  inflightMessagesMax: 2,
  inflightBytesMax: 8,
  applyBytesMax: 4,
  logWindowBytesMax: 128,
  uncommittedBytesMax: 24,
}

/** The copies of a committed entry that remain after one voter has lost its disk. */
export const withoutOne = (voters: number): number => Math.max(1, Math.floor(voters / 2))

/** Runs `PREFIX_SEEDS` seeds, or only `PREFIX_SEED`. Returns the first failure, with the setting that replays it. */
export function firstFailure(prefix: string, run: (seed: number) => unknown): string | undefined {
  const only = process.env[`${prefix}_SEED`]
  const first = Number(only ?? process.env['SOAK_SEED'] ?? 1)
  const count = only === undefined ? Number(process.env[`${prefix}_SEEDS`] ?? 60) : 1
  for (let seed = first; seed < first + count; seed++) {
    try {
      run(seed)
    } catch (error) {
      return `${prefix}_SEED=${seed}: ${String(error)}`
    }
  }
  return undefined
}

/** One run. The order of its random draws is what a seed replays, so a further draw changes every run. */
export abstract class Chaos<Message, Options extends ChaosSettings> {
  protected readonly options: Options
  protected readonly random: Random
  protected readonly group: CoreCluster<Message>
  /** How long the healed group may take to elect a leader. */
  protected abstract readonly electionMsMax: number
  #proposed = 0

  constructor(consensus: ConsensusFactory<Message>, options: Options) {
    this.options = options
    this.random = createRandom(options.seed)
    const { commitQuorum } = options
    this.group = new CoreCluster<Message>({
      consensus,
      members: options.members ?? { voters: ['a', 'b', 'c'] },
      seed: options.seed,
      limits: options.limits,
      tracer: () => options.tracer ?? noTracer,
      promises: commitQuorum === undefined ? undefined : { commitQuorum },
    })
    if (options.changes === true) for (const id of ['d', 'e']) this.group.join(id)
  }

  run(): CoreCluster<Message> {
    for (let step = 0; step < this.options.steps; step++) this.act()
    this.#recover()
    return this.group
  }

  protected act(): void {
    const group = this.group
    const random = this.random
    const what = random.below(100)
    if (what < 45) {
      for (let n = random.below(5); n >= 0; n--) this.#onMessage((flight) => group.deliver(flight))
    } else if (what < 60) this.onUp((id) => void group.persist(id, 1 + random.below(3)))
    else if (what < 68) group.advance(random.below(60))
    else if (what < 70) group.advance(random.below(1_500))
    else if (what < 79) this.onUp((id) => this.#propose(id))
    else if (what < 83) this.onUp((id) => void group.read(id, this.mode()))
    else if (what < 86) this.#onMessage((flight) => group.drop(flight))
    else if (what < 88) this.#onMessage((flight) => group.duplicate(flight))
    else if (what < 90) this.crashOrRestart(this.pick(group.ids))
    else if (what < 92) this.#splitOrHeal()
    else if (what < 94) this.onUp((id) => this.#snapshot(id))
    else if (what < 96) this.fetch()
    else if (what < 97) this.onUp((id) => void group.transfer(id, this.#target()))
    else if (what < 98) this.#hintOrRefill()
    else this.disturbMembers()
  }

  /** Draws the mode of a read. */
  protected abstract mode(): ReadMode

  /** Draws a role for each member of the next membership. */
  protected abstract roles(ids: readonly NodeId[]): MembershipTarget

  /** Whether the faults were too severe for the group to recover. */
  protected mayStayDown(): boolean {
    return false
  }

  protected disturbMembers(): void {
    if (this.options.changes !== true) return
    this.onUp((id) => {
      const ids = this.group.ids.filter(() => this.random.below(2) === 0)
      if (ids.length === 0) return
      const target = this.roles(ids)
      if (target.voters.length > 0) this.group.changeMembership(this.group.leader() ?? id, target)
    })
  }

  #propose(id: NodeId): void {
    const count = 1 + this.random.below(3)
    const commands = Array.from({ length: count }, () => encodeUtf8(`v${this.#proposed++}`))
    const at = this.random.below(3) === 0 ? id : (this.group.leader() ?? id)
    this.group.propose(at, ...commands)
  }

  #target(): NodeId | undefined {
    return this.random.below(3) === 0 ? undefined : this.pick(this.group.ids)
  }

  #snapshot(id: NodeId): void {
    const { appliedIndex, finished } = this.group.replica(id)
    const newest = Math.max(0, ...finished.map(({ index }) => index))
    if (appliedIndex > newest) this.group.snapshot(id, this.random.below(3))
  }

  protected fetch(): void {
    const wishing = this.group.ids.filter((id) => this.group.replica(id).wish !== undefined)
    if (wishing.length === 0) return
    const id = this.pick(wishing)
    if (this.random.below(4) === 0) this.group.failFetch(id)
    else this.group.fetchSnapshot(id)
  }

  #hintOrRefill(): void {
    if (this.random.below(3) === 0) {
      this.onUp((id) => void this.group.refill(id))
      return
    }
    const type = this.random.below(2) === 0 ? 'peerUnreachable' : 'peerReachable'
    this.onUp((id) => this.group.step(id, { type, peer: this.pick(this.group.ids) }))
  }

  protected crashOrRestart(id: NodeId): void {
    if (this.group.replica(id).up) this.group.crash(id)
    else this.group.restart(id)
  }

  #splitOrHeal(): void {
    const random = this.random
    const which = random.below(3)
    if (which === 0) {
      const side = this.group.ids.filter(() => random.below(2) === 0)
      this.group.partition(
        side,
        this.group.ids.filter((id) => !side.includes(id)),
      )
    } else if (which === 1) {
      this.group.cut(this.pick(this.group.ids), this.pick(this.group.ids))
    } else {
      this.group.heal()
    }
  }

  #recover(): void {
    const group = this.group
    group.heal()
    for (const id of group.ids) if (!group.replica(id).up) group.restart(id)
    this.#live(this.electionMsMax, () => group.leader() !== undefined)
    const before = group.history.length
    this.#live(30_000, () => {
      const leader = group.leader()
      if (leader !== undefined && group.history.length === before) {
        group.propose(leader, encodeUtf8('after'))
      }
      return group.history.length > before && this.#even()
    })
  }

  /** Whether all members have applied everything. */
  #even(): boolean {
    const leader = this.group.leader()
    if (leader === undefined) return false
    const { membership, lastIndex } = this.group.replica(leader).running.status()
    const members = [...membership.voters, ...membership.learners]
    return members.every((id) => this.group.replica(id).appliedIndex === lastIndex)
  }

  #live(ms: number, until: () => boolean): void {
    for (let passed = 0; passed < ms; passed += 20) {
      this.group.advance(20)
      this.group.stabilize()
      if (until()) return
    }
    if (this.mayStayDown()) return
    const status = this.group.ids.map((id) =>
      JSON.stringify(this.group.replica(id).running.status()),
    )
    throw new Error(`the group does not come to work again:\n${status.join('\n')}`)
  }

  #onMessage(act: (flight: FlightMessage<Message>) => void): void {
    const { messages } = this.group
    if (messages.length > 0) act(this.pick(messages))
  }

  protected onUp(act: (id: NodeId) => void): void {
    const up = this.group.ids.filter((id) => this.group.replica(id).up)
    if (up.length > 0) act(this.pick(up))
  }

  protected pick<T>(from: readonly T[]): T {
    return from[this.random.below(from.length)] as T
  }
}

// One seeded schedule of crashes, partitions and wiped disks, on hosts that always call `replicate` with the same options.
import { createRandom, isQuorateError } from '@quorate/core'
import type { ConsensusFactory, Random } from '@quorate/core'
import { replicate } from '@quorate/runtime'
import type { Host, Replicated } from '@quorate/runtime'
import { simCluster } from '@quorate/sim'
import type { SimCluster } from '@quorate/sim'

const ROUNDS = 14
const HEALING_MS = 60_000

interface State {
  items: number[]
}
type Commands = { append(state: State, item: number): number }
const commands: Commands = { append: (state, item) => state.items.push(item) - 1 }

export interface Outcome {
  /** The position in the list that each acknowledged write has reported. */
  readonly acknowledged: ReadonlyMap<number, number>
  /** What each host has read at the end. */
  readonly lists: readonly (readonly number[])[]
}

export class Schedule {
  /** The faults so far, for the report of a failure. */
  readonly steps: string[] = []
  readonly #seed: number
  readonly #consensus: ConsensusFactory
  readonly #random: Random
  readonly #voters: readonly string[]
  readonly #running = new Map<string, Replicated<State, Commands>>()
  /** The hosts whose `ready` has resolved on their current disk. */
  readonly #ready = new Set<string>()
  readonly #acknowledged = new Map<number, number>()
  #sim!: SimCluster
  #items = 0

  constructor(consensus: ConsensusFactory, seed: number) {
    this.#seed = seed
    this.#consensus = consensus
    this.#random = createRandom(seed).fork('schedule')
    this.#voters = ['a', 'b', 'c', 'd', 'e'].slice(0, seed % 5 === 0 ? 5 : 3)
  }

  /** Throws if an invariant of the simulator is violated, or if the healed group makes no progress. */
  async run(): Promise<Outcome> {
    const isPaxos = this.#consensus.name === 'paxos'
    this.#sim = await simCluster({
      seed: this.#seed,
      hosts: this.#voters,
      promises: isPaxos ? { leaderPerEpoch: false, epochsAgree: false } : {},
      program: (host) => this.#open(host),
    })
    try {
      this.#sim.mend()
      // In the other schedules, faults interrupt the first start.
      if (this.#seed % 3 !== 0) await this.#heal()
      for (let round = 0; round < ROUNDS; round++) {
        await this.#write()
        await this.#fault()
      }
      await this.#heal()
      await this.#onEveryHost('a write', (list) => this.#append(list, HEALING_MS))
      // Retries of earlier writes may still succeed after the reads.
      const acknowledged = new Map(this.#acknowledged)
      const lists = await this.#onEveryHost('a read', (list) => list.read(({ items }) => items))
      return { acknowledged, lists }
    } finally {
      this.#sim.close()
    }
  }

  async #open(host: Host): Promise<void> {
    const list = await replicate<State, Commands>(host, {
      group: 'list',
      consensus: this.#consensus,
      voters: this.#voters,
      initial: { items: [] },
      commands,
      snapshots: this.#seed % 2 === 0 ? { everyEntries: 8, keepEntries: 2 } : undefined,
    })
    this.#running.set(host.id, list)
    host.ready!({ timeoutMs: Infinity }).then(
      () => this.#ready.add(host.id),
      (error: unknown) => this.#sim.fail(error),
    )
  }

  async #fault(): Promise<void> {
    const [id, other] = this.#shuffled() as [string, string]
    const faults: (() => Promise<void> | void)[] = [
      () => this.#crash(id),
      () => this.#crash(this.#sim.leaderOf('list') ?? id),
      () => this.#start(id),
      () => this.#cut([id], [other]),
      () => this.#cut([id], this.#voters),
      () => this.#wipe(id),
      () => this.#wipeBesideLaggingHosts(),
      () => this.#mend(),
      () => this.#heal(),
    ]
    await faults[this.#random.below(faults.length)]!()
  }

  /** A minority misses writes, and then reaches only a wiped host, with which it would be a majority. */
  async #wipeBesideLaggingHosts(): Promise<void> {
    const [wiped, ...others] = this.#shuffled() as [string, ...string[]]
    const lagging = others.splice(0, others.length / 2)
    this.#mend()
    this.#cut(lagging, [wiped, ...others])
    await this.#write(3_000)
    this.#mend()
    this.#cut(others, [wiped, ...lagging])
    this.#wipe(wiped)
    await this.#write(3_000)
  }

  /** Only one disk is lost at a time: the host merely restarts unless all others have been ready. */
  #wipe(id: string): void {
    this.#crash(id)
    if (this.#voters.every((voter) => voter === id || this.#ready.has(voter))) {
      this.#note(`wipe ${id}`)
      this.#ready.delete(id)
      this.#sim.wipe(id)
    }
    this.#start(id)
  }

  #crash(id: string): void {
    this.#note(`crash ${id}`)
    this.#running.delete(id)
    this.#sim.crash(id, this.#random.below(2) === 0)
  }

  #start(id: string): void {
    if (this.#sim.isOn(id)) return
    this.#note(`start ${id}`)
    this.#sim.start(id)
  }

  #cut(side: readonly string[], rest: readonly string[]): void {
    this.#note(`cut ${side.join()} from ${rest.join()}`)
    for (const from of side) {
      for (const to of rest.filter((id) => id !== from)) {
        this.#sim.setCut(from, to, true)
        this.#sim.setCut(to, from, true)
      }
    }
  }

  #mend(): void {
    this.#note('start and connect all hosts')
    this.#sim.mend()
  }

  async #heal(): Promise<void> {
    this.#mend()
    const isReady = (id: string): boolean => this.#running.has(id) && this.#ready.has(id)
    await this.#until('ready()', () => this.#voters.every(isReady))
  }

  /** Writes on every running host. The default time ranges from one message to several elections. */
  async #write(forMs: number = 2 ** this.#random.below(13)): Promise<void> {
    for (const list of this.#running.values()) {
      this.#append(list, 3_000).catch((error: unknown) => {
        if (!isQuorateError(error, 'TIMEOUT') && !isQuorateError(error, 'OUTCOME_UNKNOWN'))
          this.#sim.fail(error)
      })
    }
    await this.#advance(forMs)
  }

  async #append(list: Replicated<State, Commands>, timeoutMs: number): Promise<void> {
    const item = this.#items++
    this.#acknowledged.set(item, await list.with({ timeoutMs }).append(item))
  }

  async #onEveryHost<T>(
    what: string,
    call: (list: Replicated<State, Commands>) => Promise<T>,
  ): Promise<T[]> {
    const results: T[] = []
    for (const list of this.#running.values()) {
      call(list).then(
        (result) => results.push(result),
        (error: unknown) => this.#sim.fail(error),
      )
    }
    await this.#until(what, () => results.length === this.#voters.length)
    return results
  }

  async #until(what: string, isDone: () => boolean): Promise<void> {
    await this.#advance(HEALING_MS, isDone)
    if (isDone()) return
    const health = this.#voters.map((id) => `${id} ${JSON.stringify(this.#sim.host(id)?.health())}`)
    throw new Error(`${what} did not finish after healing: ${health.join('; ')}`)
  }

  async #advance(ms: number, isDone?: () => boolean): Promise<void> {
    await this.#sim.run(this.#sim.nowMs + ms, isDone)
    if (this.#sim.failure !== undefined) throw this.#sim.failure.error
  }

  #shuffled(): string[] {
    const left = [...this.#voters]
    return this.#voters.flatMap(() => left.splice(this.#random.below(left.length), 1))
  }

  #note(step: string): void {
    this.steps.push(`${Math.round(this.#sim.nowMs)} ms: ${step}`)
  }
}

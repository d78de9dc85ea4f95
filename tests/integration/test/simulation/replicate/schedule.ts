// One seeded schedule of crashes, partitions, wiped disks and changes of members, on hosts that always call `replicate`
// with the same options.
import { createRandom, isQuorateError } from '@quorate/core'
import type { ConsensusFactory, Random } from '@quorate/core'
import { sleep } from '@quorate/core/internal'
import { replicate } from '@quorate/runtime'
import type { Host, ReplicatedGroup } from '@quorate/runtime'
import { simCluster } from '@quorate/sim'
import type { SimCluster } from '@quorate/sim'
import { SilentLosses } from '../../support/silent-losses.ts'

const ROUNDS = 14
const HEALING_MS = 60_000
/** Longer than the grace period of an empty replica. */
const SLOW_OPEN_MS = 6_000
const SPARES: readonly string[] = ['x', 'y', 'z']
/** A smaller group does not survive every lost disk. */
const MEMBERS_MIN = 3

interface State {
  items: number[]
}
type Commands = { append(state: State, item: number): number }
type List = ReplicatedGroup<State, Commands>
const commands: Commands = { append: (state, item) => state.items.push(item) - 1 }

export interface Outcome {
  /** The position in the list that each acknowledged write has reported. */
  readonly acknowledged: ReadonlyMap<number, number>
  /** What each member has read at the end. */
  readonly lists: readonly (readonly number[])[]
}

export class Schedule {
  /** The faults so far, for the report of a failure. */
  readonly steps: string[] = []
  readonly #seed: number
  readonly #consensus: ConsensusFactory
  readonly #random: Random
  readonly #initial: readonly string[]
  readonly #hosts: readonly string[]
  readonly #members: Set<string>
  /** The hosts that open their replica late at their next start. */
  readonly #slow = new Set<string>()
  /** The hosts that start with `bootstrap: false`. */
  readonly #withoutBootstrap = new Set<string>()
  readonly #running = new Map<string, List>()
  /** The members whose `ready` has resolved on their current disk. */
  readonly #ready = new Set<string>()
  readonly #acknowledged = new Map<number, number>()
  readonly #losses = new SilentLosses()
  #sim!: SimCluster
  #items = 0

  constructor(consensus: ConsensusFactory, seed: number) {
    this.#seed = seed
    this.#consensus = consensus
    this.#random = createRandom(seed).fork('schedule')
    this.#initial = ['a', 'b', 'c', 'd', 'e'].slice(0, [5, 1, 3, 3, 3][seed % 5])
    this.#hosts = [...this.#initial, ...SPARES]
    this.#members = new Set(this.#initial)
  }

  /** Throws if an invariant of the simulator is violated, or if the healed group makes no progress. */
  async run(): Promise<Outcome> {
    const isPaxos = this.#consensus.name === 'paxos'
    const peers = this.#listsAllHosts ? this.#hosts : this.#initial
    this.#sim = await simCluster({
      seed: this.#seed,
      hosts: this.#hosts,
      wrapTransport: (transport) =>
        Object.assign(this.#losses.wrap(transport), {
          configuredPeers: () => peers,
        }),
      promises: isPaxos ? { leaderPerEpoch: false, epochsAgree: false } : {},
      mayBootstrap: (id) => !this.#withoutBootstrap.has(id),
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
      await this.#onEveryMember('a write', (list) => this.#append(list, HEALING_MS))
      // Retries of earlier writes may still succeed after the reads.
      const acknowledged = new Map(this.#acknowledged)
      const lists = await this.#onEveryMember('a read', (list) => list.read(({ items }) => items))
      return { acknowledged, lists }
    } finally {
      this.#sim.close()
    }
  }

  /** The first host of a grown group need not list the later members, and then relies on their dials. */
  get #listsAllHosts(): boolean {
    return this.#seed % 10 !== 1
  }

  async #open(host: Host): Promise<void> {
    if (this.#slow.delete(host.id)) await sleep(host.clock, SLOW_OPEN_MS)
    const list = await replicate<State, Commands>(host, {
      group: 'list',
      consensus: this.#consensus,
      voters: this.#initial.includes(host.id) || this.#seed % 4 === 0 ? this.#initial : undefined,
      initial: { items: [] },
      commands,
      snapshots: this.#seed % 2 === 0 ? { everyEntries: 8, keepEntries: 2 } : undefined,
    })
    this.#running.set(host.id, list)
    if (this.#members.has(host.id)) this.#watchReady(host)
  }

  #watchReady(host: Host): void {
    host.ready({ timeoutMs: Infinity }).then(
      () => this.#ready.add(host.id),
      (error: unknown) => this.#sim.fail(error),
    )
  }

  async #fault(): Promise<void> {
    const [id, other = id] = this.#shuffled(this.#members) as [string, ...string[]]
    const faults: (() => Promise<void> | void)[] = [
      () => this.#crash(id),
      () => this.#crash(this.#sim.leaderOf('list') ?? id),
      () => this.#start(id),
      () => this.#cut([id], [other]),
      () => this.#cut([id], this.#hosts),
      () => this.#wipe(id),
      () => this.#replaceVanished(this.#members.has('a') ? 'a' : id),
      () => this.#wipeBesideLaggingHosts(),
      () => this.#wipeWhileOthersRestart(id),
      () => this.#add(),
      () => this.#remove(id),
      () => this.#replaceInitialVoters(),
      () => this.#restartRemovedHostsEmpty(),
      () => this.#mend(),
      () => this.#heal(),
    ]
    await faults[this.#random.below(faults.length)]!()
  }

  /** A minority misses writes, and then reaches only a wiped host, with which it would be a majority. */
  async #wipeBesideLaggingHosts(): Promise<void> {
    const [wiped, ...others] = this.#shuffled(this.#members) as [string, ...string[]]
    const lagging = others.splice(0, others.length / 2)
    this.#mend()
    this.#cut(lagging, [wiped, ...others])
    await this.#write(3_000)
    this.#mend()
    this.#cut(others, [wiped, ...lagging])
    await this.#wipe(wiped)
    await this.#write(3_000)
  }

  /** The machine closes no connection, so its peers refuse the replacement at first, and do not dial it. */
  async #replaceVanished(id: string): Promise<void> {
    if (!this.#listsAllHosts) return
    await this.#heal()
    this.#note(`${id} vanishes`)
    this.#losses.vanish(id)
    await this.#wipe(id)
    await this.#write(3_000)
    await this.#heal()
  }

  /** The wiped host is connected to the others long before they open their replicas. */
  async #wipeWhileOthersRestart(wiped: string): Promise<void> {
    await this.#heal()
    for (const id of this.#hosts.filter((each) => each !== wiped)) {
      this.#crash(id)
      this.#slow.add(id)
    }
    this.#mend()
    await this.#wipe(wiped)
    await this.#write(SLOW_OPEN_MS)
  }

  /** Only one member's disk is lost at a time: the host merely restarts unless all others have been ready. */
  async #wipe(id: string): Promise<void> {
    this.#crash(id)
    const isSafe = [...this.#members].every((member) => member === id || this.#ready.has(member))
    if (!isSafe || this.#members.size < MEMBERS_MIN) return this.#start(id)
    this.#eraseDisk(id)
    this.#start(id)
  }

  /** The removed hosts may be all of the initial voters. */
  async #restartRemovedHostsEmpty(): Promise<void> {
    await this.#heal()
    for (const id of this.#hosts.filter((each) => !this.#members.has(each))) {
      this.#crash(id)
      this.#eraseDisk(id)
    }
    this.#mend()
    await this.#advance(100)
    await this.#write(3_000)
  }

  async #replaceInitialVoters(): Promise<void> {
    for (const id of SPARES) if (!this.#members.has(id)) await this.#add(id)
    for (const id of this.#shuffled(this.#initial)) await this.#remove(id)
    if (this.#random.below(2) === 0) await this.#restartRemovedHostsEmpty()
  }

  async #add(
    id: string | undefined = this.#shuffled(this.#hosts).find((each) => !this.#members.has(each)),
  ): Promise<void> {
    if (id === undefined) return
    if (this.#initial.length < 3 && this.#withoutBootstrap.size === 0) {
      await this.#heal()
      for (const member of this.#initial) {
        this.#withoutBootstrap.add(member)
        this.#crash(member)
      }
    }
    await this.#change(`add ${id}`, id, (list) => list.addMember(id, id))
    this.#members.add(id)
    this.#ready.delete(id)
    this.#watchReady(this.#sim.host(id)!)
  }

  async #remove(id: string): Promise<void> {
    if (!this.#members.has(id) || this.#members.size <= MEMBERS_MIN) return
    await this.#change(`remove ${id}`, id, (list) => list.removeMember(id))
    this.#members.delete(id)
  }

  /** Repeats a change of the members until it succeeds. A crash may interrupt its first attempt. */
  async #change(what: string, id: string, call: (list: List) => Promise<unknown>): Promise<void> {
    await this.#heal()
    this.#note(what)
    const caller = this.#shuffled(this.#members).find((member) => member !== id) as string
    if (this.#random.below(3) === 0) {
      call(this.#running.get(caller)!).catch(() => {})
      await this.#write()
      this.#crash(this.#shuffled(this.#hosts)[0]!)
      this.#mend()
      await this.#until('the restart', () => this.#running.size === this.#hosts.length)
    }
    let isDone = false
    const attempt = (): Promise<unknown> =>
      call(this.#running.get(caller)!).then(
        () => (isDone = true),
        (error: unknown) => (isUnfinished(error) ? attempt() : this.#sim.fail(error)),
      )
    void attempt()
    await this.#until(what, () => isDone)
  }

  #eraseDisk(id: string): void {
    this.#note(`wipe ${id}`)
    this.#ready.delete(id)
    this.#slow.delete(id)
    this.#sim.wipe(id)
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
    const isReady = (id: string): boolean =>
      this.#running.has(id) && (this.#ready.has(id) || !this.#members.has(id))
    await this.#until('ready()', () => this.#hosts.every(isReady))
  }

  /** Writes on every running host, including those that are no members. The default time ranges from one message to several elections. */
  async #write(forMs: number = 2 ** this.#random.below(13)): Promise<void> {
    for (const list of this.#running.values()) {
      this.#append(list, 3_000).catch((error: unknown) => {
        if (!isUnfinished(error)) this.#sim.fail(error)
      })
    }
    await this.#advance(forMs)
  }

  async #append(list: List, timeoutMs: number): Promise<void> {
    const item = this.#items++
    this.#acknowledged.set(item, await list.with({ timeoutMs }).append(item))
  }

  async #onEveryMember<T>(what: string, call: (list: List) => Promise<T>): Promise<T[]> {
    const results: T[] = []
    for (const id of this.#members) {
      call(this.#running.get(id)!).then(
        (result) => results.push(result),
        (error: unknown) => this.#sim.fail(error),
      )
    }
    await this.#until(what, () => results.length === this.#members.size)
    return results
  }

  async #until(what: string, isDone: () => boolean): Promise<void> {
    await this.#advance(HEALING_MS, isDone)
    if (isDone()) return
    const health = this.#hosts.map((id) => `${id} ${JSON.stringify(this.#sim.host(id)?.health())}`)
    throw new Error(`${what} did not finish after healing: ${health.join('; ')}`)
  }

  async #advance(ms: number, isDone?: () => boolean): Promise<void> {
    await this.#sim.run(this.#sim.nowMs + ms, isDone)
    if (this.#sim.failure !== undefined) throw this.#sim.failure.error
  }

  #shuffled(hosts: Iterable<string>): string[] {
    const left = [...hosts]
    return [...left].flatMap(() => left.splice(this.#random.below(left.length), 1))
  }

  #note(step: string): void {
    this.steps.push(`${Math.round(this.#sim.nowMs)} ms: ${step}`)
  }
}

function isUnfinished(error: unknown): boolean {
  return isQuorateError(error, 'TIMEOUT') || isQuorateError(error, 'OUTCOME_UNKNOWN')
}

// Locks, semaphores and elections of clients of a simulated store that stand still, vanish and are cut off, while
// hosts crash, leaders change and one clock is wrong: who has a lock is judged by what each client
// knows at that moment.
import type { Clock, NodeId, Random, Timer } from '@quorate/core'
import { createRandom, isQuorateError } from '@quorate/core'
import type { KvClient } from '@quorate/kv'
import { connect } from '@quorate/kv'
import type { Fault, SimClient } from '@quorate/sim'
import type { AlgorithmName } from './plan.ts'
import { drawAlgorithm } from './plan.ts'
import type { SimKv } from './store.ts'
import { groupOf, simKv } from './store.ts'

const MEMBERS = ['h1', 'h2', 'h3'] as const
const CLIENTS = 5
/** How many clients can have what is contended for. */
const MOST = { lock: 1, permit: 2, election: 1 } as const
/** With less, a wrong clock may end a key before its holder knows of it. */
const TTL_MS = 4_000
const FAULTS_MS = 25_000
/** After the last fault everything that waits comes to its end within this time. */
const REST_MS = 90_000

/** What came of a schedule. */
export interface LocksResult {
  /** What was wrong, in words. */
  readonly wrong: string | undefined
  /** How often a lock was acquired, and an election won. */
  readonly acquired: number
  readonly led: number
  /** How often a holder learnt that it had lost what it had. */
  readonly lost: number
}

/** What a client has, as far as it knows. */
interface Claim {
  readonly client: string
  readonly fence: number
  isHeld(): boolean
}

/** Runs the schedule of a seed. With `isResharded`, the keys are resharded again and again. */
export async function runLocks(
  name: AlgorithmName,
  seed: number,
  isResharded = false,
): Promise<LocksResult> {
  const random = createRandom(seed).fork('locks')
  const store = await simKv({
    seed,
    algorithm: drawAlgorithm(name, random.fork('algorithm')),
    members: MEMBERS,
    spares: [],
    mapHosts: MEMBERS,
    shards: 2,
    replicas: 3,
    snapshots: { everyEntries: 20 + random.below(200), keepEntries: 10 },
    intervalMs: 200,
    replaceAfterMs: 600_000,
    lagEntriesMax: 64,
    balanceLeaders: false,
    rightDates: true,
  })
  if (isResharded)
    reshardOften(store, random.fork('reshards')).catch((error: unknown) =>
      store.cluster.fail(error),
    )
  return new Locks(store, random).run()
}

async function reshardOften({ cluster, hosts }: SimKv, random: Random): Promise<void> {
  const client = cluster.client('operator')
  const sleep = (ms: number): Promise<void> => new Promise((resolve) => cluster.after(ms, resolve))
  await sleep(1_000)
  const { admin } = await dial(client, client.clock, hosts)
  while (cluster.nowMs < FAULTS_MS) {
    await admin.reshard(1 + random.below(4)).catch((error: unknown) => {
      if (!isQuorateError(error)) throw error
    })
    await sleep(random.below(8_000))
  }
}

/** The clock of a process that stands still now and then: its timers run when it goes on. */
class StoppingClock implements Clock {
  readonly #clock: Clock
  #due: (() => void)[] | undefined

  constructor(clock: Clock) {
    this.#clock = clock
  }

  now(): number {
    return this.#clock.now()
  }

  wallNow(): number {
    return this.#clock.wallNow()
  }

  defer(run: () => void): void {
    this.#clock.defer(run)
  }

  setTimer(delayMs: number, run: () => void): Timer {
    let isCancelled = false
    const fire = (): void => {
      if (!isCancelled) run()
    }
    const timer = this.#clock.setTimer(delayMs, () => {
      if (this.#due === undefined) fire()
      else this.#due.push(fire)
    })
    return {
      cancel() {
        isCancelled = true
        timer.cancel()
      },
    }
  }

  stop(forMs: number): void {
    if (this.#due !== undefined) return
    this.#due = []
    this.#clock.setTimer(forMs, () => {
      const due = this.#due ?? []
      this.#due = undefined
      for (const fire of due) fire()
    })
  }
}

class Locks {
  readonly #store: SimKv
  readonly #random: Random
  /** By what is contended for: who has had it, and the greatest token. */
  readonly #claims = new Map<string, Claim[]>()
  readonly #fences = new Map<string, number>()
  /** What clients still do, in words. */
  readonly #busy = new Set<string>()
  readonly #vanished = new Set<string>()
  #wrong: string | undefined
  #acquired = 0
  #led = 0
  #lost = 0

  constructor(store: SimKv, random: Random) {
    this.#store = store
    this.#random = random
  }

  async run(): Promise<LocksResult> {
    const { cluster, hosts } = this.#store
    for (const id of hosts) cluster.start(id)
    cluster.plan(this.#faults())
    for (let number = 1; number <= CLIENTS; number++) this.#begin(`c${number}`)
    await cluster.run(FAULTS_MS, () => this.#wrong !== undefined)
    cluster.mend()
    for (let number = 1; number <= CLIENTS; number++) {
      for (const host of hosts) cluster.setClientCut(`c${number}`, host, false)
    }
    const isOver = (): boolean => this.#wrong !== undefined || this.#busy.size === 0
    await cluster.run(FAULTS_MS + REST_MS, isOver)
    const { failure } = cluster
    cluster.close()
    if (this.#busy.size > 0) this.#wrong ??= `without an end: ${[...this.#busy].join(', ')}`
    const wrong = failure === undefined ? this.#wrong : String(failure.error)
    return { wrong, acquired: this.#acquired, led: this.#led, lost: this.#lost }
  }

  #faults(): readonly Fault[] {
    const random = this.#random.fork('faults')
    const host = (): NodeId => MEMBERS[random.below(3)] as NodeId
    const wrongClock = host()
    const faults: Fault[] = []
    for (let atMs = 1_000; atMs < FAULTS_MS - 3_000; atMs += 500 + random.below(3_000)) {
      const forMs = 200 + random.below(2_500)
      const dice = random.below(5)
      const byMs = random.below(20_000) - 10_000
      const order = [...MEMBERS]
      if (dice === 0) faults.push({ atMs, kind: 'crash', host: host(), power: true, downMs: forMs })
      if (dice === 1) {
        const kind = random.fraction() < 0.5 ? 'pause' : 'suspend'
        faults.push({ atMs, kind, host: host(), forMs })
      }
      if (dice === 2) {
        faults.push({ atMs, kind: 'partition', mode: 'isolate', host: host(), order, forMs })
      }
      if (dice === 3) faults.push({ atMs, kind: 'jump', host: wrongClock, byMs })
      if (dice === 4) {
        faults.push({ atMs, kind: 'transfer', group: groupOf(random.below(2)), to: host() })
      }
    }
    return faults
  }

  #begin(name: string): void {
    const random = this.#random.fork(name)
    const client = this.#store.cluster.client(name)
    const clock = new StoppingClock(client.clock)
    const live = async (): Promise<void> => {
      const kv = await dial(client, clock, this.#store.hosts)
      this.#disturb(name, client, clock, random.fork('faults'))
      await Promise.all([
        this.#hold(kv, name, 'lock', random.fork('lock')),
        this.#hold(kv, name, 'permit', random.fork('permit')),
        this.#elect(kv, name, random),
      ])
    }
    live().catch((error: unknown) => this.#store.cluster.fail(error))
  }

  /** A client stands still, is cut off, or is never heard of again. */
  #disturb(name: string, client: SimClient, clock: StoppingClock, random: Random): void {
    const { cluster, hosts } = this.#store
    for (let atMs = 0; atMs < FAULTS_MS - 10_000;) {
      atMs += random.below(10_000)
      const forMs = 1_000 + random.below(6_000)
      const isStill = random.below(2) === 0
      cluster.after(atMs, () => {
        if (isStill) return clock.stop(forMs)
        for (const host of hosts) cluster.setClientCut(name, host, true)
        cluster.after(forMs, () => {
          for (const host of hosts) cluster.setClientCut(name, host, false)
        })
      })
    }
    if (random.below(4) > 0) return
    cluster.after(random.below(FAULTS_MS), () => {
      client.vanish()
      this.#vanished.add(name)
      for (const all of this.#claims.values()) {
        for (const [at, claim] of all.entries()) if (claim.client === name) all.splice(at, 1)
      }
      for (const what of this.#busy) if (what.startsWith(`${name} `)) this.#busy.delete(what)
    })
  }

  /** Acquires a lock or permit again and again, holds it for a while, and releases it or lets it go. */
  async #hold(kv: KvClient, name: string, kind: 'lock' | 'permit', random: Random): Promise<void> {
    for (let left = 8; left > 0 && !this.#vanished.has(name); left--) {
      const what = `${name} waits for a ${kind}`
      this.#busy.add(what)
      const waitMs = random.below(3) === 0 ? random.below(5_000) : undefined
      try {
        const options = { ttlMs: TTL_MS, waitMs }
        const lock =
          kind === 'lock'
            ? await kv.lock('x', options)
            : await kv.semaphore('x', { ...options, permits: MOST.permit })
        if (lock !== undefined) {
          this.#acquired++
          let isHeld = true
          this.#claim(kind, {
            client: name,
            fence: lock.fence,
            isHeld: () => isHeld && !lock.signal.aborted,
          })
          await this.#sleep(random.below(random.below(3) === 0 ? 9_000 : 1_500))
          if (lock.signal.aborted) this.#lost++
          isHeld = false
          await lock.release()
        }
      } catch (error) {
        if (!isQuorateError(error)) throw error
      }
      this.#busy.delete(what)
      await this.#sleep(random.below(1_000))
    }
  }

  /** Leads once to an end of its own. */
  async #elect(kv: KvClient, name: string, random: Random): Promise<void> {
    const what = `${name} is a candidate`
    this.#busy.add(what)
    await kv.elect('x', { id: name, ttlMs: TTL_MS }, async (leadership) => {
      this.#led++
      let isHeld = true
      const untilMs = this.#store.cluster.nowMs + random.below(9_000)
      this.#claim('election', {
        client: name,
        fence: leadership.fence,
        isHeld: () => isHeld && !leadership.signal.aborted,
      })
      while (!leadership.signal.aborted && this.#store.cluster.nowMs < untilMs) {
        await this.#sleep(random.below(500))
      }
      if (leadership.signal.aborted) this.#lost++
      isHeld = false
    })
    this.#busy.delete(what)
  }

  /** No more may have it now than can, and the token is greater than all before it. */
  #claim(what: keyof typeof MOST, claim: Claim): void {
    const all = this.#claims.get(what) ?? []
    const others = all.filter((one) => one.isHeld())
    const at = `at ${this.#store.cluster.nowMs.toFixed(0)} ms`
    if (others.length >= MOST[what]) {
      const clients = others.map(({ client }) => client).join(', ')
      this.#wrong ??= `${clients} and ${claim.client} have the ${what} at once ${at}`
    }
    const before = this.#fences.get(what) ?? 0
    // The answers for two permits can arrive in another order.
    if (claim.fence <= before && MOST[what] === 1) {
      this.#wrong ??= `${claim.client} got token ${claim.fence} after ${before} of the ${what} ${at}`
    }
    this.#fences.set(what, claim.fence)
    this.#claims.set(what, [...all, claim])
  }

  #sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.#store.cluster.after(ms, () => resolve()))
  }
}

/** Connects however long it takes. */
async function dial(client: SimClient, clock: Clock, hosts: readonly NodeId[]): Promise<KvClient> {
  const { random, dialer } = client
  for (;;) {
    try {
      return await connect({ addresses: hosts, dialer, clock, random, timeoutMs: 3_000 })
    } catch (error) {
      if (!isQuorateError(error, 'UNAVAILABLE')) throw error
    }
  }
}

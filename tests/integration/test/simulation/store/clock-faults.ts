// A lease read, a lock and a session in a simulated store whose leader has one fault of its clock, at the moment at
// which it does most harm. Each is judged by the time that really passed.
import type { Random } from '@quorate/core'
import { createRandom, isQuorateError } from '@quorate/core'
import { kvLimits } from '@quorate/kv'
import type { KvClient } from '@quorate/kv'
import type { Fault } from '@quorate/sim'
import { SimKvClients } from './clients.ts'
import { kvHistory } from './history.ts'
import type { AlgorithmName } from './plan.ts'
import { drawAlgorithm } from './plan.ts'
import type { SimKv } from './store.ts'
import { groupOf, simKv } from './store.ts'

const MEMBERS = ['h1', 'h2', 'h3'] as const
const host = 'h1'
const HOUR_MS = 3_600_000
const YEAR_MS = 365 * 24 * HOUR_MS
/** No lifetime is wrong by more, whatever one clock says. */
const BOUND_MS = 1_000
const LOCK_TTL_MS = 8_000
/** Longer than an election. */
const AWAY_MS = 2_500

/** What happens to the clock of the leader: before it starts, and once it leads. */
interface ClockFault {
  readonly before?: Fault
  readonly later?: Fault
}

const jump = (byMs: number): Fault => ({ atMs: 0, kind: 'jump', host, byMs })
const drift = (rate: number): Fault => ({ atMs: 0, kind: 'drift', host, rate })

/** Every fault of a clock. The rates are those at which chrony corrects one by default. */
export const CLOCK_FAULTS: Readonly<Record<string, ClockFault>> = {
  'an hour ahead': { before: jump(HOUR_MS) },
  'an hour behind': { before: jump(-HOUR_MS) },
  'a year ahead at the start': { before: jump(YEAR_MS), later: jump(-YEAR_MS) },
  'set forward': { later: jump(HOUR_MS) },
  'set back': { later: jump(-HOUR_MS) },
  suspended: { later: { atMs: 0, kind: 'suspend', host, forMs: AWAY_MS } },
  'running fast': { before: drift(1 + 1 / 12) },
  'running slow': { before: drift(1 - 1 / 12) },
}

/** What can be judged. */
export type Subject = 'lease read' | 'lock' | 'session'

/** Runs one subject under one fault; resolves with the number of judgements, and rejects at a wrong one. */
export async function judge(
  subject: Subject,
  fault: ClockFault,
  name: AlgorithmName,
  seed: number,
): Promise<number> {
  const random = createRandom(seed).fork('clock faults')
  const store = await simKv({
    seed,
    // A session is idle for minutes, and so is the shard.
    algorithm: drawAlgorithm(name, random.fork('algorithm'), subject === 'session' ? 2_000 : 0),
    members: MEMBERS,
    spares: [],
    mapHosts: MEMBERS,
    shards: 1,
    replicas: 3,
    snapshots: { everyEntries: 1_000, keepEntries: 10 },
    intervalMs: 5_000,
    replaceAfterMs: HOUR_MS,
    lagEntriesMax: 64,
    balanceLeaders: false,
    rightDates: true,
  })
  const { cluster } = store
  let judged: number | undefined
  new Scene(store, fault, random).play(subject).then(
    (count) => (judged = count),
    (error: unknown) => cluster.fail(error),
  )
  await cluster.run(2 * kvLimits.sessionTtlMs, () => judged !== undefined)
  const { failure } = cluster
  cluster.close()
  if (failure !== undefined) throw failure.error
  if (judged === undefined) throw new Error(`the ${subject} had no end`)
  return judged
}

class Scene {
  readonly #store: SimKv
  readonly #fault: ClockFault
  readonly #random: Random
  readonly #clients: SimKvClients

  constructor(store: SimKv, fault: ClockFault, random: Random) {
    this.#store = store
    this.#fault = fault
    this.#random = random
    this.#clients = new SimKvClients(store, kvHistory(), { thinkMs: 0, embedded: 0, vanishing: 0 })
  }

  async play(subject: Subject): Promise<number> {
    const { cluster } = this.#store
    if (this.#fault.before !== undefined) cluster.plan([this.#fault.before])
    await this.#sleep(1)
    for (const id of MEMBERS) cluster.start(id)
    const kv = await this.#clients.connect('c1')
    await this.#sleep(2_000)
    await this.#lead(kv)
    await this.#sleep(200 + this.#random.below(500))
    if (subject === 'lease read') return this.#leaseReads(kv)
    return subject === 'lock' ? this.#lock(kv) : this.#session(kv)
  }

  /** The leader is cut off, and another one takes writes: it must not answer by its lease after the first of them. */
  async #leaseReads(kv: KvClient): Promise<number> {
    const { cluster } = this.#store
    let written = 0
    let reads = 0
    const read = async (): Promise<void> => {
      const least = written
      const options = { consistency: 'lease', timeoutMs: 100 } as const
      const entry = await this.#store.kv(host)?.get('k', options)
      reads++
      const found = Number(entry?.text() ?? 0)
      if (found < least) throw new Error(`a lease read found write ${found} after ${least}`)
    }
    const readAgain = (): void => {
      read().catch((error: unknown) => isQuorateError(error) || cluster.fail(error))
      cluster.after(10, () => cluster.enter(host, readAgain))
    }
    cluster.enter(host, readAgain)
    await this.#sleep(500)
    this.#cutOff()
    this.#strike()
    const untilMs = cluster.nowMs + 2 * AWAY_MS
    while (cluster.nowMs < untilMs) {
      await kv.put('k', String(written + 1))
      written++
      await this.#sleep(200)
    }
    if (written < 2) throw new Error('no other host has led')
    return reads
  }

  /** The holder is cut off: the next one gets the lock when its time is over, and neither earlier nor later. */
  async #lock(kv: KvClient): Promise<number> {
    const { cluster } = this.#store
    const holder = await this.#clients.connect('c2')
    const fromMs = cluster.nowMs
    const held = await holder.lock('x', { ttlMs: LOCK_TTL_MS })
    const toMs = cluster.nowMs
    for (const id of MEMBERS) cluster.setClientCut('c2', id, true)
    const acquiring = kv.lock('x', { ttlMs: LOCK_TTL_MS }).then((next) => {
      if (held === undefined || next === undefined) throw new Error('the lock was not acquired')
      if (!held.signal.aborted) throw new Error('two clients have the lock')
      if (next.fence <= held.fence) throw new Error('the token of the lock has not grown')
      return checkEnd('lock', cluster.nowMs, fromMs + LOCK_TTL_MS, toMs + LOCK_TTL_MS)
    })
    await Promise.all([acquiring, this.#strikeAndLead(kv)])
    return 1
  }

  /** A client writes once: its shard remembers the session for as long as promised, and then forgets it. */
  async #session(kv: KvClient): Promise<number> {
    const { cluster } = this.#store
    const { sessionTtlMs } = kvLimits
    const fromMs = cluster.nowMs
    await (await this.#clients.connect('c2')).put('k', 'v')
    const toMs = cluster.nowMs
    await this.#strikeAndLead(kv)
    // Only a command moves log time, and those of the other client keep its own session.
    for (;;) {
      await kv.put('k', 'v')
      const { shards } = await kv.status()
      const leader = shards[0]?.replicas.find(({ role }) => role === 'leader')
      if (leader?.host !== host) throw new Error(`${leader?.host} leads instead of ${host}`)
      if (leader.sessions < 2) break
      await this.#sleep(Math.max(50, (fromMs + sessionTtlMs - cluster.nowMs) / 2))
    }
    checkEnd('session', cluster.nowMs, fromMs + sessionTtlMs, toMs + sessionTtlMs)
    return 1
  }

  #strike(): void {
    if (this.#fault.later !== undefined) this.#store.cluster.plan([this.#fault.later])
  }

  /** A host that was suspended has lost the leadership. */
  async #strikeAndLead(kv: KvClient): Promise<void> {
    this.#strike()
    await this.#sleep(AWAY_MS + 500)
    const { later } = this.#fault
    const happened = later === undefined || (this.#store.cluster.faults[later.kind] ?? 0) > 0
    if (!happened) throw new Error('the fault has not happened')
    await this.#lead(kv)
  }

  async #lead(kv: KvClient): Promise<void> {
    while (this.#store.cluster.leaderOf(groupOf(0)) !== host) {
      await kv.admin.transferLeader(0, host, { timeoutMs: 500 }).catch((error: unknown) => {
        if (!isQuorateError(error)) throw error
      })
      await this.#sleep(50)
    }
  }

  #cutOff(): void {
    const { cluster } = this.#store
    cluster.setClientCut('c1', host, true)
    for (const other of MEMBERS.slice(1)) {
      cluster.setCut(host, other, true)
      cluster.setCut(other, host, true)
    }
  }

  #sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.#store.cluster.after(ms, () => resolve()))
  }
}

/** Throws unless something has ended within the bound of when it should. */
function checkEnd(what: string, endMs: number, earliestMs: number, latestMs: number): void {
  const offMs = Math.max(earliestMs - endMs, endMs - latestMs)
  if (offMs <= BOUND_MS) return
  throw new Error(
    `the ${what} ended ${offMs.toFixed(0)} ms ${endMs < earliestMs ? 'early' : 'late'}`,
  )
}

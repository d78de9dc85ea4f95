// Runs one schedule: faults and orders for a while, then everything is mended and the store has to
// come to rest as its map says, and then what clients saw is judged.
import type { ConsensusFactory, Logger, NodeId } from '@quorate/core'
import { isQuorateError, silentLogger } from '@quorate/core'
import type { HostedKv, KvClient, KvWatch, KvWatchOptions, ShardMap } from '@quorate/kv'
import { drawDatabases } from './simulated-database.ts'
import { SimKvClients, dial } from './clients.ts'
import type { OperationCounts } from './clients.ts'
import type { Seen } from './history.ts'
import { judgeHistory, judgeWatch, kvHistory } from './history.ts'
import type { Order, Schedule } from './plan.ts'
import { settled } from './rest.ts'
import { readSessions } from './sessions.ts'
import type { SimKv, SimKvOptions } from './store.ts'
import { groupOf, simKv } from './store.ts'

const WATCHED_KEY = '{a}1'
const COMPARE_EVERY_MS = 2_000
const COMPARED = 'compared'
const BATCHES = 'batches'
/** The first byte of a log entry with a batch. */
const BATCH_ENTRY = 2
const RESHARD_ORDER_MS = 500
const RECOVERY_MS = 60_000
/** While clients write, distant replicas are never level: they may lag by this many entries. */
const DISTANT_LAG_MAX = 20
/** The last reads may take so long. */
const READ_BACK_MS = 20_000
/** A watch that lags behind may take so long. */
const WATCH_MS = 20_000
/** So long a host stays away whose groups slept: for longer than a store may need without it. */
const AWAY_MS = 15_000
/**
 * A leader is gone for so long at most before a sleeping group answers again: 2,500 ms until a client leaves a
 * silent leader, and an election, twice where the first one fails.
 */
const AWOKEN_MS = 7_500
/** Between regions, elections take 2.5 times as long, and each of the writes in turn takes up to two round trips. */
const DISTANT_AWOKEN_MS = 12_500
/** Most sleeping groups answer sooner: only an unlucky one waits until a client leaves its leader. */
const USUALLY_AWOKEN_MS = 2_000

type KvWatchEvent = KvWatch<Uint8Array> extends AsyncIterable<infer Event> ? Event : never

/** How a schedule ended. */
export interface ScheduleResult {
  readonly schedule: Schedule
  /** What went wrong, and when; `undefined` where nothing did. */
  readonly failure: { readonly error: unknown; readonly atMs: number } | undefined
  readonly traceHash: string
  readonly events: number
  readonly simulatedMs: number
  /** How long after the last fault the store had come to rest. */
  readonly restMs: number
  readonly operations: Readonly<OperationCounts>
  /** Whether the whole history was decided. */
  readonly decided: boolean
  /** What happened, by kind: faults, orders that were taken, completed moves. */
  readonly happened: Readonly<Record<string, number>>
}

/** Runs a schedule, on a storage that is handed in where there is one; `hasDatabases`: most hosts have their keys on disk. */
export async function runSchedule(
  schedule: Schedule,
  storage?: SimKvOptions['storage'],
  hasDatabases = false,
): Promise<ScheduleResult> {
  const marks = new Map<string, number>()
  const { consensus, ...rest } = schedule.algorithm
  const algorithm = { ...rest, consensus: marked(consensus, marks) }
  // Not in all, so that seeds that once found something still do the same.
  const compareEveryMs = hasDatabases || schedule.seed % 3 === 0 ? COMPARE_EVERY_MS : undefined
  const differing: string[] = []
  const loggerOf = (host: NodeId): Logger =>
    onFailedOpen(comparisonLogger(marks, differing), () => restart(store, host))
  const options = { algorithm, storage, balanceLeaders: true, compareEveryMs, loggerOf }
  const hosts = [...schedule.members, ...schedule.spares]
  const databases = hasDatabases ? drawDatabases(schedule.seed, hosts) : undefined
  const store: SimKv = await simKv({ ...schedule, ...options, databases })
  const result = await new Run(store, schedule, marks).run()
  if (result.failure !== undefined || differing.length === 0) return result
  return {
    ...result,
    failure: { error: new Error(differing.join('\n')), atMs: result.simulatedMs },
  }
}

/**
 * A host whose disk fails before it runs a replica reports that only in its log, and gets no replicas until it
 * restarts. The simulator itself restarts only hosts on which a running replica fails.
 */
function onFailedOpen(logger: Logger, react: () => void): Logger {
  return {
    ...logger,
    warn(fields, message) {
      logger.warn(fields, message)
      const isOpen = message === 'a replica does not match the shard map yet'
      if (isOpen && isQuorateError(fields['error'], 'STORAGE_FAILED')) react()
    },
  }
}

/** Restarts a host, unless its process ends within a second anyway. */
function restart({ cluster }: SimKv, id: NodeId): void {
  const failed = cluster.host(id)
  cluster.after(1_000, () => {
    if (failed === undefined || cluster.host(id) !== failed) return
    cluster.crash(id)
    cluster.start(id)
  })
}

/** Counts comparisons of replicas, and keeps what they have found: no fault makes replicas differ. */
function comparisonLogger(marks: Map<string, number>, differing: string[]): Logger {
  const found = (fields: unknown, message: string): void => {
    if (/^(?!the clock).*differ/.test(message))
      differing.push(`${message}: ${JSON.stringify(fields)}`)
  }
  return {
    ...silentLogger,
    debug(_, message) {
      if (message === 'replicas are compared') marks.set(COMPARED, (marks.get(COMPARED) ?? 0) + 1)
    },
    warn: found,
    error: found,
  }
}

/** An algorithm whose coverage marks and proposed batches are counted. */
function marked(consensus: ConsensusFactory, marks: Map<string, number>): ConsensusFactory {
  const mark = (name: string): void => void marks.set(name, (marks.get(name) ?? 0) + 1)
  return {
    ...consensus,
    create(init) {
      const core = consensus.create({ ...init, tracer: { ...init.tracer, mark } })
      const step = core.step.bind(core)
      core.step = (input, now) => {
        if (input.type === 'propose' && input.commands.some(([version]) => version === BATCH_ENTRY))
          mark(BATCHES)
        return step(input, now)
      }
      return core
    },
  }
}

class Run {
  readonly #store: SimKv
  readonly #schedule: Schedule
  readonly #marks: ReadonlyMap<string, number>
  readonly #clients: SimKvClients
  readonly #happened: Record<string, number> = {}
  readonly #destroyed = new Set<NodeId>()
  #watching: { readonly seen: Seen[]; from: number } | undefined
  #keyWatching: { readonly seen: Seen[]; from: number } | undefined
  #decided = true
  #restMs = 0

  constructor(store: SimKv, schedule: Schedule, marks: ReadonlyMap<string, number>) {
    this.#store = store
    this.#schedule = schedule
    this.#marks = marks
    this.#clients = new SimKvClients(store, kvHistory(), {
      thinkMs: schedule.thinkMs,
      embedded: 0.35,
      vanishing: 0.01,
      tagsStay: schedule.ranges?.tagsStay ?? true,
    })
  }

  async run(): Promise<ScheduleResult> {
    const { cluster, hosts } = this.#store
    const { durationMs, faults, orders, clients, sleep } = this.#schedule
    for (const id of hosts) cluster.start(id)
    cluster.plan(faults)
    for (const order of orders) cluster.after(order.atMs, () => this.#order(order))
    for (const { atMs, forMs } of sleep.lulls) {
      cluster.after(atMs, () => this.#clients.rest(forMs))
    }
    this.#clients.start(clients)
    for (let at = 0; at < (this.#schedule.sessions ?? 0); at++)
      this.#inBackground(this.#session(`s${at}`))
    this.#inBackground(this.#watch())
    if (this.#schedule.isResharded === true) this.#inBackground(this.#watchKey())
    await cluster.run(durationMs)
    let atMs = cluster.nowMs
    if (cluster.failure === undefined) {
      atMs = await this.#recover().catch((error: unknown) => {
        cluster.fail(error)
        return cluster.nowMs
      })
    }
    cluster.close()
    return this.#result(atMs)
  }

  async #session(name: string): Promise<void> {
    const { cluster, hosts } = this.#store
    const client = cluster.client(name)
    const kv = await dial(client, hosts)
    const judged = await readSessions(cluster, client, kv, this.#schedule.durationMs)
    this.#happened['session reads'] = (this.#happened['session reads'] ?? 0) + judged
  }

  #result(atMs: number): ScheduleResult {
    const { cluster } = this.#store
    const { failure } = cluster
    return {
      schedule: this.#schedule,
      failure: failure && { error: failure.error, atMs },
      traceHash: cluster.traceHash,
      events: cluster.events,
      simulatedMs: cluster.nowMs,
      restMs: this.#restMs,
      operations: this.#clients.counts,
      decided: this.#decided,
      happened: {
        ...cluster.faults,
        ...this.#happened,
        ...this.#slept(),
        batches: this.#marks.get(BATCHES) ?? 0,
      },
    }
  }

  /** Everything is mended; what is not gone for good must be as the map wants it, and serve. */
  async #recover(): Promise<number> {
    const { cluster } = this.#store
    const mendedMs = cluster.nowMs
    cluster.mend()
    const rest = this.#rest()
    let restedMs: number | undefined
    rest.then(
      () => (restedMs = cluster.nowMs),
      (error: unknown) => cluster.fail(error),
    )
    await cluster.run(mendedMs + RECOVERY_MS + READ_BACK_MS, () => restedMs !== undefined)
    if (cluster.failure !== undefined) return cluster.nowMs
    if (restedMs === undefined) throw new Error('the last reads were not answered')
    const last = await rest
    // A watch tells of everything soon: a poll whose answer was lost is made again.
    const toldMs = cluster.nowMs + WATCH_MS
    while (this.#missed(last) !== undefined && cluster.nowMs < toldMs)
      await cluster.run(cluster.nowMs + 250)
    if (cluster.failure !== undefined) return cluster.nowMs
    this.#judge(last)
    await cluster.compareStates()
    return cluster.nowMs
  }

  async #rest(): Promise<ReadonlyMap<string, number>> {
    const { cluster } = this.#store
    const client = await this.#clients.connect('last')
    const fromMs = cluster.nowMs
    await this.#makeRoom(client)
    let placement: ShardMap | undefined
    let why: string | undefined = 'nothing was looked at'
    let restedMs = 0
    let lagMax = this.#schedule.distances === undefined ? 0 : DISTANT_LAG_MAX
    for (;;) {
      ;({ placement, why } = await settled(this.#store, client, this.#destroyed, lagMax))
      const { nowMs } = cluster
      if (why !== undefined) restedMs = 0
      else if (restedMs === 0) restedMs = nowMs
      // It has come to rest where it also stays as it is for a while.
      else if (nowMs - restedMs >= 300) break
      if (why === undefined) {
        this.#clients.stop()
        lagMax = 0
      }
      // An order to pause can be on its way for long.
      if (placement?.paused === true) await this.#insist(() => client.admin.resume())
      // So can an order that takes a host out of use.
      const isUsable = (id: NodeId): boolean =>
        !this.#destroyed.has(id) && placement?.hosts[id] === 'active'
      if (placement !== undefined && this.#store.hosts.filter(isUsable).length < 3)
        await this.#makeRoom(client)
      if (nowMs - fromMs > RECOVERY_MS) {
        throw new Error(
          `the store did not come to rest in ${RECOVERY_MS} ms: ${why}; ${JSON.stringify(placement)}`,
        )
      }
      await this.#sleep(100)
    }
    this.#restMs = restedMs - fromMs
    this.#countChanges(placement?.shards ?? [])
    for (const { steps } of placement?.reshards ?? []) this.#count('reshard steps', steps)
    if (this.#schedule.sleep.hibernateAfterMs > 0) await this.#disturb(client)
    return this.#clients.readBack(client)
  }

  /** Groups that sleep answer soon, though a host is lost meanwhile that leads some of them. */
  async #disturb(client: KvClient): Promise<void> {
    const { cluster, hosts } = this.#store
    await this.#sleep(2 * this.#schedule.sleep.hibernateAfterMs + 1_000)
    const shard = this.#schedule.seed % this.#schedule.shards
    const leader = cluster.leaderOf(groupOf(shard))
    if (leader === undefined) return
    if (this.#schedule.seed % 2 === 0) {
      cluster.crash(leader, true)
      cluster.after(AWAY_MS, () => cluster.start(leader))
    } else {
      // No host is notified at first: it is only silent.
      const order = [leader, ...hosts.filter((id) => id !== leader)]
      const lost = { atMs: 0, kind: 'partition', mode: 'isolate', host: leader, order } as const
      cluster.plan([{ ...lost, forMs: AWAY_MS }])
    }
    const fromMs = cluster.nowMs
    await this.#clients.writeAll(client)
    const tookMs = cluster.nowMs - fromMs
    this.#count('leaders lost asleep', 1)
    if (tookMs > USUALLY_AWOKEN_MS) this.#count('leaders missed for long', 1)
    if (tookMs > (this.#schedule.distances === undefined ? AWOKEN_MS : DISTANT_AWOKEN_MS))
      throw new Error(`${leader} was lost asleep, and writes took ${tookMs.toFixed(0)} ms`)
  }

  /** How often groups fell asleep, a follower doubted its leader, and replicas were compared. */
  #slept(): Readonly<Record<string, number>> {
    const { name } = this.#schedule.algorithm
    const asleep = this.#marks.get(`${name}/hibernation/asleep`) ?? 0
    const doubts = this.#marks.get(`${name}/hibernation/follower-woken`) ?? 0
    return { asleep, doubts, compared: this.#marks.get(COMPARED) ?? 0 }
  }

  /** What the map has come to, in changes. */
  #countChanges(shards: ShardMap['shards']): void {
    const { ranges } = this.#schedule
    const epochs = shards.reduce((sum, { epoch }) => sum + epoch - 1, 0)
    if (ranges === undefined) return this.#count('moved', epochs)
    const splits = shards.length - ranges.splits.length - 1
    const merges = shards.filter(({ range }) => range === undefined).length
    this.#count('ranges split', splits)
    this.#count('ranges merged', merges)
    // Each split and each merge gives two shards a new epoch.
    this.#count('moved', epochs - 2 * (splits + merges))
  }

  /** An operator sees to it that there are enough hosts to move to. */
  async #makeRoom(client: KvClient): Promise<void> {
    const { hosts } = this.#store
    await this.#insist(() => client.admin.resume())
    const { hosts: states } = await this.#insist(() => client.admin.placement())
    const live = hosts.filter((id) => !this.#destroyed.has(id))
    const active = live.filter((id) => states[id] === 'active')
    const others = live.filter((id) => states[id] !== 'active')
    for (const id of others.slice(0, Math.max(0, 3 - active.length))) {
      await this.#insist(() => client.admin.join(id))
    }
  }

  async #insist<T>(work: () => Promise<T>): Promise<T> {
    for (;;) {
      try {
        return await work()
      } catch (error) {
        if (!isQuorateError(error)) throw error
        await this.#sleep(100)
      }
    }
  }

  #judge(last: ReadonlyMap<string, number>): void {
    const { history } = this.#clients
    this.#clients.abandon()
    const { wrong, decided } = judgeHistory(history)
    this.#decided = decided
    if (wrong !== undefined) throw new Error(wrong)
    const missed = this.#missed(last)
    if (missed !== undefined) throw new Error(missed)
    if (this.#watching !== undefined) this.#count('watched to the end', 1)
  }

  /** What the watch should have shown by now and has not, in words. */
  #missed(last: ReadonlyMap<string, number>): string | undefined {
    const { written } = this.#clients.history
    const [all, one] = [this.#watching, this.#keyWatching]
    const ofKey = written.filter(({ key }) => key === WATCHED_KEY)
    return (
      (all && judgeWatch(all.seen, written, all.from, last)) ??
      (one && judgeWatch(one.seen, ofKey, one.from, last))
    )
  }

  /** Follows every change from a client of its own, until changes are no longer held. */
  async #watch(): Promise<void> {
    const { cluster } = this.#store
    const client = await this.#clients.connect('watch')
    const seen: Seen[] = []
    try {
      const onStart = (): void => void (this.#watching = { seen, from: cluster.nowMs })
      const watch = { prefix: '{', onStart }
      const isResumed = this.#schedule.isResharded === true && this.#schedule.seed % 2 === 0
      const events = isResumed ? await this.#resumed(client, watch) : client.watch(watch)
      for await (const { key, version, value } of events) {
        const text = (bytes: Uint8Array): string => new TextDecoder().decode(bytes)
        seen.push({ key: text(key), version, value: value && text(value) })
      }
    } catch (error) {
      if (!isQuorateError(error)) throw error
      this.#watching = undefined
      this.#count(`watch ended with ${error.code}`, 1)
    }
  }

  async #watchKey(): Promise<void> {
    const client = await this.#clients.connect('key watch')
    const seen: Seen[] = []
    try {
      const onStart = (): void =>
        void (this.#keyWatching = { seen, from: this.#store.cluster.nowMs })
      for await (const { version, value } of await this.#resumed(client, {
        key: WATCHED_KEY,
        onStart,
      }))
        seen.push({ key: WATCHED_KEY, version, value: value && new TextDecoder().decode(value) })
    } catch (error) {
      if (!isQuorateError(error)) throw error
      this.#keyWatching = undefined
      this.#count(`key watch ended with ${error.code}`, 1)
    }
  }

  /** A watch that passes its token between two clients after every few events. The idle one has old routes. */
  async #resumed(
    first: KvClient,
    { onStart, ...keys }: KvWatchOptions,
  ): Promise<AsyncIterable<KvWatchEvent>> {
    const clients = [
      first,
      await this.#clients.connect(`second ${keys.key === undefined ? 'watch' : 'key watch'}`),
    ]
    return (async function* () {
      for (let turn = 0, after: string | undefined; ; turn++) {
        let left = 5
        const from = after === undefined ? { onStart } : { after }
        for await (const event of (clients[turn % 2] as KvClient).watch({ ...keys, ...from })) {
          yield event
          after = event.token
          if (--left <= 0 && after !== undefined) break
        }
      }
    })()
  }

  /** Repeats the order while hosts are down or another reshard runs, until the faults end. */
  async #reshard(shards: number): Promise<void> {
    const client = await this.#clients.connect(`reshard to ${shards}`)
    while (this.#store.cluster.nowMs < this.#schedule.durationMs - RESHARD_ORDER_MS) {
      try {
        await client.admin.reshard(shards, { timeoutMs: RESHARD_ORDER_MS })
        return this.#count('reshard', 1)
      } catch (error) {
        if (!isQuorateError(error)) throw error
        await this.#sleep(100)
      }
    }
  }

  #order(order: Order): void {
    const { cluster, hosts } = this.#store
    if (order.kind === 'destroy') {
      this.#destroyed.add(order.host)
      cluster.destroy(order.host)
      return this.#count('destroy', 1)
    }
    if (order.kind === 'reset') {
      cluster.resetClients(order.host)
      return this.#count('reset', 1)
    }
    if (order.kind === 'reshard') return this.#inBackground(this.#reshard(order.shards))
    // Any host that is up passes an order on.
    const asked = hosts.map((id) => ({ id, kv: this.#store.kv(id) })).find(({ kv }) => kv)
    if (asked?.kv === undefined) return
    const { id, kv } = asked
    cluster.enter(id, () => this.#inBackground(this.#ask(kv, order)))
  }

  async #ask(kv: HostedKv, order: Order): Promise<void> {
    const options = { timeoutMs: 2_000 }
    const { admin } = kv
    try {
      switch (order.kind) {
        case 'move': {
          const { shard, voter } = await this.#voter(kv, order.shard, order.from)
          await admin.move(shard, voter, order.to, options)
          break
        }
        case 'lead': {
          const { shard, voter } = await this.#voter(kv, order.shard, order.to)
          await admin.transferLeader(shard, voter, options)
          break
        }
        case 'split':
        case 'merge':
          await admin[order.kind](order.key, options)
          break
        case 'consensus':
          await admin.setConsensus(order.name, options)
          break
        case 'pause':
        case 'resume':
          await admin[order.kind](options)
          break
        case 'join':
        case 'drain':
        case 'cordon':
        case 'leave':
          await admin[order.kind](order.host, options)
          break
        default:
      }
      this.#count(order.kind, 1)
    } catch (error) {
      // An operator's order may be refused in many ways; only a bug is no QuorateError.
      if (!isQuorateError(error)) throw error
    }
  }

  /** A shard and one of its voters; of ranges, those count that have come to be meanwhile. */
  async #voter(
    kv: HostedKv,
    nth: number,
    at: number,
  ): Promise<{ readonly shard: number; readonly voter: NodeId }> {
    const { shards } = await kv.admin.placement({ timeoutMs: 2_000 })
    const isFixed = this.#schedule.ranges === undefined && this.#schedule.isResharded !== true
    const shard = isFixed ? nth : (nth * 7 + at) % shards.length
    const voters = shards[shard]?.voters ?? []
    return { shard, voter: voters[at % voters.length] as NodeId }
  }

  #inBackground(work: Promise<unknown>): void {
    work.catch((error: unknown) => this.#store.cluster.fail(error))
  }

  #sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.#store.cluster.after(ms, () => resolve()))
  }

  #count(what: string, by: number): void {
    this.#happened[what] = (this.#happened[what] ?? 0) + by
  }
}

// Runs the transaction workloads of `quorate chaos` through one simulated schedule, heals the faults, and checks the results.
import { inspect } from 'node:util'
import { createRandom, isQuorateError } from '@quorate/core'
import type { HostedKv, KvClient } from '@quorate/kv'
import { stopCoordinator } from '@quorate/test-support/kv/coordinator-steps'
import {
  CALLERS,
  TransactionLoad,
} from '../../../../../packages/quorate/src/dev/transactions/transaction-load.ts'
import { traced } from '../../failover/early-campaigns.ts'
import { dial } from '../store/clients.ts'
import type { SimKv } from '../store/store.ts'
import { MAP_GROUP, simKv } from '../store/store.ts'
import { Moments } from './moments.ts'
import { Restore } from './restore.ts'
import type { Schedule } from './schedule.ts'
import { DURATION_MS } from './schedule.ts'

const INTERVAL_MS = 200
const RECOVERY_MS = 30_000
const RUN_MS_MAX = 120_000

export interface Result {
  readonly problems: readonly string[]
  readonly counts: Readonly<Record<string, number>>
  readonly traceHash: string
}

export async function runSchedule(schedule: Schedule): Promise<Result> {
  const onStart = (kv: HostedKv): void => run.watchCoordinator(kv)
  const consensus = traced(schedule.store.algorithm.consensus, (group) => run.countEarly(group))
  const algorithm = { ...schedule.store.algorithm, consensus }
  const run: Run = new Run(await simKv({ ...schedule.store, algorithm, onStart }), schedule)
  return run.run()
}

class Run {
  readonly #store: SimKv
  readonly #schedule: Schedule
  readonly #load: TransactionLoad
  readonly #stopping = new AbortController()
  readonly #counts: Record<string, number> = {}
  #moments: Moments | undefined
  #restore: Restore | undefined
  #startMs = 0
  #hasStoppedCoordinator = false

  constructor(store: SimKv, schedule: Schedule) {
    this.#store = store
    this.#schedule = schedule
    this.#load = new TransactionLoad({
      random: createRandom(schedule.store.seed).fork('load'),
      intervalMs: INTERVAL_MS,
      interruptEveryMs: 500,
      levels: schedule.levels,
      stop: this.#stopping.signal,
      now: () => store.cluster.nowMs - this.#startMs,
    })
  }

  async run(): Promise<Result> {
    const { cluster, hosts } = this.#store
    let isDone = false
    for (const id of hosts) cluster.start(id)
    cluster.after(50, () => this.#inBackground(this.#exercise().then(() => (isDone = true))))
    await cluster.run(RUN_MS_MAX, () => isDone)
    if (!isDone) cluster.fail(new Error('a call has not ended'))
    await cluster.compareStates().catch((error: unknown) => cluster.fail(error))
    const { failure, faults, traceHash, events, nowMs } = cluster
    cluster.close()
    const evidence = [...this.#load.evidence(), ...(this.#moments?.evidence() ?? [])]
    if (this.#restore !== undefined) evidence.push(this.#restore.evidence)
    const problems = evidence.flatMap(({ guarantee, violations }) =>
      violations.slice(0, 1).map((text) => `violated "${guarantee}": ${this.#withCalls(text)}`),
    )
    if (failure !== undefined)
      problems.push(`at ${nowMs - this.#startMs} ms: ${inspect(failure.error)}`)
    const checked = Object.fromEntries(evidence.map((one) => [one.guarantee, one.checked]))
    return {
      problems,
      traceHash,
      counts: {
        ...faults,
        ...checked,
        ...this.#load.counts,
        ...this.#counts,
        events,
        simulatedMs: Math.round(nowMs),
      },
    }
  }

  /** Counts an early campaign of a shard. While every host runs, the signal must have been false. */
  countEarly(group: string): void {
    const { cluster, hosts } = this.#store
    const isTrue = hosts.some((id) => cluster.host(id) === undefined)
    if (group !== MAP_GROUP) this.#load.count(`early campaigns after a ${isTrue} signal`)
  }

  /** Counts the commits that a host coordinates, and kills it at the step of the schedule. */
  watchCoordinator(kv: HostedKv): void {
    const { cluster } = this.#store
    const { kill } = this.#schedule
    stopCoordinator(kv, (step) => {
      if (step === 'decide') this.#load.count('decides of coordinating hosts')
      const isDue = step === kill.step && cluster.nowMs - this.#startMs >= kill.fromMs
      if (!isDue || this.#hasStoppedCoordinator || this.#stopping.signal.aborted) return false
      this.#hasStoppedCoordinator = true
      cluster.plan([{ atMs: kill.delayMs, kind: 'crash', host: kv.host, power: true, downMs: 300 }])
      cluster.after(kill.delayMs + 1, () => {
        if (this.#store.kv(kv.host) !== kv) this.#load.count(`coordinator killed before ${step}`)
      })
      return true
    })
  }

  async #exercise(): Promise<void> {
    const { cluster, hosts } = this.#store
    const { faults, commands, backupAtMs, restoreAtMs, isWatched } = this.#schedule
    const operator = await dial(cluster.client('operator'), hosts)
    await operator.count({ timeoutMs: RECOVERY_MS })
    if (restoreAtMs !== undefined) await (this.#restore = new Restore(operator)).prepare()
    this.#startMs = cluster.nowMs
    cluster.plan(faults)
    cluster.after(DURATION_MS, () => {
      this.#stopping.abort()
      cluster.mend()
    })
    if (isWatched) this.#inBackground(this.#watch(operator).catch(ignoreRefusal))
    for (const command of commands)
      cluster.after(command.atMs, () =>
        this.#inBackground(command.run(operator).catch(ignoreRefusal)),
      )
    const moments = (this.#moments = new Moments(operator, this.#schedule.store.seed % 4 < 2))
    const embedded = this.#schedule.store.seed % CALLERS
    await Promise.all([
      // Together with the callers, so that it meets their commits.
      this.#sleep(backupAtMs - (backupAtMs % INTERVAL_MS)).then(() =>
        moments.run(() => this.#load.backUp(operator)),
      ),
      this.#restore &&
        this.#sleep(restoreAtMs ?? 0).then(() =>
          this.#restore?.run(() => this.#sleep(INTERVAL_MS)),
        ),
      ...Array.from({ length: CALLERS }, (_, index) =>
        index === embedded ? this.#embeddedCaller(index) : this.#remoteCaller(index),
      ),
    ])
    for (const call of this.#load.finalCalls()) {
      await call(operator, { timeoutMs: RECOVERY_MS }, 'final').catch((cause: unknown) => {
        throw new Error('keys are still unavailable after all faults have healed', { cause })
      })
    }
    await moments.readIdle(RECOVERY_MS)
    await this.#restore?.check(RECOVERY_MS)
    await this.#countPlacement(operator)
  }

  async #remoteCaller(index: number): Promise<void> {
    const { cluster, hosts } = this.#store
    for (let life = 0; !this.#stopping.signal.aborted; life++) {
      const client = cluster.client(`caller-${index}.${life}`)
      const store = await dial(client, hosts)
      if ((await this.#load.run({ index, store, clock: client.clock })) === 'killed')
        client.vanish()
    }
  }

  /** Runs in the process of a host, so each dies with the other. */
  async #embeddedCaller(index: number): Promise<void> {
    const { cluster } = this.#store
    const host = 'h2'
    for (
      let used: HostedKv | undefined;
      !this.#stopping.signal.aborted;
      await this.#sleep(INTERVAL_MS)
    ) {
      const [store, clock] = [this.#store.kv(host), cluster.host(host)?.clock]
      if (store === undefined || clock === undefined || store === used) continue
      used = store
      const run = async (): Promise<void> => {
        if ((await this.#load.run({ index, store, clock })) !== 'killed') return
        this.#counts['killed with its host'] = 1
        cluster.plan([{ atMs: 0, kind: 'crash', host, power: true, downMs: 300 }])
      }
      cluster.enter(host, () => this.#inBackground(run()))
    }
  }

  async #watch(client: KvClient): Promise<void> {
    for await (const event of client.watch({ prefix: 'txn/list/' })) {
      if (event.type === 'put')
        this.#load.lists.watched(event.keyText(), new TextDecoder().decode(event.value))
      this.#counts['watch events'] = (this.#counts['watch events'] ?? 0) + 1
    }
  }

  async #countPlacement({ admin }: KvClient): Promise<void> {
    const { ranges, spares, shards: initial } = this.#schedule.store
    const { shards, reshards, consensus } = await admin.placement()
    if (reshards !== undefined) this.#counts['reshards'] = reshards.length
    if (consensus !== undefined) this.#counts['swaps'] = 1
    const first = shards.slice(0, initial)
    this.#counts['moves'] = first.filter(({ voters }) =>
      voters.some((id) => spares.includes(id)),
    ).length
    if (ranges === undefined) return
    this.#counts['splits'] = shards.slice(initial).filter(({ range }) => range !== undefined).length
    this.#counts['merges'] = first.filter(({ range }) => range === undefined).length
  }

  /** Adds the transactions that a violation names. */
  #withCalls(text: string): string {
    const names = [...new Set(text.match(/\bT\d+/g))]
    return [
      text,
      ...names.map(
        (name) => `${name} ${JSON.stringify(this.#load.lists.history[Number(name.slice(1))])}`,
      ),
    ].join('\n')
  }

  #inBackground(work: Promise<unknown>): void {
    work.catch((error: unknown) => this.#store.cluster.fail(error))
  }

  #sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.#store.cluster.after(ms, () => resolve()))
  }
}

function ignoreRefusal(error: unknown): void {
  if (!isQuorateError(error)) throw error
}

// The clients of a lab: the production client, one operation after the
// other, each recorded for the checker and timed for the page.
import type { CallOptions, NodeId, Random } from '@quorate/core'
import { isQuorateError } from '@quorate/core'
import type { KvClient, ReadOptions } from '@quorate/kv'
import { connect } from '@quorate/kv'
import type { KvInput, Value } from '@quorate/linearizability'
import type { ClientPlatform, Cluster } from './cluster.ts'
import type { ServedSecond } from './history.ts'
import { History, quantiles } from './history.ts'
import type { Judge, KeyOperation } from './judge.ts'
import type { Reads } from './settings.ts'

/** The mean pause of a client between two operations. */
const THINK_MS = 80
/** A client gives an operation up after so long. */
const TIMEOUT_MS = 2_000
/** What the page shows is about the last so many milliseconds. */
const RECENT_MS = 5_000

/** How the clients fare. */
export interface LoadState {
  readonly done: number
  /** Operations that had no effect, and said so. */
  readonly failed: number
  /** Operations without an answer: they may have taken effect. */
  readonly unknown: number
  /** Operations that were answered in one second, lately. */
  readonly perSecond: number
  /** How long the answered ones took lately; `undefined` where there was none. */
  readonly medianMs: number | undefined
  readonly p99Ms: number | undefined
  /** Each second of the last minute that is over. */
  readonly seconds: readonly ServedSecond[]
}

/** The clients of a lab. */
export class Load {
  readonly #cluster: Cluster
  readonly #hosts: readonly NodeId[]
  readonly #judge: Judge
  readonly #reads: Reads
  #counts = { done: 0, failed: 0, unknown: 0 }
  readonly #history = new History()
  #recent: { readonly atMs: number; readonly tookMs: number }[] = []

  constructor(cluster: Cluster, hosts: readonly NodeId[], judge: Judge, reads: Reads) {
    this.#cluster = cluster
    this.#hosts = hosts
    this.#judge = judge
    this.#reads = reads
  }

  /** Starts clients. */
  start(count: number): void {
    for (let at = 1; at <= count; at++) {
      const client = this.#cluster.client(`client ${at}`)
      this.#live(client).catch((error: unknown) => this.#cluster.fail(error))
    }
  }

  /** Connects, however long it takes. */
  connect({ clock, random, dialer }: ClientPlatform): Promise<KvClient> {
    return connect({ addresses: this.#hosts, dialer, clock, random, timeoutMs: Infinity })
  }

  /** How it went. */
  state(): LoadState {
    const { nowMs } = this.#cluster
    this.#recent = this.#recent.filter(({ atMs }) => atMs > nowMs - RECENT_MS)
    return {
      ...this.#counts,
      perSecond: (this.#recent.length * 1_000) / Math.max(1, Math.min(RECENT_MS, nowMs)),
      ...quantiles(this.#recent.map(({ tookMs }) => tookMs)),
      seconds: this.#history.seconds(nowMs),
    }
  }

  async #live(client: ClientPlatform): Promise<void> {
    const { clock, random, name } = client
    const kv = await this.connect(client)
    /** What this client last saw of a key, for comparisons that often succeed. */
    const seen = new Map<string, string | null>()
    for (let count = 1; ; count++) {
      const pauseMs = THINK_MS * 2 * random.fraction()
      await new Promise<void>((resolve) => void clock.setTimer(pauseMs, resolve))
      const input = this.#next(random, `${name.slice(7)}.${count}`, seen)
      const end = this.#judge.begin(name, input)
      const begunMs = this.#cluster.nowMs
      const ended = await this.#perform(kv, input, seen)
      end(ended)
      if (ended.outcome !== 'ok') continue
      const { nowMs } = this.#cluster
      this.#recent.push({ atMs: begunMs, tookMs: nowMs - begunMs })
      this.#history.add(nowMs, nowMs - begunMs)
    }
  }

  #next(random: Random, value: string, seen: ReadonlyMap<string, string | null>): KvInput {
    const { keys } = this.#judge
    const key = keys[random.below(keys.length)] as string
    const dice = random.below(10)
    if (dice < 5) return { op: 'get', key }
    if (dice < 8) return { op: 'put', key, value }
    return { op: 'cas', key, from: seen.get(key) ?? null, to: value }
  }

  async #perform(
    kv: KvClient,
    input: KvInput,
    seen: Map<string, string | null>,
  ): Promise<Pick<KeyOperation, 'output' | 'outcome'>> {
    try {
      const output = await ask(kv, input, seen, this.#reads)
      this.#counts.done++
      return { output, outcome: 'ok' }
    } catch (error) {
      if (!isQuorateError(error)) throw error
      const outcome = isQuorateError(error, 'OUTCOME_UNKNOWN') ? 'unknown' : 'failed'
      this.#counts[outcome]++
      return { outcome }
    }
  }
}

async function ask(
  kv: KvClient,
  input: KvInput,
  seen: Map<string, string | null>,
  reads: Reads,
): Promise<Value> {
  const options: CallOptions = { timeoutMs: TIMEOUT_MS }
  if (input.op === 'get') {
    const fresh: ReadOptions = { ...options, consistency: reads }
    const value = (await kv.get(input.key, fresh))?.text() ?? null
    seen.set(input.key, value)
    return value
  }
  if (input.op === 'put') {
    await kv.put(input.key, String(input.value), options)
    return null
  }
  if (input.op !== 'cas') throw new TypeError(`clients do not ${input.op}`)
  const expected = input.from === null ? ({ absent: true } as const) : { value: String(input.from) }
  const result = await kv.compareAndSet(input.key, expected, String(input.to), options)
  if (!result.swapped) seen.set(input.key, result.current?.text() ?? null)
  return result.swapped
}

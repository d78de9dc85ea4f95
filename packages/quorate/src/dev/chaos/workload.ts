// The calls of a chaos run: which ones clients draw, and how each is recorded.
import type { Random } from '@quorate/core'
import { isQuorateError } from '@quorate/core'
import type { BasicKv } from '@quorate/kv'
import type { Value } from '@quorate/linearizability'
import type { Level, Recorded, Request } from './history.ts'
import { STALENESS_MS, writtenBy } from './history.ts'

const KEYS = 8
/** Keys are replaced after this many calls: the search is exponential in a key's writes of unknown outcome. */
const CALLS_PER_GENERATION = 2_000
const CALLS_PER_EXPIRING_KEY = 150
const TTL_MS = 3_000
/** How many of the newest expiring keys are read. */
const EXPIRING_KEYS = 16
const FRESH: readonly Level[] = ['linearizable', 'lease', 'follower']
const LEVELS: readonly Level[] = [...FRESH, 'session', 'bounded']

/** A client, with the deadline of its calls. */
export interface ChaosClient {
  readonly name: string
  readonly store: Pick<BasicKv, 'get' | 'put' | 'compareAndSet' | 'delete'>
  readonly timeoutMs: number
}

/** The calls of all clients. */
export class Workload {
  /** In the order of their ends. */
  readonly operations: Recorded[] = []
  readonly #random: Random
  readonly #now: () => number
  /** The last value of each key, so that many compare-and-set calls succeed. */
  readonly #values = new Map<string, Value>()
  #calls = 0

  constructor(random: Random, now: () => number) {
    this.#random = random
    this.#now = now
  }

  /** Draws the next call. */
  next(): Request {
    const random = this.#random
    const call = this.#calls++
    const value = `v${call}`
    const expiring = Math.floor(call / CALLS_PER_EXPIRING_KEY)
    if (call % CALLS_PER_EXPIRING_KEY === 0) {
      return { input: { op: 'put', key: `expiring/${expiring}`, value }, ttlMs: TTL_MS }
    }
    const percent = random.below(100)
    if (percent < 5) {
      const key = `expiring/${Math.max(0, expiring - random.below(EXPIRING_KEYS))}`
      return { input: { op: 'get', key }, level: FRESH[random.below(FRESH.length)], ttlMs: TTL_MS }
    }
    // A deleted key has no version, by which stale reads are judged: a key gets one or the other.
    const deletable = random.below(2) === 0
    const generation = Math.floor(call / CALLS_PER_GENERATION)
    const key = `${deletable ? 'deletable' : 'versioned'}/${generation}/${random.below(KEYS)}`
    if (percent < 30) return { input: { op: 'put', key, value } }
    if (percent < 45)
      return { input: { op: 'cas', key, from: this.#values.get(key) ?? null, to: value } }
    if (percent < 50 && deletable) return { input: { op: 'delete', key } }
    const levels = deletable ? FRESH : LEVELS
    return { input: { op: 'get', key }, level: levels[random.below(levels.length)] }
  }

  /** Makes a call and records it. An error counts as what its code promises about the outcome. */
  async perform(client: ChaosClient, request: Request): Promise<Recorded> {
    const call = this.#now()
    const end = await answerTo(client, request).then(
      (answer) => ({ ...answer, outcome: 'ok' as const }),
      failureOf,
    )
    const recorded: Recorded = {
      client: client.name,
      ...request,
      call,
      return: this.#now(),
      ...end,
    }
    this.operations.push(recorded)
    const value = request.input.op === 'delete' ? null : writtenBy(recorded)
    if (value !== undefined) this.#values.set(request.input.key, value)
    return recorded
  }

  /** A read of every key that was used. */
  finalReads(): Request[] {
    const keys = new Map(this.operations.map(({ input, ttlMs }) => [input.key, ttlMs]))
    return [...keys].map(([key, ttlMs]) => ({
      input: { op: 'get', key },
      level: 'linearizable',
      ttlMs,
    }))
  }
}

function failureOf(error: unknown): Pick<Recorded, 'outcome' | 'code'> {
  if (!isQuorateError(error)) throw error
  const { code } = error
  return {
    code,
    outcome: code === 'OUTCOME_UNKNOWN' || code === 'SESSION_EXPIRED' ? 'unknown' : 'failed',
  }
}

async function answerTo(
  { store, timeoutMs }: ChaosClient,
  { input, level, ttlMs }: Request,
): Promise<Pick<Recorded, 'output' | 'version'>> {
  switch (input.op) {
    case 'get': {
      const consistency = level === 'bounded' ? { maxStalenessMs: STALENESS_MS } : level
      const entry = await store.get(input.key, { timeoutMs, consistency })
      return { output: entry?.text() ?? null, version: entry?.version ?? 0 }
    }
    case 'put':
      return store.put(input.key, String(input.value), { timeoutMs, ttlMs })
    case 'cas': {
      const expected =
        input.from === null ? { absent: true as const } : { value: String(input.from) }
      const result = await store.compareAndSet(input.key, expected, String(input.to), { timeoutMs })
      return { output: result.swapped, version: result.swapped ? result.version : undefined }
    }
    case 'delete':
      return { output: await store.delete(input.key, { timeoutMs }) }
  }
}

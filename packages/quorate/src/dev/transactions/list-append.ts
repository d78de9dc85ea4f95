// The list-append workload: transactions, plain calls and watches on the same lists, recorded for the serializability checker.
import type { Random } from '@quorate/core'
import type { Consistency, KvEntry } from '@quorate/kv'
import type { ListStep, ListTransaction } from '@quorate/linearizability'
import { checkListAppend } from '@quorate/linearizability'
import type { Call, Evidence, TransactionWorkload, Values } from './workload.ts'
import { PREFIX, mayHaveCommitted, read } from './workload.ts'

const LISTS = `${PREFIX}list/`
const KEYS = 6
/** Lists are replaced after this many calls, which keeps them short. */
const CALLS_PER_GENERATION = 200
const LEVELS: readonly Consistency[] = ['linearizable', 'lease', 'follower']

/** Runs steps and returns the values that they read; `undefined`: a condition did not hold. */
type Runner = (
  steps: readonly ListStep[],
  ...call: Parameters<Call>
) => Promise<readonly (string | undefined)[] | undefined>

export class ListAppend implements TransactionWorkload {
  readonly history: ListTransaction[] = []
  readonly #random: Random
  readonly #now: () => number
  readonly #levels: readonly Consistency[]
  #calls = 0
  #elements = 0

  constructor(random: Random, now: () => number, levels: readonly Consistency[] = LEVELS) {
    this.#levels = levels
    this.#random = random
    this.#now = now
  }

  get prefix(): string {
    return `${LISTS}${Math.floor(this.#calls / CALLS_PER_GENERATION)}/`
  }

  next(): Call {
    const random = this.#random
    const { prefix } = this
    this.#calls++
    const key = (): string => prefix + random.below(KEYS)
    const keys = Array.from({ length: 2 + random.below(4) }, key)
    const step = (name: string): ListStep =>
      random.below(2) === 0 ? { key: name } : this.#append(name)
    const percent = random.below(100)
    if (percent < 40) return this.#recorded(keys.map(step), atomically())
    if (percent < 50) return this.#recorded(keys.map(step), atomically(prefix))
    if (percent < 65) return this.#recorded([...new Set(keys)].map(step), transact)
    if (percent < 80) return this.#recorded([this.#append(key())], compareAndSet)
    const consistency = this.#levels[random.below(this.#levels.length)]
    // Consecutive reads would show a commit that one shard has applied and another has not.
    return async (store, options, client) => {
      for (const name of keys) {
        const get: Runner = async () => [
          (await store.get(name, { timeoutMs: options.timeoutMs, consistency }))?.text(),
        ]
        await this.#recorded([{ key: name }], get)(store, options, client)
      }
    }
  }

  finalCalls(): Call[] {
    return Array.from(
      { length: Math.ceil(this.#calls / CALLS_PER_GENERATION) },
      (_, generation): Call => {
        const keys = Array.from({ length: KEYS }, (_key, at) => `${LISTS}${generation}/${at}`)
        return (...call) =>
          this.#recorded(
            keys.flatMap((key) => [{ key }, this.#append(key)]),
            atomically(),
          )(...call)
      },
    )
  }

  /** Records a watch event as a read that may be arbitrarily stale. */
  watched(key: string, value: string): void {
    if (!key.startsWith(LISTS)) return
    this.history.push({
      client: 'watch',
      input: [{ key }],
      output: [elementsOf(value)],
      call: 0,
      return: this.#now(),
      outcome: 'ok',
    })
  }

  /** Describes a transaction of which a backup has only some appends, or any append although it failed. */
  backupProblem(values: Values): string | undefined {
    const saved = new Set<unknown>(
      [...values].flatMap(([key, value]) => (key.startsWith(LISTS) ? elementsOf(value) : [])),
    )
    for (const [at, { input, outcome }] of this.history.entries()) {
      const appends = input.flatMap(({ append }) => append ?? [])
      const count = appends.filter((element) => saved.has(element)).length
      if (count > 0 && (count < appends.length || outcome === 'failed'))
        return `a backup has ${count} of the ${appends.length} appends of T${at} (${outcome})`
    }
    return undefined
  }

  evidence(): Evidence {
    return {
      guarantee: 'transactions are strictly serializable',
      checked: this.history.filter(({ outcome, input }) => outcome === 'ok' && input.length > 1)
        .length,
      violations: checkListAppend(this.history).map(({ kind, message }) => `${kind}: ${message}`),
    }
  }

  #append(key: string): ListStep {
    return { key, append: ++this.#elements }
  }

  #recorded(input: readonly ListStep[], run: Runner): Call {
    return async (store, options, client) => {
      // This entry remains if the caller is killed.
      const begun = { client, input, call: this.#now(), outcome: 'unknown' } as const
      const at = this.history.push(begun) - 1
      try {
        const output = (await run(input, store, options, client))?.map(elementsOf)
        this.history[at] = {
          ...begun,
          return: this.#now(),
          output,
          outcome: output ? 'ok' : 'failed',
        }
      } catch (error) {
        this.history[at] = {
          ...begun,
          return: this.#now(),
          outcome: mayHaveCommitted(error) ? 'unknown' : 'failed',
        }
        throw error
      }
    }
  }
}

/** With a prefix, reads are scans. */
function atomically(prefix?: string): Runner {
  return (steps, store, options) =>
    store.atomically(async (tx) => {
      const values: (string | undefined)[] = []
      for (const { key, append } of steps) {
        if (append === undefined) values.push((await read(tx, prefix ?? [key])).get(key))
        else tx.put(key, appended(await tx.getEntry(key), append))
      }
      return values
    }, options)
}

const transact: Runner = async (steps, store, options) => {
  const written = steps.filter(({ append }) => append !== undefined).map(({ key }) => key)
  const entries = await store.getMany(written, { timeoutMs: options.timeoutMs })
  const { succeeded, results } = await store.transact(
    {
      if: written.map((key, at) => ({ key, version: entries[at]?.version ?? 0 })),
      do: steps.map(({ key, append }) =>
        append === undefined
          ? { type: 'get' as const, key }
          : { type: 'put' as const, key, value: appended(entries[written.indexOf(key)], append) },
      ),
    },
    options,
  )
  return succeeded
    ? results.flatMap((result) => (result.type === 'get' ? [result.entry?.text()] : []))
    : undefined
}

const compareAndSet: Runner = async ([step], store, { timeoutMs }) => {
  const { key, append } = step as ListStep
  const entry = await store.get(key, { timeoutMs })
  const expected = entry === undefined ? { absent: true as const } : { version: entry.version }
  const { swapped } = await store.compareAndSet(key, expected, appended(entry, append), {
    timeoutMs,
  })
  return swapped ? [] : undefined
}

function appended(entry: KvEntry | undefined, element: ListStep['append']): string {
  return [...elementsOf(entry?.text()), element].join(' ')
}

function elementsOf(value: string | undefined): number[] {
  return value?.split(' ').map(Number) ?? []
}

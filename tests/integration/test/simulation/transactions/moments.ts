// Checks that backups and read-only transactions see one moment. A writer creates numbered keys in different shards, each
// after the previous one was acknowledged, so no state of the store has a gap.
import { isQuorateError } from '@quorate/core'
import type { AtomicallyOptions, KvView } from '@quorate/kv'
import { read } from '../../../../../packages/quorate/src/dev/transactions/workload.ts'
import type {
  Evidence,
  Values,
} from '../../../../../packages/quorate/src/dev/transactions/workload.ts'

/** One in each of the initial ranges. */
const PREFIXES = ['txn/a/', 'txn/c/', 'txn/m/', 'txn/z/']
const KEYS = Array.from({ length: 24 }, (_, at) => `${PREFIXES[at % PREFIXES.length]}${at}`)

export class Moments {
  readonly #backups = evidenceOf('backups are one moment')
  readonly #reads = evidenceOf('read-only transactions are one moment')
  readonly #idle = evidenceOf('uncontended reads take no locks')
  readonly #store: KvView
  readonly #scans: boolean
  #acknowledged = 0

  constructor(store: KvView, scans: boolean) {
    this.#store = store
    this.#scans = scans
  }

  /** Takes a backup and then runs a read-only transaction, each beside the writer. */
  async run(backUp: () => Promise<Values | undefined>): Promise<void> {
    await this.#check(this.#backups, KEYS.length - 6, backUp)
    await this.#check(this.#reads, KEYS.length, () => this.#read({}).catch(ignoreFault))
  }

  /** Call it after all faults have healed. */
  async readIdle(timeoutMs: number): Promise<void> {
    const onPhase = (phase: string): void => {
      if (phase !== 'reserve') this.#idle.violations.push(`it has sent a ${phase}`)
    }
    await this.#check(this.#idle, 0, () => this.#read({ timeoutMs, onPhase }))
  }

  evidence(): Evidence[] {
    return [this.#backups, this.#reads, this.#idle]
  }

  async #check(
    evidence: Evidence,
    keysMax: number,
    observe: () => Promise<Values | undefined>,
  ): Promise<void> {
    const before = this.#acknowledged
    const stop = new AbortController()
    const [values] = await Promise.all([
      observe().finally(() => stop.abort()),
      this.#write(keysMax, stop.signal).catch(ignoreFault),
    ])
    if (values === undefined) return
    evidence.checked++
    const seen = KEYS.flatMap((key, at) => (values.has(key) ? [at] : []))
    if (seen.length < before || seen.some((number, at) => number !== at))
      evidence.violations.push(`it began after ${before} writes, and has the writes ${seen.join()}`)
  }

  async #write(keysMax: number, stop: AbortSignal): Promise<void> {
    for (; this.#acknowledged < keysMax && !stop.aborted; this.#acknowledged++)
      await this.#store.put(KEYS[this.#acknowledged] as string, '')
  }

  #read(options: AtomicallyOptions): Promise<Values> {
    return this.#store.atomically(async (tx) => {
      const entries: [string, string][] = []
      for (const prefix of PREFIXES) {
        const keys = KEYS.filter((key) => key.startsWith(prefix))
        entries.push(...(await read(tx, this.#scans ? prefix : keys)))
      }
      return new Map(entries)
    }, options)
  }
}

function evidenceOf(guarantee: string): Evidence {
  return { guarantee, checked: 0, violations: [] }
}

function ignoreFault(error: unknown): undefined {
  const codes = ['TIMEOUT', 'UNAVAILABLE', 'OUTCOME_UNKNOWN', 'SESSION_EXPIRED']
  if (!isQuorateError(error) || !codes.includes(error.code)) throw error
}

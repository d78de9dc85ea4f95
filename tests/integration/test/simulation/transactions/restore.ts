// Restores a backup beside the faults and the transactions. The backup is taken before they begin, so it has only its own keys.
import { isQuorateError } from '@quorate/core'
import type { KvClient } from '@quorate/kv'
import type { Evidence } from '../../../../../packages/quorate/src/dev/transactions/workload.ts'

const KEYS = Array.from({ length: 24 }, (_, at) => `restored/${at}`)

export class Restore {
  readonly evidence: Evidence = {
    guarantee: 'a restore writes every key, above its versions',
    checked: 0,
    violations: [],
  }
  readonly #store: KvClient
  readonly #chunks: Uint8Array[] = []
  #versions: readonly number[] = []

  constructor(store: KvClient) {
    this.#store = store
  }

  /** Takes the backup, and then changes its keys. */
  async prepare(): Promise<void> {
    await this.#putAll('backed up')
    // Compression would run outside of simulated time.
    for await (const chunk of this.#store.backup({ compress: false })) this.#chunks.push(chunk)
    this.#versions = await this.#putAll('changed')
  }

  /** Repeats the restore after a fault, as an operator would. */
  async run(pause: () => Promise<void>): Promise<void> {
    const chunks = this.#chunks
    async function* source(): AsyncGenerator<Uint8Array> {
      yield* chunks
    }
    for (;;) {
      try {
        return void (await this.#store.restore(source, { overwrite: true }))
      } catch (error) {
        if (!isQuorateError(error) || !['TIMEOUT', 'OUTCOME_UNKNOWN'].includes(error.code))
          throw error
        await pause()
      }
    }
  }

  /** Call it after all faults have healed. */
  async check(timeoutMs: number): Promise<void> {
    const entries = await this.#store.getMany(KEYS, { timeoutMs })
    this.evidence.checked++
    for (const [at, entry] of entries.entries()) {
      if (entry?.text() === 'backed up' && entry.version > (this.#versions[at] as number)) continue
      this.evidence.violations.push(`${KEYS[at]} is ${entry?.text()} at version ${entry?.version}`)
    }
  }

  #putAll(value: string): Promise<number[]> {
    return Promise.all(KEYS.map(async (key) => (await this.#store.put(key, value)).version))
  }
}

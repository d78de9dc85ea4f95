// Detects a transaction function that awaits a write of its own keys through the store instead of `tx`. That write
// conflicts with the transaction, so every retry would wait for its own reservation and repeat the write (ADR 72).
import { QuorateError } from '@quorate/core'
import { finishesWithin } from '@quorate/core/internal'
import { rawKey, shownKey } from '../key.ts'
import type { RawKey } from '../key.ts'
import type { Router } from '../routing/router.ts'
import { AsyncValue } from './async-context.ts'

/** A function that has not returned this long after such a write is taken to be waiting for it. */
const HOLD_MS = 500

/** A function whose writes are attributed to it. */
interface TracedRun {
  readonly store: BypassingWrites
  readonly uses: (key: RawKey) => boolean
  readonly ended: Promise<void>
  hasEnded: boolean
  refusal?: QuorateError
}

/** The traced functions that the current code belongs to; several if transactions are nested. */
const tracedRuns = new AsyncValue<readonly TracedRun[]>()
const writesByRoutes = new WeakMap<object, BypassingWrites>()

/** The detector of a store or client, shared by its views and users. */
export function bypassingWritesOf(router: Router): BypassingWrites {
  let writes = writesByRoutes.get(router.routes)
  if (writes === undefined)
    writesByRoutes.set(router.routes, (writes = new BypassingWrites(router.clock)))
  return writes
}

/** What the attempts of one transaction share. */
export interface Suspicion {
  /** Whether a write began and ended while the function ran. Otherwise the function cannot have awaited one. */
  hasEnclosedWrite: boolean
}

/** Relates the writes of one store or client to its running transaction functions. */
export class BypassingWrites {
  readonly #clock: Router['clock']
  #running = 0
  /** Writes are numbered as they begin. */
  #lastBegun = 0
  #highestEnded = 0

  constructor(clock: Router['clock']) {
    this.#clock = clock
  }

  /**
   * Runs the function of an attempt, traced if an earlier attempt is suspect.
   *
   * @param uses - whether a write of the key would conflict with the attempt, or wait for it
   */
  async run<T>(suspicion: Suspicion, uses: TracedRun['uses'], work: () => Promise<T>): Promise<T> {
    const begunBefore = this.#lastBegun
    this.#running++
    try {
      return await (suspicion.hasEnclosedWrite ? this.#trace(uses, work) : work())
    } finally {
      this.#running--
      suspicion.hasEnclosedWrite ||= this.#highestEnded > begunBefore
    }
  }

  /**
   * If the caller is a function that uses one of `keys`: resolves once that function has returned.
   *
   * @throws QuorateError `INVALID_ARGUMENT` if the function waits instead
   */
  held(keys: readonly Uint8Array[]): Promise<void> | undefined {
    for (const run of tracedRuns.get() ?? []) {
      if (run.store !== this || run.hasEnded) continue
      const key = keys.find((one) => run.uses(rawKey(one)))
      if (key !== undefined) return this.#hold(run, key).then(() => this.held(keys))
    }
    return undefined
  }

  /** Sends a write of `keys` once it is no longer {@link held}. */
  write<T>(keys: readonly Uint8Array[], send: () => Promise<T>): Promise<T> {
    if (this.#running === 0) return send()
    const held = this.held(keys)
    if (held !== undefined) return held.then(send)
    const number = ++this.#lastBegun
    const end = (): void => void (this.#highestEnded = Math.max(this.#highestEnded, number))
    const sent = send()
    sent.then(end, end)
    return sent
  }

  async #trace<T>(uses: TracedRun['uses'], work: () => Promise<T>): Promise<T> {
    let end!: () => void
    const ended = new Promise<void>((resolve) => (end = resolve))
    const run: TracedRun = { store: this, uses, ended, hasEnded: false }
    const outer = (tracedRuns.get() ?? []).filter(({ hasEnded }) => !hasEnded)
    return tracedRuns.run([...outer, run], work).finally(() => {
      run.hasEnded = true
      end()
      // The function may have caught it.
      if (run.refusal !== undefined) throw run.refusal
    })
  }

  async #hold(run: TracedRun, key: Uint8Array): Promise<void> {
    if (run.refusal === undefined && (await finishesWithin(this.#clock, run.ended, HOLD_MS))) return
    throw (run.refusal ??= new QuorateError(
      'INVALID_ARGUMENT',
      `the function of atomically waits for its own transaction: it writes ${shownKey(key)} without tx; use tx.put or tx.delete, and pass tx to helpers. The transaction has not committed, but an earlier attempt may have applied that write`,
      { details: { reason: 'bypassed-tx' } },
    ))
  }
}

/** Whether an error is the refusal of a bypassing write, which no retry can help. */
export function isBypassRefusal(error: unknown): boolean {
  return error instanceof QuorateError && error.details['reason'] === 'bypassed-tx'
}

// The labs of the live server. Their number and lifetime are bounded, since each one is a set of processes.
import { randomUUID } from 'node:crypto'
import { QuorateError } from '@quorate/core'
import type { Lab } from '../engine/lab.ts'
import { createLab } from '../engine/lab.ts'
import type { LabSettings } from '../engine/settings.ts'
import { Processes } from './processes.ts'
import type { Snapshot } from './protocol.ts'
import { REPORT_MS } from './protocol.ts'

/** One page compares two stores. A further lab replaces the oldest. */
const LABS_MAX = 2
/** A lab ends after this long without a request. */
const IDLE_MS = 300_000

interface Entry {
  readonly lab: Lab
  readonly idle: NodeJS.Timeout
  /** The page has the frames that left until then. */
  sentUntilMs: number
}

/** Labs by id. */
export class LiveLabs {
  readonly #entries = new Map<string, Entry>()

  /** Starts a lab, and returns its id. */
  async create(settings: LabSettings): Promise<string> {
    const lab = await createLab(settings, [], (...parts) =>
      Promise.resolve(new Processes(...parts)),
    )
    const id = randomUUID()
    this.#entries.set(id, { lab, idle: setTimeout(() => this.close(id), IDLE_MS), sentUntilMs: 0 })
    for (const old of [...this.#entries.keys()].slice(0, -LABS_MAX)) this.close(old)
    return id
  }

  lab(id: string): Lab {
    return this.#entry(id).lab
  }

  snapshot(id: string): Snapshot {
    const entry = this.#entry(id)
    const { lab, sentUntilMs: fromMs } = entry
    // Newer frames have not been reported by all hosts yet.
    entry.sentUntilMs = lab.nowMs - 2 * REPORT_MS
    const flights = lab.flights(fromMs, entry.sentUntilMs).filter(({ sentMs }) => sentMs > fromMs)
    return { state: lab.state(), verdict: lab.verdict(), script: lab.script, flights }
  }

  close(id: string): void {
    const entry = this.#entries.get(id)
    clearTimeout(entry?.idle)
    entry?.lab.close()
    this.#entries.delete(id)
  }

  closeAll(): void {
    for (const id of this.#entries.keys()) this.close(id)
  }

  #entry(id: string): Entry {
    const entry = this.#entries.get(id)
    if (entry === undefined)
      throw new QuorateError(
        'CLOSED',
        'this cluster was idle for five minutes or replaced by a newer one; reload the page',
      )
    entry.idle.refresh()
    return entry
  }
}

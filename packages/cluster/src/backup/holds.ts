// A section that is read after the cut keeps what is deleted in the meantime, because the cut may refer to it (ADR 121).
import { isQuorateError } from '@quorate/core'
import type { CallOptions, Clock } from '@quorate/core'
import type { HoldStep } from '../protocol/sections.ts'
import type { Cut } from './cut.ts'
import type { BackupJob } from './job.ts'
import { mayRetrySection } from './section-cut.ts'
import type { BackupSection, SectionSummary } from './section.ts'

const RENEW_MS = 60_000

/** The options of an export that includes what a hold has kept. */
export interface HeldOptions extends CallOptions {
  readonly hold?: string | undefined
}

/** A section that can keep deleted data for a backup. Any host that runs the section can continue a hold. */
export interface HoldingSection extends BackupSection {
  /** After `begin`, it resolves with the ID of the hold, unless the section has no use for one. */
  hold(step: HoldStep, options: CallOptions): Promise<string | undefined>
  export(options: HeldOptions): AsyncGenerator<Uint8Array, SectionSummary>
}

export function isHoldingSection(section: BackupSection): section is HoldingSection {
  return 'hold' in section
}

/** The holds of one backup. They expire if its reader stops. */
export class SectionHolds {
  readonly #ids = new Map<HoldingSection, string>()
  readonly #job: BackupJob
  #clock: Clock | undefined
  #renewedMs = 0

  constructor(job: BackupJob) {
    this.#job = job
  }

  /** Must complete before the cut is taken. An empty cut refers to nothing. */
  async begin(sections: readonly BackupSection[], cut: Cut): Promise<void> {
    this.#clock = cut.parts[0]?.clock
    if (this.#clock === undefined) return
    this.#renewedMs = this.#clock.now()
    for (const section of sections.filter(isHoldingSection)) {
      const id = await this.#begin(section)
      if (id !== undefined) this.#ids.set(section, id)
    }
  }

  /** The options of a section's export. */
  optionsOf(section: BackupSection): HeldOptions {
    const hold = isHoldingSection(section) ? this.#ids.get(section) : undefined
    return hold === undefined ? this.#job.call : { ...this.#job.call, hold }
  }

  /** The backup calls this after each block. If a hold expires nevertheless, the export of its section fails. */
  keepAlive(): void {
    const now = this.#clock?.now() ?? 0
    if (now - this.#renewedMs < RENEW_MS) return
    this.#renewedMs = now
    this.#tell('renew')
  }

  end(): void {
    this.#tell('end')
    this.#ids.clear()
  }

  async #begin(section: HoldingSection): Promise<string | undefined> {
    for (let attempt = 1; ; attempt++) {
      try {
        return await section.hold({ type: 'begin' }, this.#job.call)
      } catch (error) {
        // Release 0.8.0 does not know the request.
        if (isQuorateError(error, 'MALFORMED')) return undefined
        if (isQuorateError(error, 'NO_SPACE')) break
        if (!mayRetrySection(error, attempt)) throw error
        this.#job.checkSignal('the backup')
      }
    }
    this.#job.warn(
      `the store is full, so the backup may lack ${section.name} that are deleted while it runs`,
    )
    return undefined
  }

  #tell(type: 'renew' | 'end'): void {
    const { timeoutMs } = this.#job.call
    for (const [section, id] of this.#ids) section.hold({ type, id }, { timeoutMs }).catch(() => {})
  }
}

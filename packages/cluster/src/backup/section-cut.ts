// A custom store's part in the cut of a backup. The store's section runs each step on all shards, and keeps no state: the
// backup holds the list of captures, and sends it with each later step.
import { isQuorateError } from '@quorate/core'
import type { CallOptions, Clock, QuorateError } from '@quorate/core'
import { SHARD_END } from '../protocol/sections.ts'
import type { Captured, CutOutcome, CutStep } from '../protocol/sections.ts'
import { CutLost } from './cut.ts'
import type { Cut, CutPart } from './cut.ts'
import { transformed } from './records.ts'
import type { BackupSection, SectionSummary } from './section.ts'
import { ShardProgress } from './shard-progress.ts'

const INTERRUPTIONS = new Set(['UNAVAILABLE', 'CLOSED', 'ABORTED', 'OUTCOME_UNKNOWN'])
/** Enough for a rolling restart of three hosts. */
const ATTEMPTS_MAX = 4

/** Whether a call of a section has failed because a host has stopped. */
function isInterruption(error: unknown): error is QuorateError {
  return isQuorateError(error) && INTERRUPTIONS.has(error.code)
}

/** Whether a call of a section begins again after attempt number `attempt`, from 1, has failed. */
export function mayRetrySection(error: unknown, attempt: number): boolean {
  return isInterruption(error) && attempt < ATTEMPTS_MAX
}

/** A section that can take part in a cut. */
export interface CutSection extends BackupSection {
  readonly clock: Clock
  cut(step: CutStep, options: CallOptions): Promise<CutOutcome>
  /** Without `captured`, the section exports a moment of its own. */
  export(options: CallOptions, captured?: Captured): AsyncGenerator<Uint8Array, SectionSummary>
}

export function isCutSection(section: BackupSection): section is CutSection {
  return 'cut' in section && 'clock' in section
}

export class SectionCut implements CutPart {
  readonly clock: Clock
  /** Whether the store may be of another moment than the cut, because a host runs release 0.8.0. */
  isLoose = false
  /** How far the export is; absent if the shards are unknown. */
  read: ShardProgress | undefined
  readonly section: CutSection
  readonly #options: CallOptions
  /** The unread captures. It stays `undefined` if the section's host cannot capture. */
  #captured: Captured | undefined

  constructor(section: CutSection, options: CallOptions) {
    this.clock = section.clock
    this.section = section
    this.#options = options
  }

  async prepare(): Promise<void> {
    this.isLoose = (await this.#run({ type: 'prepare' })).isLoose === true
  }

  async capture({ id: cut, pauseMs }: Cut): Promise<void> {
    const { captured, isLoose } = await this.#run({ type: 'capture', cut, pauseMs })
    this.#captured = captured
    this.isLoose = isLoose === true
  }

  async verify({ id: cut }: Cut): Promise<void> {
    const captured = this.#captured
    if (captured === undefined) return
    if ((await this.#run({ type: 'verify', cut, captured })).isLoose === true) this.isLoose = true
  }

  keepAlive(): void {
    this.#tell('keep')
  }

  release(): void {
    this.#tell('release')
    this.#captured = undefined
  }

  /** Yields the records of the captured states. */
  async *export(cut: Cut): AsyncGenerator<Uint8Array, SectionSummary> {
    const records = this.section.export(this.#options, this.#captured)
    const read = (this.read = this.#captured && new ShardProgress(this.#captured.shards.length))
    const summary = yield* transformed(records, async function* (all) {
      for await (const record of all) {
        if (record[0] === SHARD_END) read?.endShard()
        else read?.add(record.length)
        yield record
        cut.keepAlive()
      }
    })
    this.#captured = undefined
    return summary
  }

  async #run(step: CutStep): Promise<CutOutcome> {
    const outcome = await this.section.cut(step, this.#options).catch((error: unknown) => {
      // Release 0.8.0 does not know the request.
      if (!isQuorateError(error, 'MALFORMED')) throw lostBy(error)
      return { isLoose: true } as CutOutcome
    })
    if (outcome.lost === undefined) return outcome
    // The next `prepare` waits for the step of the reshard.
    throw new CutLost(undefined, outcome.lost === 'moved' ? () => Promise.resolve() : undefined)
  }

  #tell(type: 'keep' | 'release'): void {
    const captured = this.#captured
    if (captured !== undefined) this.section.cut({ type, captured }, {}).catch(() => {})
  }
}

/** The error that makes a backup take a new cut if a host has stopped, or else `error` itself. */
export function lostBy(error: unknown): unknown {
  return isInterruption(error) ? new CutLost(error) : error
}

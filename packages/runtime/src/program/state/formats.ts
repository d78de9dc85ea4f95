// Refuses the snapshots and log entries that this release cannot read.
import { QuorateError } from '@quorate/core'

/** The snapshot formats that this release can read. `Saved` in `machine.ts` describes them. */
const FORMATS: readonly unknown[] = [1, 2, 3, 4, 5, 6]

/**
 * Throws if a snapshot has an unknown format. Call this before interpreting the rest of the
 * snapshot, because an unknown format may have any structure.
 */
export function checkSnapshotFormat(format: unknown): void {
  if (!FORMATS.includes(format)) throw unknownFormat('snapshot')
}

export function unknownFormat(what: string): QuorateError {
  const message = `the ${what} was written by another state machine or a newer release; use another group or upgrade`
  return new QuorateError('STATE_MACHINE_FAILED', message)
}

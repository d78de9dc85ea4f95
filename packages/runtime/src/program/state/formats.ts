// Refuses the snapshots and log entries that this release cannot read.
import { QuorateError } from '@quorate/core'

/** The formats of snapshots, which `machine.ts` describes. */
const FORMATS: readonly unknown[] = [1, 2, 3, 4, 5, 6]

/** Call it before other members of a snapshot are interpreted, since they may have any form. */
export function checkSnapshotFormat(format: unknown): void {
  if (!FORMATS.includes(format)) throw unknownFormat('snapshot')
}

export function unknownFormat(what: string): QuorateError {
  const message = `the ${what} was written by another state machine or a newer release; use another group or upgrade`
  return new QuorateError('STATE_MACHINE_FAILED', message)
}

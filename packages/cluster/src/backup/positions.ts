// The positions of a section, such as the offsets of consumer groups, tell which effects other data already has. A backup
// reads them before its cut, so a restore may repeat an effect, but loses none. The backup holds them, so any host can export.
import type { CallOptions } from '@quorate/core'
import type { BackupSection, SectionSummary } from './section.ts'

/** A section with positions. A host of release 0.8.0 refuses both methods as `MALFORMED`. */
export interface PositionedSection extends BackupSection {
  /** Resolves with at most 64 MiB. */
  readonly readPositions: (options: CallOptions) => Promise<Uint8Array>
  /** Exports the current data with the given positions. */
  readonly exportAt: (
    positions: Uint8Array,
    options: CallOptions,
  ) => AsyncGenerator<Uint8Array, SectionSummary>
}

export function hasPositions(section: BackupSection): section is PositionedSection {
  return 'readPositions' in section && 'exportAt' in section
}

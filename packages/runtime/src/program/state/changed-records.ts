// Loads the records that a log entry will change, before a replica with records on disk applies it.
// The host that has run the entry's commands usually has them cached, but the other replicas do not.
import type { RecordIndex } from '../store/records/record-index.ts'
import type { Step } from './entries.ts'

/**
 * An entry that replaces this many records belongs to a migration or an import. A migration follows
 * the order of the rows, so one range read finds its records. The keys of an import are mostly
 * absent, which a single read finds out faster than a seek.
 */
const BULK_RECORDS = 16
/** A migration skips the records that commands have migrated already. */
const SKIPPED_RECORDS = 8

/** Returns `undefined` if the entry need not wait. */
export function preloadChanged(
  records: RecordIndex,
  steps: readonly Step[],
): Promise<unknown> | undefined {
  const replaced: string[] = []
  const changed: string[] = []
  for (const step of steps) {
    if (step[0] !== 'set' && step[0] !== 'delete' && step[0] !== 'arrange') continue
    const [member, key] = step[1]
    if (member !== 'state') continue
    if (key === undefined) (step[0] === 'set' ? replaced : changed).push(step[2] as string)
    else if (key !== changed.at(-1)) changed.push(key)
  }
  if (replaced.length < BULK_RECORDS) return records.preload(changed.concat(replaced))
  const reading = records.readAhead(replaced[0] as string, replaced.length + SKIPPED_RECORDS)
  const loading = records.preload(changed)
  return reading && loading ? Promise.all([reading, loading]) : (reading ?? loading)
}

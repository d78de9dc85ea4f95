// Tries a release's migrations on copies of some records, before their shard changes its version, which cannot be undone.
// A migration that fails for all of them is broken, so the previous version must keep serving.
import { repairBuiltIns } from '../../json/built-ins.ts'
import type { ProgramContext } from '../context.ts'
import { errorText } from '../failed-timers.ts'
import { errorResponse } from '../messages.ts'
import { MigrationError } from '../migration.ts'
import type { RecordIndex } from './record-index.ts'
import { migratedCopy } from './record-migration.ts'
import type { StoredRecord } from './record.ts'

const SAMPLE_MAX = 64
/** Fewer failures may be due to the data. One or two bad records in a nearly empty shard must not hold it back. */
const FAILURES_MIN = 3

/**
 * A migration that is stopped at the short limit may only be slow, so it ends the trial without counting as a failure.
 *
 * @throws MigrationError if no record of the sample migrates
 */
export function tryMigrations({ machine, permits }: ProgramContext): void {
  const { program, records, shard, version, timeMs: now } = machine
  const sample = sampleOf(records)
  if (sample.size < FAILURES_MIN) return
  let failures: unknown[] = []
  const untilOneMigrates = (): void => {
    for (const [key, record] of sample) {
      try {
        migratedCopy(program, record, { key, shard, now })
        failures = []
        return
      } catch (error) {
        failures.push(error)
      }
    }
  }
  // A migration that is stopped skips its own repair.
  if (!permits.runBriefly(program.limits.functionTimeoutMs, untilOneMigrates)) repairBuiltIns()
  if (failures.length < FAILURES_MIN) return
  const [cause] = failures
  const message = `the migration from version ${version} to ${program.version} has failed for all ${failures.length} records that were tried: ${errorText(errorResponse(cause))}`
  throw new MigrationError(message, { cause })
}

/** A record that has failed in an earlier release says nothing about this one. */
function sampleOf(records: RecordIndex): ReadonlyMap<string, StoredRecord> {
  const sample = new Map<string, StoredRecord>()
  for (const key of records.keys()) {
    const record = records.get(key)
    if (record?.state !== undefined && record.failure === undefined) sample.set(key, record)
    if (sample.size === SAMPLE_MAX) break
  }
  return sample
}

// Tries a release's migrations on copies of some records, before their shard changes its version, which cannot be undone.
// A migration that fails for all of them is broken, so the previous version must keep serving.
import type { ProgramContext } from '../../replica/context.ts'
import { errorText } from '../timers/failed-timers.ts'
import { errorResponse } from '../../calls/messages.ts'
import { MigrationError } from '../migrations/migration.ts'
import type { Run } from '../../limits/slow-functions.ts'
import { keyOf, recordLimitOf, stoppedError } from '../../limits/time-limits.ts'
import type { RecordIndex } from './record-index.ts'
import { migratedCopy, migrationCodeOf } from './record-migration.ts'
import type { StoredRecord } from './record.ts'

const SAMPLE_MAX = 64
/** Fewer failures may be due to the data. One or two bad records in a nearly empty shard must not hold it back. */
const FAILURES_MIN = 3

/** A trial and a batch describe a record's migration alike, so a stop of one also counts for the other. */
export function recordRunOf({ machine, runOf }: ProgramContext, key: string | undefined): Run {
  return runOf('command', 'migration', keyOf(`${migrationCodeOf(machine.program)}/${key}`))
}

/** @throws MigrationError if no record of the sample migrates */
export async function tryMigrations(context: ProgramContext): Promise<void> {
  const { program, records, shard, version, timeMs: now } = context.machine
  const sample = sampleOf(records)
  if (sample.size < FAILURES_MIN) return
  const option = recordLimitOf(program.limits)
  const failures: unknown[] = []
  for (const [key, record] of sample) {
    // A trial changes nothing, so it holds no revision.
    const run = { ...recordRunOf(context, key), revision: 0 }
    const migrate = (): unknown => migratedCopy(program, record, { key, shard, now })
    try {
      if (await context.slow.runOne(run, program.limits[option], migrate)) return
      // A stop blocks the host for the whole limit, so a few must do.
      if (failures.unshift(stoppedError('the migration', program.limits, option)) >= FAILURES_MIN)
        break
    } catch (error) {
      failures.push(error)
    }
  }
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

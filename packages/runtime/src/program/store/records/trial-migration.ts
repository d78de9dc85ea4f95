// Runs a store's migrations on copies of one shard's records, to find out whether the migrations
// would succeed. This is called a trial, and it stores nothing. A trial runs in short time slices,
// so that it does not block the host.
import { QuorateError } from '@quorate/core'
import { sleep } from '@quorate/core/internal'
import type { ProgramContext } from '../../replica/context.ts'
import { errorText } from '../timers/failed-timers.ts'
import { errorResponse } from '../../calls/messages.ts'
import type { Run } from '../../limits/slow-functions.ts'
import { isStop, keyOf, recordLimitOf, stoppedError } from '../../limits/time-limits.ts'
import { migratedCopy, migrationCodeOf } from './record-migration.ts'
import { needsMigration } from './record.ts'

const SLICE = { records: 256, ms: 10 }
/**
 * How often a paused trial checks whether it can continue. A trial pauses while a slow migration of
 * the same store blocks another host.
 */
const WAIT_MS = 500

/** A record whose migration has thrown, or was stopped at its time limit. */
export interface TrialFailure {
  readonly key: string
  readonly error: string
  readonly thrown: unknown
}

/**
 * The result for one record. A record is skipped if it needs no migration. It is also skipped if
 * its migration had already failed in an earlier deployment, because that failure says nothing
 * about the new code.
 */
type TrialResult = 'passed' | 'skipped' | TrialFailure

/**
 * Returns the `Run` for the migration of one record. The code that enforces time limits uses a
 * `Run` to identify a piece of work. Trials and real migrations use the same `Run`, so a timeout in
 * either counts for both.
 */
export function recordRunOf(
  { machine, runOf }: ProgramContext,
  key: string | undefined,
  code: string = migrationCodeOf(machine.program),
): Run {
  return runOf('command', 'migration', keyOf(`${code}/${key}`))
}

/**
 * Tries the migration on the shard's records, and yields the results of each time slice. Commands
 * may change the records between two slices.
 */
export async function* tryRecords(context: ProgramContext): AsyncGenerator<readonly TrialResult[]> {
  const { host, slow, replica } = context
  const untried: string[] = []
  const next = async (): Promise<readonly TrialResult[]> => {
    await new Promise<void>((resolve) => host.clock.defer(resolve))
    const unawareMs = slow.unawareForMs()
    if (unawareMs > 0 && replica.consensus().membership.voters.length > 1)
      await sleep(host.clock, unawareMs)
    while (slow.mustWait(recordRunOf(context, ''))) await sleep(host.clock, WAIT_MS)
    if (replica.status !== 'open') throw new QuorateError('CLOSED', 'the trial was interrupted')
    const results = await trySlice(context, untried)
    untried.splice(0, results.length)
    return results
  }
  for (const key of context.machine.records.scan()) {
    // Finish each page of records on disk while its rows are at hand, and the next page is read.
    const isPageEnd = typeof key !== 'string'
    if (!isPageEnd) untried.push(key)
    while (untried.length >= (isPageEnd ? 1 : SLICE.records)) yield await next()
    if (isPageEnd) await key
  }
  while (untried.length > 0) yield await next()
}

/**
 * Tries the keys in order until the time slice ends, and resolves with one result per key tried.
 *
 * A migration that hits the time limit aborts the whole slice. The result is then empty, and the
 * caller passes the same keys again. The next slice does not rerun the stopped migration, but
 * reports its record as failed.
 */
async function trySlice(
  context: ProgramContext,
  keys: readonly string[],
): Promise<readonly TrialResult[]> {
  const { machine, host, slow } = context
  const { program, shard, timeMs: now } = machine
  const [option, code] = [recordLimitOf(program.limits), migrationCodeOf(program)]
  let results: TrialResult[] = []
  const hasFinished = await slow.run(program.limits[option], (begin) => {
    results = []
    if (machine.applying !== undefined) return
    const resultOf = (key: string): TrialResult => {
      const [record] = machine.records.peek(key)
      if (record === undefined || record.failure || !needsMigration(record, program.version))
        return 'skipped'
      // A slow migration tells the other hosts which revision of the shard's state it has read. If
      // that revision is current, those hosts pause the shard's commands, so that the migration's
      // changes can still be committed. A trial commits nothing, so it reports revision 0 to avoid
      // that pause.
      const run = { ...recordRunOf(context, key, code), revision: 0 }
      try {
        if (slow.wasStopped(run)) throw stoppedError('the migration', program.limits, option)
        begin(run)
        migratedCopy(program, record, { key, shard, now })
        return 'passed'
      } catch (thrown) {
        return { key, thrown, error: errorText(errorResponse(thrown)) }
      }
    }
    const untilMs = host.clock.now() + SLICE.ms
    for (const key of keys) {
      const result = resultOf(key)
      results.push(result)
      // End the slice when its time is up, or when a result reports a stop at the time limit. The
      // caller can then give up before another migration blocks the host.
      if (host.clock.now() > untilMs || (typeof result === 'object' && isStop(result.thrown)))
        return
    }
  })
  // A failed disk read must not count as a failed migration.
  machine.records.checkSound()
  return hasFinished ? results : []
}

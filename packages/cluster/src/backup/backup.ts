// Writes users, keys and all other sections of a cluster into one stream (ADR 63).
import { QuorateError, isQuorateError } from '@quorate/core'
import { BackupWriter } from './format.ts'
import type { BackupHeader } from './format.ts'
import type { BackupJob } from './job.ts'
import { PAGE_BYTES, pagesOf, transformed } from './records.ts'
import type { BackupSection } from './section.ts'

/** Enough for a rolling restart of three hosts. */
const ATTEMPTS_MAX = 4
const INTERRUPTIONS = new Set(['UNAVAILABLE', 'CLOSED', 'ABORTED', 'OUTCOME_UNKNOWN'])

/** Whether the export or import of a section begins again after attempt number `attempt`, from 1, has failed. */
export function mayRetrySection(error: unknown, attempt: number): boolean {
  return isQuorateError(error) && INTERRUPTIONS.has(error.code) && attempt < ATTEMPTS_MAX
}

/** What a backup is taken of. */
export interface BackupPlan {
  readonly origin: Pick<BackupHeader, 'cluster' | 'store' | 'shards'>
  readonly sections: readonly BackupSection[]
  /** Kinds and services that have data but no section. */
  readonly required: readonly string[]
  /** Writes the blocks of the key shards, and reports their totals to the job. */
  readonly keys?: ((writer: BackupWriter) => AsyncIterable<Uint8Array>) | undefined
  /** Tells the cluster that it has a complete backup. */
  readonly record?: (() => Promise<unknown>) | undefined
}

/** Yields a backup, one block at a time. */
export async function* writeBackup(plan: BackupPlan, job: BackupJob): AsyncGenerator<Uint8Array> {
  const { origin, keys, required, sections: all } = plan
  const available = [...(keys ? ['keys'] : []), ...all.map(({ name }) => name)]
  job.checkSkip([...new Set([...available, ...required])], 'backup')
  const missing = required.filter((name) => !job.skip.includes(name))
  if (missing.length > 0) {
    const message = `the cluster has ${missing.join(', ')}, which the backup cannot read: enable it on a reachable host (--topics, --blobs, or its backup section), or leave it out with skip (--skip)`
    throw new QuorateError('UNAVAILABLE', message, { details: { missing } })
  }
  const sections = all.filter(({ name }) => !job.skip.includes(name))
  const names = sections.map(({ name }) => name)
  const writer = new BackupWriter(job.compress)
  yield writer.start({ ...origin, sections: names, warnings: job.progress.warnings })
  // A restore follows this order. Users protect all other data, and keys may refer to blobs and records written before them.
  const users = sections.find(({ name }) => name === 'users')
  if (users !== undefined) yield* writeSection(writer, users, job)
  if (keys !== undefined && !job.skip.includes('keys')) yield* keys(writer)
  for (const section of sections) if (section !== users) yield* writeSection(writer, section, job)
  job.report({})
  yield writer.numbers('complete', job.progress.entries, job.progress.bytes)
  if (job.isPartial) return
  if (job.deferRecord === undefined) await record(plan, job)
  else job.deferRecord(() => record(plan, job))
}

async function record(plan: BackupPlan, job: BackupJob): Promise<void> {
  try {
    await plan.record?.()
  } catch (error) {
    if (!isQuorateError(error)) throw error
    // Hosts of 0.2.0 and earlier do not know the request.
    if (error.code === 'MALFORMED') return
    job.warn(`the backup is complete, but the cluster has not recorded its time: ${error.message}`)
    job.report({})
  }
}

/** Begins an interrupted section again. A restore ignores the earlier attempts. */
async function* writeSection(
  writer: BackupWriter,
  section: BackupSection,
  job: BackupJob,
): AsyncGenerator<Uint8Array> {
  for (let attempt = 1; ; attempt++) {
    try {
      return yield* writeAttempt(writer, section, job)
    } catch (error) {
      if (!mayRetrySection(error, attempt)) throw error
      job.checkSignal('the backup')
    }
  }
}

async function* writeAttempt(
  writer: BackupWriter,
  section: BackupSection,
  job: BackupJob,
): AsyncGenerator<Uint8Array> {
  yield writer.section(section.name)
  const summary = yield* transformed(section.export(job.call), async function* (records) {
    for await (const page of pagesOf(records, PAGE_BYTES)) {
      job.checkSignal('the backup')
      yield await writer.records(page)
    }
  })
  yield writer.summary(summary)
  job.completed({ name: section.name, counts: summary.counts })
}

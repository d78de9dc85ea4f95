// Restores a verified backup: checks the target, asks the caller, closes the target, checks it again, and writes.
import { QuorateError, isQuorateError } from '@quorate/core'
import type { RestoreScope } from '../protocol/restore-state.ts'
import type { BackupProgress, BackupSource, Discarded, SectionContents } from './api.ts'
import { BlockCursor } from './block-cursor.ts'
import { isRepeat, whileClosed } from './closing.ts'
import { unknownDiscards } from './discards.ts'
import type { BackupJob } from './job.ts'
import { recordsOf } from './records.ts'
import { mayRetrySection } from './section-cut.ts'
import type { BackupSection, SectionRestoreOptions, SectionSummary } from './section.ts'
import { checksumOf } from './verify.ts'
import type { BackupContents, PreviewTarget } from './verify.ts'

const CONFLICT_REMEDY =
  'nothing was restored: use an empty cluster, or select only what is missing with prefix (--prefix) or skip (--skip). Overwriting discards newer data; list it first with overwrite and dryRun (--overwrite --dry-run)'

/** The sections that refuse clients during a restore. A repeat may replace their data without `overwrite`. */
const CLOSING_SECTION = /^(store-|(topics|blobs)(\/|$))/

type Checked = Pick<BackupProgress, 'entries' | 'bytes' | 'discarded'>

/** The cluster that a backup is restored into. */
export interface RestoreTarget extends PreviewTarget {
  /** The closed prefix and the service prefixes of the keys. */
  readonly keyScope?: Pick<RestoreScope, 'prefix' | 'except'>
  /** Throws if `prepare` or `importKeys` would be refused. Returns the keys to restore, and what they replace. */
  check?(overwrite: boolean): Promise<Checked>
  /** Called once the target is closed: settles the writes in flight, and throws if the keys now conflict. */
  settle?(overwrite: boolean, pass: number): Promise<void>
  /** Called after all sections have accepted the restore, before the first import. */
  prepare?(): Promise<void>
  /** The IDs of the clusters that the target continues, and a way to add some; absent if it keeps none. */
  readonly lineage?:
    | {
        readonly ids: readonly string[]
        add(ids: readonly string[]): Promise<unknown>
      }
    | undefined
  /** Writes pages of entries; absent in a cluster without keys. */
  importKeys?(pages: AsyncIterable<Uint8Array>, pass: number | undefined): Promise<void>
}

/** A restore whose sections are chosen. */
interface Restore {
  readonly target: RestoreTarget
  readonly source: BackupSource
  readonly contents: BackupContents
  readonly sections: ReadonlyMap<string, BackupSection>
  readonly job: BackupJob
  /** Whether an earlier attempt has passed the checks, and has written a part. */
  readonly isRepeat: boolean
}

/** Checks the target, then writes a verified backup into it. */
export async function restoreBackup(
  target: RestoreTarget,
  source: BackupSource,
  contents: BackupContents,
  job: BackupJob,
): Promise<BackupProgress> {
  const { attempt } = job
  const listed = selectSections(contents, job)
  const sections = sectionsToImport(target, contents, listed, job)
  const keys = target.importKeys !== undefined && job.includes('keys') ? ['keys'] : []
  const closed = [...keys, ...[...sections.keys()].filter((name) => name !== 'users').sort()]
  const scope = { backup: checksumOf(contents), sections: closed, ...target.keyScope }
  const repeats = attempt !== undefined && isRepeat(attempt.found, scope, job.overwrite)
  const restore = { target, source, contents, sections, job, isRepeat: repeats }
  const { discarded = [], ...totals } = await withRemedy(job, checkTarget(restore))
  job.progress = {
    ...job.progress,
    shards: contents.whole.size,
    ...(discarded.length > 0 && { discarded }),
  }
  const plan = { ...job.progress, ...totals, ...(listed.length > 0 && { sections: listed }) }
  if (job.dryRun) return plan
  if (job.confirm !== undefined && !(await job.confirm(plan))) {
    const message = 'the restore was not confirmed; nothing was restored'
    throw new QuorateError('ABORTED', message, { retryable: false })
  }
  job.checkSignal('the restore')
  if (attempt === undefined || closed.length === 0) {
    await target.prepare?.()
    await write(restore, undefined)
  } else {
    await whileClosed(attempt, scope, job.call, {
      check: (pass) => withRemedy(job, checkClosed(restore, pass)),
      write: (pass) => write(restore, pass),
    })
  }
  return job.progress
}

async function write(restore: Restore, pass: number | undefined): Promise<void> {
  const { target, source, contents, sections, job } = restore
  let cursor = new BlockCursor(source, job)
  let position = 0
  try {
    while (cursor.block?.type !== 'complete') {
      const { block } = cursor
      if (block?.type === 'begin' && target.importKeys !== undefined && job.includes('keys')) {
        await target.importKeys(cursor.entries(contents.whole), pass)
        continue
      }
      await cursor.advance()
      if (block?.type !== 'section' || !contents.finished.has(position++)) continue
      if (!job.includes(block.name)) continue
      const { name } = block
      const section = sections.get(name)
      const options = optionsOf(restore, name, pass)
      for (let attempt = 1; ; attempt++) {
        try {
          // No client has written to a closed section, so a retry may replace what the interrupted import has left.
          const overwrite = options.overwrite || (attempt > 1 && CLOSING_SECTION.test(name))
          await section?.import(recordsOf(cursor.records()), { ...options, overwrite })
          break
        } catch (error) {
          if (attempt > 1 && !job.overwrite && isQuorateError(error, 'CONFLICT'))
            throw interrupted(name, error)
          if (!mayRetrySection(error, attempt)) throw error
        }
        await cursor.close()
        cursor = new BlockCursor(source, job)
        await cursor.skipHeadings(position)
      }
      job.completed({ name, counts: contents.sections.get(name)?.counts ?? {} })
    }
  } finally {
    await cursor.close()
  }
  await recordOrigin(restore)
}

/** Lets the clients of the original cluster follow. It precedes the opening, so an interruption cannot omit it. */
async function recordOrigin({ target: { lineage }, job }: Restore): Promise<void> {
  const ids = job.origin.filter((id) => lineage?.ids.includes(id) === false)
  if (job.prefix !== undefined || ids.length === 0) return
  try {
    await lineage?.add(ids)
  } catch (error) {
    // Any other failure leaves the store closed, and the repeat records the origin.
    if (!isQuorateError(error) || !['UNAUTHORIZED', 'MALFORMED'].includes(error.code)) throw error
    job.warn(`running clients of the original cluster must be restarted: ${error.message}`)
  }
}

function optionsOf(
  { job, isRepeat: repeats }: Restore,
  name: string,
  pass?: number,
): SectionRestoreOptions {
  return { ...job.call, overwrite: job.overwrite || (repeats && CLOSING_SECTION.test(name)), pass }
}

/** The existing data may come from the interrupted attempt or from a client, so only the caller may discard it. */
function interrupted(section: string, cause: QuorateError): QuorateError {
  const message = `the restore of ${section} was interrupted, and its retry was refused: ${cause.message}; the restore is incomplete: list what a repeat discards with overwrite and dryRun (--overwrite --dry-run), then repeat it with overwrite`
  return new QuorateError('CONFLICT', message, { cause, details: cause.details })
}

/** Returns the sections that the job's options select, and warns of what is left out. */
export function selectSections(
  contents: BackupContents,
  job: BackupJob,
): readonly SectionContents[] {
  for (const warning of contents.header.warnings ?? []) job.warn(warning)
  job.checkSkip(['keys', ...contents.sections.keys()], 'restore')
  const stores = [...contents.sections].flatMap(([name, { counts }]) =>
    name.startsWith('store-') && (counts['records'] ?? 0) > 0 ? name.slice('store-'.length) : [],
  )
  if (job.prefix !== undefined && stores.length > 0)
    job.warn(
      `the prefix selects no records of custom stores: restore those with "quorate restore --stores ${stores.join()} --prefix"`,
    )
  return [...contents.sections]
    .filter(([name]) => job.includes(name))
    .map(([name, { counts }]) => ({ name, counts }))
}

/** Throws if any data has no place in the target. */
function sectionsToImport(
  target: RestoreTarget,
  contents: BackupContents,
  listed: readonly SectionContents[],
  job: BackupJob,
): ReadonlyMap<string, BackupSection> {
  const needed = new Set(
    listed
      .filter(({ counts }) => Object.values(counts).some((count) => count > 0))
      .map(({ name }) => name),
  )
  const sections = new Map(
    target.sections.filter(({ name }) => needed.has(name)).map((one) => [one.name, one]),
  )
  const missing = [...needed].filter((name) => !sections.has(name))
  if (contents.entries > 0 && target.importKeys === undefined && job.includes('keys'))
    missing.unshift('keys')
  if (missing.length > 0) {
    const message = `the backup contains ${missing.join(', ')}, which the target does not provide; nothing was restored: enable each on the target's hosts, or leave it out with skip (--skip)`
    throw new QuorateError('NOT_SUPPORTED', message, { details: { missing } })
  }
  return sections
}

async function checkTarget(restore: Restore): Promise<Checked> {
  const { target, sections, contents, job } = restore
  const discarded: Discarded[] = []
  for (const [name, summary] of contents.sections) {
    const section = sections.get(name)
    if (section === undefined) continue
    await section.check(summary, optionsOf(restore, name))
    const preview = await contents.previews?.get(name)
    if (preview !== undefined) discarded.push(...preview)
    else if (restore.isRepeat && CLOSING_SECTION.test(name)) continue
    else if (job.overwrite && (await mayHaveData(section, summary, job)))
      discarded.push(unknownDiscards(name))
  }
  const keys = (await target.check?.(job.overwrite || restore.isRepeat)) ?? { entries: 0, bytes: 0 }
  const replaced = restore.isRepeat ? [] : (keys.discarded ?? [])
  return { ...keys, discarded: [...replaced, ...discarded] }
}

/** Only this check proves that no acknowledged write is replaced. The earlier one saves a needless closing. */
async function checkClosed(restore: Restore, pass: number): Promise<void> {
  const { target, sections, contents, job } = restore
  await target.settle?.(job.overwrite || restore.isRepeat, pass)
  for (const [name, summary] of contents.sections)
    if (name !== 'users') await sections.get(name)?.check(summary, optionsOf(restore, name, pass))
  await target.prepare?.()
}

async function withRemedy<T>(job: BackupJob, check: Promise<T>): Promise<T> {
  try {
    return await check
  } catch (cause) {
    if (job.overwrite || !isQuorateError(cause, 'CONFLICT')) throw cause
    const { message, details } = cause
    throw new QuorateError('CONFLICT', `${message}; ${CONFLICT_REMEDY}`, { cause, details })
  }
}

async function mayHaveData(
  section: BackupSection,
  summary: SectionSummary,
  job: BackupJob,
): Promise<boolean> {
  try {
    await section.check(summary, { ...job.call, overwrite: false })
    return false
  } catch {
    return true
  }
}

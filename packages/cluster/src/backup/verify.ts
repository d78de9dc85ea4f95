// The first pass of a restore: verifies the whole backup, and lets the target compare it with the existing data.
import { crc32c, defined } from '@quorate/core'
import { toJson } from '../protocol/sections.ts'
import type { BackupSource, Discarded } from './api.ts'
import { BlockCursor } from './block-cursor.ts'
import { unpacked } from './format.ts'
import type { BackupHeader } from './format.ts'
import type { BackupJob } from './job.ts'
import { recordsOf } from './records.ts'
import type { BackupSection, SectionSummary } from './section.ts'

type Preview = Promise<readonly Discarded[] | undefined>

/** What a verified backup contains. */
export interface BackupContents {
  readonly header: BackupHeader
  /** The positions, among all shard states in the file, of the states to restore. */
  readonly whole: ReadonlySet<number>
  readonly entries: number
  /** The highest revision of a key shard. */
  readonly revision: number
  readonly sections: ReadonlyMap<string, SectionSummary>
  /** The positions, among all `section` blocks, of the last section of each name that has a summary. The others were interrupted or replaced. */
  readonly finished: ReadonlySet<number>
  /** The settled previews, by section. */
  readonly previews?: ReadonlyMap<string, Preview>
}

/** What reads a backup during its verification. */
export interface PreviewTarget {
  readonly sections: readonly BackupSection[]
  /** Receives each page of entries, also of shard states that turn out to be superseded. */
  previewKeys?(page: Uint8Array, state: number): Promise<void>
}

/** Reads a backup to its end without writing anything. */
export async function verifyBackup(
  source: BackupSource,
  job: BackupJob,
  target?: PreviewTarget,
): Promise<BackupContents> {
  const whole: number[] = []
  const sections = new Map<string, SectionSummary>()
  const previews = new Map<string, Preview>()
  const finished = new Map<string, number>()
  let position = -1
  let header: BackupHeader | undefined
  let [state, entries, revision, name] = [-1, 0, 0, '']
  const cursor = new BlockCursor(source, job)
  try {
    await cursor.advance()
    // The cursor advances past the last block, so that the reader refuses trailing bytes.
    while (cursor.block !== undefined) {
      const { block } = cursor
      if (block.type === 'header') {
        header = block.header
        job.origin = header.clusterIds ?? []
      } else if (block.type === 'begin') {
        state++
        revision = Math.max(revision, block.revision)
        whole.length = Math.max(0, whole.length - block.replaced)
      } else if (block.type === 'entries' && job.includes('keys'))
        await target?.previewKeys?.(await unpacked(block), state)
      else if (block.type === 'end') whole.push(state)
      else if (block.type === 'section') {
        name = block.name
        position++
      } else if (block.type === 'summary') {
        sections.set(name, block.summary)
        finished.set(name, position)
      } else if (block.type === 'complete') entries = block.entries
      await cursor.advance()
      if (block.type !== 'section' || !job.includes(name)) continue
      const section = target?.sections.find((one) => one.name === block.name)
      const preview = previewOf(section, cursor, job)
      previews.set(name, preview)
      // A damaged file or a failed check would be the cause of this error, so they are reported first.
      await preview.catch(() => {})
    }
  } finally {
    await cursor.close()
  }
  job.checkUsers(sections.get('users')?.manifest)
  return {
    header: defined(header, 'the first block is the header'),
    whole: new Set(whole),
    entries,
    revision,
    sections,
    finished: new Set(finished.values()),
    previews,
  }
}

/** Identifies a backup well enough to recognise the repeat of its restore. */
export function checksumOf({ header, entries, revision, sections }: BackupContents): number {
  return crc32c(toJson([header, entries, revision, [...sections]]))
}

async function previewOf(
  section: BackupSection | undefined,
  cursor: BlockCursor,
  job: BackupJob,
): Promise<readonly Discarded[] | undefined> {
  if (cursor.block?.type !== 'records') return undefined
  const isBlind = job.overwrite && job.findsClosed && section?.name !== 'users'
  const options = { ...job.call, overwrite: job.overwrite && !isBlind }
  const discarded = await section?.previewImport?.(recordsOf(cursor.records()), options)
  return isBlind ? undefined : discarded
}

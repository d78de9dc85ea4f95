// What backup and restore print: the contents of a file, the data that a restore discards, and warnings.
import type { BackupProgress } from '@quorate/kv'
import { counted, printNote } from '../../output/report.ts'
import type { OutputOptions } from '../../output/report.ts'

/** The number and size of the keys. The size omits other sections, so it would mislead without keys. */
export function amount({ entries, bytes }: BackupProgress): string {
  const keys = counted(entries, 'key')
  return entries === 0 ? keys : `${keys}, ${(bytes / 1e6).toFixed(1)} MB`
}

/** A headline, then one line for each section. */
export function listing(headline: string, { sections = [] }: BackupProgress): string[] {
  const lines = sections.map(({ name, counts }) => {
    const totals = Object.entries(counts).map(
      ([noun, count]) => `${count} ${count === 1 ? noun.replace(/s$/, '') : noun}`,
    )
    return `  ${name}: ${totals.join(', ')}`
  })
  return [headline, ...lines]
}

/** A headline, then one line for each kind of discarded data. */
export function discardListing({ discarded = [] }: BackupProgress): string[] {
  const lines = discarded.map(({ section, description, count, examples }) => {
    const names = examples.length === 0 ? '' : ` (such as ${examples.join(', ')})`
    return `  ${section}: ${description}${count === undefined ? '' : `: ${count}`}${names}`
  })
  return [lines.length === 0 ? 'the restore discards nothing' : 'the restore discards:', ...lines]
}

/** Prints the warnings, unless they are part of a JSON result. */
export function printWarnings({ json }: OutputOptions, { warnings = [] }: BackupProgress): void {
  if (json !== true) printNote(warnings.map((warning) => `warning: ${warning}`))
}

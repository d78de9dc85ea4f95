// Validates the reads of a read-only transaction against a shard's history, which also shows a key that came and went.
import { QuorateError } from '@quorate/core'
import type { ByteReader, ByteWriter } from '@quorate/core'
import { rawBound } from '../key.ts'
import { kvLimits } from '../limits.ts'
import type { History } from './history.ts'
import { covers, holds, rangeOfBytes } from './key-range.ts'
import type { KeyRange } from './key-range.ts'
import { readEach, writeEach } from './phase.ts'
import type { ByteRange } from './range-transfer-command.ts'

/** One check decodes at most this many changes, and compares at most this many with ranges, so that it delays no other request. */
const CHANGES_MAX = 65_536
const COMPARISONS_MAX = 1_048_576

/** By their codes. `unknown`: the history does not reach back to the reads, or is too long to search. */
export const VERDICTS = ['unchanged', 'changed', 'unknown'] as const
export type Verdict = (typeof VERDICTS)[number]

/** What a transaction has read in one shard, and at which revisions. */
export interface ReadCheck {
  readonly keys: readonly Uint8Array[]
  /** One for each key. */
  readonly revisions: readonly number[]
  readonly ranges: readonly (ByteRange & { readonly revision: number })[]
}

interface CheckedShard {
  readonly history: History
  readonly revision: number
  readonly range: KeyRange | undefined
}

/** Whether any key or range has changed since it was read. Keys that may have been in another shard count as changed. */
export function checkReads(shard: CheckedShard, check: ReadCheck): Verdict {
  const keys = new Map(check.keys.map((key, at) => [rawBound(key), check.revisions[at] as number]))
  const ranges = check.ranges.map((one) => ({ ...rangeOfBytes(one), revision: one.revision }))
  const revisions = [...check.revisions, ...ranges.map(({ revision }) => revision)]
  const isServed =
    [...keys.keys()].every((key) => holds(shard.range, key)) &&
    ranges.every((range) => covers(shard.range, range))
  if (!isServed || Math.max(...revisions) > shard.revision) return 'changed'
  const since = Math.min(shard.revision, ...revisions)
  if (since < shard.history.compacted) return 'unknown'
  let budget = Math.min(CHANGES_MAX, COMPARISONS_MAX / ranges.length)
  let verdict: Verdict = 'unchanged'
  shard.history.read(since, (changes) => {
    budget -= changes.length
    if (budget < 0) verdict = 'unknown'
    else if (
      changes.some(({ key, revision, handover }) =>
        handover === undefined
          ? revision > (keys.get(key) ?? revision) ||
            ranges.some((range) => revision > range.revision && holds(range, key))
          : 'from' in handover,
      )
    )
      verdict = 'changed'
    return verdict === 'unchanged'
  })
  return verdict
}

export function encodeReadCheck(writer: ByteWriter, { keys, revisions, ranges }: ReadCheck): void {
  writeEach(writer, keys, (key) => writer.bytes(key))
  for (const revision of revisions) writer.varint(revision)
  writeEach(writer, ranges, ({ start, end, revision }) => {
    writer.bytes(start)
    writer.bytes(end)
    writer.varint(revision)
  })
}

/** @throws QuorateError `MALFORMED` */
export function decodeReadCheck(reader: ByteReader): ReadCheck {
  const keys = readEach(reader, () => reader.bytes())
  const revisions = keys.map(() => reader.varint())
  const ranges = readEach(reader, () => ({
    start: reader.bytes(),
    end: reader.bytes(),
    revision: reader.varint(),
  }))
  if (Math.max(keys.length, ranges.length) <= kvLimits.opsMax) return { keys, revisions, ranges }
  throw new QuorateError('MALFORMED', `malformed query: over ${kvLimits.opsMax} keys or ranges`)
}

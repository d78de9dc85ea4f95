// Where a range is split into halves of equal size.
import type { ByteWriter } from '@quorate/core'
import type { Visit } from '@quorate/runtime/internal'
import { rawKeyBytes } from '../key.ts'
import type { RawKey } from '../key.ts'
import type { KeyRange } from './key-range.ts'
import { valueLength } from './stored.ts'
import type { Stored } from './stored.ts'

/** A search whose scans the caller runs, in memory or on disk. */
export interface MiddleSearch {
  /** The arguments of the scans, to be run in order over the same entries. */
  readonly scans: readonly (readonly [RawKey, RawKey | undefined, Visit<Stored>])[]
  /** Appends the result to an answer. */
  write(writer: ByteWriter): void
}

/** Searches the key with which more than half of the bytes of a range are reached. It is never the first key. */
export function middleSearch(range: KeyRange | undefined): MiddleSearch {
  let [all, passed] = [0, 0]
  let found: RawKey | undefined
  const measure: Visit<Stored> = (key, stored) => {
    all += key.length + valueLength(stored)
    return true
  }
  const find: Visit<Stored> = (key, stored) => {
    const isFirst = passed === 0
    passed += key.length + valueLength(stored)
    if (!isFirst && passed * 2 > all) found = key
    return found === undefined
  }
  return {
    scans: range ? [measure, find].map((visit) => [range.start, range.end, visit]) : [],
    write(writer) {
      writer.uint8(found === undefined ? 0 : 1)
      if (found !== undefined) writer.bytes(rawKeyBytes(found))
    },
  }
}

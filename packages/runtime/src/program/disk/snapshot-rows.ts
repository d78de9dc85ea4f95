// The format of a row, and the snapshot of a table of rows. Its lines equal those of `encodeTree`, because comparisons of
// replicas hash each line. A row is `[size,"key",value]`, so an ordinary one becomes an item of a line without being parsed.
import { ByteWriter, decodeUtf8, encodeUtf8 } from '@quorate/core'
import type { CapturedTable } from '../../disk/captured-table.ts'
import type { DiskCapture } from '../../disk/disk-captures.ts'
import { Capture } from '../../json/capture.ts'
import { KeyIndex } from '../../json/key-index.ts'
import { LINE_SIZE, sizedItemsOf } from '../../json/snapshot.ts'
import { STATE_DEPTH_MAX, emptyLike, withoutPrototypes } from '../../json/values.ts'
import type { Container } from '../../json/values.ts'

/** The members of a tree that are stored as table rows. */
export type Member = 'state' | 'receipts' | 'charges'

/** The first letter of the keys and positions of each member. */
export const LETTERS: Readonly<Record<Member, string>> = { state: 's', receipts: 'r', charges: 'c' }

const BYTE = { quote: 34, comma: 44, zero: 48, one: 49, bracket: 91, backslash: 92, asciiMax: 127 }
/** What `Capture.sizeOf` counts for an empty object. */
const EMPTY_SIZE = 8

/** An item of a line, and what it counts toward the size of the line. With `isRow`, the bytes lack the item's leading `[1`. */
type Piece = readonly [bytes: Uint8Array, size: number, isRow?: true]

export function isMember(name: string): name is Member {
  return Object.hasOwn(LETTERS, name)
}

export function encodeRow(id: string, value: unknown): Uint8Array {
  const size = Math.min(LINE_SIZE + 1, plainView().sizeOf(value, LINE_SIZE, STATE_DEPTH_MAX))
  return encodeUtf8(JSON.stringify([size, id, value]))
}

export function decodeRow(row: Uint8Array): [id: string, value: unknown] {
  const [, id, value] = JSON.parse(decodeUtf8(row)) as [number, string, unknown]
  return [id, withoutPrototypes(value)]
}

/** The lines of `saved`, with its large members from a capture. It releases the capture at its end. */
export function snapshotLines(saved: object, capture: DiskCapture): AsyncIterable<Uint8Array> {
  // Encode the small members now, because they may change before the snapshot is read.
  const members = Object.entries(saved).map(([name, value]) =>
    isMember(name) ? storedPieces(capture.rows, name) : [piecesOf(name, value, 0)],
  )
  return linesOf(members, capture)
}

async function* linesOf(
  members: readonly (AsyncIterable<readonly Piece[]> | Iterable<readonly Piece[]>)[],
  capture: DiskCapture,
): AsyncGenerator<Uint8Array> {
  let line = new ByteWriter(2 * LINE_SIZE)
  let size = 0
  const endLine = (): Uint8Array => {
    const whole = line
    whole.raw(encodeUtf8(whole.length === 0 ? '[]\n' : ']\n'))
    line = new ByteWriter(2 * LINE_SIZE)
    size = 0
    return whole.view()
  }
  try {
    for (const pages of members) {
      for await (const pieces of pages) {
        for (const [bytes, itemSize, isRow] of pieces) {
          line.uint8(line.length === 0 ? BYTE.bracket : BYTE.comma)
          if (isRow) {
            line.uint8(BYTE.bracket)
            line.uint8(BYTE.one)
          }
          line.raw(bytes)
          if ((size += itemSize) > LINE_SIZE) yield endLine()
        }
      }
    }
    yield endLine()
  } finally {
    capture.release()
  }
}

/** A small member becomes a single item. A larger member becomes an empty object, which ends the line, followed by its rows. */
async function* storedPieces(table: CapturedTable, name: Member): AsyncGenerator<readonly Piece[]> {
  const end = `${LETTERS[name]}~`
  /** The rows so far, until they are known to exceed a line. */
  let held: Uint8Array[] | undefined = []
  let heldSize = EMPTY_SIZE
  for (let start: string | undefined = LETTERS[name]; start !== undefined && start < end;) {
    const { rows, range } = await table.pageFrom(start)
    let page: Uint8Array[] = []
    rows.scan(start, end, (_, row) => page.push(row) > 0)
    start = range.end
    if (held !== undefined) {
      held.push(...page)
      for (const row of page) heldSize += itemSizeOf(row)
      if (heldSize <= LINE_SIZE) continue
      yield [[encodeUtf8(`[0,"${name}",{}]`), Infinity]]
      page = held
      held = undefined
    }
    yield page.flatMap(rowPieces)
  }
  if (held === undefined) return
  const small: Container = emptyLike({})
  for (const [id, value] of held.map(decodeRow)) small[id] = value
  yield piecesOf(name, small, 0)
}

function rowPieces(row: Uint8Array): readonly Piece[] {
  if (valueSizeOf(row) > LINE_SIZE) return piecesOf(...decodeRow(row), 1)
  return [[row.subarray(row.indexOf(BYTE.comma)), itemSizeOf(row), true]]
}

function piecesOf(key: string, value: unknown, depth: number): readonly Piece[] {
  const root = emptyLike({})
  root[key] = value
  return Array.from(sizedItemsOf(plainView(), root), ([[level, name, item], size]) => [
    encodeUtf8(JSON.stringify([level + depth, name, item])),
    size,
  ])
}

function valueSizeOf(row: Uint8Array): number {
  let size = 0
  for (let at = 1; row[at] !== BYTE.comma; at++) size = 10 * size + (row[at] as number) - BYTE.zero
  return size
}

/**
 * The size of a row's value plus the length of its key. The row is parsed only if the key has escapes or non-ASCII
 * characters.
 */
function itemSizeOf(row: Uint8Array): number {
  const from = row.indexOf(BYTE.comma) + 2
  let end = from
  for (; row[end] !== BYTE.quote; end++) {
    if (row[end] === BYTE.backslash || (row[end] as number) > BYTE.asciiMax)
      return valueSizeOf(row) + decodeRow(row)[0].length
  }
  return valueSizeOf(row) + end - from
}

/** A capture that reads the current values. Do not keep it beyond one call, because it caches the keys of large objects. */
function plainView(): Capture {
  return new Capture(new KeyIndex())
}

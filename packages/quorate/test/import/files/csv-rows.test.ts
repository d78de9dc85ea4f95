// Rows of tables: the cells that a well-known parser finds too, the line of each, and every row after one
// that cannot be read.
import { parse } from 'csv-parse/sync'
import { createRandom } from '@quorate/core'
import { describe, expect, it } from 'vitest'
import { CsvRows } from '../../../src/import/files/csv-rows.ts'
import type { CsvRow } from '../../../src/import/files/csv-rows.ts'
import { rowText } from '../../../src/import/files/read-csv.ts'

function rowsOf(text: string, separator = ',', pieceLength = 1 << 20, max = 1_000): CsvRow[] {
  const rows = new CsvRows(separator, max)
  const found: CsvRow[] = []
  for (let at = 0; at < text.length; at += pieceLength) {
    found.push(...rows.add(text.slice(at, at + pieceLength)))
  }
  return [...found, ...rows.end()]
}

const PARTS = ['a', 'ü', ' ', '"', ',', ';', '\n', '\r\n', '\t', '1', '']

describe('CsvRows', () => {
  it('finds what was written, as another parser does, in pieces of any length', () => {
    for (let seed = 1; seed <= 300; seed++) {
      const random = createRandom(seed)
      const word = (): string =>
        Array.from({ length: random.below(5) }, () => PARTS[random.below(PARTS.length)]).join('')
      const separator = [',', ';', '\t'][random.below(3)] as string
      const table = Array.from({ length: 1 + random.below(4) }, () =>
        Array.from({ length: 2 + random.below(3) }, word),
      )
      const text = table.map((row) => `${rowText(row, { separator, quotes: true })}\n`).join('')
      const found = rowsOf(text, separator).map(({ cells }) => cells)
      expect(found, `seed ${seed}: ${JSON.stringify(text)}`).toEqual(table)
      const options = {
        delimiter: separator,
        record_delimiter: '\n',
        relax_column_count: true,
        relax_quotes: true,
      }
      expect(found, `seed ${seed}`).toEqual(parse(text, options))
      for (const length of [1, 2, 3]) {
        expect(rowsOf(text, separator, length), `seed ${seed}`).toEqual(rowsOf(text, separator))
      }
    }
  })

  it('counts lines, whichever way they end', () => {
    const text = 'a,b\r\n1,"x\ny\r\nz"\r2, 3 \n\n4,"5"'
    for (const length of [1, 100]) {
      expect(rowsOf(text, ',', length)).toEqual([
        { line: 1, cells: ['a', 'b'] },
        { line: 2, cells: ['1', 'x\ny\r\nz'] },
        { line: 5, cells: ['2', '3'] },
        { line: 6, cells: [''] },
        { line: 7, cells: ['4', '5'] },
      ])
    }
  })

  it('goes on after a row that cannot be read', () => {
    const text = 'a\n"x" y,1\nb,6" pipe\n"open,2\nc\n'
    expect(rowsOf(text)).toEqual([
      { line: 1, cells: ['a'] },
      {
        line: 2,
        cells: [],
        text: '"x" y,1',
        problem:
          '"y" follows a closing quote in column 1; a quote inside quotes is written twice; if quotes are ordinary characters use --no-quotes',
      },
      { line: 3, cells: ['b', '6" pipe'] },
      {
        line: 4,
        cells: [],
        text: '"open,2',
        problem:
          'a quote begins on it that is never closed; if quotes are ordinary characters use --no-quotes',
      },
      { line: 5, cells: ['c'] },
    ])
  })

  it('keeps no more of a row than is allowed', () => {
    for (const length of [1, 10_000]) {
      const found = rowsOf(`a\n${'x'.repeat(5_000)}\nb`, ',', length, 100)
      expect(found).toMatchObject([
        { line: 1, cells: ['a'] },
        { line: 2, problem: 'it is longer than 100 characters' },
        { line: 3, cells: ['b'] },
      ])
    }
  })
})

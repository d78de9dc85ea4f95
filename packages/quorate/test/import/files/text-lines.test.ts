// Lines of a text in pieces: the same ones wherever it is parted, and a line that is too long before its end.
import { describe, expect, it } from 'vitest'
import { TextLines } from '../../../src/import/files/text-lines.ts'
import type { TextLine } from '../../../src/import/files/text-lines.ts'

function linesOf(pieces: readonly string[], charactersMax: number): TextLine[] {
  const lines = new TextLines(charactersMax)
  return [...pieces.flatMap((piece) => [...lines.add(piece)]), ...lines.end()]
}

describe('TextLines', () => {
  it('gives the same lines wherever the text is parted', () => {
    const text = `a\r\n${'b'.repeat(9)}\r\rc\n\nddd`
    const lines = [
      { line: 1, text: 'a', isTooLong: false },
      { line: 2, text: '', isTooLong: true },
      { line: 3, text: '', isTooLong: false },
      { line: 4, text: 'c', isTooLong: false },
      { line: 5, text: '', isTooLong: false },
      { line: 6, text: 'ddd', isTooLong: false },
    ]
    for (let at = 0; at <= text.length; at++) {
      expect(linesOf([text.slice(0, at), text.slice(at)], 4), `parted at ${at}`).toEqual(lines)
    }
    expect(linesOf(Array.from(text), 4)).toEqual(lines)
  })

  it('reports a line as soon as it is too long: its end may never come', () => {
    const lines = new TextLines(4)
    expect([...lines.add('abcde')]).toEqual([{ line: 1, text: '', isTooLong: true }])
    expect([...lines.add('fghijklmnop')]).toEqual([])
    expect([...lines.end()]).toEqual([])
  })
})

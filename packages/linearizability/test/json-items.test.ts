// Objects of a JSON text in pieces: wherever the pieces part it, the same items come, with their lines.
import { describe, expect, it } from 'vitest'
import { checkText } from '../src/index.ts'
import { JsonItems, type JsonItem } from '../src/internal.ts'

function itemsOf(pieces: readonly string[], charactersMax?: number): JsonItem[] {
  const items = new JsonItems(charactersMax)
  return [...pieces.flatMap((piece) => [...items.add(piece)]), ...items.end()]
}

const array = '\ufeff [\n {"a":"]},\\\\\\"{["},\r\n\n {"b":[1,{"c":2}]} , 3 ,"x,y"\n,]\n'
const parts = [
  { line: 2, text: '{"a":"]},\\\\\\"{["}' },
  { line: 4, text: '{"b":[1,{"c":2}]} ' },
  { line: 4, text: '3 ' },
  { line: 4, text: '"x,y"\n' },
]

describe('JsonItems', () => {
  it('gives the same items wherever the text is parted', () => {
    for (let at = 0; at <= array.length; at++) {
      expect(itemsOf([array.slice(0, at), array.slice(at)]), `parted at ${at}`).toEqual(parts)
    }
    expect(itemsOf(Array.from(array))).toEqual(parts)
  })

  it('takes objects one after the other, on one line or several', () => {
    expect(itemsOf(['{"a":1}\n{\n"b":{}\n}{"c":3},\n{"d":4}'])).toEqual([
      { line: 1, text: '{"a":1}' },
      { line: 2, text: '{\n"b":{}\n}' },
      { line: 4, text: '{"c":3}' },
      { line: 5, text: '{"d":4}' },
    ])
    expect(itemsOf([''])).toEqual([])
    expect(itemsOf(['[]'])).toEqual([])
  })

  it.each<[string, JsonItem]>([
    ['[{"a":1},\n{"b":', { line: 2, text: '', problem: 'it begins here and has no end' }],
    ['[1,\n', { line: 2, text: '', problem: 'the array has no end: the file seems to be cut' }],
    ['[1', { line: 1, text: '', problem: 'the array has no end: the file seems to be cut' }],
    [
      '[1]\n[2] 3',
      { line: 2, text: '', problem: 'something follows the end of the array', isLast: true },
    ],
  ])('says what is wrong with the end of %j', (text, problem) => {
    expect(itemsOf([text]).at(-1)).toEqual(problem)
    expect(itemsOf(Array.from(text)).filter((item) => item.problem !== undefined)).toEqual([
      problem,
    ])
  })

  it('takes several arrays, as pages of a service are saved', () => {
    expect(itemsOf(Array.from('[1,\n2]\n[]\n[3]')).map(({ text }) => text.trim())).toEqual([
      '1',
      '2',
      '3',
    ])
  })

  it('reports an item as soon as it is too long, however long it is', () => {
    const items = new JsonItems(100)
    const begun = [...items.add('[{"a":"'), ...items.add('x'.repeat(101))]
    expect(begun).toEqual([{ line: 1, text: '', problem: 'it is longer than 100 characters' }])
    expect([...items.add('x'.repeat(101)), ...items.add('"},2]'), ...items.end()]).toEqual([
      { line: 1, text: '2' },
    ])
  })

  it('leaves out an item that is too long without keeping it, and goes on', () => {
    const long = `"${'x'.repeat(1_000)}"`
    for (const pieces of [[`[1,${long},2]`], ['[1,"', ...Array.from('x'.repeat(1_000)), '",2]']]) {
      expect(itemsOf(pieces, 100)).toEqual([
        { line: 1, text: '1' },
        { line: 1, text: '', problem: 'it is longer than 100 characters' },
        { line: 1, text: '2' },
      ])
    }
  })
})

describe('histories as people save them', () => {
  const lines = [
    '{"format":"quorate-history","version":1,"model":"register"}',
    '{"client":"a","call":0,"return":1,"op":"write","value":"one\u2028two"}',
    '{"client":"b","call":2,"return":3,"op":"read","result":"one\u2028two"}',
  ]
  it.each([
    ['a byte order mark', `\ufeff${lines.join('\n')}`],
    ['the line ends of Windows', lines.join('\r\n')],
    ['the line ends of old Macs', lines.join('\r')],
    ['an array', `[${lines.join(',\n')}]`],
  ])('are read with %s', (_, text) => {
    expect(checkText(text)).toMatchObject({ exitCode: 0, result: { operations: 2 } })
  })

  it('are refused with the line of an array that is wrong', () => {
    const text = `[\n${lines.join(',\n').replace('"value":', '"value"')}\n]`
    expect(checkText(text).summary).toContain('line 3: not JSON')
  })
})

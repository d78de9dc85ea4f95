// Bytes to text: marks, encodings, and a message with the byte where something is not in one.
import { fileURLToPath } from 'node:url'
import { describe, expect, it } from 'vitest'
import { decodeText, readText } from '../../../src/import/files/decode.ts'

async function decoded(bytes: Uint8Array, encoding?: string, pieceBytes = 65_536): Promise<string> {
  const pieces = async function* (): AsyncGenerator<Uint8Array> {
    for (let at = 0; at < bytes.length; at += pieceBytes) yield bytes.subarray(at, at + pieceBytes)
  }
  let text = ''
  for await (const part of decodeText(pieces(), { name: 'a.csv', encoding })) text += part
  return text
}

const text = 'id,name\n1,Müller\n2,Łódź\n3,李雷 👩‍🔧\ufeff\n'
const utf16 = Buffer.from(`\ufeff${text}`, 'utf16le')

describe('decodeText', () => {
  it.each<[string, Uint8Array, string | undefined]>([
    ['UTF-8', Buffer.from(text), undefined],
    ['UTF-8 with a mark', Buffer.from(`\ufeff${text}`), undefined],
    ['UTF-8 with a mark that says otherwise than the user', Buffer.from(`\ufeff${text}`), 'latin1'],
    ['UTF-16 with a mark', utf16, undefined],
    ['UTF-16 with the other mark', Buffer.from(utf16).swap16(), undefined],
    ['UTF-16 without a mark', utf16.subarray(2), 'utf-16le'],
  ])('reads %s, in pieces of any size', async (_, bytes, encoding) => {
    for (const pieceBytes of [1, 2, 3, 5, 7, 65_536]) {
      expect(await decoded(bytes, encoding, pieceBytes)).toBe(text)
    }
  })

  it('refuses a text that is longer than can be held, with the limit', async () => {
    const path = fileURLToPath(import.meta.url)
    expect(await readText(path)).toContain('Bytes to text')
    await expect(readText(path, undefined, 100)).rejects.toMatchObject({
      exit: 'usage',
      message: expect.stringContaining('is longer than 100 characters') as string,
    })
  })

  it('reads what the user names', async () => {
    const bytes = Buffer.from('M\xfcller \x80', 'latin1')
    expect(await decoded(bytes, 'windows-1252')).toBe('Müller €')
    expect(await decoded(Uint8Array.of(0x83, 0x65), 'Shift_JIS', 1)).toBe('テ')
    expect(await decoded(new Uint8Array(0))).toBe('')
  })

  it.each<[Uint8Array, string | undefined, string[]]>([
    [
      Buffer.from('id\nM\ufffdller\nM\ufffdller\n'),
      undefined,
      ['a.csv, line 2: another program has'],
    ],
    [Buffer.from('id\nMüller\n'), 'latin1', ['a.csv, line 2: this looks like UTF-8']],
    [Buffer.from('id\nM\xfcller\n', 'latin1'), 'latin1', []],
    [Buffer.from('id\nMüller\n'), undefined, []],
  ])('notes what may be wrong in %j as %s', async (bytes, encoding, expected) => {
    const notes: string[] = []
    const onNote = (note: string): void => void notes.push(note)
    const pieces = async function* (): AsyncGenerator<Uint8Array> {
      yield bytes
    }
    for await (const _ of decodeText(pieces(), { name: 'a.csv', encoding, onNote }));
    expect(notes).toEqual(expected.map((note) => expect.stringContaining(note) as string))
  })

  it.each<[Uint8Array, string | undefined, string]>([
    [
      Buffer.from('id\nM\xfcller', 'latin1'),
      undefined,
      'a.csv is not UTF-8: byte 0xfc at offset 4, line 2. In windows-1252, as spreadsheets on Windows save, it is "ü": use --encoding windows-1252',
    ],
    [Buffer.from('Łódź').subarray(0, 6), undefined, 'byte 0xc5 at offset 5, line 1'],
    [Buffer.from([0x61, 0xed, 0xa0, 0x80]), undefined, 'byte 0xed at offset 1'],
    [utf16.subarray(2), undefined, 'use --encoding utf-16le'],
    [Buffer.from(utf16.subarray(2)).swap16(), undefined, 'use --encoding utf-16be'],
    [Buffer.from('Имя,Город\nИван,Омск', 'utf16le'), undefined, 'use --encoding utf-16le'],
    [Buffer.from('id\n\x1b$B$"\x1b(B', 'latin1'), undefined, 'use --encoding iso-2022-jp'],
    [Buffer.from([0xff, 0xfe, 0, 0, 0x61, 0, 0, 0]), undefined, 'UTF-32'],
    [
      Buffer.from('a\n\x83\xff', 'latin1'),
      'shift_jis',
      'is not shift_jis: byte 0xff at offset 3, line 2',
    ],
    [Buffer.from([0x61, 0, 0x62]), 'utf-16le', 'is not utf-16le: it ends inside a character'],
    [Buffer.from('a'), 'latin-99', 'the encoding "latin-99" is unknown'],
  ])('refuses %j as %s', async (bytes, encoding, message) => {
    for (const pieceBytes of [1, 65_536]) {
      await expect(decoded(bytes, encoding, pieceBytes)).rejects.toMatchObject({
        exit: 'usage',
        message: expect.stringContaining(message) as string,
      })
    }
  })
})

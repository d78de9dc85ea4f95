// Bytes to text: marks, encodings, and the error for a file in another encoding.
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { temporaryDirectory } from '@quorate/test-support/system/temporary-directory'
import { describe, expect, it } from 'vitest'
import { decodeText, readText } from '../../../src/import/files/decode.ts'

async function decoded(bytes: Uint8Array, encoding?: string, pieceBytes = 65_536): Promise<string> {
  const pieces = async function* (): AsyncGenerator<Uint8Array> {
    for (let at = 0; at < bytes.length; at += pieceBytes) yield bytes.subarray(at, at + pieceBytes)
  }
  let text = ''
  for await (const part of decodeText(
    { name: 'a.csv', bytes: pieces() },
    { encoding, hasEncodingFlag: true },
  ))
    text += part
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
    await expect(readText(path, {}, 100)).rejects.toMatchObject({
      exit: 'usage',
      message: expect.stringContaining('is longer than 100 characters') as string,
    })
  })

  it('says that a file may be cut off if it ends within a character', async () => {
    await expect(decoded(Buffer.from('id\nJosé').subarray(0, -1))).rejects.toThrow('cut off')
    await expect(decoded(utf16.subarray(0, -1))).rejects.toThrow('cut off')
  })

  it('reads what the user names', async () => {
    const bytes = Buffer.from('M\xfcller \x80', 'latin1')
    expect(await decoded(bytes, 'windows-1252')).toBe('Müller €')
    expect(await decoded(Uint8Array.of(0x83, 0x65), 'Shift_JIS', 1)).toBe('テ')
    expect(await decoded(new Uint8Array(0))).toBe('')
  })

  it('keeps NUL characters after the first line, or if the encoding is declared', async () => {
    expect(await decoded(Buffer.from('id\na\0b'))).toBe('id\na\0b')
    expect(await decoded(Buffer.from('a\0b'), 'utf-8')).toBe('a\0b')
    expect(await decoded(Buffer.from('\ufeffa\0b'))).toBe('a\0b')
  })

  it('names only the remedy for a command without --encoding', async () => {
    const path = join(temporaryDirectory().path, 'a.json')
    await writeFile(path, '"M\xfcller"', 'latin1')
    await expect(readText(path)).rejects.toThrow(/a\.json is not valid UTF-8: save it as UTF-8$/)
  })

  it.each<[Uint8Array, string | undefined, string]>([
    [
      Buffer.from('id\nM\xfcller', 'latin1'),
      undefined,
      'a.csv is not valid UTF-8: save it as UTF-8, or name its encoding with --encoding',
    ],
    [Buffer.from('Łódź').subarray(0, 6), undefined, 'is not valid UTF-8'],
    [Buffer.from([0x61, 0xed, 0xa0, 0x80]), undefined, 'is not valid UTF-8'],
    [utf16.subarray(2), undefined, '--encoding'],
    [Buffer.from(utf16.subarray(2)).swap16(), undefined, '--encoding'],
    [Buffer.from('Имя,Город\nИван,Омск', 'utf16le'), undefined, 'it has NUL bytes'],
    [
      Buffer.from([0xff, 0xfe, 0, 0, 0x61, 0, 0, 0]),
      undefined,
      '"utf-32le", which is not a supported',
    ],
    [Buffer.from('a\n\x83\xff', 'latin1'), 'shift_jis', 'is not valid shift_jis'],
    [Buffer.from([0x61, 0, 0x62]), 'utf-16le', 'is not valid utf-16le'],
    [Buffer.from('a'), 'latin-99', '"latin-99", which is not a supported encoding'],
  ])('refuses %j as %s', async (bytes, encoding, message) => {
    for (const pieceBytes of [1, 65_536]) {
      await expect(decoded(bytes, encoding, pieceBytes)).rejects.toMatchObject({
        exit: 'usage',
        message: expect.stringContaining(message) as string,
      })
    }
  })
})

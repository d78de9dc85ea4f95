// Files as bytes: compressed ones are unpacked, and what is no text is refused with what to do instead.
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { openSource } from '../../../src/import/files/open-source.ts'
import { allOf } from './read.ts'

let folder = ''
beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'quorate-files-'))
})
afterAll(() => rm(folder, { recursive: true }))

async function contentOf(
  name: string,
  content: Uint8Array,
): Promise<{ text: string; read: number }> {
  const path = join(folder, name)
  await writeFile(path, content)
  const source = await openSource(path)
  const chunks = await allOf(source.bytes)
  return { text: Buffer.concat(chunks).toString(), read: source.position }
}

describe('openSource', () => {
  it('reads files, and unpacks those that are compressed', async () => {
    expect(await contentOf('a.csv', Buffer.from('id\n1\n'))).toEqual({ text: 'id\n1\n', read: 5 })
    const packed = gzipSync('id\n1\n'.repeat(50_000))
    expect(await contentOf('b.csv.gz', packed)).toEqual({
      text: 'id\n1\n'.repeat(50_000),
      read: packed.length,
    })
    expect(await contentOf('empty.csv', new Uint8Array(0))).toEqual({ text: '', read: 0 })
  })

  it.each([
    ['cut.csv.gz', gzipSync('id\n1\n').subarray(0, 20), 'cannot be unpacked'],
    ['a.xlsx', Buffer.from('PK\x03\x04rest'), 'save the sheet as CSV'],
    ['a.csv.zst', Buffer.from([0x28, 0xb5, 0x2f, 0xfd]), 'unpack it first'],
  ])('refuses %s', async (name, content, message) => {
    await expect(contentOf(name, content)).rejects.toMatchObject({
      exit: 'usage',
      message: expect.stringContaining(message) as string,
    })
  })

  it('says why a file cannot be read', async () => {
    await expect(openSource(folder)).rejects.toThrow('is a directory')
    await expect(openSource(join(folder, 'none.csv'))).rejects.toThrow(
      'none.csv cannot be read: ENOENT',
    )
  })
})

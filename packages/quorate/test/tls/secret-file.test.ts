// How a host explains a secret file that it cannot use.
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, it } from 'vitest'
import { readCredentials } from '../../src/tls/credentials.ts'

const directory = await mkdtemp(join(tmpdir(), 'quorate-secret-'))
const secretFile = join(directory, 'secret')
const SECRET = 'sixteen bytes...'

afterAll(() => rm(directory, { recursive: true }))

it('a file in UTF-16 is refused with its path, and works when saved as UTF-8', async () => {
  const text = `\uFEFF${SECRET}\r\n`
  await writeFile(secretFile, text, 'utf16le')
  const reading = readCredentials({ secretFile })
  await expect(reading).rejects.toThrow(secretFile)
  await expect(reading).rejects.toThrow('save the file as UTF-8')
  await writeFile(secretFile, text)
  expect((await readCredentials({ secretFile })).secret).toEqual([SECRET])
})

it('an empty path is reported as empty', async () => {
  await expect(readCredentials({ secretFile: '' })).rejects.toThrow(
    'secret-file: the path is empty',
  )
})

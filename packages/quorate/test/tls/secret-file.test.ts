// How a host explains a secret file that it cannot use.
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { temporaryDirectory } from '@quorate/test-support/system/temporary-directory'
import { expect, it } from 'vitest'
import { readCredentials } from '../../src/tls/credentials.ts'

const SECRET = 'sixteen bytes...'

it('a file in UTF-16 is refused with its path, and works when saved as UTF-8', async () => {
  const secretFile = join(temporaryDirectory().path, 'secret')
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

// The watchdog repeats its notices, but none may be written once the storage has closed.
import fs from 'node:fs'
import { runInThisContext } from 'node:vm'
import { temporaryDirectory } from '@quorate/test-support/system/temporary-directory'
import { expect, onTestFinished, test, vi } from 'vitest'
import { fsStorage } from '../src/index.ts'

type Start = (data: unknown) => (notice: string) => void

test('closing the storage removes the watchdog notice file and prevents further notices', async () => {
  const { path } = temporaryDirectory()
  const storage = fsStorage(path)
  const { source = '', data } = storage.notices?.beacon ?? {}
  const send = (runInThisContext(source) as Start)(data)
  const writeFile = vi.spyOn(fs, 'writeFile')
  onTestFinished(() => writeFile.mockRestore())
  send('running')
  await storage.close()
  send('returned')
  expect([writeFile.mock.calls.length, fs.readdirSync(path)]).toEqual([1, []])
})

test('closing the storage keeps a watchdog notice file that a crashed process left behind', async () => {
  const { path } = temporaryDirectory()
  fs.writeFileSync(`${path}/slow-function.json`, 'running')
  await fsStorage(path).close()
  expect(fsStorage(path).notices?.read()).toBe('running')
})

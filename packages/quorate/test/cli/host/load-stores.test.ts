// `--stores` from flags, the environment and a file, and the modules that it accepts.
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Command } from 'commander'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { defineStore, withTasks } from '@quorate/cluster'
import { loadStores } from '../../../src/cli/host/load-stores.ts'
import { withServe } from '../../../src/cli/host/serve.ts'
import { resolveSettings } from '../../../src/config/resolve.ts'

let folder: string

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'quorate,stores-'))
  vi.stubGlobal('storeNamed', (name: string) => defineStore({ name, initial: {}, commands: {} }))
})
afterEach(async () => {
  vi.unstubAllGlobals()
  await rm(folder, { recursive: true })
})

async function file(name: string, text: string): Promise<string> {
  await writeFile(join(folder, name), text)
  return join(folder, name)
}

it('loads only the definition with tasks if a module also exports it without', async () => {
  const plain = defineStore({ name: 'a', initial: {}, commands: {} })
  const implemented = withTasks(plain, { send() {} })
  vi.stubGlobal('both', [plain, implemented])
  const loaded = await loadStores([await file('a.mjs', 'export default both')])
  expect(loaded.map((one) => one === implemented)).toEqual([true])
})

it('loads every exported definition once, from ES and CommonJS modules', async () => {
  const esm = await file(
    'a.mjs',
    "export const a = storeNamed('a'), none = null; export default [a, storeNamed('b')]",
  )
  const cjs = await file('c.cjs', "module.exports = { c: storeNamed('c') }")
  expect((await loadStores([esm, cjs, esm])).map(({ name }) => name)).toEqual(['a', 'b', 'c'])
})

it('names the file and the problem if a module is unusable', async () => {
  for (const [path, problem] of [
    [join(folder, 'missing.js'), ' does not exist'],
    [folder, ' must be a file'],
    [await file('plain.mjs', "export default { name: 'a' }"), ' exports no store'],
    [await file('bad.mjs', "export default storeNamed('')"), ': defineStore: name must'],
  ] as const)
    await expect(loadStores([path])).rejects.toMatchObject({
      code: 'INVALID_OPTIONS',
      message: expect.stringContaining(path + problem),
    })
})

it('reads paths from repeated flags, a variable, or relative to the configuration file', async () => {
  const config = await file('quorate.yaml', 'stores: [a.js, b.js]')
  async function storesOf(flags: string[], environment = {}): Promise<unknown> {
    const command = withServe(new Command('serve')).parse(flags, { from: 'user' })
    await resolveSettings(command, config, environment)
    return command.getOptionValue('stores')
  }
  expect(await storesOf(['--stores', 'x,y', '--stores', config])).toEqual(['x', 'y', config])
  expect(await storesOf([], { QUORATE_STORES: 'x, y', QUORATE_STORE: 'z' })).toEqual(['x', 'y'])
  expect(await storesOf([])).toEqual([join(folder, 'a.js'), join(folder, 'b.js')])
})

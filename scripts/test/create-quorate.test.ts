// `npm create quorate` without a registry. `npm run newcomer` installs and runs the project that it creates.
import { spawnSync } from 'node:child_process'
import { mkdtempSync, readFileSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { root } from '../setup.mjs'

const manifestIn = (folder: string) =>
  JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8')) as { version: string }

it('creates a project that depends on this version, and refuses to overwrite it', () => {
  const cwd = mkdtempSync(join(tmpdir(), 'quorate-create-'))
  onTestFinished(() => rmSync(cwd, { recursive: true }))
  const home = join(root, 'packages/create-quorate')
  const create = () =>
    spawnSync(process.execPath, [join(home, 'bin/create-quorate.mjs'), 'notes'], {
      cwd,
      encoding: 'utf8',
    })

  expect(create().status).toBe(0)
  expect(readdirSync(join(cwd, 'notes'))).toEqual(
    expect.arrayContaining(['.gitignore', 'src', 'test']),
  )
  expect(manifestIn(join(cwd, 'notes'))).toMatchObject({
    name: 'notes',
    dependencies: { quorate: `^${manifestIn(home).version}` },
  })
  const again = create()
  expect(again.status).toBe(1)
  expect(again.stderr).toContain('is not empty')
})

// `npm create quorate` without a registry. `npm run newcomer` installs and runs the project that it creates.
import { spawnSync } from 'node:child_process'
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readdirSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { root } from '../setup.mjs'
import { localManifest, registryName } from '../packaging/workspace.mjs'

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
    dependencies: { quorate: `npm:${registryName('quorate')}@^${manifestIn(home).version}` },
  })
  const again = create()
  expect(again.status).toBe(1)
  expect(again.stderr).toContain('is not empty')
})

it('writes the settings of pnpm only outside an existing workspace', () => {
  const cwd = mkdtempSync(join(tmpdir(), 'quorate-create-'))
  onTestFinished(() => rmSync(cwd, { recursive: true }))
  const program = join(root, 'packages/create-quorate/bin/create-quorate.mjs')
  const env = { ...process.env, npm_config_user_agent: 'pnpm/10.0.0' }
  const filesOf = (directory: string): string[] => {
    spawnSync(process.execPath, [program, directory], { cwd, env })
    return readdirSync(join(cwd, directory))
  }

  expect(filesOf('alone')).toContain('pnpm-workspace.yaml')
  expect(filesOf('alone/apps/member')).not.toContain('pnpm-workspace.yaml')
})

it('requires --quorate when it runs from a packed file, and quotes the directory that it prints', () => {
  const cwd = mkdtempSync(join(tmpdir(), 'quorate-create-'))
  onTestFinished(() => rmSync(cwd, { recursive: true }))
  const home = join(root, 'packages/create-quorate')
  for (const folder of ['bin', 'templates'])
    cpSync(join(home, folder), join(cwd, folder), { recursive: true })
  writeFileSync(join(cwd, 'package.json'), JSON.stringify(localManifest(manifestIn(home))))
  const create = (...args: string[]) =>
    spawnSync(process.execPath, ['bin/create-quorate.mjs', 'my work/notes', ...args], {
      cwd,
      encoding: 'utf8',
    })

  expect(create().stderr).toContain('needs --quorate')
  expect(create('--quorate', 'quorate.tgz').stdout).toMatch(/cd (['"])my work\/notes\1\n/)
})

it('creates a TypeScript project with a custom store, which compiles and passes its tests', () => {
  const cwd = mkdtempSync(join(tmpdir(), 'quorate-create-'))
  onTestFinished(() => rmSync(cwd, { recursive: true }))
  const node = (...args: string[]) => spawnSync(process.execPath, args, { cwd, encoding: 'utf8' })
  const create = [join(root, 'packages/create-quorate/bin/create-quorate.mjs'), '.', '--template']

  expect(node(...create, '../bin').stderr).toContain('must be notes or store')
  expect(node(...create, 'store').status).toBe(0)
  mkdirSync(join(cwd, 'node_modules'))
  symlinkSync(join(root, 'packages/quorate'), join(cwd, 'node_modules/quorate'))
  symlinkSync(join(root, 'node_modules/@types'), join(cwd, 'node_modules/@types'))
  expect(node(join(root, 'node_modules/typescript/bin/tsc'))).toMatchObject({
    status: 0,
    stdout: '',
  })
  expect(node('dist/test/seats.test.js').stdout).toContain('pass 3')
}, 120_000)

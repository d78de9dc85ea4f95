// `npx quorate` in a clone whose first `npm start` has not finished.
import { spawnSync } from 'node:child_process'
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'

it('npx asks for npm start before the first build, and works after it', () => {
  const folder = mkdtempSync(join(tmpdir(), 'quorate-npx-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const cwd = join(folder, 'clone')
  for (const path of [
    'package.json',
    'scripts/prepare.mjs',
    'scripts/build/bundle.mjs',
    'packages/quorate/bin',
  ])
    cpSync(join(import.meta.dirname, '../..', path), join(cwd, path), { recursive: true })
  const options = {
    cwd,
    env: { PATH: process.env['PATH'], HOME: folder },
    encoding: 'utf8',
  } as const
  const quiet = ['--offline', '--no-update-notifier', '--cache', join(folder, 'cache')]
  const args = [...quiet, 'quorate']
  expect(spawnSync('npx', args, options).stderr).toContain('run "npm start"')
  mkdirSync(join(cwd, 'packages/quorate/dist'))
  writeFileSync(
    join(cwd, 'packages/quorate/dist/cli.js'),
    "console.log('built', ...process.argv.slice(2))",
  )
  expect(spawnSync('npx', args, options).stdout).toBe('built\n')
  // The form that the demo prints: `--no` must accept the clone, and pass the flags on.
  const printed = [...quiet, '--no', 'quorate', 'status', '--data', 'x']
  expect(spawnSync('npx', printed, options).stdout).toBe('built status --data x\n')
  // An installation must still fail if it cannot build.
  expect(spawnSync(process.execPath, ['scripts/prepare.mjs'], options).status).toBe(1)
})

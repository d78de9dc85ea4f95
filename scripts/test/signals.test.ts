// npm sends signals only to the shell of a script. These tests run the repository's scripts with mock programs.
import { spawnSync } from 'node:child_process'
import type { SpawnSyncReturns } from 'node:child_process'
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { beforeEach, expect, it, onTestFinished } from 'vitest'
import { root } from '../setup.mjs'

const { scripts } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')) as {
  scripts: Record<string, string>
}

/** Runs a script with one argument. Each of its Node programs has this source, and npm does nothing. */
function run(name: string, source: string): SpawnSyncReturns<string> {
  const cwd = mkdtempSync(join(tmpdir(), 'quorate-signals-'))
  onTestFinished(() => rmSync(cwd, { recursive: true }))
  const script = scripts[name] ?? ''
  cpSync(join(root, 'scripts/system/exec.sh'), join(cwd, 'scripts/system/exec.sh'))
  for (const [program] of script.matchAll(/\S+\.mjs/g)) {
    mkdirSync(dirname(join(cwd, program)), { recursive: true })
    writeFileSync(join(cwd, program), source)
  }
  return spawnSync('sh', ['-c', `npm() { :; }; ${script} 'two words'`], { cwd, encoding: 'utf8' })
}

beforeEach(({ skip }) => skip(process.platform === 'win32', 'Windows has no POSIX shell'))

it.each(['start', 'test', 'soak', 'lab', 'example', 'docs:serve', 'publish-check'])(
  'the program of npm run %s replaces its shell and receives the arguments',
  (name) => {
    const { pid, stdout } = run(name, 'console.log(String(process.pid), process.argv.at(-1))')
    expect(stdout.trim().split('\n').at(-1)).toBe(`${pid} two words`)
  },
)

it('a script stops at the first command that fails', () => {
  const result = run('example', 'console.log("failed"); process.exitCode = 3')
  expect(result).toMatchObject({ status: 3, stdout: 'failed\n' })
})

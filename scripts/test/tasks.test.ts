// Every package has the scripts that pnpm and Turbo run, and Turbo hashes the sources that its checks import.
import { execFileSync } from 'node:child_process'
import { existsSync, readFileSync, readdirSync } from 'node:fs'
import { join, posix } from 'node:path'
import { expect, it } from 'vitest'
import { root } from '../setup.mjs'
import { testFiles } from '../tiers.mjs'

interface Task {
  readonly taskId: string
  readonly task: string
  readonly directory: string
  readonly command: string
  readonly dependencies: readonly string[]
}

const turbo = join(root, 'node_modules/turbo/bin/turbo')
const plan = execFileSync(
  process.execPath,
  [turbo, 'run', 'test', 'typecheck', 'lint', '--dry=json'],
  {
    cwd: root,
    env: { ...process.env, TURBO_TELEMETRY_DISABLED: '1' },
    encoding: 'utf8',
    maxBuffer: 1 << 28,
    stdio: 'pipe',
  },
)
const tasks = (JSON.parse(plan) as { tasks: Task[] }).tasks.map((task) => ({
  ...task,
  directory: task.directory.replaceAll('\\', '/'),
}))

/** The folders whose sources enter the hash of a task. */
function hashedBy(task: Task): Set<string> {
  const reached = new Set([task])
  for (const { dependencies } of reached)
    for (const next of tasks) if (dependencies.includes(next.taskId)) reached.add(next)
  return new Set([...reached].map(({ directory }) => directory))
}

/** The packages that the tests in a folder import through `tests/support`, and `tests/support` itself. */
function importedThroughSupport(directory: string): Set<string> {
  const own = readdirSync(join(root, directory, 'test'), { recursive: true, encoding: 'utf8' })
  // Hidden files are examples that other tests write and delete.
  const files = new Set(
    own
      .map((file) => `${directory}/test/${file.replaceAll('\\', '/')}`)
      .filter((file) => /\/[^./][^/]*\.ts$/.test(file)),
  )
  const found = new Set<string>()
  for (const file of files) {
    const text = readFileSync(join(root, file), 'utf8')
    for (const [, name = ''] of text.matchAll(/ from '(\.[^']+|@quorate\/test-support[^']+)'/g)) {
      const path = name.startsWith('.')
        ? posix.join(posix.dirname(file), name)
        : `${name.replace('@quorate/test-support', 'tests/support/src')}.ts`
      if (path.startsWith('tests/support/')) files.add(path)
      else if (!file.startsWith('tests/support/')) continue
      found.add(path.split('/').slice(0, 2).join('/'))
    }
  }
  return found
}

it('every package has a script for each check, and one for its tests if it has any', () => {
  const tested = new Set(testFiles().map((file) => file.split('/test/')[0]))
  const needed = tasks.filter(({ task, directory }) => {
    if (task === 'test') return tested.has(directory)
    return /^(?:typecheck|lint)$/.test(task) && directory !== 'scripts/build-tools'
  })
  expect(needed.filter(({ task }) => task === 'test')).toHaveLength(tested.size)
  expect(needed.filter(({ command }) => !/^(?:vitest run|tsc|oxlint)/.test(command))).toEqual([])
})

it("a package's checks run again after an edit in what its tests import through tests/support", () => {
  const checks = tasks.filter(
    ({ task, directory }) =>
      /^(?:test|typecheck|lint)$/.test(task) &&
      directory.startsWith('packages/') &&
      existsSync(join(root, directory, 'test')),
  )
  const imports = new Map<string, Set<string>>()
  for (const { directory } of checks)
    if (!imports.has(directory)) imports.set(directory, importedThroughSupport(directory))
  expect(imports.get('packages/raft')).toContain('packages/core')
  const missed = checks.flatMap((task) => {
    const hashed = hashedBy(task)
    const imported = [...(imports.get(task.directory) ?? [])]
    return imported.filter((one) => !hashed.has(one)).map((one) => `${task.taskId}: ${one}`)
  })
  expect(missed).toEqual([])
})

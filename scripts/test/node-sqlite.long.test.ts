// On Node 20, SQLite storage uses better-sqlite3. This repeats its tests on Nodes that have node:sqlite.
import { spawnSync } from 'node:child_process'
import type { TestContext } from 'vitest'
import { expect, it } from 'vitest'
import { otherNodes } from '../system/other-nodes.mjs'
import { root } from '../setup.mjs'

const FILES = [
  'packages/storage-sqlite',
  'tests/integration/test/recovery/sqlite-faults.long.test.ts',
]

/** Returns `passed`, or the output of the run. */
function testOn(major: number, context: TestContext): string {
  const [, node] = [...otherNodes()].find(([name]) => name.includes(`@${major}.`)) ?? []
  // Other Nodes are installed only on Linux x64.
  if (node === undefined) return context.skip(`needs Node ${major}`)
  const { status, stdout, stderr } = spawnSync(
    node,
    ['node_modules/vitest/vitest.mjs', 'run', '--mode=all', '--maxWorkers=1', ...FILES],
    {
      cwd: root,
      encoding: 'utf8',
      timeout: 500_000,
    },
  )
  return status === 0 ? 'passed' : stdout + stderr
}

it('SQLite storage passes its tests on Node 22', (context) => {
  expect(testOn(22, context)).toBe('passed')
})

it('SQLite storage passes its tests on Node 24', { tags: 'soak' }, (context) => {
  expect(testOn(24, context)).toBe('passed')
})

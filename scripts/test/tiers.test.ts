// Every test file belongs to a tier, and what CI only samples runs in full in the soak run.
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { root } from '../setup.mjs'
import { commandOf, parseBudget, soakJobs } from '../soak-jobs.mjs'
import { longTests, mainJobTests, soakTests, testFiles } from '../tiers.mjs'

it('every path in a tier exists', () => {
  const paths = [...longTests, ...mainJobTests, ...soakTests]
  expect(paths.filter((path) => !existsSync(join(root, path)))).toEqual([])
})

it('each test file is in one tier', () => {
  expect([...testFiles('quick'), ...testFiles('long'), ...soakTests].toSorted()).toEqual(
    testFiles(),
  )
})

const packagesOf = (tier: string) =>
  new Set(testFiles(tier).flatMap((file) => /^packages\/[^/]+/.exec(file) ?? []))

it('the quick tier covers every package that has tests', () => {
  expect(packagesOf('quick')).toEqual(packagesOf('all'))
})

it.each([
  'explore-elections',
  'explore-duels',
  'faults/crash',
  'rpc/fuzz',
  'store/moves',
  'demo-command',
])('the soak run includes %s', (name) => {
  expect(soakJobs(7, [`/${name}.test.ts`]).map(commandOf)).toEqual([
    expect.stringMatching(/^SOAK_SEED=7 npm test -- \S+$/),
  ])
})

const orderOf = (seed: number) => soakJobs(seed, []).map(({ file }) => file)

it('the soak run takes existing files in the order of its seed', () => {
  expect(testFiles()).toEqual(expect.arrayContaining(orderOf(1)))
  expect(orderOf(1)).toEqual(expect.arrayContaining(soakTests))
  expect(orderOf(1)).toEqual(orderOf(1))
  expect(orderOf(2)).not.toEqual(orderOf(1))
})

it('a time budget must have a unit', () => {
  expect(['90s', '20m', '8h'].map(parseBudget)).toEqual([90, 1_200, 28_800])
  for (const text of ['', '20', '0m', '-1h']) expect(() => parseBudget(text)).toThrow('usage')
})

// Every test file belongs to a tier, and what CI only samples runs in full in the soak run.
import { expect, it } from 'vitest'
import { commandOf, parseBudget, soakJobs } from '../soak/soak-jobs.mjs'
import { testFiles, tierOf } from '../tiers.mjs'

it('the suffix of a test file selects its tier', () => {
  const files = ['a.test.ts', 'a.long.test.ts', 'a.soak.test.ts', 'test/soak.test.ts']
  expect(files.map(tierOf)).toEqual(['quick', 'long', 'soak', 'quick'])
})

it('no test file has a misspelt tier', () => {
  const wellFormed = /\/[^./]+(?:\.long|\.soak)?\.test\.ts$/
  expect(testFiles().filter((file) => !wellFormed.test(file))).toEqual([])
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
  expect(soakJobs(7, [`/${name}.long.test.ts`]).map(commandOf)).toEqual([
    expect.stringMatching(/^SOAK_SEED=7 npm test -- \S+$/),
  ])
})

const orderOf = (seed: number) => soakJobs(seed, []).map(({ file }) => file)

it('the soak run takes existing files in the order of its seed', () => {
  expect(testFiles()).toEqual(expect.arrayContaining(orderOf(1)))
  expect(orderOf(1)).toEqual(expect.arrayContaining(testFiles('soak')))
  expect(orderOf(1)).toEqual(orderOf(1))
  expect(orderOf(2)).not.toEqual(orderOf(1))
})

it('a time budget must have a unit', () => {
  expect(['90s', '20m', '8h'].map(parseBudget)).toEqual([90, 1_200, 28_800])
  for (const text of ['', '20', '0m', '-1h']) expect(() => parseBudget(text)).toThrow('usage')
})

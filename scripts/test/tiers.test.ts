// Every test file belongs to a tier, and what CI only samples runs in full in the soak run.
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { root } from '../setup.mjs'
import { commandOf, parseBudget, soakJobs } from '../soak/soak-jobs.mjs'
import { needsBundle, selectTests, testFiles, tierOf } from '../tiers.mjs'

it('the suffix of a test file selects its tier', () => {
  const files = ['a.test.ts', 'a.long.test.ts', 'a.soak.test.ts', 'test/soak.test.ts']
  expect(files.map(tierOf)).toEqual(['quick', 'long', 'soak', 'quick'])
})

it('no test file has a misspelt tier', () => {
  const wellFormed = /\/[^./]+(?:\.long|\.soak)?\.test\.ts$/
  expect(testFiles().filter((file) => !wellFormed.test(file))).toEqual([])
})

const select = (filters: string[], mode = 'test') => selectTests({ mode, filters, cwd: root })
const LONG = 'tests/integration/test/simulation/hosts/raft.long.test.ts'

it.each(['packages/raft', 'raft', 'simulation/hosts/', '.'])(
  'the filter %s selects only quick tests',
  (filter) => {
    expect(select([filter])).toEqual({ ...select([]), tier: 'quick' })
  },
)

it.each([LONG, `${LONG}:12`, 'hosts/raft.', 'hosts\\raft.long'])(
  'the filter %s selects its file at full size',
  (filter) => {
    expect(select([filter])).toEqual({ tier: undefined, include: expect.arrayContaining([LONG]) })
  },
)

it('a file beside a folder or a flag runs at the sample size', () => {
  expect(select([LONG, 'packages/raft'])).toEqual({
    tier: 'quick',
    include: expect.arrayContaining([LONG]),
  })
  expect(select([LONG], 'long').tier).toBe('long')
})

it.each([
  ['packages/kv', 'packages/kv/test'],
  ['packages/kv/test/locks', 'packages/kv/test/locks'],
])('Vitest in %s selects only the tests below it', (cwd, folder) => {
  expect(selectTests({ mode: 'long', filters: [], cwd: join(root, cwd) }).include).toEqual([
    `${folder}/**/*.long.test.ts`,
  ])
})

it('an unknown mode is refused', () => {
  expect(() => select([], 'slow')).toThrow('one of quick, long, soak, all, got "slow"')
})

it('of the packages, only the slower tests of quorate wait for a build', () => {
  const waiting = testFiles().filter((file) => file.startsWith('packages/') && needsBundle(file))
  const slower = [...testFiles('long'), ...testFiles('soak')].toSorted()
  expect(waiting).toEqual(slower.filter((file) => file.startsWith('packages/quorate/')))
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

// Checks the form of each mutant, and that its text and its tests still exist.
import { describe, expect, it } from 'vitest'
import { applyEdit, killerName, killersOf, readLists, staleReason } from '../src/lists.mjs'
import type { Mutant } from '../src/mutant.ts'

const lists = await readLists()
const mutants = lists.flatMap((list) => list.mutants)

const sample: Mutant = {
  id: 'sample',
  file: 'a.ts',
  find: 'one',
  replace: 'two',
  breaks: 'Nothing.',
  killedBy: ['a.test.ts', { file: 'b.test.ts', name: 'some', env: { SEEDS: '3' } }],
}

/** What is wrong with the form of an entry in the list `name`. */
function formErrors(name: string, { id, breaks, killedBy }: Mutant): string[] {
  const rules: [boolean, string][] = [
    [/^[a-z0-9]+(-[a-z0-9]+)+$/.test(id), 'id must be in kebab case'],
    [id.startsWith(`${name}-`), `id must start with "${name}-"`],
    [/^[A-Z0-9`].*\.$/.test(breaks), 'breaks must be a sentence'],
    [killedBy.length > 0, 'killedBy must name a test'],
  ]
  return rules.filter(([holds]) => !holds).map(([, rule]) => `${id}: ${rule}`)
}

it('every mutant has a well-formed entry', () => {
  expect(formErrors('raft', { ...sample, breaks: 'nothing', killedBy: [] })).toHaveLength(4)
  expect(mutants.length).toBeGreaterThan(0)
  expect(
    lists.flatMap((list) => list.mutants.flatMap((mutant) => formErrors(list.name, mutant))),
  ).toEqual([])
})

it('reports a mutant as stale if its text, source or killer is gone', () => {
  const current = {
    ...sample,
    file: 'package.json',
    find: '"packageManager"',
    killedBy: ['LICENSE'],
  }
  expect(staleReason(current)).toBeUndefined()
  expect(staleReason({ ...current, find: 'no such text' })).toContain('0 times in package.json')
  expect(staleReason({ ...current, file: 'a.ts' })).toContain('a.ts does not exist')
  expect(staleReason({ ...current, killedBy: ['a.test.ts'] })).toContain('a.test.ts does not exist')
})

it('no mutant is stale', () => {
  expect(mutants.flatMap((mutant) => staleReason(mutant) ?? [])).toEqual([])
})

it('names no mutant twice', () => {
  const ids = mutants.map(({ id }) => id)
  expect(ids.filter((id, at) => ids.indexOf(id) !== at)).toEqual([])
})

describe('an edit', () => {
  it('wants its text once', () => {
    expect(applyEdit('sample', sample, 'one $& more')).toBe('two $& more')
    expect(() => applyEdit('sample', sample, 'three')).toThrow('0 times in a.ts')
    expect(() => applyEdit('sample', sample, 'one one')).toThrow('2 times in a.ts')
    expect(() => applyEdit('sample', { ...sample, replace: 'one' }, 'one')).toThrow('nothing')
  })

  it('takes its replacement by the letter', () => {
    expect(applyEdit('sample', { ...sample, replace: '$&$1' }, 'one')).toBe('$&$1')
  })
})

it('finds a killer in the long tier without its suffix', () => {
  expect(killersOf({ ...sample, killedBy: ['scripts/test/tidy.test.ts'] })).toEqual([
    { file: 'scripts/test/tidy.long.test.ts' },
  ])
})

it('writes killers as commands', () => {
  expect(killersOf(sample).map(killerName)).toEqual(['a.test.ts', 'SEEDS=3 b.test.ts -t "some"'])
})

// A release adds one section to the root changelog, and every copy of the version agrees.
import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { withRelease } from '../release/changelog.mjs'

const BEFORE = '# Changelog\n\n## 0.1.0\n\nFirst.\n'
const changeset = (body: string): string => `---\n'quorate': minor\n---\n\n${body}\n`
const read = (path: string): string =>
  readFileSync(new URL(`../../${path}`, import.meta.url), 'utf8')

it('withRelease lists changesets above earlier releases', () => {
  const changesets = [
    changeset('One\nfeature.').replaceAll('\n', '\r\n'),
    changeset('- Two.\n- Three.'),
  ]
  expect(withRelease(BEFORE, '0.2.0', changesets)).toBe(
    '# Changelog\n\n## 0.2.0\n\n- One\n  feature.\n- Two.\n- Three.\n\n## 0.1.0\n\nFirst.\n',
  )
})

it('withRelease adds no section for empty changesets', () => {
  expect(withRelease(BEFORE, '0.1.0', ['---\n---\n'])).toBe(BEFORE)
})

it('the changelog and the CLI name the version of the packages', () => {
  const { version } = JSON.parse(read('packages/quorate/package.json')) as { version: string }
  expect(/^## (.*)$/m.exec(read('CHANGELOG.md'))?.[1]).toBe(version)
  expect(read('packages/cluster/src/version.ts')).toContain(`VERSION = '${version}'`)
  expect(read('packages/quorate/src/cli.ts')).toContain(`.version('${version}')`)
})

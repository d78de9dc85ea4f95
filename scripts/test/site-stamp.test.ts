// The documentation site is built again exactly when its sources have changed.
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { buildIfChanged } from '../site-stamp.mjs'

let root: string

function write(path: string, text: string): void {
  mkdirSync(dirname(join(root, path)), { recursive: true })
  writeFileSync(join(root, path), text)
}

function builds(duringBuild?: () => void): boolean {
  let hasBuilt = false
  buildIfChanged(root, () => {
    for (const output of ['.vitepress/dist', '.vitepress/cache', 'generated', 'public/lab'])
      write(`docs/${output}/index.html`, 'built')
    duringBuild?.()
    hasBuilt = true
  })
  return hasBuilt
}

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'quorate-site-'))
  write('docs/index.md', 'old')
  builds()
})
afterEach(() => rmSync(root, { recursive: true }))

test('build outputs and the data of a store cause no build', () => {
  write('packages/ring/dist/index.js', 'new')
  write('data/a/log', 'new')
  expect(builds()).toBe(false)
})

test.each(['docs/index.md', 'packages/ring/src/index.ts', 'apps/lab/build.mjs', 'pnpm-lock.yaml'])(
  'writing or deleting %s causes one build',
  (path) => {
    write(path, 'new')
    expect([builds(), builds()]).toEqual([true, false])
    rmSync(join(root, path))
    expect([builds(), builds()]).toEqual([true, false])
  },
)

test('an edit during a build causes another build', () => {
  write('docs/index.md', 'new')
  builds(() => write('docs/index.md', 'newer'))
  expect(builds()).toBe(true)
})

test('a failed build is repeated, even after its cause is reverted', () => {
  write('docs/index.md', 'new')
  expect(() =>
    builds(() => {
      throw new Error('dead link')
    }),
  ).toThrow('dead link')
  write('docs/index.md', 'old')
  expect(builds()).toBe(true)
})

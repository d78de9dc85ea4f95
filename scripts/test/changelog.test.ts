// `changeset version` gives the packages and the root one new version, and writes their changelogs.
import { execFileSync } from 'node:child_process'
import { cpSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { allPackages } from '../packaging/workspace.mjs'
import { withRelease } from '../release/changelog.mjs'
import { root } from '../setup.mjs'

const read = (folder: string, path: string): string => readFileSync(join(folder, path), 'utf8')
const versionIn = (text: string): string => (JSON.parse(text) as { version: string }).version

it('withRelease lists summaries above earlier releases', () => {
  const before = '# Changelog\n\n## 0.1.0\n\nFirst.\n'
  expect(withRelease(before, '0.2.0', ['One\r\nfeature.', '- Two.\n- Three.'])).toBe(
    '# Changelog\n\n## 0.2.0\n\n- One\n  feature.\n- Two.\n- Three.\n\n## 0.1.0\n\nFirst.\n',
  )
})

it('withRelease moves the unreleased upgrade steps into the release', () => {
  const before = '# Changelog\n\n## Unreleased\n\n### Upgrading\n\n## 0.1.0\n'
  expect(withRelease(before, '0.2.0', ['One.'])).toBe(
    '# Changelog\n\n## 0.2.0\n\n- One.\n\n### Upgrading\n\n## 0.1.0\n',
  )
})

it('the changelog names the version of the packages', () => {
  const version = versionIn(read(root, 'packages/quorate/package.json'))
  expect(/^## (\d.*)$/m.exec(read(root, 'CHANGELOG.md'))?.[1]).toBe(version)
})

it('changeset version updates every manifest and the changelogs, and a second run changes nothing', () => {
  const copy = mkdtempSync(join(tmpdir(), 'quorate-version-'))
  onTestFinished(() => rmSync(copy, { recursive: true }))
  const manifests = [
    'package.json',
    'package-lock.json',
    ...allPackages().map(({ folder }) => `packages/${folder}/package.json`),
  ]
  const others = [
    '.changeset/config.json',
    'CHANGELOG.md',
    'pnpm-workspace.yaml',
    'scripts/release/changelog.mjs',
    'tests/support/package.json',
  ]
  for (const file of [...manifests, ...others]) cpSync(join(root, file), join(copy, file))
  symlinkSync(join(root, 'node_modules'), join(copy, 'node_modules'), 'junction')
  const changeset = "---\n'@quorate/raft': minor\n'@quorate/ring': patch\n---\n\nA new option.\n"
  writeFileSync(join(copy, '.changeset/option.md'), changeset)

  const command = [join(root, 'node_modules/@changesets/cli/bin.js'), 'version']
  for (let run = 0; run < 2; run++)
    execFileSync(process.execPath, command, { cwd: copy, stdio: 'pipe' })

  const [major, minor] = versionIn(read(root, 'package.json')).split('.')
  const next = `${major}.${Number(minor) + 1}.0`
  expect(manifests.filter((file) => versionIn(read(copy, file)) !== next)).toEqual([])
  expect(JSON.parse(read(copy, 'package-lock.json'))).toMatchObject({
    packages: { '': { version: next } },
  })
  expect(read(copy, 'CHANGELOG.md')).toBe(
    read(root, 'CHANGELOG.md').replace(
      /^(?:## Unreleased\n\n|(?=## ))/m,
      `## ${next}\n\n- A new option.\n\n`,
    ),
  )
  expect(read(copy, 'packages/raft/CHANGELOG.md')).toContain('- A new option.')
})

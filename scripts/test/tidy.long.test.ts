// Runs the repository's own rules over the repository, after showing that each of them objects
// to a sample that breaks it.
import { existsSync, readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { describe, expect, it } from 'vitest'
import lint from '../../.oxlintrc.json' with { type: 'json' }
import { addressesOf } from '../release/repository.mjs'
import { check, describeProblem, fileRules, readFiles, readPackages } from '../tidy/index.ts'
import { needlessExemptions } from '../tidy/fixtures.ts'
import {
  changesetProblems,
  cycleProblems,
  dependencyProblems,
  exportsProblems,
  manifestProblems,
  readmeProblems,
  versionProblems,
  type Manifest,
  type PackageFolder,
} from '../tidy/manifest.ts'
import { publicationProblems } from '../tidy/publication.ts'
import { rootManifestProblems, type RootFiles } from '../tidy/root-manifest.ts'
import { samples } from './tidy-samples.ts'

const root = dirname(dirname(dirname(fileURLToPath(import.meta.url))))
const engines = '>=20.19'

const good: Manifest = {
  name: '@quorate/raft',
  version: '1.0.0',
  description: 'A package of the kind that the rules want',
  type: 'module',
  license: 'Apache-2.0',
  sideEffects: false,
  engines: { node: engines },
  exports: {
    '.': {
      '@quorate/source': './src/index.ts',
      types: './dist/index.d.ts',
      default: './dist/index.js',
    },
    './package.json': './package.json',
  },
  files: ['dist', 'src', 'README.md'],
  publishConfig: { access: 'public' },
  dependencies: { '@quorate/core': 'workspace:^' },
}

function pack(change: Partial<Manifest> = {}, rest: Partial<PackageFolder> = {}): PackageFolder {
  return {
    folder: 'raft',
    manifest: { ...good, ...change },
    files: new Set(['src/index.ts', 'dist/index.js', 'dist/index.d.ts', 'dist/chunk-A1.js']),
    readme: '# @quorate/raft\n\n```sh\nnpm run pack -- raft\n```\n\n```ts\n1\n```\n',
    documented: ['src/index.ts'],
    ...rest,
  }
}

describe('the rules object to what breaks them', () => {
  it.each(samples)('$rule: $text', ({ rule, path, text, problems }) => {
    const rules = fileRules.filter((one) => one.name === rule)
    expect(rules).toHaveLength(1)
    expect(check([{ path, text }], rules)).toHaveLength(problems)
  })

  it.each(fileRules)('$name has a sample that breaks it and one that does not', ({ name }) => {
    const own = samples.filter((one) => one.rule === name)
    expect(own.some((one) => one.problems > 0)).toBe(true)
    expect(own.some((one) => one.problems === 0)).toBe(true)
  })

  it('accepts a good manifest', () => {
    expect(manifestProblems(pack(), engines)).toEqual([])
    expect(exportsProblems(pack(), true)).toEqual([])
    expect(dependencyProblems(pack())).toEqual([])
    expect(readmeProblems(pack())).toEqual([])
  })

  it.each<Partial<Manifest>>([
    { name: 'raft' },
    { private: true },
    { description: 'Raft' },
    { license: 'MIT' },
    { type: 'commonjs' },
    { engines: { node: '>=18' } },
    { publishConfig: {} },
    { files: ['dist'] },
    { dependencies: { '@quorate/core': '^1.0.0' } },
  ])('refuses the manifest %o', (change) => {
    expect(manifestProblems(pack(change), engines)).not.toEqual([])
  })

  it('refuses what a registry would show wrongly', () => {
    const keywords = ['raft', 'consensus', 'replication', 'log']
    const publishConfig = { access: 'public', provenance: true }
    const ready = { keywords, publishConfig, files: ['dist'] }
    const count = (change: Partial<Manifest>, address?: string): number =>
      publicationProblems(pack({ ...ready, ...change }), address).length
    expect(count({})).toBe(0)
    expect(count({ keywords: ['raft', 'raft', 'raft', 'raft'] })).toBe(1)
    expect(count({ publishConfig: {} })).toBe(1)
    expect(count({ files: ['dist', 'test', 'build.log'] })).toBe(2)
    expect(count({ homepage: 'https://example.com' })).toBe(1)
    const address = 'https://example.com/quorate'
    expect(count({}, address)).toBe(3)
    expect(count(addressesOf(address, 'raft') as Partial<Manifest>, address)).toBe(0)
  })

  it('refuses a dependency of an algorithm, and any of core', () => {
    expect(dependencyProblems(pack({ dependencies: { ws: '8' } }))).toHaveLength(1)
    expect(dependencyProblems(pack({}, { folder: 'core' }))).toHaveLength(1)
  })

  it.each(['', '# Raft\nnpm i @quorate/raft\n```ts\n```', '# @quorate/raft\n```ts\n```\n'])(
    'refuses the README %j',
    (readme) => {
      expect(readmeProblems(pack({}, { readme }))).not.toEqual([])
    },
  )

  it('refuses exports that the built files do not match', () => {
    const built = (...files: string[]): number =>
      exportsProblems(pack({}, { files: new Set(['src/index.ts', ...files]) }), true).length
    expect(built('dist/index.js', 'dist/index.d.ts')).toBe(0)
    expect(built('dist/index.js', 'dist/index.d.ts', 'dist/log-thread.js')).toBe(0)
    expect(built('dist/index.js')).toBe(1)
    expect(built()).toBe(2)
    expect(built('dist/index.js', 'dist/index.d.ts', 'dist/extra.js')).toBe(1)
    expect(exportsProblems(pack({ exports: {} }), false)).not.toEqual([])
    expect(exportsProblems(pack({ exports: { '.': './dist/index.js' } }), false)).not.toEqual([])
    expect(exportsProblems(pack({}, { files: new Set() }), false)).toHaveLength(1)
    expect(exportsProblems(pack({}, { documented: [] }), true)).toHaveLength(1)
    expect(exportsProblems(pack({ bin: { raft: './dist/cli.js' } }), true)).toHaveLength(1)
  })

  it('refuses packages at different versions, and cycles between them', () => {
    const core = pack({ name: '@quorate/core', dependencies: {} }, { folder: 'core' })
    expect(versionProblems([core, pack()])).toEqual([])
    expect(versionProblems([core, pack({ version: '2.0.0' })])).toHaveLength(1)
    expect(cycleProblems([core, pack()])).toEqual([])
    const back = pack(
      {
        name: '@quorate/core',
        dependencies: {},
        devDependencies: { '@quorate/raft': 'workspace:^' },
      },
      { folder: 'core' },
    )
    expect(cycleProblems([back, pack()])).toHaveLength(1)
  })

  it('refuses a changeset that names nothing real', () => {
    const known = new Set(['@quorate/raft'])
    const problems = (text: string): number => changesetProblems('x.md', text, known).length
    expect(problems("---\n'@quorate/raft': minor\n---\n\nMore.\n")).toBe(0)
    expect(problems("---\n'@quorate/rafft': minor\n---\n\nMore.\n")).toBe(1)
    expect(problems("---\n'@quorate/raft': huge\n---\n\nMore.\n")).toBe(1)
    expect(problems("---\n'@quorate/raft': minor\n---\n")).toBe(1)
    expect(problems('More.\n')).toBe(1)
  })
})

describe('the root manifest', () => {
  const root = {
    version: '1.0.0',
    exports: { '.': { types: './packages/quorate/dist/index.d.ts' } },
    dependencies: { ws: '8.0.0' },
    devDependencies: { esbuild: '0.1.0' },
  }
  const good = {
    root,
    quorate: {
      version: '1.0.0',
      exports: { '.': { '@quorate/source': './src/index.ts', types: './dist/index.d.ts' } },
      dependencies: { ws: 'catalog:' },
    },
    lock: { packages: { '': root } },
    workspace: 'catalog:\n  esbuild: 0.1.0\n  ws: 8.0.0\n',
  }

  it.each([
    ['agrees', {}, 0],
    [
      'has another version than the catalog',
      { workspace: 'catalog:\n  esbuild: 0.2.0\n  ws: 8.0.0\n' },
      1,
    ],
    ['lacks a dependency', { quorate: { ...good.quorate, dependencies: {} } }, 1],
    ['has another version', { quorate: { ...good.quorate, version: '2.0.0' } }, 1],
    ['lacks an entry point', { quorate: { ...good.quorate, exports: {} } }, 1],
    ['does not fit the lockfile', { lock: { packages: { '': { version: '1.0.0' } } } }, 1],
  ])('%s', (_, change, problems) => {
    expect(rootManifestProblems({ ...good, ...change })).toHaveLength(problems)
  })
})

describe('the repository keeps the rules', () => {
  const files = readFiles(root)
  const packages = readPackages(root)
  const expectNone = (problems: Parameters<typeof describeProblem>[0][]): void => {
    expect(problems.map(describeProblem)).toEqual([])
  }

  it.each(fileRules)('$name applies to a file', (rule) => {
    expect(files.some((file) => rule.applies(file.path))).toBe(true)
  })

  it('rules about single files', () => {
    expectNone(check(files, fileRules))
  })

  it('scripts/tidy/exempt-tests.json lists only files that still need an exemption', () => {
    expect(needlessExemptions([])).not.toEqual([])
    expect(needlessExemptions(files)).toEqual([])
  })

  it('manifests, dependencies and versions', () => {
    expectNone(
      packages.flatMap((one) => [...manifestProblems(one, engines), ...dependencyProblems(one)]),
    )
    expectNone([...versionProblems(packages), ...cycleProblems(packages)])
    const { repository } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')) as Manifest
    expectNone(
      packages.flatMap((one) => publicationProblems(one, repository as string | undefined)),
    )
  })

  it('the root manifest agrees with packages/quorate', () => {
    const text = (path: string): string => readFileSync(join(root, path), 'utf8')
    const problems = rootManifestProblems({
      root: JSON.parse(text('package.json')) as Manifest,
      quorate: JSON.parse(text('packages/quorate/package.json')) as Manifest,
      lock: JSON.parse(text('package-lock.json')) as RootFiles['lock'],
      workspace: text('pnpm-workspace.yaml'),
    })
    expectNone(problems)
  })

  it('READMEs', () => {
    expectNone(packages.flatMap(readmeProblems))
  })

  it('exports match the built files', () => {
    const mustBeBuilt = process.env['QUORATE_REQUIRE_TOOLS'] === '1'
    expectNone(packages.flatMap((one) => exportsProblems(one, mustBeBuilt)))
  })

  it('changesets', () => {
    const names = new Set(packages.map((one) => one.manifest.name ?? ''))
    const sets = files.filter((file) => /^\.changeset\/(?!README)[^/]+\.md$/.test(file.path))
    expectNone(sets.flatMap((file) => changesetProblems(file.path, file.text, names)))
  })
})

describe('documented codes', () => {
  const text = (path: string): string => readFileSync(join(root, path), 'utf8')

  it('are all there are: a heading for each error code, and no heading without one', () => {
    const [, union = ''] =
      /export type ErrorCode =([\s\S]*?)\n\n/.exec(text('packages/core/src/errors.ts')) ?? []
    const codes = [...union.matchAll(/'([A-Z_]+)'/g)].map(([, code]) => code)
    const headings = [...text('docs/reference/errors.md').matchAll(/^## ([A-Z_]+)$/gm)].map(
      ([, code]) => code,
    )
    expect(codes.length).toBeGreaterThan(20)
    expect(new Set(headings)).toEqual(new Set(codes))
    expect(headings).toHaveLength(codes.length)
  })

  it('include the exit codes of the command', () => {
    const inSource = [
      ...text('packages/quorate/src/process/exit-codes.ts').matchAll(/\[(\d+), '([^']+)'\]/g),
    ]
    const inGuide = [...text('docs/reference/cli.md').matchAll(/^\| (\d+) +\| (.+?) +\|$/gm)]
    expect(inSource.length).toBeGreaterThan(8)
    expect(inGuide.map(([, code, meaning]) => `${code} ${meaning}`)).toEqual(
      inSource.map(([, code, meaning]) => `${code} ${meaning}`),
    )
  })
})

it('the src/README.md of each package maps its source folders', () => {
  const mapped = new Set<string>()
  for (const { folder, files } of readPackages(root)) {
    if (!files.has('src/README.md')) continue
    const rows = readFileSync(join(root, 'packages', folder, 'src/README.md'), 'utf8').split('\n')
    for (const [, folders = ''] of rows.map((row) => row.split('|')))
      for (const [, inner] of folders.matchAll(/`([^`]+)\/`/g)) mapped.add(`${folder}/${inner}`)
  }
  const found = readPackages(root).flatMap(({ folder, files }) =>
    [...files].flatMap((file) => {
      const [, inner] = /^src\/([^/]+)\//.exec(file) ?? []
      return inner === undefined ? [] : [`${folder}/${inner}`]
    }),
  )
  expect(found.length).toBeGreaterThan(0)
  expect(mapped).toEqual(new Set(found))
})

it('ARCHITECTURE.md names an existing rule or test for each invariant', () => {
  const text = readFileSync(join(root, 'ARCHITECTURE.md'), 'utf8')
  const section = /\n## Invariants\n(.*?)\n## /s.exec(text)?.[1] ?? ''
  const invariants = section.split('\n- ').slice(1)
  const { forbidden } = createRequire(import.meta.url)(join(root, '.dependency-cruiser.cjs')) as {
    forbidden: { name: string }[]
  }
  const rules = new Set([
    ...lint.overrides.flatMap((override) => Object.keys(override.rules)),
    ...[...fileRules, ...forbidden].map(({ name }) =>
      name.replace(/^imports-of-.*/, 'imports-of-*'),
    ),
    ...dependencyProblems(pack({}, { folder: 'core' })).map(({ rule }) => rule),
  ])
  const exists = ([, name = '']: RegExpExecArray): boolean =>
    rules.has(name) || (name.endsWith('.ts') && existsSync(join(root, 'packages', name)))
  const unchecked = invariants.filter((invariant) => {
    const checks = [...(invariant.split('Checked by')[1] ?? '').matchAll(/`([^`]+)`/g)]
    return checks.length === 0 || !checks.every(exists)
  })
  expect(invariants.length).toBeGreaterThan(0)
  expect(unchecked).toEqual([])
})

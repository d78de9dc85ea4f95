// Package selection, published manifests and the version check. `npm run install-check` installs real tarballs.
import { execSync, spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { runInNewContext } from 'node:vm'
import { describe, expect, it } from 'vitest'
import { installCommands, quoted, withRegistryHints } from '../packaging/pack.mjs'
import { packedManual } from '../packaging/packed-manual.mjs'
import { registryPage } from '../packaging/registry-pages.mjs'
import { versionCheck } from '../build/version-check.mjs'
import {
  allPackages,
  catalogVersion,
  inDependencyOrder,
  localManifest,
  publishedManifest,
  registryName,
  withDependencies,
} from '../packaging/workspace.mjs'

describe('npm run pack', () => {
  it.each([
    [['ring'], ['ring', 'core']],
    [
      ['ring', '@quorate/raft', '@quorate/ring'],
      ['ring', 'raft', 'core'],
    ],
    [['conformance'], ['conformance', 'core', 'sim', 'runtime']],
    [['create-quorate'], ['create-quorate', 'quorate']],
  ])('selects %j with its dependencies', (names, folders) => {
    expect(withDependencies(names).map(({ folder }) => folder)).toEqual(folders)
  })

  it('rejects an unknown name before doing anything, and lists the valid names', () => {
    const args = [join(import.meta.dirname, '../packaging/pack.mjs'), 'ring', 'rung']
    const result = spawnSync(process.execPath, args, { encoding: 'utf8' })
    expect(result).toMatchObject({ status: 1, stdout: '' })
    expect(result.stderr).toMatch(/^unknown package "rung"; choose from: .* ring, /)
  })

  it("quotes paths for this platform's shell", () => {
    const path = process.platform === 'win32' ? "C:\\a b\\Ada's & (é)" : `/a b/Ada's "$x" (é)*`
    const command = `${quoted(process.execPath)} -p "process.argv[1]" ${quoted(path)}`
    expect(execSync(command, { encoding: 'utf8' }).trim()).toBe(path)
  })

  it('uses double quotes on Windows, and only where a path needs them', () => {
    expect(quoted('C:\\src\\quorate.tgz', 'win32')).toBe('C:\\src\\quorate.tgz')
    expect(quoted("C:\\Ada's clone", 'win32')).toBe(`"C:\\Ada's clone"`)
  })

  it('prints the commands that the install guide shows', () => {
    const guide = readFileSync(
      join(import.meta.dirname, '../../docs/get-started/install.md'),
      'utf8',
    )
    const commands = installCommands('/path/to/quorate/packed', withDependencies(['quorate']))
    for (const command of Object.values(commands))
      expect(guide).toContain(command.replaceAll('\\', '/'))
  })

  it('makes a local tarball private, with workspace dependencies only as optional peers', () => {
    const dependencies = { '@quorate/core': 'workspace:^', ws: 'catalog:' }
    const peerDependenciesMeta = { keyv: { optional: true } }
    expect(localManifest({ version: '1.2.3', dependencies, peerDependenciesMeta })).toEqual({
      version: '1.2.3',
      private: true,
      dependencies: { ws: `^${catalogVersion('ws')}` },
      peerDependencies: { '@quorate/core': '1.2.3' },
      peerDependenciesMeta: { ...peerDependenciesMeta, '@quorate/core': { optional: true } },
    })
  })

  it('pins classic-level, whose internals on-disk state relies on', () => {
    const optionalDependencies = { 'classic-level': 'catalog:' }
    expect(publishedManifest({ version: '1.2.3', optionalDependencies })).toMatchObject({
      optionalDependencies: { 'classic-level': catalogVersion('classic-level') },
    })
  })

  it('pins workspace dependencies for a registry, and also declares them as peers', () => {
    const dependencies = { '@quorate/core': 'workspace:^', ws: 'catalog:' }
    expect(
      publishedManifest({ version: '1.2.3', dependencies, peerDependencies: { keyv: '^5' } }),
    ).toEqual({
      version: '1.2.3',
      dependencies: { '@quorate/core': '1.2.3', ws: `^${catalogVersion('ws')}` },
      peerDependencies: { '@quorate/core': '1.2.3', keyv: '^5' },
    })
  })
})

describe('packing for a registry', () => {
  const readme = (folder: string): unknown =>
    packedManual(folder, undefined, { forRegistry: true }).get('README.md')

  it('only the bundle is renamed, and only registry manifests depend on the Lua engine', () => {
    const changes = allPackages().flatMap(({ name, manifest }) => {
      const [local, published] = [localManifest(manifest), publishedManifest(manifest)]
      expect(local['name']).toBe(name)
      expect(local['dependencies'] ?? {}).not.toHaveProperty('lua-redis-wasm')
      const engine = published['dependencies']?.['lua-redis-wasm']
      return published['name'] === name && engine === undefined ? [] : [[published['name'], engine]]
    })
    const exact = expect.stringMatching(/^\d+\.\d+\.\d+$/)
    expect(changes).toEqual([
      [registryName('quorate'), exact],
      ['@quorate/resp', exact],
    ])
    expect(registryName('quorate')).toMatch(/^@[\w-]+\/[\w-]+$/)
  })

  it('every package is published after those that it needs', () => {
    const order = inDependencyOrder(allPackages()).map(({ name }) => name)
    const early = order.filter((name, at) =>
      withDependencies([name]).some((needed) => order.indexOf(needed.name) > at),
    )
    expect(early).toEqual([])
    expect(order).toHaveLength(allPackages().length)
  })

  it('every README begins with its installation by name, and no packed page installs from a clone', () => {
    const starts: Record<string, string> = {
      quorate: `npm install quorate@npm:${registryName('quorate')}`,
      'create-quorate': 'npm create quorate',
    }
    const wrong = allPackages().filter(({ folder, name }) => {
      const [, command = ''] = /^```.*\n(.*)/m.exec(String(readme(folder))) ?? []
      return !`${command} `.startsWith(`${starts[name] ?? `npm install ${name}`} `)
    })
    expect(wrong.map(({ name }) => name)).toEqual([])
  })

  it('a README installs the dependencies that its example imports, and no others', () => {
    expect(readme('ring')).toContain('\nnpm install @quorate/ring\n')
    expect(readme('resp')).toMatch(/^npm install .* @quorate\/kv\b/m)
    expect(readme('quorate')).toContain('`pnpm add --allow-build=classic-level`')
  })

  it("the install guide has the bundle's name", () => {
    const files = packedManual('quorate', undefined, { forRegistry: true })
    expect(files.get('manual/docs/get-started/install.md')).toContain(
      `npm install quorate@npm:${registryName('quorate')} `,
    )
  })

  it.each(['host/demo.ts', 'tools/sim.ts'])('the hints of %s name the published bundle', (file) => {
    const source = new URL(`../../packages/quorate/src/cli/${file}`, import.meta.url)
    const hints = withRegistryHints(readFileSync(source, 'utf8')).match(/npx \S+/g)
    expect(new Set(hints)).toEqual(new Set([`npx ${registryName('quorate')}`]))
  })

  it('refuses a page that would still install from a clone', () => {
    expect(() => registryPage('docs/page.md', 'Add /path/to/quorate/packed/x.tgz.')).toThrow(
      'docs/page.md installs from a clone',
    )
  })
})

describe.each(['Node', 'a browser'])('the version check in %s', (platform) => {
  function warningsOf(versions: Record<string, string>): string[] {
    const warnings: string[] = []
    const warn = (text: string): number => warnings.push(text)
    const code = Object.entries(versions).map(([name, version]) => versionCheck({ name, version }))
    runInNewContext(
      code.join('\n'),
      platform === 'Node' ? { process: { emitWarning: warn } } : { console: { warn } },
    )
    return warnings
  }

  it('is silent for packages of one version', () => {
    expect(warningsOf({ quorate: '1.0.0', '@quorate/kv': '1.0.0' })).toEqual([])
  })

  it('warns once per additional version, with both versions and the remedy', () => {
    expect(
      warningsOf({ quorate: '1.0.0', '@quorate/core': '1.0.1', '@quorate/kv': '1.0.1' }),
    ).toEqual([
      expect.stringMatching(
        /^quorate 1\.0\.0 and @quorate\/core 1\.0\.1 .* Install the same version/,
      ),
    ])
  })
})

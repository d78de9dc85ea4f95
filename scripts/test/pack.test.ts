// Package selection, published manifests and the version check. `npm run install-check` installs real tarballs.
import { execSync, spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { runInNewContext } from 'node:vm'
import { describe, expect, it } from 'vitest'
import { installCommands, quoted } from '../packaging/pack.mjs'
import { versionCheck } from '../build/version-check.mjs'
import {
  catalogVersion,
  localManifest,
  publishedManifest,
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
      dependencies: { ws: catalogVersion('ws') },
      peerDependencies: { '@quorate/core': '1.2.3' },
      peerDependenciesMeta: { ...peerDependenciesMeta, '@quorate/core': { optional: true } },
    })
  })

  it('pins workspace dependencies for a registry, and also declares them as peers', () => {
    const dependencies = { '@quorate/core': 'workspace:^', ws: 'catalog:' }
    expect(
      publishedManifest({ version: '1.2.3', dependencies, peerDependencies: { keyv: '^5' } }),
    ).toEqual({
      version: '1.2.3',
      dependencies: { '@quorate/core': '1.2.3', ws: catalogVersion('ws') },
      peerDependencies: { '@quorate/core': '1.2.3', keyv: '^5' },
    })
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

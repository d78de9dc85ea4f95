// Every published package names its types in each of the ways that TypeScript looks for them: by
// `exports`, and for `moduleResolution: node10`, which knows no `exports`, beside them.
import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { describe, expect, it } from 'vitest'
import { allPackages } from '../packaging/workspace.mjs'

type Types = string | { readonly default: string }
interface Entry {
  readonly types: Types
  readonly default: string
}
interface Manifest {
  readonly name: string
  readonly private?: boolean
  readonly peerDependencies?: Readonly<Record<string, string>>
  readonly main?: string
  readonly types?: string
  readonly typesVersions?: Readonly<Record<string, Readonly<Record<string, readonly string[]>>>>
  readonly exports: Readonly<Record<string, Entry | string>>
}

const packages = fileURLToPath(new URL('../../packages/', import.meta.url))
const published = allPackages()
  .map(({ manifest }) => manifest as Manifest)
  .filter((manifest) => manifest.private !== true && 'exports' in manifest)

/** The declarations for programs that import the package. */
function declarations(types: Types | undefined): string | undefined {
  return typeof types === 'object' ? types.default : types
}

/** What `typesVersions` names for a path within the package; the first pattern that fits counts. */
function withoutExports({ typesVersions }: Manifest, path: string): string | undefined {
  for (const [pattern, [target = '']] of Object.entries(typesVersions?.['*'] ?? {})) {
    const [before = '', after] = pattern.split('*')
    if (after === undefined ? path === pattern : path.startsWith(before)) {
      return target.replace('*', path.slice(before.length))
    }
  }
  return undefined
}

describe('the types of a package', () => {
  it.each(published.map((manifest) => [manifest.name, manifest] as const))(
    '%s are found without `exports` too',
    (_name, manifest) => {
      const { main, types, exports } = manifest
      const entries = Object.entries(exports).flatMap(([path, entry]) =>
        typeof entry === 'string' ? [] : [[path.slice(2), entry] as const],
      )
      const own = entries.find(([path]) => path === '')?.[1]
      expect({ main, types }).toEqual({ main: own?.default, types: declarations(own?.types) })
      for (const [path, entry] of entries) {
        if (path === '') continue
        expect([path, withoutExports(manifest, path)]).toEqual([path, declarations(entry.types)])
      }
    },
  )
})

it.each(['cron', 'keyv', 'rate-limit', 'session'])(
  'the peer ranges of %s start at the oldest tested version',
  (adapter) => {
    const catalog = readFileSync(`${packages}../pnpm-workspace.yaml`, 'utf8')
    const manifest = published.find(({ name }) => name === `@quorate/${adapter}`)
    const peers = Object.entries(manifest?.peerDependencies ?? {})
    expect(peers).not.toEqual([])
    for (const [library, range] of peers)
      expect(catalog).toContain(`-oldest: npm:${library}@${/[\d.]+/.exec(range)?.[0]}\n`)
  },
)

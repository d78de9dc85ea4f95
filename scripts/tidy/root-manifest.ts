// What an installation from git sees is the root's package.json, and npm knows neither `catalog:` nor
// `workspace:`. So it repeats what packages/quorate and the catalog say, and this compares them.
import type { ExportTarget, Manifest } from './manifest.ts'
import type { Problem } from './rule.ts'

/** The files that have to agree. */
export interface RootFiles {
  /** The root's package.json. */
  readonly root: Manifest
  /** The package.json of packages/quorate. */
  readonly quorate: Manifest
  /** The root's package-lock.json. */
  readonly lock: { readonly packages?: Readonly<Record<string, Manifest>> }
  /** The text of pnpm-workspace.yaml. */
  readonly workspace: string
}

/** Versions of the catalog by package. */
function catalogOf(workspace: string): ReadonlyMap<string, string> {
  const rows = workspace.matchAll(/^ {2}'?([@\w/.-]+)'?: (\d\S*)$/gm)
  return new Map([...rows].map(([, name = '', version = '']) => [name, version]))
}

/** An entry point as the root has to name it: the built files only, below packages/quorate. */
function seenFromRoot(target: ExportTarget): ExportTarget {
  if (typeof target === 'string') return target.replace(/^\.\//, './packages/quorate/')
  const conditions = Object.entries(target).filter(([name]) => name !== '@quorate/source')
  return Object.fromEntries(conditions.map(([name, value]) => [name, seenFromRoot(value)]))
}

function isSame(one: unknown, other: unknown): boolean {
  return JSON.stringify(one) === JSON.stringify(other)
}

/** Where the manifests contradict each other. */
export function rootManifestProblems({ root, quorate, lock, workspace }: RootFiles): Problem[] {
  const wrong: string[] = []
  const catalog = catalogOf(workspace)
  const { dependencies = {}, devDependencies = {}, optionalDependencies = {} } = root
  const all = { ...dependencies, ...devDependencies, ...optionalDependencies }
  for (const [name, version] of Object.entries(all)) {
    const wanted = catalog.get(name)
    if (version !== wanted)
      wrong.push(`has ${name} ${version}, the catalog ${wanted ?? 'has none'}`)
  }
  if (!isSame(Object.keys(dependencies), Object.keys(quorate.dependencies ?? {})))
    wrong.push('has other dependencies than packages/quorate')
  if (!isSame(Object.keys(optionalDependencies), Object.keys(quorate.optionalDependencies ?? {})))
    wrong.push('has other optional dependencies than packages/quorate')
  if (root.version !== quorate.version) wrong.push(`is not at ${quorate.version}`)
  const { './package.json': self, ...entries } = quorate.exports ?? {}
  const expected = Object.entries(entries).map(([key, target]) => [key, seenFromRoot(target)])
  const { './package.json': own, ...given } = root.exports ?? {}
  if (self !== own || !isSame(given, Object.fromEntries(expected)))
    wrong.push('has other exports than packages/quorate')
  const locked = lock.packages?.['']
  if (
    locked?.version !== root.version ||
    !isSame(locked?.dependencies, root.dependencies) ||
    !isSame(locked?.optionalDependencies, root.optionalDependencies) ||
    !isSame(locked?.devDependencies, root.devDependencies)
  )
    wrong.push(
      'does not fit package-lock.json: run `npm install --package-lock-only --omit-lockfile-registry-resolved` on a copy of package.json in an empty directory, and copy the lockfile back',
    )
  return wrong.map((message) => ({ rule: 'root-manifest', path: 'package.json', line: 1, message }))
}

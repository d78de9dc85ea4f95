// The publishable packages of the workspace, their dependencies, and their published names and manifests.
// It uses only Node's modules at import, because `npm run pack` checks its arguments before installing anything.
import { existsSync, readFileSync, readdirSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { root } from '../setup.mjs'

/**
 * @typedef {object} Package
 * @property {string} folder below `packages`, such as `ring`
 * @property {string} name such as `@quorate/ring`
 * @property {string} path
 * @property {Record<string, any>} manifest
 */

/** The packages that run Lua scripts. */
export const LUA_PACKAGES = ['quorate', '@quorate/resp']

/**
 * The name of a package in a registry. On npm, `quorate` belongs to another project, so the bundle has a scoped name.
 * That name is set in the manifest of `create-quorate`, which also needs it once it is published.
 * @param {string} name
 * @returns {string}
 */
export function registryName(name) {
  if (name !== 'quorate') return name
  const file = join(root, 'packages', 'create-quorate', 'package.json')
  return JSON.parse(readFileSync(file, 'utf8')).config.bundle
}

/** @returns {Package[]} */
export function allPackages() {
  return readdirSync(join(root, 'packages')).flatMap((folder) => {
    const path = join(root, 'packages', folder)
    if (!existsSync(join(path, 'package.json'))) return []
    const manifest = JSON.parse(readFileSync(join(path, 'package.json'), 'utf8'))
    return [{ folder, name: manifest.name, path, manifest }]
  })
}

/**
 * The names of the workspace packages that a package needs.
 * @param {Pick<Package, 'name' | 'manifest'>} one
 */
function needs({ name, manifest }) {
  // The project that it creates depends on `quorate`.
  if (name === 'create-quorate') return ['quorate']
  const { dependencies = {} } = manifest
  return Object.keys(dependencies).filter((key) => dependencies[key].startsWith('workspace:'))
}

/**
 * Sorts packages so that each follows those that it needs.
 * @template {Pick<Package, 'name' | 'manifest'>} T
 * @param {readonly T[]} packages
 * @returns {T[]}
 */
export function inDependencyOrder(packages) {
  /** @type {(one: T) => T[]} */
  const withNeeds = (one) => [
    ...packages.filter(({ name }) => needs(one).includes(name)).flatMap(withNeeds),
    one,
  ]
  return [...new Set(packages.flatMap(withNeeds))]
}

/**
 * The named packages, followed by the workspace packages that they need.
 * @param {readonly string[]} names such as `ring` or `@quorate/ring`
 * @returns {Package[]}
 */
export function withDependencies(names) {
  const all = allPackages()
  const find = (/** @type {string} */ name) => {
    const found = all.find((one) => one.folder === name || one.name === name)
    if (found !== undefined) return found
    const valid = all.map((one) => one.folder).join(', ')
    throw new Error(`unknown package ${JSON.stringify(name)}; choose from: ${valid}`)
  }
  const chosen = new Set(names.map(find))
  for (const one of chosen) for (const name of needs(one)) chosen.add(find(name))
  return [...chosen]
}

/**
 * The command with which pnpm adds packages. It fails if a dependency has an install script that the project has not decided on.
 * @param {readonly Package[]} packages including their dependencies
 */
export function pnpmAdd(packages) {
  const hasAddon = packages.some(({ manifest }) => manifest.optionalDependencies?.['classic-level'])
  return hasAddon ? 'pnpm add --allow-build=classic-level' : 'pnpm add'
}

/**
 * The version of a third-party package in pnpm's catalog.
 * @param {string} name
 * @returns {string}
 */
export function catalogVersion(name) {
  const { parse } = createRequire(import.meta.url)('yaml')
  const version = parse(readFileSync(join(root, 'pnpm-workspace.yaml'), 'utf8')).catalog[name]
  if (version === undefined) throw new Error(`add ${name} to the catalog in pnpm-workspace.yaml`)
  return version
}

/**
 * The versions of a library that a tarball accepts. A range lets users install its security patches. `classic-level` has an
 * exact version, because on-disk state relies on the internals of its LevelDB.
 * @param {string} name
 */
function publishedRange(name) {
  return name === 'classic-level' ? catalogVersion(name) : `^${catalogVersion(name)}`
}

/**
 * What the package.json of every tarball has. Workspace dependencies get the exact version, so that an installation never mixes
 * versions. They are also peers, so that all packages of a project share one copy.
 * @param {Package['manifest']} manifest
 */
function pinnedManifest(manifest) {
  const published = structuredClone(manifest)
  delete published.devDependencies
  delete published.scripts
  for (const field of ['dependencies', 'optionalDependencies', 'peerDependencies']) {
    for (const [name, range] of Object.entries(manifest[field] ?? {})) {
      if (range === 'catalog:') published[field][name] = publishedRange(name)
      if (!range.startsWith('workspace:')) continue
      published[field][name] = manifest.version
      published.peerDependencies = { ...published.peerDependencies, [name]: manifest.version }
    }
  }
  return published
}

/**
 * The package.json of a tarball for a registry. The Lua engine has an exact version, because `lua-program.ts` relies on its memory layout.
 * @param {Package['manifest']} manifest
 */
export function publishedManifest(manifest) {
  const published = pinnedManifest(manifest)
  published.name = registryName(manifest.name)
  if (LUA_PACKAGES.includes(manifest.name))
    published.dependencies['lua-redis-wasm'] = catalogVersion('lua-redis-wasm')
  return published
}

/**
 * The package.json of a tarball that is installed as a file. Workspace dependencies are only optional peers, because
 * package managers look for every other kind in the registry, where the names may belong to someone else.
 * Such a package would be incomplete if installed by name, so it is private and npm refuses to publish it.
 * @param {Package['manifest']} manifest
 */
export function localManifest(manifest) {
  const local = pinnedManifest(manifest)
  local.private = true
  for (const [name, range] of Object.entries(manifest.dependencies ?? {})) {
    if (!range.startsWith('workspace:')) continue
    delete local.dependencies[name]
    local.peerDependenciesMeta = { ...local.peerDependenciesMeta, [name]: { optional: true } }
  }
  return local
}

// The publishable packages of the workspace, their dependencies and their published manifests.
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
  for (const { name, manifest } of chosen) {
    // The project that it creates depends on `quorate`.
    if (name === 'create-quorate') chosen.add(find('quorate'))
    for (const [dependency, range] of Object.entries(manifest.dependencies ?? {}))
      if (range.startsWith('workspace:')) chosen.add(find(dependency))
  }
  return [...chosen]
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
 * The package.json of a tarball for a registry. Workspace dependencies get the exact version, so that an installation never mixes
 * versions. They are also peers, so that all packages of a project share one copy.
 * @param {Package['manifest']} manifest
 */
export function publishedManifest(manifest) {
  const published = structuredClone(manifest)
  delete published.devDependencies
  delete published.scripts
  for (const field of ['dependencies', 'optionalDependencies', 'peerDependencies']) {
    for (const [name, range] of Object.entries(manifest[field] ?? {})) {
      if (range === 'catalog:') published[field][name] = catalogVersion(name)
      if (!range.startsWith('workspace:')) continue
      published[field][name] = manifest.version
      published.peerDependencies = { ...published.peerDependencies, [name]: manifest.version }
    }
  }
  return published
}

/**
 * The package.json of a tarball that is installed as a file. Workspace dependencies are only optional peers, because
 * package managers look for every other kind in the registry, where the names may belong to someone else.
 * Such a package would be incomplete if installed by name, so it is private and npm refuses to publish it.
 * @param {Package['manifest']} manifest
 */
export function localManifest(manifest) {
  const local = publishedManifest(manifest)
  local.private = true
  for (const [name, range] of Object.entries(manifest.dependencies ?? {})) {
    if (!range.startsWith('workspace:')) continue
    delete local.dependencies[name]
    local.peerDependenciesMeta = { ...local.peerDependenciesMeta, [name]: { optional: true } }
  }
  return local
}

// The packages and their public entry points, in the sections that the site presents them in.
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

/**
 * @typedef {object} Package
 * @property {string} folder below `packages`
 * @property {string} name
 * @property {string} description
 * @property {string[]} keywords
 * @property {{ name: string, file: string }[]} entryPoints import specifiers and source files
 */

/** The directory of all packages. */
export const packagesPath = fileURLToPath(new URL('../../../packages/', import.meta.url))

/** @type {Package[]} */
export const packages = readdirSync(packagesPath)
  .filter((folder) => existsSync(join(packagesPath, folder, 'package.json')))
  .map(readPackage)

const listed = {
  'Key-value store': ['quorate', 'kv', 'log', 'blobs'],
  'Consensus and partitioning': ['raft', 'paxos', 'ring'],
  'Storage and transport': [
    'storage-fs',
    'storage-sqlite',
    'storage-memory',
    'storage-adapter',
    'transport-ws',
    'transport-memory',
  ],
  Composition: ['runtime', 'cluster', 'core'],
  Testing: ['conformance', 'sim', 'linearizability'],
}

/** Packages by topic. Those that are not listed above are integrations. */
export const sections = [
  ...Object.entries(listed).map(([title, folders]) => ({
    title,
    members: folders.flatMap((folder) => packages.filter((one) => one.folder === folder)),
  })),
  {
    title: 'Integrations',
    members: packages.filter(({ folder }) => !Object.values(listed).flat().includes(folder)),
  },
]

/** @param {string} name of a package or an entry point */
export function unscoped(name) {
  return name.replace('@quorate/', '')
}

/**
 * @param {string} folder
 * @returns {Package}
 */
function readPackage(folder) {
  const path = join(packagesPath, folder)
  const { name, description, keywords, exports } = JSON.parse(
    readFileSync(join(path, 'package.json'), 'utf8'),
  )
  const options = join(path, 'typedoc.json')
  /** @type {string[]} */
  const files = existsSync(options)
    ? JSON.parse(readFileSync(options, 'utf8')).entryPoints
    : ['src/index.ts'].filter((file) => existsSync(join(path, file)))
  const entryPoints = files.map((file) => {
    const subpath = Object.keys(exports ?? {}).find(
      (key) => exports[key]['@quorate/source'] === `./${file}`,
    )
    if (subpath === undefined)
      throw new Error(`${name} must export ${file}, or omit it from entryPoints in ${options}`)
    return { name: name + subpath.slice(1), file: join(path, file) }
  })
  return { folder, name, description, keywords, entryPoints }
}

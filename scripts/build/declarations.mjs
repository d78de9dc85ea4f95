// The types of all packages as declarations, made file by file from the sources in a moment. The packages
// ship them, and the report of the public surface is made of them.
import { existsSync, mkdirSync, readFileSync, readdirSync, writeFileSync } from 'node:fs'
import { dirname, join, posix, relative } from 'node:path'
import { fileURLToPath } from 'node:url'
import { isolatedDeclarationSync } from 'oxc-transform'

const PACKAGES = fileURLToPath(new URL('../../packages', import.meta.url))

/**
 * The package.json of a package's folder.
 * @param {string} folder
 * @returns {{
 *   name: string, version: string, exports?: Record<string, any>,
 *   dependencies: Record<string, string>, peerDependencies?: Record<string, string>,
 *   optionalDependencies?: Record<string, string>,
 * }}
 */
export function manifestOf(folder) {
  return JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'))
}

/**
 * The entry points of every package but `quorate`: `@quorate/raft/trace`, and the source behind it.
 * @param {string} packages the folder that holds the packages
 * @returns {Record<string, string>}
 */
export function findParts(packages = PACKAGES) {
  const folders = readdirSync(packages).filter(
    (folder) => folder !== 'quorate' && existsSync(join(packages, folder, 'package.json')),
  )
  return Object.fromEntries(
    folders.flatMap((folder) => {
      const { name, exports = {} } = manifestOf(join(packages, folder))
      return Object.entries(exports).flatMap(([key, target]) => {
        const source = target['@quorate/source']
        return source === undefined ? [] : [[posix.join(name, key), join(packages, folder, source)]]
      })
    }),
  )
}

/**
 * Where the declarations of a source file lie: `types/raft/options.d.ts`.
 * @param {string} source
 * @param {string} packages the folder that holds the packages
 */
export function declarationFile(source, packages = PACKAGES) {
  const [folder = '', , ...inside] = relative(packages, source).split(/[/\\]/)
  return join('types', folder, ...inside).replace(/\.ts$/, '.d.ts')
}

/**
 * How one file of declarations names another.
 * @param {string} from
 * @param {string} to
 */
function specifier(from, to) {
  const path = relative(dirname(from), to)
    .replaceAll('\\', '/')
    .replace(/\.d\.ts$/, '.js')
  return path.startsWith('.') ? path : `./${path}`
}

/**
 * The declarations of some source files and of every file that these refer to, by where they lie.
 * @param {readonly string[]} sources
 * @param {Record<string, string>} parts
 * @param {string} packages the folder that holds the packages
 * @param {ReadonlyMap<string, string>} entryFiles by source, the file through which other packages import it
 * @returns {Map<string, string>}
 */
export function declarationsOf(sources, parts, packages = PACKAGES, entryFiles = new Map()) {
  const files = new Set(sources)
  const found = new Map()
  for (const file of files) {
    const { code, errors } = isolatedDeclarationSync(file, readFileSync(file, 'utf8'))
    if (errors[0] !== undefined)
      throw new Error(`${relative(packages, file)}: ${errors[0].message}`)
    const target = declarationFile(file, packages)
    const text = code.replace(
      /(?<=\bfrom |\bimport\(|^import )(["'])([^"'\n]+)\1/gm,
      (whole, /** @type {string} */ quote, /** @type {string} */ name) => {
        const source = name.startsWith('.') ? join(dirname(file), name) : parts[name]
        if (source === undefined) return whole
        files.add(source)
        const entry = name in parts ? entryFiles.get(source) : undefined
        return `${quote}${specifier(target, entry ?? declarationFile(source, packages))}${quote}`
      },
    )
    // Only files inside refer to it, and its types are not installed with it.
    found.set(target, text.replace(/^import .* from "ws";/gm, '// @ts-ignore\n$&'))
  }
  return found
}

/**
 * Writes the declarations of entry points, and of every file that these refer to, into `dist`.
 *
 * Packages import each other through their entry points: with `declaration: true`, TypeScript names an inferred type only by an
 * entry point that the program has loaded. The paths are relative, because the bundle can be installed under any name.
 * @param {string} dist
 * @param {Record<string, string>} entries sources, by their path in `dist` without an extension
 * @param {Record<string, string>} parts the packages to include; others stay imports
 */
export function writeDeclarations(dist, entries, parts) {
  const entryFiles = new Map(
    Object.entries(entries).map(([name, source]) => [source, `${name}.d.ts`]),
  )
  const files = declarationsOf(Object.values(entries), parts, PACKAGES, entryFiles)
  for (const [name, source] of Object.entries(entries))
    files.set(`${name}.d.ts`, `export * from '${specifier(name, declarationFile(source))}'\n`)
  for (const [name, text] of files) {
    const target = join(dist, name)
    mkdirSync(dirname(target), { recursive: true })
    // The marker makes a class nominal, and so incompatible between `quorate` and a single package.
    writeFileSync(target, text.replace(/^\s*#private;\n/gm, ''))
  }
}

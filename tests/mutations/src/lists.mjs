// Reads the lists of mutants, and applies one to a text. Written in plain JavaScript, since the
// configuration of vitest and a command of Node both need it before anything is compiled.
import { existsSync, readFileSync, readdirSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { build } from 'esbuild'

/** The root of the repository: `import.meta.url` may be that of the bundled configuration. */
export const root = findRoot()
const folder = join(root, 'tests', 'mutations', 'mutants')

/**
 * @typedef {import('./mutant.ts').Mutant} Mutant
 * @typedef {import('./mutant.ts').Edit} Edit
 * @typedef {import('./mutant.ts').Killer} Killer
 * @typedef {import('./mutant.ts').NotApplicable} NotApplicable
 * @typedef {{ name: string, folder: string, mutants: readonly Mutant[], notApplicable: readonly NotApplicable[] }} List
 */

function findRoot() {
  let at = dirname(fileURLToPath(import.meta.url))
  for (;;) {
    try {
      readFileSync(join(at, 'pnpm-workspace.yaml'))
      return at
    } catch {
      const up = dirname(at)
      if (up === at) throw new Error('not inside the repository')
      at = up
    }
  }
}

/**
 * Every list, with the names of its file and folder.
 * @returns {Promise<List[]>}
 */
export async function readLists() {
  const files = readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .filter((file) => file.endsWith('.ts'))
    .toSorted()
  const { outputFiles } = await build({
    entryPoints: files.map((file) => join(folder, file)),
    outdir: folder,
    bundle: true,
    write: false,
    format: 'esm',
    platform: 'node',
    logLevel: 'silent',
  })
  return Promise.all(
    outputFiles.map(async ({ path, contents }) => {
      const code = Buffer.from(contents).toString('base64')
      const module = await import(`data:text/javascript;base64,${code}`)
      return {
        name: basename(path, '.js'),
        folder: basename(dirname(path)),
        mutants: module.mutants ?? [],
        notApplicable: module.notApplicable ?? [],
      }
    }),
  )
}

/**
 * All changes of a mutant.
 * @param {Mutant} mutant
 * @returns {readonly Edit[]}
 */
export function editsOf({ file, find, replace, also = [] }) {
  return [{ file, find, replace }, ...also]
}

/**
 * The killers of a mutant, none abbreviated.
 * @param {Mutant} mutant
 * @returns {readonly Killer[]}
 */
export function killersOf({ killedBy }) {
  return killedBy
    .map((killer) => (typeof killer === 'string' ? { file: killer } : killer))
    .map((killer) => ({ ...killer, file: withTier(killer.file) }))
}

/**
 * The path of a test file with the suffix of its tier. Mutants omit the suffix, so that a test can change tiers.
 * @param {string} file
 */
function withTier(file) {
  const paths = ['', '.long', '.soak'].map((tier) => file.replace(/\.test\.ts$/, `${tier}$&`))
  return paths.find((path) => existsSync(join(root, path))) ?? file
}

/**
 * A text with one edit made; throws where the place is not there, or there more than once.
 * @param {string} id
 * @param {Edit} edit
 * @param {string} text
 */
export function applyEdit(id, { file, find, replace }, text) {
  const places = text.split(find).length - 1
  if (find === '' || places !== 1) {
    throw new Error(`mutant ${id}: its text occurs ${places} times in ${file}, not once`)
  }
  if (find === replace) throw new Error(`mutant ${id} changes nothing`)
  return text.replace(find, () => replace)
}

/**
 * Why a mutant no longer fits the sources or tests; `undefined` if it can run.
 * @param {Mutant} mutant
 * @returns {string | undefined}
 */
export function staleReason(mutant) {
  const missing = [...editsOf(mutant), ...killersOf(mutant)].find(
    ({ file }) => !existsSync(join(root, file)),
  )
  if (missing !== undefined) return `mutant ${mutant.id}: ${missing.file} does not exist`
  /** @type {Map<string, string>} */
  const texts = new Map()
  for (const edit of editsOf(mutant)) {
    const text = texts.get(edit.file) ?? readFileSync(join(root, edit.file), 'utf8')
    try {
      texts.set(edit.file, applyEdit(mutant.id, edit, text))
    } catch (error) {
      return /** @type {Error} */ (error).message
    }
  }
  return undefined
}

/**
 * A killer as the environment and arguments that run it.
 * @param {Killer} killer
 */
export function killerName({ file, name, env = {} }) {
  const settings = Object.entries(env).map(([key, value]) => `${key}=${value}`)
  return [...settings, file, ...(name === undefined ? [] : [`-t "${name}"`])].join(' ')
}

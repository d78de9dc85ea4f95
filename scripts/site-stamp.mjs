// Records which sources the documentation site was built from, so that `npm run docs:serve` can
// skip a build that takes minutes.
import { createHash } from 'node:crypto'
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

/** Inside the built site, so that whatever deletes or replaces the site also deletes the stamp. */
const STAMP = 'docs/.vitepress/dist/.sources'

/** The reference and the lab are made from the packages, so the sources are more than `docs`. */
const SOURCES = /^(?:(?:docs|packages|apps|scripts)(?:\/|$)|[^/]+\.(?:json|yaml)$)/
const OUTPUTS = [
  /\/(?:node_modules|dist|\.turbo)$|\.tsbuildinfo$/,
  /^docs\/(?:generated|public\/lab|\.vitepress\/(?:cache|\.temp))$/,
]

/**
 * Calls `build`, unless the site in the workspace `root` was built from the present sources.
 * @param {string} root
 * @param {() => void} build must throw if it fails
 */
export function buildIfChanged(root, build) {
  const stamp = join(root, STAMP)
  // Hashed before the build, so that a file edited during the build causes another build.
  const hash = createHash('sha256')
  for (const path of sourcesIn(root, '').toSorted())
    hash.update(`\0${path}\0`).update(readFileSync(join(root, path)))
  const wanted = hash.digest('hex')
  if (existsSync(stamp) && readFileSync(stamp, 'utf8') === wanted) return
  rmSync(stamp, { force: true })
  build()
  writeFileSync(stamp, wanted)
}

/**
 * @param {string} root
 * @param {string} folder empty, or with a trailing slash
 * @returns {string[]}
 */
function sourcesIn(root, folder) {
  return readdirSync(join(root, folder), { withFileTypes: true }).flatMap((entry) => {
    const path = folder + entry.name
    if (!SOURCES.test(path) || OUTPUTS.some((pattern) => pattern.test(path))) return []
    if (entry.isDirectory()) return sourcesIn(root, `${path}/`)
    return entry.isFile() ? [path] : []
  })
}

// Makes the links of a package README work outside the repository. They point to the repository's URL
// if it has one, and otherwise to copies of the linked pages in the package's `manual` folder.
import { existsSync, readFileSync } from 'node:fs'
import { join, posix } from 'node:path'
import { registryPage } from './registry-pages.mjs'
import { root } from '../setup.mjs'

const FENCE_OR_LINK = /^```[\s\S]*?^```|(!?)\[([^\]]*)\]\(([^):#\s]+)(#[^)]*)?\)/gm

/**
 * The README of a package and the pages that it needs, by their paths in the package. `quorate` gets
 * every reachable page, and other packages only those that the README links to. A link to a file
 * that is left out becomes its path in the repository.
 * @param {string} folder of the package, below `packages`
 * @param {string | undefined} repository such as `https://HOST/OWNER/NAME`
 * @param {{ forRegistry?: boolean }} options
 * @returns {Map<string, string | Buffer>}
 */
export function packedManual(folder, repository, { forRegistry = false } = {}) {
  const readme = `packages/${folder}/README.md`
  // Grows while it is iterated, until no page links to a new one.
  const places = new Map([[readme, 'README.md']])
  /** @type {Map<string, string | Buffer>} */
  const files = new Map()
  for (const [source, place] of places) {
    const content = readFileSync(join(root, source))
    const followsLinks = source === readme || folder === 'quorate'
    /** @type {(match: string, image: string, label: string, path?: string, anchor?: string) => string} */
    const relink = (match, image, label, path, anchor = '') => {
      if (path === undefined) return match
      const target = posix.join(posix.dirname(source), path)
      if (repository !== undefined)
        return `${image}[${label}](${repository}/${image ? 'raw' : 'blob'}/main/${target}${anchor})`
      const isPage = /\.(?:md|png|svg)$/.test(target) && existsSync(join(root, target))
      if (followsLinks && isPage && !places.has(target)) places.set(target, `manual/${target}`)
      const isSource = folder !== 'quorate' && target.startsWith(`packages/${folder}/src/`)
      const packed = isSource ? posix.relative(`packages/${folder}`, target) : places.get(target)
      if (packed === undefined) return `${label} (\`${target}\` in the repository)`
      return `${image}[${label}](${posix.relative(posix.dirname(place), packed)}${anchor})`
    }
    if (source.endsWith('.md')) {
      const text = forRegistry ? registryPage(source, content.toString()) : content.toString()
      files.set(place, text.replaceAll(FENCE_OR_LINK, relink))
    } else files.set(place, content)
  }
  return files
}

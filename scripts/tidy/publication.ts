// What a registry shows of a package and checks when it is published: its keywords, its repository,
// and which files are in it.
import { addressesOf } from '../release/repository.mjs'
import type { PackageFolder } from './manifest.ts'
import type { Problem } from './rule.ts'

const KEYWORDS_MIN = 4
const unpublished = /^(?:tests?|\.|\*|node_modules)(?:\/|$)|\.log$/

/**
 * Every package is found by what it does, and leads to its sources and to the place for reports.
 *
 * @param address - the repository's, as the root's package.json has it; `undefined`: not published yet
 */
export function publicationProblems(pack: PackageFolder, address: string | undefined): Problem[] {
  const { manifest, folder } = pack
  const wrong: string[] = []
  const keywords = new Set(manifest.keywords)
  if (keywords.size < KEYWORDS_MIN || keywords.size !== manifest.keywords?.length)
    wrong.push(`has fewer than ${KEYWORDS_MIN} different keywords`)
  if (manifest.publishConfig?.['provenance'] !== true) wrong.push('is published without provenance')
  for (const file of manifest.files ?? [])
    if (unpublished.test(file)) wrong.push(`publishes ${file}`)
  for (const [name, expected] of Object.entries(addressesOf(address, folder))) {
    const found = manifest[name as 'repository' | 'homepage' | 'bugs']
    if (JSON.stringify(found) !== JSON.stringify(expected))
      wrong.push(
        `has another ${name} than the root's package.json leads to: ${JSON.stringify(expected)}`,
      )
  }
  return wrong.map((message) => ({
    rule: 'publication',
    path: `packages/${folder}/package.json`,
    line: 1,
    message,
  }))
}

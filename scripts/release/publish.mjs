// `npm run publish-packed`: publishes the tarballs in `packed`, and skips versions that the registry has, so that an interrupted
// run can be repeated. Arguments go to `npm publish`. `changeset publish` would pack the folders again, without their packed manifests.
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { tarballOf } from '../packaging/pack.mjs'
import { allPackages } from '../packaging/workspace.mjs'
import { main, root } from '../setup.mjs'

/** On Windows, npm is a batch file. */
const shell = process.platform === 'win32'

/**
 * Whether the registry has a version of a package.
 * @param {string} name
 * @param {string} version
 * @param {string} cwd
 * @returns {boolean}
 * @throws if the registry does not say
 */
function isPublished(name, version, cwd) {
  const args = ['view', name, 'versions', '--json']
  const { status, stdout, stderr, error } = spawnSync('npm', args, { cwd, shell, encoding: 'utf8' })
  if (status === 0) return [JSON.parse(stdout)].flat(2).includes(version)
  if (/"code": "E404"/.test(stdout)) return false
  throw error ?? new Error(`cannot list the published versions of ${name}:\n${stderr}`)
}

/**
 * Publishes each package whose version the registry lacks, and stops at the first failure.
 * @param {string} folder of the tarballs
 * @param {readonly { name: string, manifest: Record<string, any> }[]} packages
 * @param {readonly string[]} options of `npm publish`
 */
export function publish(folder, packages, options) {
  for (const { name, manifest } of packages) {
    if (isPublished(name, manifest.version, folder)) {
      console.log(`Skipped ${name}@${manifest.version}, which is already published.`)
      continue
    }
    const args = ['publish', `./${tarballOf(name)}`, ...options]
    const { status, error } = spawnSync('npm', args, { cwd: folder, shell, stdio: 'inherit' })
    if (status !== 0) throw error ?? new Error(`publishing ${name} failed; run again to continue`)
  }
}

if (process.argv[1] === fileURLToPath(import.meta.url))
  await main(() => publish(join(root, 'packed'), allPackages(), process.argv.slice(2)))

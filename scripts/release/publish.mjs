// `npm run publish-packed`: publishes the tarballs in `packed`, and skips versions that the registry has, so that an interrupted
// run can be repeated. Arguments go to npm. `changeset publish` would pack the folders again, without their packed manifests.
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { tarballOf } from '../packaging/pack.mjs'
import { allPackages, inDependencyOrder, registryName } from '../packaging/workspace.mjs'
import { askRegistry, shell } from './registry.mjs'
import { main, root } from '../setup.mjs'

/**
 * Publishes each package whose version the registry lacks, and stops at the first failure. Dependencies come first.
 *
 * npm hides a new version while it scans it. Only the conflict of a second upload then shows that the version exists.
 * @param {string} folder of the tarballs
 * @param {readonly { name: string, manifest: Record<string, any> }[]} packages
 * @param {readonly string[]} options of npm
 */
export function publish(folder, packages, options) {
  for (const one of inDependencyOrder(packages)) {
    const name = registryName(one.name)
    const release = `${name}@${one.manifest.version}`
    if (askRegistry(['view', release, 'version', ...options], folder) !== undefined) {
      console.log(`Skipped ${release}, which is already published.`)
      continue
    }
    const args = ['publish', `./${tarballOf(one.name)}`, ...options]
    const { status, error, stderr } = spawnSync('npm', args, {
      cwd: folder,
      shell,
      encoding: 'utf8',
      stdio: ['inherit', 'inherit', 'pipe'],
    })
    if (status !== 0 && /\bE409\b[^]*previously (staged|published)/.test(stderr)) {
      console.log(`Skipped ${release}, which npm has received but does not list yet.`)
      continue
    }
    process.stderr.write(stderr ?? '')
    const remedy = 'run again to continue, after a pause if the error is E429 (rate limit)'
    if (status !== 0) throw error ?? new Error(`publishing ${name} failed; ${remedy}`)
  }
}

if (process.argv[1] === fileURLToPath(import.meta.url))
  await main(() => publish(join(root, 'packed'), allPackages(), process.argv.slice(2)))

// The released commits and their sources from git history, for the check of released programs and the upgrade tests.
import { execFileSync, spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { root } from '../setup.mjs'

/** The commit of each release, newest first. Source comments call 0.0.0 "the first 0.0.0 build". */
export const RELEASES = {
  '0.8.0': '16b19fd1b0f20f64ec6dcd5f3801aa35722eba8d',
  '0.7.0': 'd2ee5db94115e69950c7244f70a1075261048dfc',
  '0.6.0': '0bd19cd4a2cb8bb0f80432280d39031b66231683',
  '0.5.0': '6d493b46fc9a5be75fb4b1d61528d41b8b844b25',
  '0.4.0': '5b5ea1ea42ec80e7c0a894c03f0ec334070a2b4d',
  '0.3.0': '994ffc9b7eacf6a066e4a2acae94059e1fecfd06',
  '0.2.0': '1d641818d653bf8ea7ec6767d4ca5fdba920d927',
  '0.1.0': '3c9153111383b80b94d58b0f994d9b95392e1cd5',
  '0.0.0': 'a98b7fd4dbb20f1ca77a3f28c8e579413b2b3355',
}

/** @typedef {keyof typeof RELEASES} Version */

/**
 * The release whose hosts, clients and documented programs must work with today's code. Of older releases, only the data must open.
 * @type {Version}
 */
export const PREVIOUS = '0.8.0'

/**
 * Whether git history contains the releases. Warns if it does not, as in a shallow clone or a source archive.
 * @returns {boolean}
 * @throws if a commit is missing under `QUORATE_REQUIRE_TOOLS=1`, which CI sets
 */
export function hasReleases() {
  const missing = Object.values(RELEASES).find(
    (commit) => spawnSync('git', ['cat-file', '-e', commit], { cwd: root }).status !== 0,
  )
  if (missing === undefined) return true
  const reason = `release ${missing} is not in git history; use a full clone, or run "git fetch --unshallow"`
  if (process.env.QUORATE_REQUIRE_TOOLS === '1') throw new Error(reason)
  console.warn(`skipped: ${reason}`)
  return false
}

/**
 * Writes `packages` and `apps` of a release, without tests, into an existing directory.
 * @param {Version} version
 * @param {string} directory
 */
export function extractRelease(version, directory) {
  const archive = join(directory, 'release.tar')
  const paths = ['packages', 'apps', ':(exclude,glob)*/*/test/**']
  execFileSync('git', ['archive', '-o', archive, RELEASES[version], ...paths], { cwd: root })
  execFileSync('tar', ['-xf', archive, '-C', directory])
}

/**
 * The text of a file in a release.
 * @param {Version} version
 * @param {string} path
 * @returns {string}
 */
export function releasedFile(version, path) {
  return execFileSync('git', ['show', `${RELEASES[version]}:${path}`], {
    cwd: root,
    encoding: 'utf8',
  })
}

/**
 * The paths of all files in a release.
 * @param {Version} version
 * @returns {string[]}
 */
export function releasedFiles(version) {
  const args = ['ls-tree', '-r', '--name-only', RELEASES[version]]
  return execFileSync('git', args, { cwd: root, encoding: 'utf8' }).trimEnd().split('\n')
}

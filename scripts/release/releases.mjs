// The released commits and their sources from git history, for the API check and the upgrade tests.
import { execFileSync, spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { root } from '../setup.mjs'

/** The commit of version 0.1.0. */
export const V0_1_0 = '3c9153111383b80b94d58b0f994d9b95392e1cd5'
/** The commit of version 0.2.0. */
export const V0_2_0 = '1d641818d653bf8ea7ec6767d4ca5fdba920d927'
/** The commit of version 0.3.0. */
export const V0_3_0 = '994ffc9b7eacf6a066e4a2acae94059e1fecfd06'
/** The commit of version 0.4.0. */
export const V0_4_0 = '5b5ea1ea42ec80e7c0a894c03f0ec334070a2b4d'
/** The commit of version 0.5.0. */
export const V0_5_0 = '6d493b46fc9a5be75fb4b1d61528d41b8b844b25'
/** The commit of version 0.6.0. */
export const V0_6_0 = '0bd19cd4a2cb8bb0f80432280d39031b66231683'
/** The commit of version 0.7.0. */
export const V0_7_0 = 'd2ee5db94115e69950c7244f70a1075261048dfc'

/**
 * The commits that later versions must stay compatible with, newest first. Source comments call the last one "the first
 * 0.0.0 build".
 * @type {readonly [string, ...string[]]}
 */
export const RELEASES = [
  V0_7_0,
  V0_6_0,
  V0_5_0,
  V0_4_0,
  V0_3_0,
  V0_2_0,
  '2562ad3cd8a48b717fce82adf7eb04a95b06ab42',
  'aec223b3914dc45043f8a5f11d7eba25e85dcb82',
  V0_1_0,
  '7ee736471f99db6fe855dd928efbd443f5a2cba5',
  '018e0d910214a6bb8f3c18e5b6e0aaff17d45ad0',
  'a98b7fd4dbb20f1ca77a3f28c8e579413b2b3355',
]

/**
 * Whether git history contains the releases. Warns if it does not, as in a shallow clone or a source archive.
 * @param {readonly string[]} commits
 * @returns {boolean}
 * @throws if a commit is missing under `QUORATE_REQUIRE_TOOLS=1`, which CI sets
 */
export function hasReleases(commits = RELEASES) {
  const missing = commits.find(
    (commit) => spawnSync('git', ['cat-file', '-e', commit], { cwd: root }).status !== 0,
  )
  if (missing === undefined) return true
  const reason = `release ${missing} is not in git history; use a full clone, or run "git fetch --unshallow"`
  if (process.env.QUORATE_REQUIRE_TOOLS === '1') throw new Error(reason)
  console.warn(`skipped: ${reason}`)
  return false
}

/**
 * Writes `packages` and `apps` of a commit, without tests, into an existing directory.
 * @param {string} commit
 * @param {string} directory
 */
export function extractRelease(commit, directory) {
  const archive = join(directory, 'release.tar')
  const paths = ['packages', 'apps', ':(exclude,glob)*/*/test/**']
  execFileSync('git', ['archive', '-o', archive, commit, ...paths], { cwd: root })
  execFileSync('tar', ['-xf', archive, '-C', directory])
}

/**
 * The text of a file in a commit.
 * @param {string} commit
 * @param {string} path
 * @returns {string}
 */
export function releasedFile(commit, path) {
  return execFileSync('git', ['show', `${commit}:${path}`], { cwd: root, encoding: 'utf8' })
}

// The changelog module of `changeset version`. Changesets updates only the workspace packages, but an installation from git
// uses the root's manifest and changelog, so this module carries the new version and the summaries there.
import { readFileSync, writeFileSync } from 'node:fs'
import standard from '@changesets/cli/changelog'

// Changesets loads this file with `require`, which refuses the top-level await of `setup.mjs`.
const root = new URL('../../', import.meta.url)

/**
 * The summaries of this release by the ID of their changeset. Changesets passes each once for every package that it names.
 * @type {Map<string, string>}
 */
const summaries = new Map()

/**
 * The changelog with a section for `version` above the earlier releases, one list item per summary.
 * The section "Unreleased", which has the upgrade steps, becomes its end.
 * @param {string} changelog
 * @param {string} version
 * @param {readonly string[]} texts
 * @returns {string}
 */
export function withRelease(changelog, version, texts) {
  const items = texts
    .map((text) => text.replaceAll('\r\n', '\n').trim())
    .map((body) => (body.startsWith('- ') ? body : `- ${body.replaceAll(/\n(?=.)/g, '\n  ')}`))
  const [introduction, ...releases] = changelog.split(/^(?=## )/m)
  const earlier = releases.join('').replace('## Unreleased\n\n', '')
  return `${introduction}## ${version}\n\n${items.join('\n')}\n\n${earlier}`
}

/** @type {(file: string) => string} */
const read = (file) => readFileSync(new URL(file, root), 'utf8')

/** Gives the root's files the version of the packages, if that has changed. */
function updateRoot() {
  const { version } = JSON.parse(read('packages/quorate/package.json'))
  const manifest = JSON.parse(read('package.json'))
  if (manifest.version === version) return
  const lock = JSON.parse(read('package-lock.json'))
  for (const entry of [manifest, lock, lock.packages['']]) entry.version = version
  const files = {
    'package.json': `${JSON.stringify(manifest, null, 2)}\n`,
    'package-lock.json': `${JSON.stringify(lock, null, 2)}\n`,
    'CHANGELOG.md': withRelease(read('CHANGELOG.md'), version, [...summaries.values()]),
  }
  for (const [file, text] of Object.entries(files)) writeFileSync(new URL(file, root), text)
}

/** @type {typeof standard} */
const functions = {
  ...standard,
  getReleaseLine(changeset, type, options) {
    // Changesets writes the versions after it has asked for all lines, and has no later hook.
    if (summaries.size === 0) process.once('exit', updateRoot)
    summaries.set(changeset.id, changeset.summary)
    return standard.getReleaseLine(changeset, type, options)
  },
}

export default functions

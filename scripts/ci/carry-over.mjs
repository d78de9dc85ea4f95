// Which results of an earlier `.ci/run` still hold after some files have changed. In doubt, none does.
import { codeOfTest } from '../vitest/test-clocks.mjs'

/**
 * @typedef {object} Result
 * @property {string} group a stage of gates, or one run of Vitest
 * @property {string} name a gate, a test file, or `*` for the group as a whole
 * @property {number} passed
 * @property {number} failed
 */

/** @typedef {{ path: string, isDeleted: boolean }} Change */

/** Later gates of a stage use the output of earlier ones, so a stage is carried over only as a whole. */
const STAGES = new Set(['gates', 'packaging', 'docs'])

/**
 * Documents and other tests may link to a test file, so its deletion can affect anything.
 * @param {Change} change
 * @returns {'test' | 'document' | 'other'}
 */
function kindOf({ path, isDeleted }) {
  if (isDeleted || /\/(?:testdata|templates)\//.test(path)) return 'other'
  if (path.endsWith('.test.ts')) return 'test'
  return path.endsWith('.md') ? 'document' : 'other'
}

/** What the code of a test contains if it may read a file of each kind. */
const READS = { test: /\.test\b/, document: /\.md\b|\bdocs\b|README/ }

/**
 * Whether a change can alter a result.
 * @param {Change} change
 * @param {Result} result
 * @returns {boolean}
 */
export function affects(change, { group, name }) {
  const kind = kindOf(change)
  if (kind === 'other') return true
  // Documents are formatted, packed and built into the site. Tests are only checked as sources.
  if (STAGES.has(group)) return kind === 'document' || group === 'gates'
  // The tests of `scripts` check the whole repository.
  if (name === change.path || name === '*' || name.startsWith('scripts/')) return true
  return codeOfTest(name).some((code) => READS[kind].test(code.replaceAll('.test(', '')))
}

/**
 * The results that need not be obtained again.
 * @param {readonly Result[]} results
 * @param {readonly Change[]} changes
 * @returns {Result[]}
 */
export function carriedOver(results, changes) {
  if (changes.some((change) => kindOf(change) === 'other')) return []
  const groups = (/** @type {(result: Result) => boolean} */ holds) =>
    new Set(results.filter(holds).map(({ group }) => group))
  const ended = groups(({ name }) => name === '*')
  const spoilt = groups(
    ({ group, name, failed }) => failed > 0 && (name === '*' || STAGES.has(group)),
  )
  return results.filter(
    (result) =>
      result.failed === 0 &&
      !spoilt.has(result.group) &&
      (ended.has(result.group) || !STAGES.has(result.group)) &&
      !changes.some((change) => affects(change, result)),
  )
}

// The record of a `.ci/run`: `run.json` says what was checked, and `results.tsv` gains a row for each test file and gate.
import { execFileSync } from 'node:child_process'
import { appendFileSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { affects, carriedOver } from './carry-over.mjs'

/** @typedef {import('./carry-over.mjs').Result} Result */

/**
 * @typedef {object} Run
 * @property {string} commit
 * @property {string[]} trees git's ids of the working tree, with uncommitted changes, at the start and at the end
 * @property {string} settings whatever else decides the results
 * @property {Result[]} unexplained failures of the previous run that no change since can have fixed
 */

/**
 * @param {string} directory of the record, which git must ignore
 * @param {string[]} args
 * @param {NodeJS.ProcessEnv} [env]
 */
function git(directory, args, env) {
  return execFileSync('git', args, {
    cwd: directory,
    env: { ...process.env, ...env },
    encoding: 'utf8',
    stdio: 'pipe',
    maxBuffer: 1 << 26,
  }).trim()
}

/**
 * The current commit and working tree; empty strings without git. The user's index stays as it is.
 * @param {string} directory
 */
function snapshot(directory) {
  const env = { GIT_INDEX_FILE: join(directory, 'index') }
  try {
    git(directory, ['read-tree', 'HEAD'], env)
    // An unpacked archive may lie in a repository that does not track it.
    git(directory, ['ls-files', '--error-unmatch', '..'], env)
    git(directory, ['add', '--all', ':/'], env)
    return {
      commit: git(directory, ['rev-parse', 'HEAD']),
      tree: git(directory, ['write-tree'], env),
    }
  } catch {
    return { commit: '', tree: '' }
  } finally {
    rmSync(env.GIT_INDEX_FILE, { force: true })
  }
}

/**
 * @param {string} directory
 * @param {string} from
 * @param {string} to
 * @returns {import('./carry-over.mjs').Change[]}
 * @throws if git does not have both trees
 */
function changesBetween(directory, from, to) {
  const args = ['diff', '--name-status', '--no-renames', '--no-relative', '-z', from, to]
  return [...git(directory, args).matchAll(/(\w)\0([^\0]+)\0/g)].map(([, status, path = '']) => ({
    path,
    isDeleted: status === 'D',
  }))
}

/**
 * @param {string} directory
 * @returns {Run}
 */
function readRun(directory) {
  return JSON.parse(readFileSync(join(directory, 'run.json'), 'utf8'))
}

/**
 * The recorded results. A row that an interruption has truncated is ignored.
 * @param {string} directory
 * @returns {Result[]}
 */
export function readResults(directory) {
  const text = readFileSync(join(directory, 'results.tsv'), 'utf8')
  return [...text.matchAll(/^(.+)\t(.+)\t(\d+)\t(\d+)\n/gm)].map(
    ([, group = '', name = '', passed, failed]) => ({
      group,
      name,
      passed: Number(passed),
      failed: Number(failed),
    }),
  )
}

/**
 * @param {string} directory
 * @param {readonly Result[]} results
 * @returns {void}
 */
export function addResults(directory, results) {
  const rows = results.map(
    ({ group, name, passed, failed }) => `${group}\t${name}\t${passed}\t${failed}\n`,
  )
  appendFileSync(join(directory, 'results.tsv'), rows.join(''))
}

/**
 * What a run on `tree` can take from the recorded one.
 * @param {string} directory
 * @param {string} settings
 * @param {string} tree
 * @returns {{ kept: Result[], unexplained: Result[], summary: string }}
 */
function inheritance(directory, settings, tree) {
  const nothing = (/** @type {string} */ reason) => ({
    kept: [],
    unexplained: [],
    summary: `running everything: ${reason}`,
  })
  if (!existsSync(join(directory, 'run.json'))) return nothing('no run is recorded')
  try {
    const run = readRun(directory)
    if (run.settings !== settings)
      return nothing(`the recorded run had other settings (${run.settings})`)
    const changes = run.trees.flatMap((from) => changesBetween(directory, from, tree))
    const results = readResults(directory)
    const count = new Set(changes.map(({ path }) => path)).size
    return {
      kept: carriedOver(results, changes),
      unexplained: results.filter(
        (result) => result.failed > 0 && !changes.some((change) => affects(change, result)),
      ),
      summary: `resuming the run of ${run.commit.slice(0, 9)}; files changed since: ${count}`,
    }
  } catch {
    return nothing('cannot tell what has changed since the recorded run')
  }
}

/**
 * Starts a record. If it resumes the previous one, it begins with the results that still hold.
 * @param {string} directory
 * @param {{ settings: string, resumes: boolean }} options
 * @returns {string} a line for the log
 */
export function beginRun(directory, { settings, resumes }) {
  mkdirSync(directory, { recursive: true })
  const { commit, tree } = snapshot(directory)
  const { kept, unexplained, summary } = resumes
    ? inheritance(directory, settings, tree)
    : { kept: [], unexplained: [], summary: 'running everything' }
  // In this order, an interruption cannot attribute old results to the new tree.
  writeFileSync(join(directory, 'results.tsv'), '')
  writeFileSync(
    join(directory, 'run.json'),
    JSON.stringify({ commit, trees: [tree], settings, unexplained }),
  )
  addResults(directory, kept)
  return `commit ${commit.slice(0, 9) || 'unknown'}: ${summary}`
}

/**
 * Ends a record. A file that was edited during the run counts as changed, even if the edit is undone afterwards.
 * @param {string} directory
 * @returns {string[]} what failed in the previous run and has now passed, although no change affects it
 */
export function endRun(directory) {
  const run = readRun(directory)
  run.trees.push(snapshot(directory).tree)
  writeFileSync(join(directory, 'run.json'), JSON.stringify(run))
  const results = readResults(directory)
  return run.unexplained.flatMap(({ group, name }) => {
    const now = results.filter((one) => one.group === group && (name === '*' || one.name === name))
    return now.length > 0 && now.every(({ failed }) => failed === 0)
      ? [name === '*' ? group : name]
      : []
  })
}

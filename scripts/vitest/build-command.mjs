// Vitest's global setup. Builds the `quorate` package if a selected test may start it, also before a rerun in watch mode.
import { execFileSync } from 'node:child_process'
import { join, relative } from 'node:path'
import { root } from '../setup.mjs'
import { needsBundle } from '../tiers.mjs'

/**
 * Builds in a child process, which loads the current build scripts and returns its memory.
 * @param {readonly string[]} files absolute paths
 * @returns {boolean} whether the files need the build
 */
function buildFor(files) {
  if (!files.some((file) => needsBundle(relative(root, file).replaceAll('\\', '/')))) return false
  execFileSync(process.execPath, [join(root, 'scripts/build/bundle.mjs')], { stdio: 'inherit' })
  return true
}

/**
 * @param {import('vitest/node').TestProject} project
 * @returns {Promise<void>}
 */
export default async function setup(project) {
  // A Vitest that a test has started must not replace the build under the other tests.
  if (process.env.VITEST_WORKER_ID !== undefined) return
  project.onTestsRerun((files) => void buildFor(files.map(({ moduleId }) => moduleId)))
  const { config, state, vite } = project.vitest
  if (!buildFor(state.getPaths()) || vite.config.mode !== 'long' || config.watch) return
  const { prepareFastStart } = await import('../fast-start/prepare.mjs')
  process.env.NODE_OPTIONS = `${process.env.NODE_OPTIONS ?? ''} ${await prepareFastStart()}`
}

// `npm run soak -- 20m [PATH…]`: runs sweeps at full size with new seeds until the time is used up.
// It fails for a broken invariant or a hang, and only reports what a sweep has not reached. SOAK_SEED repeats a run.
import { randomInt } from 'node:crypto'
import { availableParallelism } from 'node:os'
import { runVitest } from '../vitest/run-vitest.mjs'
import { main, setup } from '../setup.mjs'
import { commandOf, parseBudget, soakJobs } from './soak-jobs.mjs'

/** No sweep uses more seeds, so rounds do not overlap. A prime, so that strided sweeps get every offset. */
const SEEDS_PER_ROUND = 10_007
/** A job that takes longer hangs, and fails. */
const JOB_SECONDS_MAX = 1_800

/**
 * @param {number} seed
 * @param {readonly string[]} filters
 * @returns {Generator<import('./soak-jobs.mjs').Job, never>}
 */
function* rounds(seed, filters) {
  for (let round = 0; ; round++) yield* soakJobs(seed + round * SEEDS_PER_ROUND, filters)
}

/**
 * Runs one job on each core until the deadline.
 * @param {ReturnType<typeof rounds>} jobs
 * @param {() => number} secondsLeft
 */
async function runSweeps(jobs, secondsLeft) {
  const counts = { passed: 0, failed: 0, unfinished: 0, gaps: 0 }
  const lanes = Math.min(availableParallelism(), 16)
  const ports = Math.floor(22_000 / lanes)
  const runLane = async (/** @type {number} */ lane) => {
    const TEST_PORTS = `${10_000 + lane * ports}-${10_000 + (lane + 1) * ports}`
    for (let left = secondsLeft(); left > 1; left = secondsLeft()) {
      const job = jobs.next().value
      // With --bail, a failure ends its job before the deadline can hide it.
      const args = [job.file, '--bail=1', ...(job.name === undefined ? [] : ['-t', job.name])]
      const { code, late, output } = await runVitest(
        args,
        { ...job.env, TEST_PORTS },
        Math.min(left, JOB_SECONDS_MAX),
      )
      const verdict =
        code === 0 ? 'passed' : late && left < JOB_SECONDS_MAX ? 'unfinished' : 'failed'
      counts[verdict]++
      console.log(
        `${verdict.padEnd(10)} ${(left - secondsLeft()).toFixed(0).padStart(4)} s  ${commandOf(job)}`,
      )
      for (const gap of output.match(/^coverage gap: .*/gm) ?? []) {
        counts.gaps++
        console.log(`    ${gap}`)
      }
      if (verdict === 'failed') console.log(output.slice(-8_000).replace(/^/gm, '    | '))
    }
  }
  await Promise.all(Array.from({ length: lanes }, (_, lane) => runLane(lane)))
  return counts
}

await main(async () => {
  const [budget = '', ...filters] = process.argv.slice(2)
  const seconds = parseBudget(budget)
  const seed = Number(process.env.SOAK_SEED ?? randomInt(1_000_000, 1_000_000_000))
  if (!Number.isSafeInteger(seed))
    throw new Error(`SOAK_SEED must be an integer, got "${process.env.SOAK_SEED}"`)
  const roundSize = soakJobs(seed, filters).length
  if (roundSize === 0) throw new Error(`no sweep has ${filters.join(' or ')} in its path`)
  setup()
  const { bundle } = await import('../build/bundle.mjs')
  await bundle()
  console.log(`SOAK_SEED=${seed}, ${roundSize} jobs in a round`)
  const { passed, failed, unfinished, gaps } = await runSweeps(
    rounds(seed, filters),
    () => seconds - performance.now() / 1_000,
  )
  console.log(
    `${passed} jobs passed, ${failed} failed, ${unfinished} unfinished at the deadline; ${gaps} coverage gaps`,
  )
  if (passed + failed === 0) throw new Error('no job finished: give the run more time')
  if (failed > 0) process.exitCode = 1
})

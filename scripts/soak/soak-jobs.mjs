// What the soak run executes: every test file whose seed or size can vary, and sweeps too large for CI.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from '../setup.mjs'
import { shuffled } from './shuffled.mjs'
import { sampleSizes, testFiles, tierOf } from '../tiers.mjs'

/** @typedef {{ file: string, name?: string, env?: NodeJS.ProcessEnv }} Job */

const hosts = 'tests/integration/test/simulation/hosts'

/**
 * Larger sweeps than the files run by default. Some assertions about coverage hold only at these settings.
 * @type {readonly Job[]}
 */
const coverageJobs = [
  { file: `${hosts}/raft.long.test.ts`, name: 'survives every fault', env: { SIM_SEEDS: '1000' } },
  { file: `${hosts}/paxos.long.test.ts`, name: 'survives every fault', env: { SIM_SEEDS: '1000' } },
  { file: `${hosts}/distant.long.test.ts`, name: 'store over', env: { SIM_KV_SEEDS: '4' } },
  {
    file: 'tests/integration/test/operator/simulated.long.test.ts',
    env: { OPERATOR_SEEDS: '200' },
  },
  { file: `${hosts}/options.long.test.ts`, env: { SOAK_SEED: undefined } },
]

const varies = new RegExp(
  ['_SEED\\b', 'fc\\.assert', 'sampledCases', "'soak'", ...Object.keys(sampleSizes)].join('|'),
)

/** @param {string} file */
function isSweep(file) {
  if (tierOf(file) === 'soak' || /\/(?:simulation\/|operator\/|composition\/matrix)/.test(file))
    return true
  return !file.startsWith('scripts/') && varies.test(readFileSync(join(root, file), 'utf8'))
}

/**
 * The jobs of one round, in the order that its seed decides.
 * @param {number} seed
 * @param {readonly string[]} filters parts of paths; all jobs if empty
 * @returns {Job[]}
 */
export function soakJobs(seed, filters) {
  /** @type {Job[]} */
  const jobs = [
    ...testFiles()
      .filter(isSweep)
      .map((file) => ({ file })),
    ...coverageJobs,
  ]
  return shuffled(jobs, String(seed))
    .filter(({ file }) => filters.length === 0 || filters.some((part) => file.includes(part)))
    .map((job) => ({ ...job, env: { SOAK_SEED: String(seed), ...job.env } }))
}

/**
 * The shell command that replays a job.
 * @param {Job} job
 */
export function commandOf({ file, name, env = {} }) {
  const settings = Object.entries(env).flatMap(([key, value]) =>
    value === undefined ? [] : [`${key}=${value}`],
  )
  return [...settings, 'npm test --', file, ...(name === undefined ? [] : [`-t '${name}'`])].join(
    ' ',
  )
}

/**
 * A time budget such as `90s`, `20m` or `8h`, in seconds.
 * @param {string} text
 */
export function parseBudget(text) {
  const [, count, unit = ''] = /^([1-9]\d{0,3})([smh])$/.exec(text) ?? []
  if (count === undefined) {
    throw new Error(
      `the time budget must be like 90s, 20m or 8h, got "${text}"\nusage: npm run soak -- BUDGET [PATH…]`,
    )
  }
  return Number(count) * 60 ** 'smh'.indexOf(unit)
}

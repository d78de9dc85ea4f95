// Which test files run in which tier of checks, and at what size. CONTRIBUTING.md describes the tiers.
import { existsSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { root } from './setup.mjs'

/** The sizes of sweeps in `npm test` and CI. The soak run, and a file that is named, use the full sizes. */
export const sampleSizes = {
  BLOBS_SEEDS: '1',
  COMPOUND_SEEDS: '5',
  DEPLOY_PROCESS_SEEDS: '1',
  DEPLOY_SEEDS: '2',
  TASK_SEEDS: '1',
  REPLICATE_SEEDS: '6',
  EVENTS_SEEDS: '8',
  KEPT_SEEDS: '6',
  KV_FAULT_ROUNDS: '2',
  KV_FUZZ_INPUTS: '5000',
  KV_RANGE_ROUNDS: '3',
  OPERATOR_SEEDS: '1',
  OPERATOR_SERVICE_SEEDS: '1',
  PAXOS_LIVENESS_SEEDS: '6',
  PAXOS_SEEDS: '3',
  PAXOS_STATES: '3000',
  QUORATE_CRASH_STATES: '1000',
  QUORATE_FUZZ_INPUTS: '5000',
  QUORATE_KILLS: '3',
  QUORATE_POWER_CUTS: '2',
  RAFT_LIVENESS_SEEDS: '20',
  RAFT_SEEDS: '5',
  RAFT_STATES: '3000',
  SIM_KV_POINTS: '193',
  SIM_SAMPLE: '1',
  SPEC_STEPS: '40',
  // With fewer, the sweep no longer requires a crash, a backup and a commit across shards.
  TXN_SEEDS: '4',
}

/** The seeds of single suites, which `SOAK_SEED` sets together. */
export const seedVariables = [
  'BLOBS_SEED',
  'FAILING_SEED',
  'KEPT_FIRST_SEED',
  'KV_SEED',
  'LOG_SEED',
  'QUORATE_LIN_SEED',
  'QUORATE_SEED',
  'RING_SEED',
  'SIM_FIRST_SEED',
  'SIM_KV_FIRST_SEED',
  'SPEC_SEED',
]

/**
 * The test files of a tier, as paths from the root.
 * @param {string} [tier] `quick`, `long`, `soak` or `all`
 */
export function testFiles(tier = 'all') {
  const workspaces = ['packages', 'apps', 'tests'].flatMap((group) =>
    readdirSync(join(root, group)).map((name) => `${group}/${name}`),
  )
  return [...workspaces, 'examples', 'scripts']
    .map((workspace) => `${workspace}/test`)
    .filter((folder) => existsSync(join(root, folder)))
    .flatMap((folder) =>
      readdirSync(join(root, folder), { recursive: true, encoding: 'utf8' }).map(
        (file) => `${folder}/${file.replaceAll('\\', '/')}`,
      ),
    )
    .filter((file) => file.endsWith('.test.ts') && !file.includes('/node_modules/'))
    .filter((file) => tier === 'all' || tier === tierOf(file))
    .toSorted()
}

/**
 * The tier of a test file: `long` for `NAME.long.test.ts`, `soak` for `NAME.soak.test.ts`, and otherwise `quick`.
 * @param {string} file
 */
export function tierOf(file) {
  return /\.(long|soak)\.test\.ts$/.exec(file)?.[1] ?? 'quick'
}

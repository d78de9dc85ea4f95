// Which test files run in which tier of checks, and at what size. CONTRIBUTING.md describes the tiers.
//
// CI runs a fixed sample of each sweep, because new seeds could reject a change for a bug that it did not cause.
// A rare bug can therefore pass CI. The soak run searches for such bugs with full sweeps and new seeds.
import { existsSync, readdirSync } from 'node:fs'
import { join, posix, relative } from 'node:path'
import { root } from './setup.mjs'

/** The sizes of sweeps in every tier. The soak run, and a run of named files, use the full sizes. */
export const sampleSizes = {
  BLOBS_SEEDS: '1',
  COMPOUND_SEEDS: '5',
  DEPLOY_PROCESS_SEEDS: '1',
  DEPLOY_SEEDS: '2',
  TASK_SEEDS: '1',
  INDEX_SEEDS: '3',
  RESHARD_SEEDS: '3',
  DIFFERENTIAL_SEEDS: '1',
  REPLICATE_SEEDS: '10',
  ROLLING_SEEDS: '3',
  OVERLOAD_SEEDS: '4',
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
 * The names of each tier's files, as globs.
 * @type {Readonly<Record<string, string>>}
 */
const patterns = {
  quick: '!(*.long|*.soak).test.ts',
  long: '*.long.test.ts',
  soak: '*.soak.test.ts',
  all: '*.test.ts',
}

/**
 * The folders that hold tests, as paths from the root.
 * @returns {string[]}
 */
function testFolders() {
  const workspaces = ['packages', 'apps', 'tests'].flatMap((group) =>
    readdirSync(join(root, group)).map((name) => `${group}/${name}`),
  )
  return [...workspaces, 'examples', 'scripts']
    .map((workspace) => `${workspace}/test`)
    .filter((folder) => existsSync(join(root, folder)))
}

/**
 * The test files of a tier, as paths from the root.
 * @param {string} [tier] `quick`, `long`, `soak` or `all`
 */
export function testFiles(tier = 'all') {
  return testFolders()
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

/**
 * Whether a filter of Vitest names a file, and not a folder or a word of its path. The name must include the first dot.
 * @param {string} filter such as `hosts/raft.long.test.ts`, `hosts/raft.` or `raft.long.test.ts:12`
 * @param {string} file
 * @returns {boolean}
 */
function names(filter, file) {
  const name = posix.basename(filter.replaceAll('\\', '/')).replace(/:\d+$/, '')
  return name.includes('.') && posix.basename(file).startsWith(name)
}

/**
 * The tests among which Vitest's filters choose: one tier below the working directory, and the files that the filters name.
 * @param {{ mode: string, filters: readonly string[], cwd: string }} command `mode` is `test` without `--mode`
 * @returns {{ tier: string | undefined, include: string[] }} `tier` is undefined if only files are named, which then run in full
 * @throws if the mode is not a tier
 */
export function selectTests({ mode, filters, cwd }) {
  const tier = mode === 'test' ? 'quick' : mode
  const pattern = patterns[tier]
  if (pattern === undefined)
    throw new Error(`--mode must be one of ${Object.keys(patterns).join(', ')}, got "${mode}"`)
  const here = posix.join('/', relative(root, cwd).replaceAll('\\', '/'), '/')
  const isBelow = (/** @type {string} */ path) => `/${path}/`.startsWith(here)
  const folders = testFolders().flatMap((folder) => {
    if (isBelow(folder)) return folder
    return here.startsWith(`/${folder}/`) ? here.slice(1, -1) : []
  })
  const files = filters.length === 0 ? [] : testFiles().filter(isBelow)
  const named = filters.map((filter) => files.filter((file) => names(filter, file)))
  const isFull = mode === 'test' && named.length > 0 && named.every(({ length }) => length > 0)
  return {
    tier: isFull ? undefined : tier,
    include: [...folders.map((folder) => `${folder}/**/${pattern}`), ...named.flat()],
  }
}

/**
 * Whether a test file may start the built `quorate` package. Of the quick tests, only integration tests may do so, which lets
 * the packages run their tests in parallel without building it twice at once.
 * @param {string} file as a path from the root
 * @returns {boolean}
 */
export function needsBundle(file) {
  if (file.startsWith('tests/integration/')) return true
  return tierOf(file) !== 'quick' && /^(?:packages\/quorate|apps|examples|scripts)\//.test(file)
}

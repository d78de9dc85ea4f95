// The configuration of every package's tests. Vitest finds it from any folder, and runs the tests below that folder.
// Workspace imports resolve to `src`, so only tests that start the command need a build.
import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { join, relative } from 'node:path'
import { fileURLToPath } from 'node:url'
import { defaultExclude, defineConfig } from 'vitest/config'
import type { TestProjectInlineConfiguration, ViteUserConfig } from 'vitest/config'
import { BaseSequencer, parseCLI } from 'vitest/node'
import type { TestSpecification } from 'vitest/node'
import { root } from './scripts/setup.mjs'
import { sampleSizes, seedVariables, selectTests, testFiles } from './scripts/tiers.mjs'
import { clockOf, codeOfTest } from './scripts/vitest/test-clocks.mjs'
import { PATIENCE_MS } from './tests/support/src/time/patience.ts'

const { filter, options } = parseCLI(['vitest', ...process.argv.slice(2)], {
  allowUnknownOptions: true,
})
/** In a tier, sweeps have the size of a sample. Without a tier, they have their full size. */
const { tier, include } = selectTests({
  mode: options.mode ?? 'test',
  filters: filter,
  cwd: process.cwd(),
})
const mutant = process.env.QUORATE_MUTANT
const seed = process.env.SOAK_SEED

// Node parses these certificates at every start, and tests start thousands of processes that need none of them.
delete process.env.NODE_EXTRA_CA_CERTS

const defaults = [
  ...(tier === undefined ? [] : Object.entries(sampleSizes)),
  ...(seed === undefined ? [] : seedVariables.map((name) => [name, seed] as const)),
]

/** Simulations allocate quickly, and the collector's helper threads only wait for each other on busy cores. */
const collectorFlags = [
  '--min-semi-space-size=32',
  '--max-semi-space-size=32',
  '--single-threaded-gc',
  '--heap-growing-percent=300',
  '--no-flush-bytecode',
]

/** Short tests spend up to a third of their processor time in the optimizing compiler, much of it on inlining. */
const compilerFlags: Readonly<Record<string, string[]>> = {
  quick: ['--no-turbo-inlining'],
  long: ['--max-inlined-bytecode-size-cumulative=200'],
}

/**
 * Vitest turns each use of an import into a call, which slows simulations down. Node therefore loads the sources
 * itself, except in watch mode and for mutants, which need Vitest's module graph and plugins.
 */
const isNative = options.run === true && mutant === undefined
const nativeModules = [
  /\/(?:packages|tests)\/[^/]+\/(?:src|test)\/.*(?<!\.test)\.ts$/,
  /\/register-hooks\.mjs$/,
]

/**
 * Tests that start processes are the slowest, and must not keep one worker busy after the others have ended.
 * Tests that load the compiler come last: they leave its syntax trees in their worker, which slows every later garbage collection.
 */
class ProcessesFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const rank = ({ moduleId }: TestSpecification): number => {
      const code = codeOfTest(relative(root, moduleId).replaceAll('\\', '/')).join('\n')
      if (code.includes("from 'typescript'")) return 2
      return code.includes('node:child_process') ? 0 : 1
    }
    const ranked = (await super.sort(files)).map((file) => ({ file, rank: rank(file) }))
    return ranked.toSorted((a, b) => a.rank - b.rank).map(({ file }) => file)
  }
}

/** Vitest empties its cache after an installation, and then fails to write to it. Each installation therefore has its own cache. */
const installation = createHash('sha256')
  .update(readFileSync(join(root, 'node_modules/.pnpm/lock.yaml')))
  .digest('hex')

const redisForSuite = fileURLToPath(
  new URL('packages/resp/test/support/connect-redis-server.ts', import.meta.url),
)

/** What both projects have in common. */
const shared = {
  plugins: [
    // With QUORATE_MUTANT a bug is in the sources that the tests have to find.
    mutant !== undefined &&
      import('./tests/mutations/src/plugin.mjs').then(({ mutantPlugin }) => mutantPlugin(mutant)),
  ],
  resolve: {
    conditions: ['@quorate/source'],
    // The suite of connect-redis starts its server by this name; see packages/resp/test/connect-redis.long.test.ts.
    alias: { './testdata/server': redisForSuite },
  },
  ssr: { resolve: { conditions: ['@quorate/source'] } },
  test: {
    root,
    include,
    env: Object.fromEntries(defaults.map(([name, value]) => [name, process.env[name] ?? value])),
    // For the slowest tests of a file that otherwise runs in CI.
    tags: [{ name: 'soak', skip: tier === 'quick' || tier === 'long' }],
    setupFiles: [
      ...(isNative ? ['scripts/vitest/register-hooks.mjs'] : []),
      'scripts/vitest/seed-properties.mjs',
      'scripts/vitest/disable-async-hooks.mjs',
      ...(process.env.TEST_TIMES ? ['scripts/vitest/file-times.mjs'] : []),
    ],
    // connect-redis is published as TypeScript.
    server: { deps: { inline: ['connect-redis'], external: isNative ? nativeModules : [] } },
    // Imports behave as in Node. The default wraps each CommonJS module in a slow proxy.
    deps: { interopDefault: false },
    // Files share their worker and the modules it has loaded: loading them anew for each takes a third of the time.
    isolate: false,
    execArgv: [...collectorFlags, ...(compilerFlags[tier ?? ''] ?? [])],
    // Saves the transformation of every source at each start. A mutant must not enter the cache.
    experimental: {
      fsModuleCache: mutant === undefined,
      fsModuleCachePath: join(root, 'node_modules/.experimental-vitest-cache', installation),
    },
    expect: { poll: { timeout: PATIENCE_MS } },
    // Ends a test that hangs; no test may depend on the speed of the machine.
    testTimeout: 600_000,
    hookTimeout: 600_000,
  },
} satisfies ViteUserConfig

/** The simulations run first. Tests on the real clock often wait, so more workers keep the cores busy. */
function projects(): TestProjectInlineConfiguration[] {
  const workers = { simulated: availableParallelism(), 'real-time': availableParallelism() + 3 }
  const clocks = testFiles().map((file) => ({ file, clock: clockOf(file) }))
  return Object.entries(workers).map(([name, count], groupOrder) => ({
    ...shared,
    root,
    test: {
      ...shared.test,
      name,
      exclude: [
        ...defaultExclude,
        ...clocks.flatMap(({ file, clock }) => (clock === name ? [] : file)),
      ],
      maxWorkers: options.maxWorkers ?? count,
      sequence: { groupOrder },
    },
  }))
}

export default defineConfig({
  ...shared,
  test: {
    ...shared.test,
    globalSetup: 'scripts/vitest/build-command.mjs',
    maxWorkers: availableParallelism(),
    sequence: { sequencer: ProcessesFirst },
    ...(tier !== undefined && isNative && { projects: projects() }),
  },
})

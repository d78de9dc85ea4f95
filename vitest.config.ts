// One vitest run over every package; workspace imports resolve to `src`, so tests need no build.
import { fileURLToPath } from 'node:url'
import { configDefaults, defineConfig } from 'vitest/config'
import { fastExports } from './scripts/fast-exports.mjs'
import { longTests } from './scripts/long-tests.mjs'

const mutant = process.env.QUORATE_MUTANT
/** `quick` leaves out the long tests, `long` runs only them; by default all tests run. */
const suite = process.env.QUORATE_TESTS

const redisForSuite = fileURLToPath(
  new URL('packages/resp/test/support/connect-redis-server.ts', import.meta.url),
)

export default defineConfig({
  plugins: [
    fastExports(),
    // With QUORATE_MUTANT a bug is in the sources that the tests have to find.
    mutant !== undefined &&
      import('./tests/mutations/src/plugin.mjs').then(({ mutantPlugin }) => mutantPlugin(mutant)),
  ],
  resolve: {
    conditions: ['@quorate/source'],
    // The suite of connect-redis starts its server by this name; see packages/resp/test/connect-redis.test.ts.
    alias: { './testdata/server': redisForSuite },
  },
  ssr: { resolve: { conditions: ['@quorate/source'] } },
  test: {
    include:
      suite === 'long'
        ? longTests
        : [
            'packages/*/test/**/*.test.ts',
            'apps/*/test/**/*.test.ts',
            'examples/test/*.test.ts',
            'tests/*/test/**/*.test.ts',
            'scripts/test/**/*.test.ts',
          ],
    exclude: suite === 'quick' ? [...configDefaults.exclude, ...longTests] : configDefaults.exclude,
    // It is published as TypeScript.
    server: { deps: { inline: ['connect-redis'] } },
    // Many tests wait for processes and disks: a core that is held back would idle.
    maxWorkers: '100%',
    // Files share their worker and the modules it has loaded: loading them anew for each takes a third of the time.
    isolate: false,
    // Ends a test that hangs; no test may depend on the speed of the machine.
    testTimeout: 600_000,
    hookTimeout: 600_000,
  },
})

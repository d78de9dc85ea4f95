// `npm test`: installs, builds the command, and runs the quick tests. `--long` runs the others of CI,
// `--soak` the endurance tests and `--all` every file, with a sample of each sweep. Other arguments go to vitest, as in
// `npm test -- packages/raft`, and then sweeps have their full size. TEST_REPORT names a file for the results in JSON.
import { join } from 'node:path'
import { main, root, setup } from './setup.mjs'
import { runNode } from './system/signals.mjs'

const options = ['--all', '--long', '--soak']
const given = process.argv.slice(2).filter((argument) => !options.includes(argument))
const named = options.find((option) => process.argv.includes(option))?.slice(2)
const tier = named ?? (given.length > 0 ? undefined : 'quick')

await main(async () => {
  setup()
  const { bundle } = await import('./build/bundle.mjs')
  await bundle()
  const env = { ...process.env, QUORATE_TESTS: tier }
  if (tier === 'long') {
    const { prepareFastStart } = await import('./fast-start/prepare.mjs')
    Object.assign(env, {
      NODE_OPTIONS: `${process.env.NODE_OPTIONS ?? ''} ${await prepareFastStart()}`,
    })
  }
  const report = process.env.TEST_REPORT
  const reporters =
    report === undefined
      ? []
      : ['--reporter=default', '--reporter=json', `--outputFile.json=${report}`]
  const vitest = join(root, 'node_modules', 'vitest', 'vitest.mjs')
  process.exitCode = await runNode([vitest, 'run', ...reporters, ...given], { cwd: root, env })
})

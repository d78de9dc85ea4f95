// `npm test`: installs the dependencies if needed, and runs Vitest. `--long`, `--soak` and `--all` select a slower tier,
// like Vitest's `--mode long`. Other arguments go to Vitest, as in `npm test -- packages/raft`.
import { join } from 'node:path'
import { main, root, setup } from './setup.mjs'
import { runNode } from './system/signals.mjs'

const args = process.argv
  .slice(2)
  .map((argument) => argument.replace(/^--(long|soak|all)$/, '--mode=$1'))

await main(async () => {
  setup()
  const vitest = join(root, 'node_modules', 'vitest', 'vitest.mjs')
  process.exitCode = await runNode([vitest, 'run', ...args], { cwd: root })
})

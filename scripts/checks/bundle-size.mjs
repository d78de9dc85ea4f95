// The size of each building block, with all that it exports, and of a page that imports `connectStore`. Each is
// bundled, minified and compressed with brotli. What a building block imports from other packages here counts there.
import { constants, brotliCompressSync } from 'node:zlib'
import { join } from 'node:path'
import { build } from 'esbuild'
import { main, root } from '../setup.mjs'

const kB = 1000

/**
 * Bytes after brotli, by entry point. A package that needs more says in review what for.
 * @type {Record<string, number>}
 */
const budgets = {
  'core/src/index.ts': 13 * kB,
  'ring/src/index.ts': 24 * kB,
  'raft/src/index.ts': 18 * kB,
  'paxos/src/index.ts': 23 * kB,
  'storage-memory/src/index.ts': 5 * kB,
  'storage-fs/src/index.ts': 44 * kB,
  'transport-ws/src/browser.ts': 12 * kB,
}

const PAGE = 'a page with connectStore'
const PAGE_BUDGET = 45 * kB

/**
 * @param {import('esbuild').BuildOptions} input
 * @returns {Promise<number>} bytes
 */
async function sizeOf(input) {
  const result = await build({
    ...input,
    bundle: true,
    minify: true,
    write: false,
    format: 'esm',
    platform: 'browser',
    target: 'es2023',
    logLevel: 'silent',
  })
  const [output] = result.outputFiles
  if (output === undefined) throw new Error('nothing was built')
  const parameters = { [constants.BROTLI_PARAM_QUALITY]: constants.BROTLI_MAX_QUALITY }
  return brotliCompressSync(output.contents, { params: parameters }).length
}

/**
 * @param {string} name
 * @returns {import('esbuild').BuildOptions}
 */
function inputOf(name) {
  const packages = join(root, 'packages')
  if (name !== PAGE)
    return { entryPoints: [join(packages, name)], external: ['@quorate/*', 'node:*'] }
  const contents = "export { connectStore } from './quorate/src/browser.ts'"
  return { stdin: { contents, resolveDir: packages }, conditions: ['@quorate/source'] }
}

await main(async () => {
  const over = []
  for (const [name, budget] of Object.entries({ ...budgets, [PAGE]: PAGE_BUDGET })) {
    const size = await sizeOf(inputOf(name))
    const line = `${name}: ${(size / kB).toFixed(1)} kB of ${(budget / kB).toFixed(0)} kB`
    console.log(line)
    if (size > budget) over.push(line)
  }
  if (over.length > 0) throw new Error(`over the budget: ${over.join(', ')}`)
})

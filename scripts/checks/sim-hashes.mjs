// `npm run sim-hashes`: the same simulated runs by the Node that runs this, with and without a compiler,
// and by two newer ones, which npm has as packages. A seed is worth something only where all agree.
import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { build } from 'esbuild'
import { otherNodes } from '../system/other-nodes.mjs'
import { main, root } from '../setup.mjs'

/** Seeds per algorithm; `--sample` runs fewer. */
const [seeds, jitlessSeeds] = process.argv.includes('--sample') ? ['2', '1'] : ['20', '4']

/**
 * @param {string} name
 * @param {string} command
 * @param {readonly string[]} args
 */
function run(name, command, args) {
  const { NODE_OPTIONS: _none, ...env } = process.env
  const { status, stdout, stderr } = spawnSync(command, args, { encoding: 'utf8', cwd: root, env })
  if (status !== 0) throw new Error(`${name} ended with ${status}: ${stderr.slice(-2_000)}`)
  const [version = '', ...lines] = stdout.trimEnd().split('\n')
  return { name: `${name} ${version}`, lines }
}

await main(async () => {
  const folder = mkdtempSync(join(tmpdir(), 'quorate-hashes-'))
  try {
    const outfile = join(folder, 'hashes.mjs')
    await build({
      entryPoints: [join(root, 'tests/integration/test/simulation/hosts/hashes.ts')],
      outfile,
      bundle: true,
      format: 'esm',
      platform: 'node',
      conditions: ['@quorate/source'],
      banner: { js: 'console.log(process.version)' },
      logLevel: 'warning',
    })
    const all = [
      run('this Node', process.execPath, [outfile, seeds]),
      run('without a compiler', process.execPath, ['--jitless', outfile, jitlessSeeds]),
    ]
    const others = otherNodes()
    if (others.size === 0) console.log('other Nodes: not on this machine')
    for (const [name, node] of others) all.push(run(name, node, [outfile, seeds]))
    const [first] = all
    for (const { name, lines } of all) {
      const expected = first?.lines.filter(
        (line) =>
          !name.startsWith('without a compiler') ||
          Number(line.split(' ')[1]) <= Number(jitlessSeeds),
      )
      const at = lines.findIndex((line, index) => line !== expected?.[index])
      if (at >= 0 || lines.length !== expected?.length) {
        throw new Error(`${name} has another run: ${lines[at]}, not ${expected?.[at]}`)
      }
      console.log(`${name}: ${lines.length} runs, all the same`)
    }
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
})

// `npm run start-times`: how long a newcomer waits: the first and the second `npm start` in a fresh clone, up to a
// dashboard that answers, and `npx quorate get`. Run it on a quiet machine.
import { mkdtempSync, rmSync } from 'node:fs'
import { cpus, tmpdir } from 'node:os'
import { join } from 'node:path'
import { freePort, run, start } from '../packaging/newcomer-commands.mjs'
import { main, root } from '../setup.mjs'

/**
 * @param {string} what
 * @param {number} seconds
 * @param {string} goal
 */
function print(what, seconds, goal) {
  console.log(`${what.padEnd(46)} ${seconds.toFixed(2).padStart(6)} s   goal ${goal}`)
}

/**
 * Starts the cluster; resolves with the seconds until its dashboard answered.
 * @param {string} clone
 * @param {number} port
 */
async function startCluster(clone, port) {
  const begun = performance.now()
  const cluster = start(`npm start -- --port ${port}`, clone)
  const [, dashboard = ''] = await cluster.until(/dashboard +(\S+)[\s\S]*ctrl-C/)
  await (await fetch(dashboard)).text()
  return { cluster, seconds: (performance.now() - begun) / 1000 }
}

await main(async () => {
  const clone = mkdtempSync(join(tmpdir(), 'quorate-start-'))
  try {
    console.log(`node ${process.version}, ${cpus().length} × ${cpus()[0]?.model}`)
    await run(`git clone --quiet '${root}' .`, clone)
    const port = await freePort()
    const first = await startCluster(clone, port)
    await first.cluster.interrupt()
    print(
      'first npm start in a clone, to the dashboard',
      first.seconds,
      '25 s, with a warm npm cache',
    )
    const second = await startCluster(clone, port)
    try {
      print('second npm start', second.seconds, '3 s')
      await run('npx quorate put greeting hello', clone)
      const begun = performance.now()
      await run('npx quorate get greeting', clone)
      print('npx quorate get', (performance.now() - begun) / 1000, 'none')
    } finally {
      await second.cluster.interrupt()
    }
  } finally {
    rmSync(clone, { recursive: true, force: true })
  }
})

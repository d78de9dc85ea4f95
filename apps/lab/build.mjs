// Builds the lab as static files, and serves them where that is wanted.
import { writeFileSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { parseArgs } from 'node:util'
import { build, context } from 'esbuild'
import { main } from '../../scripts/setup.mjs'
import { forLive } from './bundle.mjs'
import { livePage } from './pages.mjs'
import { documentationAt } from './sidebar.mjs'
import { prepareSite } from './site.mjs'

const usage = `usage: npm run lab -- [--live] [--port 7100]
       node apps/lab/build.mjs [folder] [--serve] [--live] [--port 7100] [--home address]

Builds the lab into a folder, by default apps/lab/dist. With --serve it also serves it on this machine,
and builds anew at each request. With --home the pages link to the documentation site at that address.
With --live it also serves the same page for a cluster of processes, and builds only once.`

const here = dirname(fileURLToPath(import.meta.url))

/**
 * @param {string} outdir
 * @param {number} port
 * @param {import('./sidebar.mjs').Parent} parent
 */
async function startLive(outdir, port, parent) {
  writeFileSync(join(outdir, 'live.html'), livePage(parent))
  await build({ ...forLive, outdir: join(outdir, 'live') })
  const { serveLive } = await import(pathToFileURL(join(outdir, 'live', 'server.mjs')).href)
  const address = `http://127.0.0.1:${await serveLive(outdir, port)}/live.html`
  console.log(`The live lab is at ${address} (ctrl-C ends it)`)
}

await main(async () => {
  const { values, positionals } = parseArgs({
    options: {
      serve: { type: 'boolean', default: false },
      live: { type: 'boolean', default: false },
      port: { type: 'string', default: '7100' },
      home: { type: 'string' },
      help: { type: 'boolean' },
    },
    allowPositionals: true,
  })
  if (values.help) return console.log(usage)
  const outdir = resolve(positionals[0] ?? join(here, 'dist'))

  const parent = values.home ? documentationAt(values.home) : { links: '', home: './' }
  const { page, endings } = prepareSite(outdir, parent.links, parent.home)
  await build(endings)
  const building = await context(page)
  try {
    await building.rebuild()
    const port = Number(values.port)
    if (values.live) await startLive(outdir, port, parent)
    if (values.live || !values.serve) return await building.dispose()
    const server = await building.serve({ servedir: outdir, host: '127.0.0.1', port })
    console.log(`The lab is at http://127.0.0.1:${server.port}/ (ctrl-C ends it)`)
  } catch (error) {
    // Otherwise its process would keep this one from ending.
    await building.dispose()
    throw error
  }
})

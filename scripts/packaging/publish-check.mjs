// `npm run publish-check`: publishes all built packages to a temporary Verdaccio on loopback, and installs them by name.
// Verdaccio is installed into a temporary directory, so that no other command has to wait for it.
import { deepStrictEqual } from 'node:assert'
import { mkdtempSync, readFileSync, readdirSync, rmSync } from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { loopbackRegistry } from './loopback-registry.mjs'
import { emptyProject, pnpmTool, run } from './newcomer-commands.mjs'
import { pack, tarballOf } from './pack.mjs'
import { readmeOf, runExample } from './package-readme.mjs'
import { main, root } from '../setup.mjs'
import { allPackages } from './workspace.mjs'

/** Later versions need Node 22. */
const VERDACCIO = 'verdaccio@6.8.0'

/** Verdaccio's settings for reading third-party packages from the registry that npm uses. */
async function uplink() {
  const [url, cafile, proxy, httpsProxy] = await Promise.all(
    ['registry', 'cafile', 'proxy', 'https-proxy'].map(async (key) => {
      const value = (await run(`npm config get ${key} --loglevel=error`, root)).trim()
      return value === 'null' ? undefined : value
    }),
  )
  return {
    url,
    ...(cafile && { ca: readFileSync(cafile, 'utf8') }),
    ...(proxy && { http_proxy: proxy, https_proxy: proxy }),
    ...(httpsProxy && { https_proxy: httpsProxy }),
  }
}

/**
 * Installs Verdaccio in an empty project, and returns its server, which does not listen yet.
 * @param {string} folder
 * @returns {Promise<import('node:http').Server>}
 */
async function createVerdaccio(folder) {
  await run(`npm install ${VERDACCIO} --ignore-scripts --prefer-offline --no-audit`, folder)
  const { runServer } = createRequire(join(folder, 'package.json'))('verdaccio')
  // Without `proxy`, our names are never looked up in another registry.
  const own = allPackages().map(({ name }) => [name, { access: '$all', publish: '$all' }])
  return runServer({
    self_path: join(folder, 'config.yaml'),
    storage: join(folder, 'storage'),
    max_body_size: '100mb',
    web: { enable: false },
    log: { type: 'stdout', format: 'json', level: 'fatal' },
    uplinks: { upstream: await uplink() },
    packages: { ...Object.fromEntries(own), '**': { access: '$all', proxy: 'upstream' } },
  })
}

/**
 * @param {import('node:http').Server} server
 * @param {string} work
 */
async function rehearse(server, work) {
  const registry = await loopbackRegistry(server, join(work, 'home'), [pnpmTool(work)])
  const packages = allPackages()
  pack(join(work, 'packed'), packages, { forRegistry: true })
  for (const { name } of packages) await registry.publish(join(work, 'packed', tarballOf(name)))
  for (const manager of ['npm', 'pnpm']) {
    const project = emptyProject(join(work, manager))
    await registry.run(project, manager, 'install', '@quorate/ring')
    await runExample(readmeOf('ring').code, project)
  }
  deepStrictEqual(readdirSync(join(work, 'npm', 'node_modules', '@quorate')), ['core', 'ring'])
  const parent = emptyProject(join(work, 'create'))
  await registry.run(parent, 'npm', 'create', '--yes', 'quorate', 'notes')
  await registry.run(join(parent, 'notes'), 'npm', 'install')
  await registry.run(join(parent, 'notes'), 'npm', 'test')
  console.log(
    `${packages.length} packages published; npm install @quorate/ring and npm create quorate work`,
  )
}

await main(async () => {
  const work = mkdtempSync(join(tmpdir(), 'quorate-publish-'))
  try {
    const server = await createVerdaccio(emptyProject(join(work, 'server')))
    await rehearse(server, work).finally(() => server.close().closeAllConnections())
  } finally {
    rmSync(work, { recursive: true, force: true })
  }
})

// `npm run publish-check -- [--keep]`: publishes all built packages to a temporary Verdaccio on loopback, with one interruption, and
// installs them by name. With `--keep`, the registry then runs until ctrl-C.
// Verdaccio is installed into a temporary directory, so that no other command has to wait for it.
import { match, rejects } from 'node:assert'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { createServer } from 'node:http'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { loopbackRegistry } from './loopback-registry.mjs'
import { emptyProject, run } from './newcomer-commands.mjs'
import { pack } from './pack.mjs'
import { checkInstallations } from './registry-installations.mjs'
import { main, root } from '../setup.mjs'
import { allPackages, inDependencyOrder, registryName } from './workspace.mjs'

/** Later versions need Node 22. */
const VERDACCIO = 'verdaccio@6.8.0'

const UPLOADS_BEFORE_INTERRUPTION = 12
const CHECK_NAMES = join(root, 'scripts', 'release', 'check-names.mjs')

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
  const names = ['@quorate/*', ...allPackages().flatMap(({ name }) => [name, registryName(name)])]
  const own = names.map((name) => [name, { access: '$all', publish: '$all' }])
  return runServer({
    self_path: join(folder, 'config.yaml'),
    storage: join(folder, 'storage'),
    auth: { htpasswd: { file: join(folder, 'htpasswd') } },
    max_body_size: '100mb',
    web: { enable: false },
    log: { type: 'stdout', format: 'json', level: 'fatal' },
    uplinks: { upstream: await uplink() },
    packages: { ...Object.fromEntries(own), '**': { access: '$all', proxy: 'upstream' } },
  })
}

/**
 * Creates an account in the rehearsal's registry, and returns its token.
 * @param {string} url
 */
async function createAccount(url) {
  const response = await fetch(`${url}-/user/org.couchdb.user:rehearsal`, {
    method: 'PUT',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ name: 'rehearsal', password: randomUUID() }),
  })
  if (!response.ok) throw new Error(`Verdaccio has refused an account: ${await response.text()}`)
  return /** @type {{ token: string }} */ (await response.json()).token
}

/**
 * @param {string} work
 * @param {boolean} keep
 */
async function rehearse(work, keep) {
  const verdaccio = await createVerdaccio(emptyProject(join(work, 'server')))
  let uploadsLeft = Infinity
  const server = createServer((request, response) => {
    if (request.method !== 'PUT' || uploadsLeft-- > 0) verdaccio.emit('request', request, response)
    else request.resume().on('end', () => response.writeHead(429).end('{}'))
  })
  try {
    const registry = await loopbackRegistry(server, join(work, 'home'))
    registry.useToken(await createAccount(registry.url))
    const [packed, packages] = [join(work, 'packed'), allPackages()]
    pack(packed, packages, { forRegistry: true })
    await registry.run(work, process.execPath, CHECK_NAMES)

    uploadsLeft = UPLOADS_BEFORE_INTERRUPTION
    await rejects(registry.publish(packed, packages), /code E429/)
    const early = inDependencyOrder(packages).slice(0, UPLOADS_BEFORE_INTERRUPTION)
    const names = early.map(({ name }) => registryName(name))
    await registry.run(emptyProject(join(work, 'interrupted')), 'npm', 'install', ...names)
    uploadsLeft = Infinity
    match(await registry.publish(packed, packages), /^Skipped @quorate\/core@/m)
    console.log(`${packages.length} packages published, with an interruption after ${early.length}`)

    await checkInstallations(registry, packed, work)
    if (!keep) return
    console.log(
      `To install from the registry, put this line in a project's .npmrc. Ctrl-C ends it.`,
    )
    console.log(`\n  registry=${registry.url}\n`)
    await Promise.race([once(process, 'SIGINT'), once(process, 'SIGTERM')])
  } finally {
    server.close().closeAllConnections()
  }
}

await main(async () => {
  const { values } = parseArgs({ options: { keep: { type: 'boolean', default: false } } })
  const work = mkdtempSync(join(tmpdir(), 'quorate-publish-'))
  await rehearse(work, values.keep).finally(() => rmSync(work, { recursive: true, force: true }))
})

// The command of the released version, built from this repository's own history, for tests in which
// it and the present version work together.
import { createHash } from 'node:crypto'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { mkdir, mkdtemp, rename, rm, symlink, writeFile } from 'node:fs/promises'
import { isBuiltin } from 'node:module'
import { join, relative, sep } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { Plugin } from 'esbuild'
import { build } from 'esbuild'
import { extractRelease } from '../../../../scripts/release/releases.mjs'

/** Where releases have their command. */
const COMMANDS = ['packages/quorate/src/cli.ts', 'apps/playground/src/cli.ts']
const LIBRARY = `
export { openStore } from './packages/quorate/src/index.ts'
export { paxos } from '@quorate/paxos'
export { createBlobs } from '@quorate/blobs'
export { connectLog } from '@quorate/log'
`
const CUSTOM_STORES = `
export { shardedStore } from '@quorate/cluster'
export { raft } from '@quorate/raft'
export { replicate } from '@quorate/runtime'
`
const SINCE_0_3_0 = `
export { defineStore } from '@quorate/cluster'
export { createKv } from '@quorate/kv'
export { hashRing } from '@quorate/ring'
export { createHost } from '@quorate/runtime'
export { sqliteStorage } from '@quorate/storage-sqlite'
`
const SINCE_0_4_0 = `
export { connect, connectStore } from './packages/quorate/src/index.ts'
export { createCluster, hostStore, serveStores, withTasks } from '@quorate/cluster'
export { memoryStorage } from '@quorate/storage-memory'
export { webSocketListener, webSockets } from '@quorate/transport-ws'
`

const root = fileURLToPath(new URL('../../../../', import.meta.url))
const cache = fileURLToPath(new URL('../../node_modules/.cache/released/', import.meta.url))

/** What was built of a release: each one file. */
export interface Release {
  /** The command. */
  readonly cli: string
  /** A module with `connect` of its `kv` and `webSocketDialer` of its `transport-ws`. */
  readonly client: string
  /** A module with `openStore`, `paxos`, `createBlobs` and `connectLog`; empty before 0.1.0. */
  readonly library: string
}

/** Builds a release, once for each text of this file. */
export async function buildRelease(commit: string): Promise<Release> {
  const recipe = readFileSync(fileURLToPath(import.meta.url))
  const key = createHash('sha256').update(recipe).update(commit).digest('hex').slice(0, 12)
  const folder = join(cache, key)
  const release = {
    cli: join(folder, 'cli.js'),
    client: join(folder, 'client.js'),
    library: join(folder, 'library.js'),
  }
  if (existsSync(folder)) return release
  await mkdir(cache, { recursive: true })
  const sources = await mkdtemp(join(cache, 'sources-'))
  try {
    extractRelease(commit, sources)
    const client = join(sources, 'client.ts')
    await writeFile(
      client,
      "export { connect } from '@quorate/kv'\nexport { webSocketDialer } from '@quorate/transport-ws'\n",
    )
    const library = join(sources, 'library.ts')
    const ifHas = (path: string, text: string): string =>
      existsSync(join(sources, path)) ? text : ''
    await writeFile(
      library,
      ifHas('packages/blobs', LIBRARY) +
        ifHas('packages/cluster/src/store', CUSTOM_STORES) +
        ifHas('packages/storage-sqlite', SINCE_0_3_0) +
        ifHas('packages/cluster/src/store/testing', SINCE_0_4_0),
    )
    const unfinished = join(sources, 'built')
    const cli = COMMANDS.map((path) => join(sources, path)).find((path) =>
      existsSync(path),
    ) as string
    await build({
      entryPoints: { cli, client, library },
      outdir: unfinished,
      bundle: true,
      platform: 'node',
      format: 'esm',
      target: 'node20',
      logLevel: 'error',
      // Packages in the bundle that are no modules ask for those of Node by `require`.
      banner: {
        js: "import { createRequire as requireOf } from 'node:module'; const require = requireOf(import.meta.url);",
      },
      plugins: [fromHistory(sources)],
    })
    // SQLite storage loads its driver at run time.
    await symlink(
      join(root, 'packages/storage-sqlite/node_modules'),
      join(unfinished, 'node_modules'),
      'junction',
    )
    // Two runs may build at once: each finds all of it or nothing.
    await rename(unfinished, folder).catch((error: unknown) => {
      if (!existsSync(folder)) throw error
    })
  } finally {
    await rm(sources, { recursive: true, force: true })
  }
  return release
}

/** Finds workspace packages in the released sources, and those of npm as they are installed now. */
function fromHistory(sources: string): Plugin {
  const installed = ['packages', 'apps'].flatMap((folder) =>
    readdirSync(join(root, folder)).map((name) => join(root, folder, name)),
  )
  return {
    name: 'from-history',
    setup({ onResolve, resolve }) {
      onResolve({ filter: /^@quorate\// }, ({ path }) => {
        const [, name = '', ...rest] = path.split('/')
        const folder = join(sources, 'packages', name)
        const manifest = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8')) as {
          exports: Record<string, Record<string, string>>
        }
        const entry = manifest.exports[['.', ...rest].join('/')]
        return { path: join(folder, entry?.['@quorate/source'] ?? 'none') }
      })
      onResolve({ filter: /^[^./]/ }, async ({ path, importer, kind, pluginData }) => {
        if (isBuiltin(path)) return { path, external: true }
        if (pluginData === 'here' || !importer.startsWith(sources)) return undefined
        const [group = '', name = ''] = relative(sources, importer).split(sep)
        const own = join(root, group, name)
        for (const resolveDir of [own, ...installed]) {
          const found = await resolve(path, { resolveDir, kind, importer: '', pluginData: 'here' })
          if (found.errors.length === 0) return found
        }
        return undefined
      })
    },
  }
}

// The command and libraries of a release, built from this repository's own history.
import { createHash } from 'node:crypto'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { mkdir, mkdtemp, rename, rm, symlink, writeFile } from 'node:fs/promises'
import { isBuiltin } from 'node:module'
import { join, relative, sep } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { Plugin } from 'esbuild'
import { build } from 'esbuild'
import { RELEASES, extractRelease } from '../../../../scripts/release/releases.mjs'
import type { Version } from '../../../../scripts/release/releases.mjs'

/** What the tests use of a release, by the first release that has it. */
const EXPORTS_SINCE: Partial<Record<Version, string>> = {
  '0.1.0': `
export { openStore } from './packages/quorate/src/index.ts'
export { paxos } from '@quorate/paxos'
export { createBlobs } from '@quorate/blobs'
export { connectLog } from '@quorate/log'
`,
  '0.2.0': `
export { shardedStore } from '@quorate/cluster'
export { raft } from '@quorate/raft'
export { commandClient, commandMachine, replicate } from '@quorate/runtime'
`,
  '0.3.0': `
export { defineStore } from '@quorate/cluster'
export { createKv } from '@quorate/kv'
export { hashRing } from '@quorate/ring'
export { createHost } from '@quorate/runtime'
export { sqliteStorage } from '@quorate/storage-sqlite'
`,
  '0.4.0': `
export { createCluster, hostStore } from '@quorate/cluster'
`,
  '0.7.0': `
export { recoverCluster } from '@quorate/cluster'
`,
}

const root = fileURLToPath(new URL('../../../../', import.meta.url))
const cache = fileURLToPath(new URL('../../node_modules/.cache/released/', import.meta.url))

/** What was built of a release: each one file. */
export interface Release {
  /** The command. */
  readonly cli: string
  /** A module with `connect` of its `kv` and `webSocketDialer` of its `transport-ws`. */
  readonly client: string
  /** A module with `openStore`, `paxos`, `createBlobs` and `connectLog`, and more of later releases. */
  readonly library: string
}

/** Builds a release, once for each text of this file. */
export async function buildRelease(version: Version): Promise<Release> {
  const recipe = readFileSync(fileURLToPath(import.meta.url))
  const key = createHash('sha256')
    .update(recipe)
    .update(RELEASES[version])
    .digest('hex')
    .slice(0, 12)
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
    extractRelease(version, sources)
    const client = join(sources, 'client.ts')
    await writeFile(
      client,
      "export { connect } from '@quorate/kv'\nexport { webSocketDialer } from '@quorate/transport-ws'\n",
    )
    const library = join(sources, 'library.ts')
    const versions = Object.keys(RELEASES)
    const exports = Object.entries(EXPORTS_SINCE).filter(
      ([since]) => versions.indexOf(since) >= versions.indexOf(version),
    )
    await writeFile(library, exports.map(([, text]) => text).join(''))
    const unfinished = join(sources, 'built')
    const cli = join(sources, 'packages/quorate/src/cli.ts')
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

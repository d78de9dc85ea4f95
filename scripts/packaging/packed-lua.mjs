// Runs a Lua script through the Redis server of an installed package.
import { writeFileSync } from 'node:fs'
import { join, posix } from 'node:path'
import { buildSync } from 'esbuild'
import { run } from './newcomer-commands.mjs'

const REQUIRE = `const require = (await import('node:module')).createRequire(import.meta.url)`

/**
 * Rejects unless scripts work, also from an application's bundle, in a project that has `quorate`, or the packages of the README of `resp`.
 * @param {string} entry such as `quorate/resp` or `@quorate/resp`
 * @param {string} project
 * @param {readonly string[]} tools directories that come first in PATH
 */
export async function checkLua(entry, project, tools = []) {
  const scope = posix.dirname(entry)
  const program = `
    import { once } from 'node:events'
    import { connect } from 'node:net'
    import { createKv } from '${scope}/kv'
    import { raft } from '${scope}/raft'
    import { serveRedis } from '${scope}/resp'
    import { hashRing } from '${scope}/ring'
    import { createHost } from '${scope}/runtime'
    import { memoryStorage } from '${scope}/storage-memory'
    import { webSockets } from '${scope}/transport-ws'
    const host = await createHost({ id: 'a', storage: memoryStorage(), transport: webSockets() })
    const partitioner = hashRing({ members: ['a'], shards: 1, replicas: 1 })
    const kv = await createKv({ host, consensus: raft(), partitioner })
    const { port } = await serveRedis(kv, { port: 0, timeoutMs: 60_000 })
    const socket = connect(port, '127.0.0.1')
    socket.write('EVAL "return 6 * 7" 0\\r\\n')
    console.log(String(await once(socket, 'data')))
    process.exit()`
  writeFileSync(join(project, 'lua.mjs'), program)
  buildSync({
    absWorkingDir: project,
    entryPoints: ['lua.mjs'],
    outfile: 'lua-bundle.mjs',
    bundle: true,
    platform: 'node',
    format: 'esm',
    external: ['classic-level'],
    banner: { js: REQUIRE },
    logLevel: 'error',
  })
  for (const file of ['lua.mjs', 'lua-bundle.mjs']) {
    const output = await run(`node ${file}`, project, tools)
    if (!/^:42\s/m.test(output)) throw new Error(`${file} has failed with ${entry}\n${output}`)
  }
}

// Runs a Lua script through the Redis server of an installed package.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { run } from './newcomer-commands.mjs'

/**
 * Rejects unless scripts work in a project that has `quorate`.
 * @param {string} entry `quorate/resp` or `@quorate/resp`
 * @param {string} project
 * @param {readonly string[]} tools directories that come first in PATH
 */
export async function checkLua(entry, project, tools = []) {
  const program = `
    import { once } from 'node:events'
    import { connect } from 'node:net'
    import { openStore } from 'quorate'
    import { memoryStorage } from 'quorate/storage-memory'
    import { serveRedis } from '${entry}'
    const store = await openStore({ storage: memoryStorage() })
    const { port } = await serveRedis(store.kv, { port: 0, timeoutMs: 60_000 })
    const socket = connect(port, '127.0.0.1')
    socket.write('EVAL "return 6 * 7" 0\\r\\n')
    console.log(String(await once(socket, 'data')))
    process.exit()`
  writeFileSync(join(project, 'lua.mjs'), program)
  const output = await run('node lua.mjs', project, tools)
  if (!/^:42\s/m.test(output)) throw new Error(`a Lua script has failed in ${entry}\n${output}`)
}

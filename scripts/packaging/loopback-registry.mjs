// Runs npm against a registry server of this process. It takes the server, not an address, and npm gets none
// of the user's settings or credentials, so nothing can be published anywhere else.
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { promisify } from 'node:util'
import { emptyProject, terminalPath } from './newcomer-commands.mjs'
import { tarballOf } from './pack.mjs'

const execute = promisify(execFile)
const TIMEOUT_MS = 300_000
const PUBLISH = new URL('../release/publish.mjs', import.meta.url).href

/**
 * Starts `server` on a free loopback port. The caller closes it.
 * @param {import('node:http').Server} server
 * @param {string} home a new directory for npm's settings and cache
 */
export async function loopbackRegistry(server, home) {
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const { port } = /** @type {import('node:net').AddressInfo} */ (server.address())
  const address = `//127.0.0.1:${port}/`
  emptyProject(home)
  const url = `http:${address}`
  const env = {
    HOME: home,
    npm_config_userconfig: join(home, '.npmrc'),
    npm_config_globalconfig: join(home, 'global.npmrc'),
  }
  /** @param {string} token */
  function useToken(token) {
    const settings = [
      `registry=${url}`,
      `@quorate:registry=${url}`,
      `${address}:_authToken=${token}`,
      'noproxy=127.0.0.1',
      'fetch-retries=0',
      'audit=false',
      'update-notifier=false',
    ]
    writeFileSync(env.npm_config_userconfig, settings.join('\n'))
  }
  // npm does not publish without a token.
  useToken('rehearsal')
  /** @param {readonly string[]} tools directories that come first in PATH */
  function runWith(tools) {
    const PATH = [...tools, ...terminalPath].join(delimiter)
    /** @type {(cwd: string, command: string, ...args: string[]) => Promise<string>} */
    const run = (cwd, command, ...args) =>
      execute(command, args, { cwd, env: { ...env, PATH }, timeout: TIMEOUT_MS }).then(
        ({ stdout }) => stdout,
        (error) => Promise.reject(new Error(`${error.message}${error.stdout}`)),
      )
    return run
  }
  const run = runWith([])
  return {
    url,
    run,
    runWith,
    useToken,
    /**
     * Does what `npm run publish-packed` does, and resolves with its output.
     * @param {string} folder of the tarballs
     * @param {readonly { name: string, manifest: Record<string, any> }[]} packages
     */
    async publish(folder, packages) {
      for (const { name } of packages) {
        const packed = await run(folder, 'tar', '-xzOf', tarballOf(name), 'package/package.json')
        // `publishConfig` overrides npm's settings, including its registry and proxy.
        for (const key of Object.keys(JSON.parse(packed).publishConfig ?? {})) {
          if (key !== 'access' && key !== 'provenance')
            throw new Error(
              `${name}: remove publishConfig.${key}, which could redirect the rehearsal`,
            )
        }
      }
      // `--prefix` keeps npm from reading the .npmrc of a parent directory.
      const options = [
        `--prefix=${home}`,
        '--provenance=false',
        '--ignore-scripts',
        '--tag=latest',
        '--loglevel=error',
      ]
      const args = JSON.stringify([folder, packages, options])
      writeFileSync(
        join(home, 'publish.mjs'),
        `import { publish } from ${JSON.stringify(PUBLISH)}\npublish(...${args})\n`,
      )
      return run(home, process.execPath, 'publish.mjs')
    },
  }
}

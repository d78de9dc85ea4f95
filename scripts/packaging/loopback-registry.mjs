// Runs npm against a registry server of this process. It takes the server, not an address, and npm gets none
// of the user's settings or credentials, so nothing can be published anywhere else.
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { promisify } from 'node:util'
import { emptyProject, terminalPath } from './newcomer-commands.mjs'

const execute = promisify(execFile)
const TIMEOUT_MS = 300_000

/**
 * Starts `server` on a free loopback port. The caller closes it.
 * @param {import('node:http').Server} server
 * @param {string} home a new directory for npm's settings and cache
 * @param {readonly string[]} tools directories that come first in PATH
 */
export async function loopbackRegistry(server, home, tools = []) {
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const { port } = /** @type {import('node:net').AddressInfo} */ (server.address())
  const address = `//127.0.0.1:${port}/`
  emptyProject(home)
  const settings = [
    `registry=http:${address}`,
    `@quorate:registry=http:${address}`,
    // npm does not publish without a token. The server ignores it.
    `${address}:_authToken=rehearsal`,
    'noproxy=127.0.0.1',
    'audit=false',
    'update-notifier=false',
  ]
  const env = {
    PATH: [...tools, ...terminalPath].join(delimiter),
    HOME: home,
    npm_config_userconfig: join(home, 'user.npmrc'),
    npm_config_globalconfig: join(home, 'global.npmrc'),
  }
  writeFileSync(env.npm_config_userconfig, settings.join('\n'))
  /** @type {(cwd: string, command: string, ...args: string[]) => Promise<string>} */
  const run = (cwd, command, ...args) =>
    execute(command, args, { cwd, env, timeout: TIMEOUT_MS }).then(
      ({ stdout }) => stdout,
      (error) => Promise.reject(new Error(`${error.message}${error.stdout}`)),
    )
  return {
    run,
    /** @param {string} tarball an absolute path */
    async publish(tarball) {
      const manifest = JSON.parse(await run(home, 'tar', '-xzOf', tarball, 'package/package.json'))
      // `publishConfig` overrides npm's settings, including its registry and proxy.
      for (const key of Object.keys(manifest.publishConfig ?? {})) {
        if (key !== 'access' && key !== 'provenance')
          throw new Error(
            `${manifest.name}: remove publishConfig.${key}, which could redirect the rehearsal`,
          )
      }
      // `--prefix` keeps npm from reading the .npmrc of a parent directory.
      await run(
        home,
        'npm',
        'publish',
        tarball,
        `--prefix=${home}`,
        '--provenance=false',
        '--ignore-scripts',
        '--tag=latest',
        '--loglevel=error',
      )
    },
  }
}

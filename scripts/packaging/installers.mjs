// The package managers that the installation checks use. npx fetches each one into its cache.
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { delimiter, dirname, join } from 'node:path'
import { run } from './newcomer-commands.mjs'
import { otherNodes } from '../system/other-nodes.mjs'

/**
 * @typedef {object} Manager
 * @property {'npm' | 'pnpm' | 'yarn' | 'bun'} command
 * @property {string} source the package and version that provide the command
 * @property {number} [node] the major version of Node on which to run it, instead of the current one
 */

/** @type {readonly Manager[]} */
export const MANAGERS = [
  { command: 'npm', source: 'npm@10.9.4' },
  { command: 'npm', source: 'npm@11.21.3', node: 24 },
  { command: 'npm', source: 'npm@12.2.3', node: 22 },
  { command: 'pnpm', source: 'pnpm@10.34.9' },
  { command: 'pnpm', source: 'pnpm@12.31.0', node: 24 },
  { command: 'yarn', source: 'yarn@1.22.22' },
  { command: 'yarn', source: '@yarnpkg/cli-dist@4.19.0' },
  { command: 'bun', source: 'bun@1.5.0' },
]

/** @type {Map<string, Promise<string>>} */
const paths = new Map()

/**
 * Fetches a package manager, and returns the directories for PATH that hold it and a Node on which it runs.
 * @param {Manager} manager
 * @param {string} folder a directory outside of any project
 */
export async function toolsOf({ command, source, node }, folder) {
  // pnpm and Bun put their binaries in place with an install script.
  const npx = `npx --yes --prefer-offline --allow-scripts=${command} --package=${source}`
  const path = paths.get(source) ?? run(`${npx} --call 'echo "PATH=$PATH"'`, folder)
  paths.set(source, path)
  const [, directories = ''] = /^PATH=(.*)/m.exec(await path) ?? []
  const bin = directories.split(delimiter).find((directory) => directory.includes('_npx'))
  if (bin === undefined) throw new Error(`npx did not install ${source}\n${await path}`)
  const nodes = [...otherNodes()].filter(([name]) => name.includes(`@${node}.`))
  return [bin, ...nodes.map(([, program]) => dirname(program))]
}

/**
 * Runs `install` in a project whose registry for `@quorate/*` is an empty server on loopback, and rejects if that
 * server gets a request. The project also gets the linker that the install guide prescribes for Yarn.
 * @param {string} project
 * @param {() => Promise<unknown>} install
 */
export async function withoutRegistry(project, install) {
  /** @type {unknown[]} */
  const requests = []
  const server = createServer(({ url }, response) => {
    requests.push(url)
    response.writeHead(404).end()
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const { port } = /** @type {import('node:net').AddressInfo} */ (server.address())
  const registry = `http://127.0.0.1:${port}/`
  const yarn = {
    nodeLinker: 'node-modules',
    enableTelemetry: false,
    unsafeHttpWhitelist: ['127.0.0.1'],
    npmScopes: { quorate: { npmRegistryServer: registry } },
  }
  writeFileSync(join(project, '.yarnrc.yml'), JSON.stringify(yarn))
  writeFileSync(
    join(project, '.npmrc'),
    `@quorate:registry=${registry}\naudit=false\nupdate-notifier=false\n`,
  )
  await install().finally(() => server.close().closeAllConnections())
  if (requests.length > 0) throw new Error(`the registry was asked for ${requests.join(', ')}`)
}

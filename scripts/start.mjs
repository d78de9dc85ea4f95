// `npm start`: installs what the command is built with, builds it, and becomes the demo, in this very
// process, so that ctrl-C and every other signal reach the cluster directly.
import { spawnSync } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { main, root, setup } from './setup.mjs'

/** The packages of the root's manifest: all that the command needs, and none of the tools for development. */
function install() {
  const { dependencies, devDependencies } = JSON.parse(
    readFileSync(join(root, 'package.json'), 'utf8'),
  )
  const names = Object.keys({ ...dependencies, ...devDependencies })
  if (names.every((name) => existsSync(join(root, 'node_modules', name, 'package.json')))) return
  // What pnpm has installed for development is brought up to date by pnpm.
  if (existsSync(join(root, 'node_modules', '.modules.yaml'))) return setup()
  console.log(`Installing ${names.length} packages …`)
  const npm = process.platform === 'win32' ? 'npm.cmd' : 'npm'
  const args = ['ci', '--prefer-offline', '--no-audit', '--no-fund', '--ignore-scripts']
  // npm would warn on Node 20 that the Lua engine declares Node 22.
  const result = spawnSync(npm, [...args, '--loglevel=error'], {
    cwd: root,
    stdio: 'inherit',
    shell: process.platform === 'win32',
  })
  if (result.status !== 0) throw new Error('the installation failed; the output of npm is above')
}

await main(async () => {
  install()
  const { bundle } = await import('./build/bundle.mjs')
  await bundle()
  const cli = join(root, 'packages', 'quorate', 'dist', 'cli.js')
  const given = process.argv.slice(2)
  process.argv = [process.execPath, cli, 'demo', ...given]
  await import(pathToFileURL(cli).href)
})

// Installs the native part of better-sqlite3, for Node versions without node:sqlite. `npm run setup` omits it, because
// it may need a compiler.
import { spawnSync } from 'node:child_process'
import { mkdirSync, readFileSync, realpathSync, writeFileSync } from 'node:fs'
import { release } from 'node:os'
import { dirname, join } from 'node:path'
import { cached } from './cache.mjs'
import { main, root, setup } from '../setup.mjs'

/** @param {string} cwd */
function install(cwd) {
  console.log('Downloading or compiling better-sqlite3 …')
  const { status } = spawnSync('npm run install', { cwd, shell: true, stdio: 'inherit' })
  if (status !== 0)
    throw new Error(
      'better-sqlite3 could not be built: install Python, make and a C++ compiler, or use Node 22.13 or later',
    )
}

await main(() => {
  setup()
  const cwd = realpathSync(join(root, 'packages/storage-sqlite/node_modules/better-sqlite3'))
  const probe = spawnSync(process.execPath, ['-e', "require('./')(':memory:').close()"], { cwd })
  if (probe.status !== 0) {
    const addon = join(cwd, 'build', 'Release', 'better_sqlite3.node')
    const manifest = readFileSync(join(cwd, 'package.json'), 'utf8')
    const { CFLAGS = '', CXXFLAGS = '' } = process.env
    const inputs = [
      manifest,
      process.version,
      process.platform,
      process.arch,
      release(),
      CFLAGS,
      CXXFLAGS,
    ]
    const built = cached('better-sqlite3', inputs, () => {
      install(cwd)
      return readFileSync(addon)
    })
    mkdirSync(dirname(addon), { recursive: true })
    writeFileSync(addon, built)
  }
  console.log('better-sqlite3 is ready.')
})

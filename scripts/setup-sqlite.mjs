// Installs the native part of better-sqlite3, for Node versions without node:sqlite. `npm run setup` omits it, because
// it may need a compiler.
import { spawnSync } from 'node:child_process'
import { realpathSync } from 'node:fs'
import { join } from 'node:path'
import { main, root, setup } from './setup.mjs'

await main(() => {
  setup()
  const cwd = realpathSync(join(root, 'packages/storage-sqlite/node_modules/better-sqlite3'))
  const probe = spawnSync(process.execPath, ['-e', "require('./')(':memory:').close()"], { cwd })
  if (probe.status !== 0) {
    console.log('Downloading or compiling better-sqlite3 …')
    const { status } = spawnSync('npm run install', { cwd, shell: true, stdio: 'inherit' })
    if (status !== 0)
      throw new Error(
        'better-sqlite3 could not be built: install Python, make and a C++ compiler, or use Node 22.13 or later',
      )
  }
  console.log('better-sqlite3 is ready.')
})

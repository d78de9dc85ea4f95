// `npm run typecheck`: checks every tsconfig.json of the workspace. Projects with equal options become one program,
// because packages import each other's sources and would otherwise check them once per importer. Arguments go to the compiler.
import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import ts from 'typescript'
import { main, root } from '../setup.mjs'

const IGNORED = ['**/node_modules', '**/dist', '**/testdata', '**/templates']

/**
 * The files to check, grouped by their compiler options, with one configuration that has these options.
 * @returns {{ config: string, types: string[], files: string[] }[]}
 */
function programs() {
  const byOptions = new Map()
  for (const config of ts.sys.readDirectory(root, ['.json'], IGNORED, ['*/**/tsconfig.json'])) {
    const folder = dirname(config)
    const json = ts.readConfigFile(config, (file) => ts.sys.readFile(file))
    if (json.error !== undefined) throw new Error(`${config} is not valid JSON`)
    const { options, fileNames } = ts.parseJsonConfigFileContent(json.config, ts.sys, folder)
    const types = (options.types ?? []).map((name) =>
      name.startsWith('.') ? join(folder, name) : name,
    )
    const key = JSON.stringify({ ...options, types })
    if (!byOptions.has(key)) byOptions.set(key, { config, types, files: [] })
    byOptions.get(key).files.push(...fileNames)
  }
  return [...byOptions.values()]
}

await main(() => {
  const tsc = join(root, 'node_modules', 'typescript-7', 'bin', 'tsc')
  const folder = mkdtempSync(join(root, 'node_modules', '.typecheck-'))
  const all = programs()
  try {
    for (const { config, types, files } of all) {
      const compilerOptions = { types, rootDir: root }
      const merged = { extends: config, compilerOptions, files, include: [] }
      writeFileSync(join(folder, 'tsconfig.json'), JSON.stringify(merged))
      const { status } = spawnSync(
        process.execPath,
        [tsc, '-p', folder, ...process.argv.slice(2)],
        {
          cwd: root,
          stdio: 'inherit',
        },
      )
      if (status !== 0) process.exitCode = 1
    }
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
  console.log(`${all.flatMap(({ files }) => files).length} files in ${all.length} programs`)
})

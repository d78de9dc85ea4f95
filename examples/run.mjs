// `npm run example -- NAME`: compiles one example with the sources of the packages, and runs it.
// Without a name, it starts the example app.
import { existsSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { build } from 'esbuild'

const here = import.meta.dirname

/** Returns the path of the compiled example. */
async function compile(name = '') {
  const names = readdirSync(here).filter((folder) => existsSync(join(here, folder, 'main.ts')))
  if (!names.includes(name)) {
    console.error(`Usage: npm run example [-- ${names.join('|')}]`)
    process.exit(2)
  }
  const outfile = join(here, 'dist', `${name}.mjs`)
  await build({
    entryPoints: [join(here, name, 'main.ts')],
    outfile,
    bundle: true,
    platform: 'node',
    format: 'esm',
    target: 'node20',
    conditions: ['@quorate/source'],
    // These load WebAssembly or native code from their own folders.
    external: ['sql.js', 'esbuild', 'classic-level', 'lua-redis-wasm'],
    // The dependency `ws` is CommonJS.
    banner: {
      js: "const require = process.getBuiltinModule('module').createRequire(import.meta.url)",
    },
  })
  return outfile
}

const hasName = process.argv[2]?.startsWith('-') === false
const program = hasName
  ? await compile(process.argv.splice(2, 1)[0])
  : join(here, '../apps/example/run.mjs')
await import(pathToFileURL(program).href)

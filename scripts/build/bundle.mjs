// Builds the package `quorate` from the sources of all packages in a few seconds: the command, the
// console, the lab, and every part as an entry point, with types. `npm start`, an installation from git and
// the published package use the same result.
import { existsSync, readFileSync, readdirSync, rmSync, statSync } from 'node:fs'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { build } from 'esbuild'
import { registryName } from '../packaging/workspace.mjs'
import { root } from '../setup.mjs'
import { bundleWeb } from './bundle-web.mjs'
import { findParts, manifestOf, writeDeclarations } from './declarations.mjs'
import { directImports } from './direct-imports.mjs'
import { copyLuaEngine } from './lua-engine.mjs'
import { versionCheck } from './version-check.mjs'

const packages = join(root, 'packages')
const home = join(packages, 'quorate')
const dist = join(home, 'dist')
/** Written last, so that an interrupted build counts as none. */
const stamp = join(dist, 'built')

/**
 * Every module that is built, by its path in `dist` without an extension.
 * @param {Record<string, string>} parts
 * @returns {Record<string, string>}
 */
function entryPoints(parts) {
  const named = Object.entries(parts).map(([name, source]) => [
    name.replace('@quorate/', 'parts/'),
    source,
  ])
  return {
    cli: join(home, 'src', 'cli.ts'),
    index: join(home, 'src', 'index.ts'),
    ...Object.fromEntries(named),
  }
}

/**
 * @param {Record<string, string>} entries
 * @param {Record<string, string>} parts
 */
async function writeModules(entries, parts) {
  const { dependencies, optionalDependencies, peerDependencies } = manifestOf(home)
  /** @type {import('esbuild').BuildOptions} */
  const common = {
    bundle: true,
    format: 'esm',
    alias: parts,
    banner: { js: versionCheck(manifestOf(home)) },
    sourcemap: true,
    logLevel: 'warning',
    // The result has paths of sources in it, and is the same wherever the build was started.
    absWorkingDir: root,
  }
  await Promise.all([
    build({
      ...common,
      entryPoints: entries,
      outdir: dist,
      // What several entry points import exists once: classes and module state agree between them.
      splitting: true,
      plugins: [directImports(parts)],
      define: { QUORATE_REGISTRY_NAME: JSON.stringify(registryName('quorate')) },
      platform: 'node',
      target: 'node20.19',
      external: Object.keys({ ...dependencies, ...optionalDependencies, ...peerDependencies }),
      chunkNames: 'chunk-[hash]',
    }),
    // One file, so that a page can also import it without a bundler.
    build({
      ...common,
      entryPoints: [join(home, 'src', 'browser.ts')],
      outdir: dist,
      target: 'es2023',
    }),
    bundleWeb(join(dist, 'web'), parts),
  ])
}

/**
 * Writes a copy of the entry point whose imports are all static, for the export condition `module`.
 *
 * A bundler turns `import()` into a chunk that may import shared code from the application's entry point. If that entry
 * point awaits `openStore` at its top level, each waits for the other, and Node exits without a message.
 */
function writeEntryForBundlers() {
  /** @type {string[]} */
  const imports = []
  const code = readFileSync(join(dist, 'index.js'), 'utf8')
    .replace(/\bimport\(("\.\/[^"]+")\)/g, (_, path) => {
      const name = `loaded${imports.length}`
      imports.push(`import * as ${name} from ${path};`)
      return `Promise.resolve(${name})`
    })
    // At the end, so that the lines still match the source map.
    .replace(/^(?=\/\/# sourceMappingURL)/m, () => `${imports.join('\n')}\n`)
  writeFileSync(join(dist, 'for-bundlers.js'), code)
}

/**
 * Writes the declarations for `import` and for `require`.
 * @param {Record<string, string>} entries
 * @param {Record<string, string>} parts
 */
function writeTypes(entries, parts) {
  writeDeclarations(dist, entries, parts)
  for (const name of Object.keys(entries)) {
    const target = join(dist, name)
    const text = readFileSync(`${target}.d.ts`, 'utf8')
    // Every supported Node loads ES modules by require; TypeScript says so of `nodenext` only.
    writeFileSync(`${target}.d.cts`, `// @ts-ignore\n${text}`)
  }
}

/**
 * Whether no source has changed since the last build. Turbo cannot decide this for `npm start` and `npx quorate`, because they
 * run without Turbo and pnpm.
 */
function isFresh() {
  if (!existsSync(stamp)) return false
  const built = statSync(stamp).mtimeMs
  const inputs = [...readdirSync(packages), '../apps/lab'].flatMap((folder) => {
    const at = join(packages, folder)
    const nested = ['src', 'web'].map((name) => join(at, name)).filter((path) => existsSync(path))
    const files = nested.flatMap((path) =>
      readdirSync(path, { recursive: true, encoding: 'utf8' }).map((file) => join(path, file)),
    )
    return [join(at, 'package.json'), ...nested, ...files]
  })
  const own = ['scripts/build', 'apps/lab'].flatMap((folder) =>
    readdirSync(join(root, folder))
      .filter((name) => name.endsWith('.mjs'))
      .map((name) => join(root, folder, name)),
  )
  return [...own, ...inputs].every((path) => !existsSync(path) || statSync(path).mtimeMs < built)
}

/** Builds `packages/quorate/dist`, where anything has changed. */
export async function bundle() {
  if (isFresh()) return
  const started = performance.now()
  const parts = findParts()
  const entries = entryPoints(parts)
  rmSync(dist, { recursive: true, force: true })
  await writeModules(entries, parts)
  writeEntryForBundlers()
  writeTypes(entries, parts)
  copyLuaEngine(dist)
  writeFileSync(stamp, '')
  console.log(`Built quorate in ${((performance.now() - started) / 1000).toFixed(1)} s.`)
}

if (process.argv[1] === fileURLToPath(import.meta.url)) await bundle()

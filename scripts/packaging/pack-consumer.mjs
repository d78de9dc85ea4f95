// A project that uses the packages: every entry point of those in its node_modules is imported,
// required from CommonJS, and compiled without skipLibCheck, in each way that TypeScript finds
// modules.
import { spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { documents, examplesOf, linkLibraries } from '../docs/readme-code.mjs'
import { root } from '../setup.mjs'

const tscOf = (/** @type {string} */ name) => join(root, 'node_modules', name, 'bin', 'tsc')
const nativeCompiler = [tscOf('typescript-7'), '--singleThreaded']

const compilerOptions = {
  strict: true,
  skipLibCheck: false,
  exactOptionalPropertyTypes: true,
  target: 'es2023',
  // As docs/get-started/install.md has it.
  lib: ['es2023', 'esnext.disposable'],
  types: ['node'],
  noEmit: true,
}

/**
 * The options for each way, and the files that are compiled with them.
 * @type {Record<string, [options: Record<string, string>, files: string[]]>}
 */
const resolutions = {
  node10: [
    { module: 'commonjs', moduleResolution: 'node10', ignoreDeprecations: '6.0' },
    ['all.ts'],
  ],
  // It lets CommonJS require only what has types for that: `quorate`.
  node16: [{ module: 'node16', moduleResolution: 'node16' }, ['all.mts', 'quorate.cts']],
  nodenext: [{ module: 'nodenext', moduleResolution: 'nodenext' }, ['all.mts', 'all.cts']],
  bundler: [{ module: 'esnext', moduleResolution: 'bundler' }, ['all.ts']],
}

/** What entry points import from elsewhere, and the package here that has it installed. */
const others = {
  ws: 'transport-ws',
  'express-session': 'session',
  '@types/express-session': 'session',
}

/**
 * Every entry point of a package that is JavaScript, as it is imported.
 * @param {string} folder of the unpacked package
 * @param {string} name under which it is installed
 * @returns {string[]}
 */
export function entryPoints(folder, name) {
  const manifest = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'))
  return Object.keys(manifest.exports)
    .filter((key) => !key.endsWith('.json') && !key.includes('*'))
    .map((key) => join(name, key))
}

/**
 * A module that uses all entries.
 * @param {string[]} entries
 */
function moduleOf(entries) {
  const lines = entries.map((entry, at) => `import * as m${at} from '${entry}'`)
  const used = `console.log([${entries.map((_, at) => `m${at}`).join(', ')}].length)`
  return `${lines.join('\n')}\n${used}\n`
}

/**
 * Uses entry points in a project that has them installed.
 * @param {string} folder
 * @param {string[]} entries
 * @returns {string[]} what is wrong
 */
export function programProblems(folder, entries) {
  const types = join(folder, 'node_modules', '@types', 'node')
  mkdirSync(join(types, '..'), { recursive: true })
  if (!existsSync(types)) symlinkSync(join(root, 'node_modules', '@types', 'node'), types)
  for (const file of ['all.ts', 'all.mts', 'all.cts', 'all.mjs'])
    writeFileSync(join(folder, file), moduleOf(entries))
  const own = entries.filter((entry) => entry.split('/')[0] === 'quorate')
  writeFileSync(join(folder, 'quorate.cts'), moduleOf(own))
  writeFileSync(join(folder, 'all.cjs'), entries.map((entry) => `require('${entry}')`).join('\n'))
  const compiled = Object.entries(resolutions).map(([name, [options, files]]) => {
    const config = `tsconfig.${name}.json`
    const text = JSON.stringify({ compilerOptions: { ...compilerOptions, ...options }, files })
    writeFileSync(join(folder, config), text)
    // The native compiler is much faster, but has no `node10`.
    const compiler = name === 'node10' ? [tscOf('typescript')] : nativeCompiler
    return [...compiler, '-p', config, '--pretty', 'false']
  })
  return [['all.mjs'], ['all.cjs'], ...compiled].flatMap((args) => {
    const result = spawnSync(process.execPath, args, { cwd: folder, encoding: 'utf8' })
    if (result.status === 0) return []
    return [`node ${args.join(' ')}\n${result.stdout}${result.stderr}`]
  })
}

/**
 * Compiles the examples of the packages' READMEs as written, and with the package itself as a single package beside `quorate`.
 * @param {string} folder a new one, inside a project that has all packages installed
 * @returns {string[]} what is wrong
 */
function exampleProblems(folder) {
  linkLibraries(folder)
  symlinkSync(join(root, 'node_modules', 'vitest'), join(folder, 'node_modules', 'vitest'))
  for (const file of documents().filter((path) => /^(?:packages|README)/.test(path))) {
    const [, name = 'root'] = file.split('/')
    for (const { line, code } of examplesOf(file, readFileSync(join(root, file), 'utf8'))) {
      const mixed = code.replace(
        /'@?quorate\/([\w-]+)/g,
        (_, part) => `'${part === name ? '@' : ''}quorate/${part}`,
      )
      writeFileSync(join(folder, `${name}-${line}.mts`), code)
      writeFileSync(join(folder, `${name}-${line}-mixed.mts`), mixed)
    }
  }
  const options = { ...compilerOptions, module: 'nodenext', skipLibCheck: true }
  writeFileSync(join(folder, 'tsconfig.json'), JSON.stringify({ compilerOptions: options }))
  const args = [...nativeCompiler, '--pretty', 'false']
  const result = spawnSync(process.execPath, args, { cwd: folder, encoding: 'utf8' })
  return result.status === 0 ? [] : [`README examples\n${result.stdout}${result.stderr}`]
}

/**
 * Makes the project of unpacked packages and uses every one in it.
 * @param {string} folder an empty one
 * @param {ReadonlyMap<string, string>} tarballs by the name of the package's folder
 * @returns {string[]} what is wrong
 */
export function consumerProblems(folder, tarballs) {
  const entries = []
  for (const [name, tarball] of tarballs) {
    const installed = name === 'quorate' ? name : `@quorate/${name}`
    const target = join(folder, 'node_modules', installed)
    mkdirSync(target, { recursive: true })
    spawnSync('tar', ['-xzf', tarball, '--strip-components=1', '-C', target])
    entries.push(...entryPoints(target, installed))
  }
  mkdirSync(join(folder, 'node_modules', '@types'), { recursive: true })
  for (const [name, of] of Object.entries(others)) {
    const installed = join(root, 'packages', of, 'node_modules', name)
    symlinkSync(installed, join(folder, 'node_modules', name))
  }
  // The package `quorate` has every part as an entry point.
  const parts = entries.filter((entry) => entry.startsWith('@')).map((entry) => entry.slice(1))
  const all = [...new Set([...entries, ...parts])]
  const problems = [...programProblems(folder, all), ...exampleProblems(join(folder, 'examples'))]
  return problems.map((problem) => `consumer: ${problem}`)
}

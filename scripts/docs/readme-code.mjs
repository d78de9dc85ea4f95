// Compiles every TypeScript block of the documentation, and runs the first one of each README, unless it is
// marked `ts compiled`, those marked `ts run`, and the complete programs in doc comments, against the sources.
// `npm run install-check` runs the first example of each package.
import { spawnSync } from 'node:child_process'
import {
  existsSync,
  mkdirSync,
  readFileSync,
  readdirSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { fileURLToPath } from 'node:url'
import { build } from 'esbuild'
import { allPackages } from '../packaging/workspace.mjs'
import { main, root } from '../setup.mjs'
import { mustRun, pasteProblem } from './comment-examples.mjs'

/** How long an example may take before it counts as one that never ends, in milliseconds. */
const runTimeoutMs = 30_000

/**
 * @typedef {object} Example
 * @property {string} file the Markdown file, relative to the root
 * @property {number} line of the opening fence, from 1
 * @property {string} code
 * @property {boolean} isFirst whether it is the first of its file
 * @property {boolean} isRun whether it is run, and not only compiled
 */

/**
 * The blocks of a Markdown text that are fenced as `ts`. A block marked `ts continued` goes on
 * where the one before it ended.
 * @param {string} file
 * @param {string} text
 * @returns {Example[]}
 */
export function examplesOf(file, text) {
  /** @type {Example[]} */
  const examples = []
  const rows = text.split('\n')
  for (let index = 0; index < rows.length; index++) {
    const [, info] = /^\s*```ts\b(.*)$/.exec(rows[index] ?? '') ?? []
    if (info === undefined) continue
    const line = index + 1
    const body = []
    while (++index < rows.length && !/^\s*```\s*$/.test(rows[index] ?? '')) body.push(rows[index])
    const code = `${body.join('\n')}\n`
    const last = examples.at(-1)
    if (info.trim() === 'continued' && last !== undefined) last.code += code
    else {
      const isFirst = examples.length === 0
      const mark = info.trim()
      const isRun = mark === 'run' || (isFirst && mark !== 'compiled' && file.endsWith('README.md'))
      examples.push({ file, line, code, isFirst, isRun })
    }
  }
  return examples
}

/**
 * What an example says that it prints: the comments `// → text` beside its calls of console.log.
 * @param {string} code
 */
export function expectedOutput(code) {
  return [...code.matchAll(/console\.log\(.*\/\/ → (.*)$/gm)].map(([, text]) => (text ?? '').trim())
}

/**
 * Describes the expected lines that an example did not print, or returns an empty string.
 * @param {string} code
 * @param {string} output
 */
export function outputProblem(code, output) {
  const printed = output.split('\n').map((row) => row.trim())
  const missing = expectedOutput(code).filter((row) => !printed.includes(row))
  if (missing.length === 0) return ''
  return `did not print ${missing.map((row) => JSON.stringify(row)).join(', ')} but\n${output}`
}

/** What an `@example` without imports may use. It is one line, so that errors keep their line numbers. */
const commentScope = [
  "import { keyParts, openStore, textCodec, type Kv } from 'quorate'",
  "import { z } from 'zod'",
  "import { createBlobs } from '@quorate/blobs'",
  "import { createCluster, defineStore, hostStore, type Cluster } from '@quorate/cluster'",
  "import { createKv, type HostedKv, type KvView } from '@quorate/kv'",
  "import { connectLog, createLog } from '@quorate/log'",
  "import { paxos } from '@quorate/paxos'",
  "import { raft } from '@quorate/raft'",
  "import { hashRing } from '@quorate/ring'",
  "import { createHost, replicate, type Host } from '@quorate/runtime'",
  "import { fsStorage } from '@quorate/storage-fs'",
  "import { webSocketDialer, webSockets } from '@quorate/transport-ws'",
  'declare const host: Host, kv: HostedKv, cluster: Cluster, accounts: KvView<number, number>, secret: string',
  'declare const log: Awaited<ReturnType<typeof createLog>>, blobs: Awaited<ReturnType<typeof createBlobs>>',
  "declare const tx: Parameters<Parameters<Kv['atomically']>[0]>[0]",
].join('; ')

/**
 * The examples in the doc comments of a source file. Those that need not run may omit their imports.
 * @param {string} file
 * @param {string} text
 * @returns {Example[]}
 */
export function commentExamplesOf(file, text) {
  if (!text.includes('* @example')) return []
  const client = file.startsWith('packages/quorate/') ? 'quorate' : '@quorate/kv'
  return examplesOf(file, text.replaceAll(/^ *\* ?/gm, '')).map(({ line, code }) => {
    const isRun = mustRun(file, text, line)
    const scoped = `${commentScope}; import { connect } from '${client}'; { ${code} }`
    return {
      file,
      line,
      code: isRun || /^import /m.test(code) ? code : scoped,
      isFirst: false,
      isRun,
    }
  })
}

/** The source files of all packages. */
function sources() {
  return readdirSync(join(root, 'packages'))
    .map((name) => join('packages', name, 'src'))
    .filter((folder) => existsSync(join(root, folder)))
    .flatMap((folder) =>
      readdirSync(join(root, folder), { recursive: true, encoding: 'utf8' })
        .filter((file) => file.endsWith('.ts'))
        .map((file) => join(folder, file)),
    )
}

/** Markdown files with code for readers. */
export function documents() {
  const nested = ['packages', 'apps'].flatMap((group) =>
    existsSync(join(root, group))
      ? readdirSync(join(root, group)).map((name) => join(group, name, 'README.md'))
      : [],
  )
  // Generated folders are not entered, since a build of the site may be deleting them.
  const pages = readdirSync(join(root, 'docs'), { withFileTypes: true })
    .filter(({ name }) => !/^(generated$|public$|node_modules$|\.)/.test(name))
    .flatMap((entry) => {
      const path = join('docs', entry.name)
      return entry.isDirectory()
        ? readdirSync(join(root, path)).map((page) => join(path, page))
        : path
    })
    .filter((page) => page.endsWith('.md'))
  return [
    'README.md',
    'CHANGELOG.md',
    'ARCHITECTURE.md',
    'CONTRIBUTING.md',
    'packages/README.md',
    'scripts/README.md',
    ...nested,
    ...pages,
  ].filter((file) => existsSync(join(root, file)))
}

/**
 * Links what packages have installed from elsewhere, such as the libraries that they work with, to where
 * the examples in `folder` find it.
 * @param {string} folder
 */
export function linkLibraries(folder) {
  for (const { path, manifest } of allPackages()) {
    const { dependencies, devDependencies } = manifest
    for (const library of Object.keys({ ...dependencies, ...devDependencies })) {
      const link = join(folder, 'node_modules', library)
      if (/^@?quorate\b/.test(library) || existsSync(link)) continue
      mkdirSync(dirname(link), { recursive: true })
      symlinkSync(join(path, 'node_modules', library), link, 'junction')
    }
  }
}

/** Where each `@quorate/…` specifier lies in the sources. */
function paths() {
  /** @type {Record<string, string[]>} */
  const found = {}
  for (const { path: folder, manifest } of allPackages()) {
    for (const [key, target] of Object.entries(manifest.exports ?? {})) {
      const source = target['@quorate/source']
      if (source === undefined) continue
      const path = [join(folder, source)]
      const entry = join(manifest.name, key)
      found[entry] = path
      // The package `quorate` has every part as an entry point.
      if (entry.startsWith('@')) found[entry.slice(1)] = path
    }
  }
  return found
}

/**
 * Type-checks the examples in `folder`, where each has become a module.
 * @param {string} folder
 */
function typecheck(folder) {
  const options = {
    extends: relative(folder, join(root, 'tsconfig.base.json')),
    compilerOptions: {
      noEmit: true,
      isolatedDeclarations: false,
      allowImportingTsExtensions: true,
      noUnusedLocals: false,
      noPropertyAccessFromIndexSignature: false,
      types: ['node'],
      paths: paths(),
    },
    files: readdirSync(folder).filter((name) => name.endsWith('.ts')),
  }
  writeFileSync(join(folder, 'tsconfig.json'), JSON.stringify(options))
  const tsc = join(root, 'node_modules', 'typescript-7', 'bin', 'tsc')
  const result = spawnSync(
    process.execPath,
    [tsc, '-p', folder, '--singleThreaded', '--pretty', 'false'],
    {
      cwd: folder,
      encoding: 'utf8',
    },
  )
  return result.status === 0 ? '' : result.stdout
}

/**
 * Bundles one example from the sources and runs it in a process of its own.
 * @param {string} entry
 * @param {string} code
 * @returns {Promise<string>} what went wrong, or an empty string
 */
async function run(entry, code) {
  const outfile = entry.replace(/\.ts$/, '.mjs')
  const alias = Object.fromEntries(
    Object.entries(paths()).map(([name, [file = '']]) => [name, file]),
  )
  await build({
    entryPoints: [entry],
    outfile,
    bundle: true,
    platform: 'node',
    format: 'esm',
    target: 'node20',
    conditions: ['@quorate/source'],
    alias,
    // They find their native parts by their own folders.
    external: ['better-sqlite3', 'classic-level'],
    banner: {
      js: "import { createRequire } from 'node:module'; const require = createRequire(import.meta.url);",
    },
    logLevel: 'silent',
  })
  const folder = join(dirname(entry), 'run')
  mkdirSync(folder, { recursive: true })
  const result = spawnSync(process.execPath, [outfile], {
    cwd: folder,
    encoding: 'utf8',
    timeout: runTimeoutMs,
  })
  rmSync(folder, { recursive: true, force: true })
  if (result.error !== undefined) return result.error.message
  if (result.status !== 0)
    return `ended with code ${result.status ?? result.signal}\n${result.stderr}`
  return outputProblem(code, result.stdout)
}

/**
 * Compiles examples, and runs those that are meant to run.
 * @param {readonly Example[]} examples
 * @param {(example: Example) => boolean} mayRun
 * @returns {Promise<number>} how many ran
 * @throws with every failure
 */
export async function checkExamples(examples, mayRun) {
  const folder = join(root, '.readme-code')
  rmSync(folder, { recursive: true, force: true })
  mkdirSync(folder)
  try {
    linkLibraries(folder)
    /** @type {Map<string, Example>} */
    const modules = new Map()
    for (const example of examples) {
      const name = `${example.file.replace(/[^a-z0-9]+/gi, '-')}-${example.line}`.toLowerCase()
      modules.set(name, example)
      writeFileSync(join(folder, `${name}.ts`), example.code)
    }
    const failures = []
    const errors = modules.size === 0 ? '' : typecheck(folder)
    if (errors !== '') {
      failures.push(
        errors.replace(/^([\w-]+)\.ts\((\d+),/gm, (row, name, line) => {
          const example = modules.get(name)
          return example === undefined ? row : `${example.file}:${example.line + Number(line)} (`
        }),
      )
    }
    let ran = 0
    for (const [name, example] of modules) {
      // Examples for a test runner describe tests; only a runner can run them.
      if (!example.isRun || /from '(?:vitest|node:test)'/.test(example.code)) continue
      if (!mayRun(example)) continue
      ran++
      // A guide may declare a function that the reader supplies.
      const problem =
        (example.file.endsWith('.md') ? '' : pasteProblem(example.code)) ||
        (await run(join(folder, `${name}.ts`), example.code).catch(String))
      if (problem !== '') failures.push(`${example.file}:${example.line} ${problem}`)
    }
    if (failures.length > 0) throw new Error(failures.join('\n'))
    return ran
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
}

/** Checks the documents named as arguments, or all of them. */
async function checkAll() {
  const named = process.argv.slice(2)
  const examples = (named.length > 0 ? named : [...documents(), ...sources()]).flatMap((file) => {
    const text = readFileSync(join(root, file), 'utf8')
    return file.endsWith('.ts') ? commentExamplesOf(file, text) : examplesOf(file, text)
  })
  const ran = await checkExamples(
    examples,
    ({ file, isFirst }) => !isFirst || !file.startsWith('packages/'),
  )
  console.log(`${examples.length} examples compile, ${ran} of them ran`)
}

if (process.argv[1] === fileURLToPath(import.meta.url)) await main(checkAll)

// `npm run api-compatible`: checks that programs written for a release still compile. It generates each release's
// declarations from git history, and the current exports must be assignable to them. The results of the newest release
// must also be assignable to the current results, because programs infer their types from calls.
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, relative } from 'node:path'
import { fileURLToPath } from 'node:url'
import ts from 'typescript'
import { cached } from '../system/cache.mjs'
import { declarationFile, declarationsOf, findParts } from '../build/declarations.mjs'
import {
  RELEASES,
  V0_4_0,
  V0_5_0,
  V0_6_0,
  V0_7_0,
  extractRelease,
  hasReleases,
  releasedFile,
} from '../release/releases.mjs'
import { main, root } from '../setup.mjs'

// Unions that get more members: a program that names faults goes on to compile, one that has to know them all does not.
const GROWING = ['Fault']
// Since 0.4.0, TypeScript cannot relate even two identical copies of these generic functions. The check compiles the
// released programs that call them instead.
const UNRELATABLE = ['defineStore', 'withTasks', 'testStore']
const EXAMPLES = [
  'examples/chat/host.ts',
  'examples/chat/rooms.ts',
  'examples/orders/host.ts',
  'examples/orders/orders.ts',
  'examples/orders/stock.ts',
  'examples/test/orders.test.ts',
  'packages/create-quorate/templates/store/src/seats.ts',
  'packages/create-quorate/templates/store/test/seats.test.ts',
]
/** @type {Record<string, string[]>} */
const PROGRAMS = { [V0_7_0]: EXAMPLES, [V0_6_0]: EXAMPLES, [V0_5_0]: EXAMPLES, [V0_4_0]: EXAMPLES }
// Calls whose results depend on a store's definition. A signature alone does not show those results.
const CALLS = `
  const functions = {
    commands: { add: (state: { n: number }, by: number) => (state.n += by) },
    queries: { get: (state: { n: number }) => state.n },
  }
  const keyed = quorate.defineStore({ name: 'keyed', perKey: { n: 0 }, ...functions })
  const whole = quorate.defineStore({ name: 'whole', initial: { n: 0 }, ...functions })
  const store = await quorate.openStore({ data: '' })
  export const use = [store.use(keyed), store.use(whole)] as const
  export const connectStore = [quorate.connectStore(keyed, ''), quorate.connectStore(whole, '')] as const
  export const hostStore = [cluster.hostStore(store.kv.cluster, keyed), cluster.hostStore(store.kv.cluster, whole)] as const
  export const testStore = [testing.testStore(keyed), testing.testStore(whole)] as const`
const CALLED = {
  quorate: 'quorate',
  cluster: '@quorate/cluster',
  testing: '@quorate/cluster/testing',
}
// What the cached declarations of a release depend on, besides its commit.
const RECIPE = [
  'scripts/checks/api-compatible.mjs',
  'scripts/build/declarations.mjs',
  'scripts/release/releases.mjs',
  'node_modules/oxc-transform/package.json',
]
// The files of the check lie here only in the compiler's eyes; what is outside of it is read from the disk.
// Under `examples`, released programs find their dependencies.
const place = join(root, 'examples', 'api-compatible')

/**
 * What packages export.
 * @typedef {object} Surface
 * @property {Record<string, string>} entries the file of each entry point, such as `@quorate/raft/trace`
 * @property {Map<string, string>} files declarations by their path; they refer to each other by relative paths
 * @property {Map<string, string> | undefined} [programs] sources that call the functions of `UNRELATABLE`, by their path
 */

/**
 * The public exports of a source tree.
 * @param {string} tree
 * @returns {Surface}
 */
export function surfaceOf(tree) {
  const packages = join(tree, 'packages')
  const parts = findParts(packages)
  const quorate = join(packages, 'quorate', 'src', 'index.ts')
  // The first releases have no `quorate` package.
  const sources = existsSync(quorate) ? { quorate, ...parts } : parts
  const files = declarationsOf(Object.values(sources), parts, packages)
  const entries = Object.entries(sources)
    .filter(([name]) => !name.endsWith('/internal'))
    .map(([name, source]) => [name, declarationFile(source, packages)])
  return { entries: Object.fromEntries(entries), files }
}

/**
 * The public exports of a commit.
 * @param {string} commit
 * @returns {Surface}
 */
export function releasedSurface(commit) {
  const recipe = RECIPE.map((file) => readFileSync(join(root, file), 'utf8'))
  const json = cached('declarations', [commit, ...recipe], () => {
    const tree = mkdtempSync(join(tmpdir(), 'quorate-release-'))
    try {
      extractRelease(commit, tree)
      const { entries, files } = surfaceOf(tree)
      return Buffer.from(JSON.stringify({ entries, files: [...files] }))
    } finally {
      rmSync(tree, { recursive: true, force: true })
    }
  })
  const { entries, files } = JSON.parse(json.toString())
  const paths = PROGRAMS[commit]
  const programs = paths && new Map(paths.map((path) => [path, releasedFile(commit, path)]))
  return { entries, files: new Map(files), programs }
}

/**
 * The declarations of types that get more members.
 * @param {Surface} surface
 * @returns {Map<string, string>}
 */
function growing({ files }) {
  const found = [...files]
    .filter(([, text]) => GROWING.some((name) => text.includes(`type ${name}`)))
    .flatMap(([path, text]) =>
      ts
        .createSourceFile(path, text, ts.ScriptTarget.ESNext)
        .statements.filter(ts.isTypeAliasDeclaration)
        .filter(({ name }) => GROWING.includes(name.text))
        .map((alias) => /** @type {const} */ ([alias.name.text, text.slice(alias.pos, alias.end)])),
    )
  return new Map(found)
}

/**
 * Declarations without what makes a type unlike any other: private fields, and symbols of their own.
 * @param {string} text
 */
function comparable(text) {
  return text.replace(/^\s*#private;$/gm, '').replaceAll('unique symbol', 'symbol')
}

/**
 * What a program that was written against `before` would not compile for with `now`, one text for each export.
 * @param {Surface} before
 * @param {Surface} now
 * @param {boolean} hasExactResults whether a result must not have gained a required member
 * @returns {string[]}
 */
export function breaks(before, now, hasExactResults = false) {
  /** @type {Map<string, string>} */
  const files = new Map()
  for (const [path, text] of now.files) files.set(join(place, 'now', path), comparable(text))
  const [old, grown] = [growing(before), growing(now)]
  for (const [path, text] of before.files) {
    const alike = [...old].reduce(
      (all, [name, it]) => all.replace(it, () => grown.get(name) ?? it),
      text,
    )
    files.set(join(place, 'before', path), comparable(alike))
  }
  const missing = Object.keys(before.entries).filter((name) => now.entries[name] === undefined)
  const names = Object.keys(before.entries).filter((name) => !missing.includes(name))
  const released = compile(files, [...files.keys()])
  const checks = names.flatMap((name, at) => {
    const [earlier, current] = [before, now].map(({ entries }) => entries[name] ?? '')
    const module = released.getSourceFile(join(place, 'before', earlier ?? ''))
    const checker = released.getTypeChecker()
    const symbol = module && checker.getSymbolAtLocation(module)
    if (symbol === undefined) throw new Error(`a release without the exports of ${name}`)
    return [
      `import * as before${at} from './before/${earlier?.replace(/\.d\.ts$/, '.js')}'`,
      `import * as now${at} from './now/${current?.replace(/\.d\.ts$/, '.js')}'`,
      ...checker.getExportsOfModule(symbol).map((exported) => {
        const isAlias = (exported.flags & ts.SymbolFlags.Alias) !== 0
        const { flags } = isAlias ? checker.getAliasedSymbol(exported) : exported
        if (before.programs && UNRELATABLE.includes(exported.name))
          return `void now${at}.${exported.name} // ${name}`
        // A class may be exported as a type alone.
        const isType = exported.declarations?.some(ts.isTypeOnlyExportDeclaration)
        return isType || (flags & ts.SymbolFlags.Value) === 0
          ? `export type { ${exported.name} as T${at}_${exported.name} } from './now/${current?.replace(/\.d\.ts$/, '.js')}' // ${name}`
          : `export const v${at}_${exported.name}: typeof before${at}.${exported.name} = now${at}.${exported.name} // ${name}`
      }),
    ]
  })
  if (hasExactResults)
    checks.push(...resultChecks(released, names, before, now), ...callChecks(files, before, now))
  const check = join(place, 'check.ts')
  files.set(check, checks.join('\n'))
  const roots = [check, ...['before', 'now'].map(callsFile).filter((path) => files.has(path))]
  for (const [path, text] of before.programs ?? []) {
    files.set(join(place, path), text)
    roots.push(join(place, path))
  }
  const program = compile(files, roots, importPaths(now))
  const found = roots.flatMap((path) =>
    ts.getPreEmitDiagnostics(program, program.getSourceFile(path)),
  )
  return [
    ...missing.map((name) => `${name}: there is no such entry point any more`),
    ...found.map(({ file, start = 0, messageText }) => {
      const line = checks[file?.getLineAndCharacterOfPosition(start).line ?? 0] ?? ''
      const text = ts.flattenDiagnosticMessageText(messageText, '\n')
      const what = text.replace(/(?:typeof )?import\("[^"]*"[^)]*\)\.?/g, '').split('\n')
      const isProgram = file !== undefined && file !== program.getSourceFile(check)
      const where = isProgram ? relative(place, file.fileName) : line.split(' // ').at(-1)
      return `${where}: ${[...what.slice(0, 3), ...what.slice(3).slice(-5)].join('\n')}`
    }),
  ]
}

/**
 * Lines that assign the released result of each overload of each function to its current result.
 * @param {ts.Program} program the declarations of both surfaces
 * @param {string[]} names the entry points, which the check imports by their positions
 * @param {Surface} before
 * @param {Surface} now
 * @returns {string[]}
 */
function resultChecks(program, names, before, now) {
  const checker = program.getTypeChecker()
  /** @type {(path: string) => Map<string, number>} */
  const overloadsIn = (path) => {
    const module = checker.getSymbolAtLocation(
      /** @type {ts.SourceFile} */ (program.getSourceFile(path)),
    )
    const values = module === undefined ? [] : checker.getTypeOfSymbol(module).getProperties()
    return new Map(
      values.map((value) => [
        value.name,
        checker.getTypeOfSymbol(value).getCallSignatures().length,
      ]),
    )
  }
  /** @type {(value: string, count: number) => string} */
  const resultsOf = (value, count) => {
    const results = Array.from({ length: count }, (_, at) => `R${at}`)
    const signatures = results.map((result) => `(...args: any): infer ${result}`)
    return `(typeof ${value} extends { ${signatures.join('; ')} } ? [${results.join()}] : never)`
  }
  return names.flatMap((entry, at) => {
    const current = overloadsIn(join(place, 'now', now.entries[entry] ?? ''))
    return [...overloadsIn(join(place, 'before', before.entries[entry] ?? ''))].flatMap(
      ([name, count]) => {
        const countNow = current.get(name) ?? 0
        if (count === 0 || countNow === 0) return []
        // Once overloads were added, their positions no longer match.
        const target =
          resultsOf(`now${at}.${name}`, countNow) + (count === countNow ? '' : '[number][]')
        return `export const r${at}_${name} = (it: ${resultsOf(`before${at}.${name}`, count)}): ${target} => it // ${entry}, the result of ${name}`
      },
    )
  })
}

/** @param {string} side `before` or `now` */
function callsFile(side) {
  return join(place, side, 'calls.ts')
}

/**
 * Adds `CALLS` to both surfaces in `files`, and returns lines that assign the released results to the current ones.
 * @param {Map<string, string>} files
 * @param {Surface} before
 * @param {Surface} now
 * @returns {string[]}
 */
function callChecks(files, before, now) {
  if (!Object.values(CALLED).every((entry) => entry in before.entries)) return []
  for (const [side, { entries }] of Object.entries({ before, now })) {
    const imports = Object.entries(CALLED).map(
      ([name, entry]) =>
        `import * as ${name} from './${entries[entry]?.replace(/\.d\.ts$/, '.js')}'`,
    )
    files.set(callsFile(side), imports.join('\n') + CALLS)
  }
  return [
    `import * as calledBefore from './before/calls.js'`,
    `import * as calledNow from './now/calls.js'`,
    ...[...CALLS.matchAll(/export const (\w+)/g)].map(
      ([, name]) =>
        `export const c_${name}: typeof calledNow.${name} = calledBefore.${name} // the result of ${name}`,
    ),
  ]
}

/**
 * The current declarations by the names under which programs import them, such as `@quorate/kv` and `quorate/kv`.
 * @param {Surface} now
 * @returns {Record<string, string[]>}
 */
function importPaths({ entries }) {
  return Object.fromEntries(
    Object.entries(entries).flatMap(([name, file]) =>
      [name, name.replace('@', '')].map((alias) => [alias, [join(place, 'now', file)]]),
    ),
  )
}

/**
 * Parsed files by path and text. Most are the same in all programs.
 * @type {Map<string, ts.SourceFile | undefined>}
 */
const parsed = new Map()

/**
 * @param {Map<string, string>} files
 * @param {string[]} roots
 * @param {Record<string, string[]>} paths
 */
function compile(files, roots, paths = {}) {
  /** @type {ts.CompilerOptions} */
  const options = {
    strict: true,
    noEmit: true,
    allowImportingTsExtensions: true,
    paths,
    skipLibCheck: true,
    module: ts.ModuleKind.NodeNext,
    target: ts.ScriptTarget.ES2023,
    lib: ['lib.es2023.d.ts', 'lib.esnext.disposable.d.ts', 'lib.dom.d.ts'],
    types: ['node'],
  }
  const host = ts.createCompilerHost(options)
  const { fileExists, readFile, getSourceFile, directoryExists } = host
  return ts.createProgram(roots, options, {
    ...host,
    getCurrentDirectory: () => root,
    directoryExists: (path) => path.startsWith(place) || (directoryExists?.(path) ?? true),
    fileExists: (path) => files.has(path) || fileExists(path),
    readFile: (path) => files.get(path) ?? readFile(path),
    getSourceFile: (path, target) => {
      const text = files.get(path)
      const key = `${path}\n${text ?? ''}`
      if (!parsed.has(key))
        parsed.set(
          key,
          text === undefined
            ? getSourceFile(path, target)
            : ts.createSourceFile(path, text, target, true),
        )
      return parsed.get(key)
    },
  })
}

function run() {
  if (!hasReleases()) return
  const now = surfaceOf(root)
  const found = RELEASES.flatMap((commit) =>
    breaks(releasedSurface(commit), now, commit === RELEASES[0]).map(
      (text) => `since ${commit.slice(0, 8)}, ${text}`,
    ),
  )
  for (const text of found) console.error(text)
  if (found.length > 0) {
    throw new Error(
      `${found.length} exports no longer fit programs that were written for a release`,
    )
  }
  console.log(`programs written for ${RELEASES.length} releases still compile`)
}

if (process.argv[1] === fileURLToPath(import.meta.url)) await main(run)

// `npm run api-report`: writes what each package exports, with its types, to `packages/NAME/api.txt`, so that
// every change to what programs depend on shows in its review. `npm test` compares.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import ts from 'typescript'
import { declarationFile, declarationsOf, findParts } from '../build/declarations.mjs'
import { main, root } from '../setup.mjs'

const folderOf = (/** @type {string} */ file) => file.split('/')[1] ?? ''
const byName = (/** @type {{ name: string }} */ a, /** @type {{ name: string }} */ b) =>
  a.name < b.name ? -1 : 1
const printer = ts.createPrinter({ removeComments: true })

/**
 * A program of declarations alone. What they import from elsewhere is left unresolved: the report says
 * what is written, and needs no types of others.
 * @param {Map<string, string>} declarations
 */
function programOf(declarations) {
  /** @type {ts.CompilerOptions} */
  const options = { noLib: true, noResolve: false, types: [], module: ts.ModuleKind.NodeNext }
  const host = {
    ...ts.createCompilerHost(options),
    getCurrentDirectory: () => '/',
    directoryExists: () => true,
    realpath: (/** @type {string} */ path) => path,
    fileExists: (/** @type {string} */ path) => declarations.has(path.slice(1)),
    readFile: (/** @type {string} */ path) => declarations.get(path.slice(1)),
    getSourceFile: (/** @type {string} */ path) =>
      ts.createSourceFile(
        path,
        declarations.get(path.slice(1)) ?? '',
        ts.ScriptTarget.ESNext,
        true,
      ),
  }
  return ts.createProgram(
    [...declarations.keys()].map((file) => `/${file}`),
    options,
    host,
  )
}

/**
 * What is written for a declaration: `const` is outside of that of a variable.
 * @param {ts.Declaration} declaration
 */
function statementOf(declaration) {
  return ts.isVariableDeclaration(declaration) ? declaration.parent.parent : declaration
}

/**
 * How one export is declared; of a package that it only passes on, its name.
 * @param {ts.Symbol} symbol
 * @param {string} name
 * @param {string} folder
 */
function describe(symbol, name, folder) {
  return (symbol.declarations ?? []).map((declaration) => {
    const source = declaration.getSourceFile()
    const owner = folderOf(source.fileName.slice(1))
    if (owner !== folder) return `export { ${name} } from '@quorate/${owner}'`
    const statement = statementOf(declaration)
    const text = printer.printNode(ts.EmitHint.Unspecified, statement, source)
    return text.startsWith('export ') ? text : `export ${text}`
  })
}

/**
 * What declarations refer to in their own package beyond what it exports: programs depend on it too, though they
 * cannot name it.
 * @param {ts.TypeChecker} checker
 * @param {readonly ts.Symbol[]} exported
 * @param {Set<ts.Symbol>} known what is reported elsewhere; what is found is added
 * @param {string} folder
 */
function reachable(checker, exported, known, folder) {
  /** @type {ts.Symbol[]} */
  const found = []
  const queue = [...exported]
  /** @param {ts.Node} node */
  const visit = (node) => {
    if (ts.isIdentifier(node)) {
      const named = checker.getSymbolAtLocation(node)
      const isAlias = named !== undefined && (named.flags & ts.SymbolFlags.Alias) !== 0
      const symbol = isAlias ? checker.getAliasedSymbol(named) : named
      if (symbol !== undefined && !known.has(symbol) && isOwn(symbol, folder)) {
        known.add(symbol)
        found.push(symbol)
        queue.push(symbol)
      }
    }
    ts.forEachChild(node, visit)
  }
  for (let symbol = queue.shift(); symbol !== undefined; symbol = queue.shift())
    for (const declaration of symbol.declarations ?? []) visit(declaration)
  return found
}

/**
 * Whether a symbol is a declaration of a module of the package, and not a member or parameter of one.
 * @param {ts.Symbol} symbol
 * @param {string} folder
 */
function isOwn(symbol, folder) {
  return (symbol.declarations ?? []).some((declaration) => {
    const statement = statementOf(declaration)
    const source = declaration.getSourceFile()
    return statement.parent === source && folderOf(source.fileName.slice(1)) === folder
  })
}

/**
 * The report of every package, by its folder.
 * @returns {Map<string, string>}
 */
export function apiReports() {
  const parts = findParts()
  const entries = { quorate: join(root, 'packages', 'quorate', 'src', 'index.ts'), ...parts }
  const program = programOf(declarationsOf(Object.values(entries), parts))
  const checker = program.getTypeChecker()
  const published = Object.entries(entries).filter(([entry]) => !entry.endsWith('/internal'))
  const modules = published.map(([entry, source]) => {
    const file = declarationFile(source)
    const module = checker.getSymbolAtLocation(
      /** @type {ts.SourceFile} */ (program.getSourceFile(`/${file}`)),
    )
    if (module === undefined) throw new Error(`${entry} exports nothing`)
    const targets = checker.getExportsOfModule(module).map((symbol) => {
      const isAlias = (symbol.flags & ts.SymbolFlags.Alias) !== 0
      return { name: symbol.name, target: isAlias ? checker.getAliasedSymbol(symbol) : symbol }
    })
    return { entry, folder: folderOf(file), targets: targets.toSorted(byName) }
  })
  /** All that a report has somewhere, also under another entry point of its package. */
  const known = new Set(modules.flatMap(({ targets }) => targets.map(({ target }) => target)))
  /** @type {Map<string, string>} */
  const reports = new Map()
  for (const { entry, folder, targets } of modules) {
    const lines = targets.flatMap(({ name, target }) => {
      const found = describe(target, name, folder)
      if (found.length === 0) throw new Error(`${entry}: no declaration of ${name}`)
      return found
    })
    const own = targets.map(({ target }) => target).filter((target) => isOwn(target, folder))
    const others = reachable(checker, own, known, folder)
      .toSorted(byName)
      .flatMap((symbol) => describe(symbol, symbol.name, folder))
      .map((text) => text.replace(/^export (?:declare )?/, ''))
    if (others.length > 0) lines.push('', `# part of ${entry}, without a name there`, '', ...others)
    const before = reports.get(folder) ?? ''
    reports.set(folder, `${before}${before && '\n'}# ${entry}\n\n${lines.join('\n')}\n`)
  }
  return reports
}

/**
 * Where the report of a package is kept.
 * @param {string} folder
 */
export function reportFile(folder) {
  return join(root, 'packages', folder, 'api.txt')
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  await main(() => {
    for (const [folder, text] of apiReports()) writeFileSync(reportFile(folder), text)
  })
}

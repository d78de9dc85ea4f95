// An esbuild plugin that links an import from a package to the files that define the imported names.
//
// When esbuild splits code, a module that imports one name from an index file loads everything that the index file
// exports. A client that imports `connect` from `@quorate/kv` would compile the whole host. The plugin gives each importer
// its own index, with only the names that it uses. Every source file still exists once in the build.
import { readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'

/** The packages of which a client needs only a part. Splitting the others would only add files to load. */
const SPLIT = /^@quorate\/(?:blobs|cluster|kv|log|ring|runtime|transport-ws)(?:\/|$)/
/** The packages that `quorate` and its client commands load. Direct imports in others would only split the host further. */
const IMPORTERS = /[/\\](?:cluster|kv|log|quorate)[/\\]src[/\\]/
const NAMED_LIST = /^(import|export) \{([^}]*)\} from '([^']+)'/gm

/**
 * One name in an `import { … } from` or `export { … } from` statement.
 * @typedef {{ isExport: boolean, name: string, alias: string, from: string }} Binding
 */

/**
 * @param {string} file
 * @returns {Binding[]} without types
 */
function readBindings(file) {
  const statements = [...readFileSync(file, 'utf8').matchAll(NAMED_LIST)]
  return statements.flatMap(([, keyword, list = '', from = '']) =>
    list
      .split(',')
      .map((item) => item.trim())
      .filter((item) => item !== '' && !item.startsWith('type '))
      .map((item) => {
        const [name = '', alias = name] = item.split(' as ')
        return { isExport: keyword === 'export', name, alias, from }
      }),
  )
}

/**
 * @param {Record<string, string>} parts the index file of each package
 * @returns {import('esbuild').Plugin}
 */
export function directImports(parts) {
  /** @type {Map<string, Binding[]>} */
  const cache = new Map()

  /** @param {string} file */
  function bindingsOf(file) {
    const bindings = cache.get(file) ?? readBindings(file)
    cache.set(file, bindings)
    return bindings
  }

  /**
   * Follows the re-exports of a name as far as they are known.
   * @param {string} file
   * @param {string} name
   * @returns {{ file: string, name: string }}
   */
  function originOf(file, name) {
    const binding = bindingsOf(file).find(({ isExport, alias }) => isExport && alias === name)
    if (binding === undefined) return { file, name }
    const { from } = binding
    const next = from.startsWith('.') ? join(dirname(file), from) : parts[from]
    return next === undefined ? { file, name } : originOf(next, binding.name)
  }

  return {
    name: 'direct-imports',
    setup(build) {
      build.onResolve({ filter: SPLIT }, ({ path, importer, kind }) => {
        const index = parts[path]
        if (index === undefined || kind !== 'import-statement' || !IMPORTERS.test(importer))
          return undefined
        const used = bindingsOf(importer).filter(({ from }) => from === path)
        const names = [...new Set(used.map(({ name }) => name))]
        if (names.length === 0) return undefined
        const lines = names.map((name) => {
          const origin = originOf(index, name)
          return `export { ${origin.name} as ${name} } from ${JSON.stringify(origin.file)}`
        })
        return {
          namespace: 'direct',
          path: `${path}:${names.join()}`,
          sideEffects: false,
          pluginData: { contents: lines.join('\n'), resolveDir: dirname(index) },
        }
      })
      // Only hosts need the parts of consensus cores, so all other importers share an index without them.
      build.onResolve({ filter: /^@quorate\/core\/internal$/ }, ({ path, importer, kind }) => {
        const index = parts[path]
        if (index === undefined || kind !== 'import-statement') return undefined
        const common = bindingsOf(index).filter(({ from }) => !from.startsWith('./algorithm/'))
        const used = bindingsOf(importer).filter(({ from }) => from === path)
        if (!used.every(({ name }) => common.some(({ alias }) => alias === name))) return undefined
        const lines = common.map(
          ({ name, alias, from }) => `export { ${name} as ${alias} } from '${from}'`,
        )
        return {
          namespace: 'direct',
          path,
          sideEffects: false,
          pluginData: { contents: lines.join('\n'), resolveDir: dirname(index) },
        }
      })
      build.onLoad({ filter: /^/, namespace: 'direct' }, ({ pluginData }) => pluginData)
    },
  }
}

// Runs TypeDoc on all packages as one TypeScript program, so that shared sources are analysed once
// and a re-exported symbol is documented once.
import { fileURLToPath } from 'node:url'
import { Application, OptionDefaults, ReflectionKind, TypeDocReader } from 'typedoc'
import ts from 'typescript'
import { applyDisplayTypes, DISPLAY_TAG, keepResultAliases } from './display-types.mjs'
import { orderOverloads } from './overloads.mjs'
import { packages } from './packages.mjs'

/** A symbol is documented in the first entry point that exports it, so `quorate` comes last. */
const lowestFirst = ['core', 'ring', 'runtime', 'cluster', 'kv', 'storage-adapter', '*', 'quorate']

/** TypeDoc's model of the public API, with one module per entry point. */
export async function convert() {
  const options = fileURLToPath(new URL('../../typedoc.json', import.meta.url))
  const blockTags = [...OptionDefaults.blockTags, DISPLAY_TAG]
  const app = await Application.bootstrapWithPlugins({ options, blockTags }, [new TypeDocReader()])
  keepResultAliases(app)
  const entryPoints = packages
    .toSorted((a, b) => layerOf(a.folder) - layerOf(b.folder))
    .flatMap((one) => one.entryPoints)
  const program = createProgram(entryPoints.map(({ file }) => file))
  const project = app.converter.convert(
    entryPoints.map(({ name, file }) => {
      const sourceFile = program.getSourceFile(file)
      if (sourceFile === undefined) throw new Error(`entry point ${file} does not exist`)
      return { displayName: name, program, sourceFile }
    }),
  )
  // TypeDoc's placeholder for a destructured parameter.
  for (const parameter of project.getReflectionsByKind(ReflectionKind.Parameter))
    if (parameter.name === '__namedParameters') parameter.name = 'options'
  applyDisplayTypes(project)
  orderOverloads(project)
  return { app, project }
}

/** @param {string} folder */
function layerOf(folder) {
  return lowestFirst.indexOf(lowestFirst.includes(folder) ? folder : '*')
}

/** @param {string[]} files */
function createProgram(files) {
  const root = fileURLToPath(new URL('../../../', import.meta.url))
  const config = { extends: './tsconfig.base.json', compilerOptions: { types: ['node'] }, files }
  return ts.createProgram(files, ts.parseJsonConfigFileContent(config, ts.sys, root).options)
}

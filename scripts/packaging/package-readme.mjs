// What a package's README tells the reader to install, and its first example, run in a project that has the package.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { transformSync } from 'esbuild'
import { run } from './newcomer-commands.mjs'
import { examplesOf, outputProblem } from '../docs/readme-code.mjs'
import { root } from '../setup.mjs'

/**
 * The arguments of the README's `npm run pack`, the third-party libraries of its first example, and that example.
 * @param {string} folder below `packages`
 */
export function readmeOf(folder) {
  const file = `packages/${folder}/README.md`
  const text = readFileSync(join(root, file), 'utf8')
  const names = /^npm run pack -- (.+)$/m.exec(text)?.[1]?.split(' ')
  const libraries = /example also needs\s`npm install (.+?)`/.exec(text)?.[1]?.split(' ') ?? []
  const [example] = examplesOf(file, text)
  if (names === undefined || example === undefined)
    throw new Error(`${file} must have "npm run pack -- ${folder}" and an example`)
  return { names, libraries, code: example.code }
}

/**
 * Runs a TypeScript example, and rejects unless it prints what its comments say.
 * @param {string} code
 * @param {string} project
 * @param {readonly string[]} tools directories that come first in PATH
 */
export async function runExample(code, project, tools = []) {
  const program = transformSync(code, { loader: 'ts', format: 'esm', target: 'node20' })
  writeFileSync(join(project, 'example.mjs'), program.code)
  const output = await run('node example.mjs', project, tools)
  const problem = output.includes('QUORATE_MIXED_VERSIONS') ? output : outputProblem(code, output)
  if (problem !== '') throw new Error(problem)
}

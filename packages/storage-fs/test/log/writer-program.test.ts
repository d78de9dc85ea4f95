// The writer thread's program is stored as text, generated from writer-thread.ts. Converting the function at run time
// would break once a bundler renames its helpers, or a coverage tool instruments it. QUORATE_REWRITE=1 regenerates the
// text.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { transformSync } from 'esbuild'
import { expect, it } from 'vitest'

const source = join(import.meta.dirname, '../../src/pipe')

function programOf(text: string): string {
  const { code } = transformSync(text, { loader: 'ts', target: 'node20' })
  return `${code.replace('export function', 'function').trim()}\nwriterThread();\n`
}

const HEAD = `// The program of the thread that writes, as the text that a worker runs. Made of writer-thread.ts by
// test/writer-program.test.ts with QUORATE_REWRITE=1: change that file, not this one.

/** The program of the thread. */
export const writerProgram: string = `

it('the embedded source of the writer thread matches writer-thread.ts', () => {
  const program = programOf(readFileSync(join(source, 'writer-thread.ts'), 'utf8'))
  const quoted = program.replaceAll('\\', '\\\\').replaceAll('`', '\\`').replaceAll('${', '\\${')
  const text = `${HEAD}\`${quoted}\`\n`
  const file = join(source, 'writer-program.ts')
  if (process.env['QUORATE_REWRITE'] === '1') writeFileSync(file, text)
  expect(readFileSync(file, 'utf8')).toBe(text)
})

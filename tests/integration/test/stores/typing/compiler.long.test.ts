// Compiles correct and mistaken applications against the published declarations, with each compiler.
import { spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import {
  declarationFile,
  declarationsOf,
  findParts,
} from '../../../../../scripts/build/declarations.mjs'
import { MISTAKES, PROGRAM } from './mistakes.ts'

const root = fileURLToPath(new URL('../../../../..', import.meta.url))
let project: string

function write(path: string, text: string): void {
  mkdirSync(dirname(join(project, path)), { recursive: true })
  writeFileSync(join(project, path), text)
}

beforeAll(() => {
  project = mkdtempSync(join(tmpdir(), 'quorate-typing-'))
  symlinkSync(
    join(root, 'tests/integration/node_modules'),
    join(project, 'node_modules'),
    'junction',
  )
  const parts = findParts()
  const entries = { quorate: join(root, 'packages/quorate/src/index.ts'), ...parts }
  const files = declarationsOf(Object.values(entries), parts)
  for (const [path, text] of files) write(`types/${path}`, text)
  const compilerOptions = {
    strict: true,
    noUncheckedIndexedAccess: true,
    noEmit: true,
    skipLibCheck: true,
    module: 'nodenext',
    lib: ['es2023', 'esnext.disposable'],
    types: ['node'],
    paths: Object.fromEntries(
      Object.entries(entries).map(([name, path]) => [name, [`./types/${declarationFile(path)}`]]),
    ),
  }
  write('tsconfig.json', JSON.stringify({ compilerOptions, include: ['*.ts'] }))
  write('package.json', '{ "type": "module" }')
  for (const file of ['correct.ts', 'admin.ts', 'indexes.ts'])
    write(file, readFileSync(new URL(file, import.meta.url), 'utf8'))
  write('program.ts', PROGRAM)
  for (const [at, [, right, wrong]] of MISTAKES.entries())
    write(`mistake-${at}.ts`, PROGRAM.replace(right, wrong))
})

afterAll(() => rmSync(project, { recursive: true }))

describe.each(['typescript', 'typescript-7'])('%s', (compiler) => {
  let errors: string[]

  beforeAll(() => {
    const tsc = join(root, 'node_modules', compiler, 'bin/tsc')
    const { stdout } = spawnSync(process.execPath, [tsc, '--pretty', 'false'], { cwd: project })
    errors = String(stdout).split(/\n(?=\S)/)
  }, 120_000)

  test('accepts correct programs', () => {
    expect(errors.filter((error) => !error.startsWith('mistake-'))).toEqual([])
  })

  for (const [at, [name, right, , message]] of MISTAKES.entries()) {
    test(`reports ${name} once, at its line`, () => {
      const line = PROGRAM.split('\n').findIndex((text) => text.includes(right)) + 1
      const reported = errors.filter((error) => error.startsWith(`mistake-${at}.ts`))
      expect(reported).toEqual([expect.stringContaining(`.ts(${line},`)])
      expect(reported[0]).toContain(message)
    })
  }
})

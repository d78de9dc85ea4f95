// Errors keep their names in a bundle, where the class has another name.
import { fileURLToPath } from 'node:url'
import { inspect } from 'node:util'
import { build } from 'esbuild'
import { expect, test } from 'vitest'

test.each([
  ['QuorateError', 'core/src/errors.ts'],
  ['ApplicationError', 'runtime/src/program/calls/application-error.ts'],
])('a bundled %s prints with its name', async (name, file) => {
  const { outputFiles } = await build({
    entryPoints: [fileURLToPath(new URL(`../../packages/${file}`, import.meta.url))],
    conditions: ['@quorate/source'],
    bundle: true,
    write: false,
    format: 'esm',
    target: 'es2023',
  })
  const url = `data:text/javascript,${encodeURIComponent(outputFiles[0]?.text ?? '')}`
  const bundled = (await import(/* @vite-ignore */ url)) as Record<
    string,
    new (code: string, message: string) => Error
  >
  expect(inspect(new bundled[name]!('TIMEOUT', 'late')).split(':')[0]).toBe(name)
})

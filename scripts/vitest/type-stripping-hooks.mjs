// Module hooks with which Node 20 loads TypeScript. Types become spaces, so stack traces need no source maps.
import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { transformSync } from '@swc/wasm-typescript'

/** Files that tests write elsewhere load as they do for users. */
const ROOT = new URL('../../', import.meta.url).href

/**
 * A relative import names its file exactly, so Node need not search for it.
 * @type {import('node:module').ResolveHook}
 */
export function resolve(specifier, context, next) {
  const isExact = context.parentURL?.startsWith(ROOT) && /^\.\.?\/.*\.ts$/.test(specifier)
  if (!isExact) return next(specifier, context)
  return { url: new URL(specifier, context.parentURL).href, shortCircuit: true }
}

/** @type {import('node:module').LoadHook} */
export async function load(url, context, next) {
  if (!url.startsWith(ROOT) || !url.endsWith('.ts')) return next(url, context)
  const filename = fileURLToPath(url)
  const { code } = transformSync(readFileSync(filename, 'utf8'), { mode: 'strip-only', filename })
  return { format: 'module', source: await withoutUsing(code), shortCircuit: true }
}

/**
 * Node 20 has no `using` declarations. The few files that contain one lose their line numbers.
 * @param {string} code
 * @returns {Promise<string>}
 */
async function withoutUsing(code) {
  if (!/^ *(?:await )?using \w+ +=/m.test(code)) return code
  const { transform } = await import('esbuild')
  return (await transform(code, { target: 'node20' })).code
}

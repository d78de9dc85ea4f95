// How the sources of the lab are bundled for a browser, and for Node.
import { readFile } from 'node:fs/promises'
import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'

/**
 * Gives the log of `storage-fs` the `Buffer` that it has in Node.
 * @type {import('esbuild').Plugin}
 */
const withBuffer = {
  name: 'buffer',
  setup(build) {
    build.onLoad({ filter: /storage-fs[\\/]src[\\/].*\.ts$/ }, async ({ path }) => ({
      contents: `import { Buffer } from 'node:buffer';${await readFile(path, 'utf8')}`,
      loader: 'ts',
    }))
  },
}

/** @satisfies {import('esbuild').BuildOptions} */
const common = {
  absWorkingDir: fileURLToPath(new URL('.', import.meta.url)),
  bundle: true,
  format: 'esm',
  target: 'es2023',
  conditions: ['@quorate/source'],
  logLevel: 'warning',
}

/** @satisfies {import('esbuild').BuildOptions} */
export const forBrowser = {
  ...common,
  // The pages share the files with the store, which a browser loads once.
  splitting: true,
  minify: true,
  platform: 'browser',
  jsx: 'automatic',
  jsxImportSource: 'preact',
  alias: { 'node:path': 'pathe', 'node:buffer': 'buffer' },
  // A simulated disk has no thread to share memory with.
  define: { SharedArrayBuffer: 'ArrayBuffer' },
  plugins: [withBuffer],
}

const pathOf = (/** @type {string} */ path) => fileURLToPath(new URL(path, import.meta.url))

/**
 * Puts a switch around each expression of `rules.json` in the real sources.
 * @type {import('esbuild').Plugin}
 */
const removableRules = {
  name: 'rules',
  setup(build) {
    /** @type {[string, { file: string, find: string, replace: string }][]} */
    const rules = Object.entries(JSON.parse(readFileSync(pathOf('src/lessons/rules.json'), 'utf8')))
    const header = `import { removedRule } from ${JSON.stringify(pathOf('src/lessons/removed-rule.ts'))};`
    build.onLoad({ filter: /\.ts$/ }, async ({ path }) => {
      const own = rules.filter(([, { file }]) => pathOf(`../../${file}`) === path)
      if (own.length === 0) return undefined
      let text = await readFile(path, 'utf8')
      for (const [name, { file, find, replace }] of own) {
        const parts = text.split(find)
        if (parts.length !== 2)
          throw new Error(`${file} must contain "${find}" once; update src/lessons/rules.json`)
        text = parts.join(`(removedRule.name === '${name}' ? (${replace}) : (${find}))`)
      }
      return { contents: header + text, loader: 'ts' }
    })
  },
}

/**
 * The engines with removable rules, which only the endings of lessons load.
 * @satisfies {import('esbuild').BuildOptions}
 */
export const withoutRules = {
  ...forBrowser,
  entryPoints: { without: 'src/lessons/engines.ts' },
  plugins: [removableRules, withBuffer],
}

/**
 * The server and the host program of the live lab.
 * @satisfies {import('esbuild').BuildOptions}
 */
export const forLive = {
  ...common,
  entryPoints: ['src/live/server.ts', 'src/live/host.ts'],
  outExtension: { '.js': '.mjs' },
  platform: 'node',
  // For `ws`, which is CommonJS.
  banner: { js: "const require = (await import('node:module')).createRequire(import.meta.url);" },
}

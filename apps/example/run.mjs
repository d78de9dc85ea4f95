// `npm run example`: compiles the app with the sources of the packages, and starts it.
import { build } from 'esbuild'

/** @type {import('esbuild').BuildOptions} */
const options = { absWorkingDir: import.meta.dirname, outdir: 'dist', bundle: true, format: 'esm' }
await build({
  ...options,
  entryPoints: ['src/page/page.tsx', 'src/page/page.css'],
  jsx: 'automatic',
  jsxImportSource: 'preact',
})
await build({
  ...options,
  entryPoints: ['src/main.ts', 'src/host.ts'],
  platform: 'node',
  target: 'node20',
  conditions: ['@quorate/source'],
  // The dependency `ws` is CommonJS.
  banner: {
    js: "const require = process.getBuiltinModule('module').createRequire(import.meta.url)",
  },
})
await import(new URL('dist/main.js', import.meta.url).href)

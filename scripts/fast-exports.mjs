// Vitest keeps the exports of a module as getters in a hash table, so each use of an import is a lookup and a call, and
// `export *` adds another of each. Once a module has run, its constant exports become plain properties. V8 then gives
// the table a fixed layout, as it does for the prototype of any object that is enumerated.

const TO_VALUES = `
;for (const [name, value] of Object.entries(__vite_ssr_exports__))
  if (value !== undefined) Object.defineProperty(__vite_ssr_exports__, name, { value, writable: true })`
const TO_FIXED_LAYOUT = '\n;for (const _ in Object.create(__vite_ssr_exports__)) break\n'

/** A plugin for vitest that makes imports between source files cheap to use. */
export function fastExports() {
  return {
    name: 'quorate-constant-exports',
    enforce: /** @type {const} */ ('post'),
    /**
     * @param {string} code
     * @param {string} path
     */
    transform(code, path) {
      if (!path.endsWith('.ts') || path.includes('/node_modules/')) return undefined
      const hasVariables = /^export (?:let|var) /m.test(code)
      return { code: code + (hasVariables ? '' : TO_VALUES) + TO_FIXED_LAYOUT, map: null }
    },
  }
}

// Vitest keeps the exports of a module as getters in a hash table, so each use of an import is a lookup and a call that
// V8 cannot inline. V8 gives a fixed layout to the prototype of an object that is enumerated, and then inlines both.
// What a module exports does not change.

const FOOTER = '\n;for (const _ in Object.create(__vite_ssr_exports__)) break\n'

/** A plugin for vitest that makes imports between source files cheap to use. */
export function fastExports() {
  return {
    name: 'quorate-fast-exports',
    enforce: /** @type {const} */ ('post'),
    /**
     * @param {string} code
     * @param {string} path
     */
    transform(code, path) {
      if (!path.endsWith('.ts') || path.includes('/node_modules/')) return undefined
      return { code: code + FOOTER, map: null }
    },
  }
}

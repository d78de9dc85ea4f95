// Copies the Lua engine into a build. As an optional dependency, installers would skip it on Node 20: it runs there, but
// declares Node 22.
import { cpSync, readFileSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { dirname, join } from 'node:path'

const FILES = ['index.node.cjs', 'redis_lua.mjs', 'redis_lua.wasm']
/** The package's own notices omit these parts of its binary. */
const OMITTED = `The engine also contains these works, each under the MIT License above:

- Lua 5.1: Copyright (C) 1994-2012 Lua.org, PUC-Rio
- strbuf.c and fpconv.c of Lua CJSON: Copyright (c) 2010-2012 Mark Pulford
- the Emscripten runtime: Copyright (c) 2010-2014 Emscripten authors
- musl: Copyright (c) 2005-2020 Rich Felker, et al.
`

/**
 * Writes the engine and its licence notices to `dist/lua`.
 * @param {string} dist
 */
export function copyLuaEngine(dist) {
  const source = dirname(createRequire(import.meta.url).resolve('lua-redis-wasm'))
  for (const file of FILES) cpSync(join(source, file), join(dist, 'lua', file))
  const read = (/** @type {string} */ file) => readFileSync(join(source, '..', file), 'utf8')
  const title = `lua-redis-wasm ${JSON.parse(read('package.json')).version}\n`
  const notices = [title, read('LICENSE'), OMITTED, read('THIRD_PARTY_NOTICES.md')]
  writeFileSync(join(dist, 'lua', 'NOTICES.txt'), notices.join('\n'))
}

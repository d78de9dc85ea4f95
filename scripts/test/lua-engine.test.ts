// The notices of the Lua engine must match its binary, in which strings reveal the code from Redis.
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { copyLuaEngine } from '../build/lua-engine.mjs'

test('the notices name the terms of exactly the Redis code that the engine contains', () => {
  const dist = mkdtempSync(join(tmpdir(), 'quorate-lua-'))
  onTestFinished(() => rmSync(dist, { recursive: true }))
  copyLuaEngine(dist)
  const has = (file: string, text: string): boolean =>
    readFileSync(join(dist, 'lua', file)).includes(text)
  expect(has('NOTICES.txt', 'BSD-3-Clause')).toBe(has('redis_lua.wasm', 'readonly table'))
  expect(has('NOTICES.txt', 'RSALv2')).toBe(has('redis_lua.wasm', 'decode_array_with_array_mt'))
})

// `openStore` under fake timers either works or names them as the cause.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { openStore } from '../../src/index.ts'

let data: string

beforeEach(() => {
  data = mkdtempSync(join(tmpdir(), 'quorate-fake-timers-'))
})

afterEach(() => {
  vi.useRealTimers()
  vi.restoreAllMocks()
  rmSync(data, { recursive: true })
})

test('openStore refuses frozen timers, and then opens the directory under timers that advance', async () => {
  vi.useFakeTimers()
  await expect(openStore({ data, shards: 1 })).rejects.toThrow(/fake timers.*testStore/)
  vi.useRealTimers().useFakeTimers({ shouldAdvanceTime: true })
  const store = await openStore({ data, shards: 1 })
  await store.kv.put('a', 'b')
  expect(await store.kv.get('a')).toBeDefined()
  await store.close()
})

test('openStore opens a store, and warns, if only setTimeout is frozen', async () => {
  const warning = new Promise((resolve) =>
    vi.spyOn(process, 'emitWarning').mockImplementation(resolve),
  )
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
  const store = await openStore({ data, shards: 1 })
  expect(await warning).toMatch(/fake timers hold back setTimeout/)
  const ticking = setInterval(() => vi.advanceTimersByTime(20), 5)
  await store.close().finally(() => clearInterval(ticking))
}, 15_000)

// The cache of slow results never returns what was made from other inputs.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished, vi } from 'vitest'
import { cached } from '../system/cache.mjs'

it('makes a result once for each list of inputs', () => {
  const folder = mkdtempSync(join(tmpdir(), 'quorate-cache-'))
  vi.stubEnv('XDG_CACHE_HOME', folder)
  onTestFinished(() => {
    vi.unstubAllEnvs()
    rmSync(folder, { recursive: true })
  })
  let made = 0
  const read = (...inputs: string[]) =>
    String(cached('count', inputs, () => Buffer.from(`${++made}`)))
  expect([read('a', 'b'), read('ab'), read('a', 'b')]).toEqual(['1', '2', '1'])
})

// The capacity warnings that openStore prints if the caller passes no logger.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fsStorage } from '@quorate/storage-fs'
import { memoryStorage } from '@quorate/storage-memory'
import { expect, it, onTestFinished, vi } from 'vitest'
import { openStore } from '../../src/index.ts'

const polling = { timeout: 30_000 }

function captureOutput(): () => string {
  const print = vi.spyOn(console, 'error').mockReturnValue()
  onTestFinished(() => print.mockRestore())
  return () => JSON.stringify(print.mock.calls)
}

it('warns at 80% of the quota', async () => {
  const output = captureOutput()
  const store = await openStore({
    storage: memoryStorage(),
    shards: 1,
    kv: { quotaBytes: 1_048_576 },
  })
  onTestFinished(() => store.close())
  for (let key = 0; key < 9; key++) await store.kv.put(`k${key}`, new Uint8Array(100_000))
  await expect.poll(output, polling).toContain('quota nearly reached')
})

it('warns of a nearly full disk', async () => {
  const output = captureOutput()
  const directory = mkdtempSync(join(tmpdir(), 'quorate-logger-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const storage = fsStorage(directory, { lowWaterBytes: Number.MAX_SAFE_INTEGER })
  const store = await openStore({ storage, shards: 1 })
  onTestFinished(() => store.close())
  await expect.poll(output, polling).toContain('the disk is nearly full')
})

// The option `process` of `openStore`.
import { EventEmitter, once } from 'node:events'
import { silentLogger } from '@quorate/core'
import { memoryStorage } from '@quorate/storage-memory'
import { expect, test } from 'vitest'
import { openStore } from '../../src/index.ts'

class FakeProcess extends EventEmitter {
  exit(code: number): void {
    this.emit('exited', code)
  }
}

test('with process, the store handles rejections, and closes and exits on SIGTERM', async () => {
  const process = new FakeProcess()
  const host = { logger: silentLogger }
  const store = await openStore({ storage: memoryStorage(), shards: 1, host, process })
  expect(process.emit('unhandledRejection', new Error('stray'))).toBe(true)
  const exited = once(process, 'exited')
  process.emit('SIGTERM')
  expect(await exited).toEqual([0])
  expect([store.status, process.eventNames()]).toEqual(['closed', []])
})

test('a process of another kind is refused', async () => {
  const opening = openStore({ storage: memoryStorage(), process: true as never })
  await expect(opening).rejects.toThrow("Node's process")
})

// A logger that throws, as one does that writes synchronously to a full disk.
import { QuorateError } from '@quorate/core'
import { world } from '@quorate/test-support/runtime/world'
import { expect, test } from 'vitest'

test('a replica outlasts a full disk that its logger writes to', async () => {
  const full = (): never => {
    throw new Error('ENOSPC: no space left on device, write')
  }
  const logger = { debug() {}, info: full, warn: full, error: full }
  const { clock, storage, emit, batch, inputs } = await world().member('a', { logger })
  storage.auto = false
  emit({ persist: batch() })
  storage.writes[0]?.reject(new QuorateError('NO_SPACE', 'the disk is full'))
  storage.auto = true
  await clock.advance(1_000)
  expect(inputs('persisted')).toEqual([{ type: 'persisted', seq: 1 }])
})

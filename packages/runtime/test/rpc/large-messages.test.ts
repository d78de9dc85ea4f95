// A message of a core that no frame holds, as with an entry from the time of a higher `frameBytesMax`.
import { world } from '@quorate/test-support/runtime/world'
import { expect, test } from 'vitest'

test('a message that exceeds a frame is logged once a minute for each group', async () => {
  const lines: { fields: object; message: string }[] = []
  const warn = (fields: object, message: string): void => void lines.push({ fields, message })
  const logger = { debug() {}, info() {}, warn, error() {} }
  const limits = { frameBytesMax: 8_192, commandBytesMax: 1_024, messageBytesMax: 1_024 }
  const { clock, emit, open } = await world().member('a', { logger, limits })
  const other = await open({ group: 'h' })
  const sending = (bytes: number) => ({ send: [{ to: 'b', message: 'x'.repeat(bytes) }] })
  emit(sending(8_000))
  expect(lines).toEqual([])

  emit(sending(9_000))
  const bytes = expect.toSatisfy((size: number) => size > 9_000 && size < 9_020)
  expect(lines).toEqual([
    {
      fields: { group: 'g', to: 'b', bytes, frameBytesMax: 8_192 },
      message: expect.stringContaining('raise frameBytesMax'),
    },
  ])
  await clock.advance(59_999)
  emit(sending(9_000))
  other.emit(sending(9_000))
  await clock.advance(1)
  emit(sending(9_000))
  expect(lines).toMatchObject(['g', 'h', 'g'].map((group) => ({ fields: { group } })))
})

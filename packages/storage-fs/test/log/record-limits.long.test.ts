// A write that recovery could not read back must be refused. The limits of a host can be configured to allow
// commands that are larger than a record.
import { isQuorateError } from '@quorate/core'
import type { WriteBatch } from '@quorate/core'
import { expect, it } from 'vitest'
import { crashFs } from '@quorate/sim'
import {
  FRAME_BYTES_MAX,
  HARD_STATE_BYTES_MAX,
  PAYLOAD_BYTES_MAX,
} from '../../src/format/layout.ts'
import { encodeMetaSlot } from '../../src/format/meta-file.ts'
import { ALGORITHM, entry, opened } from '../support/samples.ts'

const outcome = (write: Promise<void>): Promise<string> =>
  write.then(
    () => 'acknowledged',
    (error: unknown) => (isQuorateError(error) ? error.code : String(error)),
  )

it.each([
  [
    'an entry of the maximum size is acknowledged',
    { append: [entry(2, PAYLOAD_BYTES_MAX)] },
    'acknowledged',
  ],
  [
    'an entry above the maximum size is refused',
    { append: [entry(2, PAYLOAD_BYTES_MAX + 1)] },
    'LIMIT_EXCEEDED',
  ],
  [
    'a hard state above the maximum size is refused',
    { append: [entry(2, 1)], hardState: new Uint8Array(HARD_STATE_BYTES_MAX + 1) },
    'LIMIT_EXCEEDED',
  ],
] satisfies [string, Omit<WriteBatch, 'seq'>, string][])(
  '%s, and the storage can be reopened afterwards',
  async (_what, batch, expected) => {
    const fs = crashFs()
    fs.tracks = false
    const log = (await opened(fs)).group('g', ALGORITHM)
    await log.write({ seq: 1, append: [entry(1, 10)] })
    expect(await outcome(log.write({ seq: 2, ...batch }))).toBe(expected)
    // What was refused can be written again, smaller.
    if (expected !== 'acknowledged') await log.write({ seq: 2, append: [entry(2, 10)] })
    fs.endProcess()
    const again = await opened(fs)
    expect((await again.group('g', ALGORITHM).load()).lastIndex).toBe(2)
    await again.close()
  },
)

it('the size limit of a new group’s first batch includes the group’s state record', async () => {
  const fs = crashFs()
  fs.tracks = false
  const storage = await opened(fs)
  // One buffer stands for all entries: nothing is copied before it is refused.
  const payload = new Uint8Array(PAYLOAD_BYTES_MAX - 4096)
  const last = new Uint8Array(FRAME_BYTES_MAX - 4 * (payload.length + 32) - 32 - 48)
  const append = [payload, payload, payload, payload, last].map((bytes, at) => ({
    index: at + 1,
    epoch: 1,
    kind: 'command' as const,
    payload: bytes,
  }))
  const write = storage.group('g', ALGORITHM).write({ seq: 1, append })
  expect(await outcome(write)).toBe('LIMIT_EXCEEDED')
  expect(storage.groups()).toEqual([])
  await storage.close()
})

it('if one hard state is too large for the meta file, the smaller ones are still stored there', () => {
  const hardStates = [3990, 1200, 20, 20].map((bytes, group) => ({
    group,
    position: 0,
    bytes: new Uint8Array(bytes).fill(group + 1),
  }))
  const slot = { store: new Uint8Array(16), seq: 1, durable: 0, hardStates, starts: 1 }
  const { bytes } = encodeMetaSlot(slot)
  // Only the hard state that does not fit is left out.
  expect(
    [1, 2, 3, 4].filter((value) => bytes.filter((byte) => byte === value).length > 19),
  ).toEqual([2, 3, 4])
})

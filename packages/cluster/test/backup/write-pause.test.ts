// The pause of a leader's writes is bounded in time and memory.
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { expect, test } from 'vitest'
import { WRITE_PAUSE_MS_MAX, WritePause } from '../../src/backup/write-pause.ts'

test.each([
  [1, 8_192],
  [1_048_576, 4],
])(
  'overlapping pauses hold at most so many writes of %d bytes: %d, for a bounded time',
  (size, most) => {
    const clock = new ManualClock()
    const pause = new WritePause(clock)
    let released = 0
    pause.begin(1, 1_000_000)
    for (let count = 0; count <= most; count++) pause.hold(size, () => released++)
    clock.advance(WRITE_PAUSE_MS_MAX - 1)
    pause.begin(2, 1_000)
    pause.end(1)
    expect(released).toBe(0)
    clock.advance(1)
    expect(released).toBe(most)
  },
)

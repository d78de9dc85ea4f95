// No order of events around what a leader does breaks a guarantee. RAFT_STATES sets how many states are explored.
import { test } from 'vitest'
import { changes, expectSafe } from './explorations.ts'

test.each(changes)('$name', (exploration) => {
  expectSafe(exploration)
})

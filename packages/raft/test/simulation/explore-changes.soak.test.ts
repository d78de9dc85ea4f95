// Explores orders of events around leader and membership changes. RAFT_STATES sets how many states are explored.
import { test } from 'vitest'
import { changes, expectSafe } from './explorations.ts'

test.each(changes.map((each) => [each.name, each] as const))(
  'every explored order of events is safe for %s',
  (_name, exploration) => {
    expectSafe(exploration)
  },
)

// No order of events around elections breaks a guarantee. RAFT_STATES sets how many states are explored.
import { test } from 'vitest'
import { elections, expectSafe } from './explorations.ts'

test.each(elections.map((each) => [each.name, each] as const))(
  'every explored order of events is safe for %s',
  (_name, exploration) => {
    expectSafe(exploration)
  },
)

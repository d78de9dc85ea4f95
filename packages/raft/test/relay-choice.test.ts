// A leader that relayed votes have elected cannot tell which of its neighbours is nearer to a quorum.
import { noTracer } from '@quorate/core'
import { expect, test } from 'vitest'
import { elect, groupOf, live, put } from './scenarios.ts'

test.each([1, 2, 3])(
  'two voters that relay for each other do not keep leadership from one that reaches a quorum, seed %i',
  (seed) => {
    const voters = 'abcdefg'.split('')
    const options = { electionTimeoutMs: 100, heartbeatIntervalMs: 20 }
    const group = groupOf({ tracer: noTracer }, { voters }, options, { seed })
    elect(group, 'a')
    put(group, 'a', 'x')
    // Only `f` reaches a quorum. It is two links away from both `a` and `b`.
    const links = new Set(['ab', 'ac', 'bd', 'cf', 'df', 'ef'])
    for (const one of voters) {
      for (const two of voters) {
        if (one !== two && !links.has(one + two) && !links.has(two + one)) group.cut(one, two)
      }
    }
    while (group.leader() !== 'f' && group.now < 20_000) live(group, 100)
    expect(group.leader()).toBe('f')
    put(group, 'f', 'y')
  },
)

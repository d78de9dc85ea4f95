// The oracle for membership changes: answers that the log bears out pass, and each wrong one is refused.
import { describe, expect, it } from 'vitest'
import { membershipOf } from '@quorate/core'
import type { ChangeRecord } from '../src/run/changes.ts'
import { judgeChanges } from '../src/run/changes.ts'

const [abc, abd, ade] = [
  { voters: ['a', 'b', 'c'] },
  { voters: ['a', 'b', 'd'] },
  { voters: ['a', 'd', 'e'] },
]
const joint = { ...membershipOf(abd), outgoing: abc.voters }
const log = [
  { index: 0, membership: membershipOf(abc) },
  { index: 5, membership: joint },
  { index: 7, membership: membershipOf(abd) },
]

function resolved(target: typeof abc, invokedIndex: number, commitIndex: number): ChangeRecord {
  return { target, invokedIndex, result: { membership: membershipOf(target), commitIndex } }
}

const refused: ChangeRecord = { target: abd, invokedIndex: 3, code: 'NOT_LEADER' }

describe('the oracle for membership changes', () => {
  it.each<[string, ChangeRecord[]]>([
    ['a change that resolved once it was committed', [resolved(abd, 3, 7)]],
    ['a change to the present members', [resolved(abc, 2, 2), resolved(abd, 9, 9)]],
    ['an unknown outcome', [{ ...refused, code: 'OUTCOME_UNKNOWN' }]],
    ['a refusal without effect', [{ ...refused, target: ade }]],
    ['a refusal of the present members', [{ ...refused, invokedIndex: 7 }]],
    ['a refusal of what another call achieved', [refused, resolved(abd, 4, 7)]],
    ['a refusal of a stage of another change', [refused, { target: ade, invokedIndex: 4 }]],
  ])('accepts %s', (_name, records) => {
    expect(judgeChanges(records, log, 10)).toBeUndefined()
  })

  it.each<[string, ChangeRecord[], string]>([
    ['a change that resolved in the joint stage', [resolved(abd, 3, 6)], 'from 3 to 6'],
    ['a change that never happened', [resolved(ade, 3, 9)], 'from 3 to 9'],
    ['a change back to members of the past', [resolved(abc, 8, 9)], 'from 8 to 9'],
    [
      'a result that is not the target',
      [{ target: abd, invokedIndex: 3, result: { membership: joint, commitIndex: 7 } }],
      'resolved with voters a,b,d; outgoing a,b,c',
    ],
    ['a refusal that took effect', [refused], 'failed with NOT_LEADER and was committed at 7'],
    ['the same before a later call', [refused, resolved(abd, 8, 8)], 'was committed at 7'],
  ])('refuses %s', (_name, records, message) => {
    expect(() => judgeChanges(records, log, 10)).toThrow(message)
  })
})

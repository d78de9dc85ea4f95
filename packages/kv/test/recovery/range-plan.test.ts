// The ranges after a recovery, for survivors that stopped at different steps of splits and merges.
import type { StateMachine } from '@quorate/core'
import type { OfflineGroups } from '@quorate/runtime'
import { expect, test } from 'vitest'
import { planRangeRecovery } from '../../src/recovery/range-plan.ts'
import { shardMachine } from '../../src/machine/shard-machine.ts'
import type { RangeJson } from '../../src/index.ts'
import type { HeldRange } from '../../src/recovery/range-plan.ts'
import { encodeCommand } from '../../src/machine/command.ts'
import { RECOVERY_HANDOVER } from '../../src/machine/ownership.ts'
import { heldRanges } from '../../src/recovery/held-ranges.ts'

/** Reads `START-END REVISION [STATE]`. */
function held(text: string): HeldRange {
  const [, start = '', end, revision, state = 'served'] =
    /^(\d*)-(\d+)? (\S+) ?(\w+)?$/.exec(text) ?? []
  return { start, end, revision: Number(revision), state: state as HeldRange['state'] }
}
const shown = (range?: RangeJson): string => (range ? `${range.start}-${range.end ?? ''}` : 'none')

test.each<[string, string[][], string, string, number[]]>([
  ['all agree', [['-50 9'], ['50- 7']], '-50 50-', '', []],
  ['the source missed a split', [['- 3'], ['50- 7']], '-50 50-', '', []],
  ['a split was copying', [['- 3'], ['50- -1 partial']], '- none', '', []],
  [
    'the target did not own the keys yet',
    [['-50 9', '50- 5 given'], ['50- -1 partial']],
    '- none',
    '',
    [0],
  ],
  ['the source was deleting', [['-50 9', '50- 5 partial'], ['50- 6']], '-50 50-', '', []],
  ['only a partial copy is left', [['-50 9'], ['50- -1 partial']], '-50 50-', '50-', []],
  ['the source missed a merge', [['- 9'], ['50- 7']], '- none', '', []],
  ['the target missed a merge', [['-50 9', '50- -1 partial'], ['50- 7 given']], '-50 50-', '', [1]],
  [
    'a merge and another split were missed',
    [['-30 20'], ['50- 7'], ['30- 15']],
    '-30 none 30-',
    '',
    [],
  ],
  ['the outer ranges are lost', [[], ['30-50 7'], []], 'none - none', '-30 50-', []],
  ['nothing is left', [[], []], '- none', '-', []],
])('every key gets one shard when %s', (_, shards, ranges, gaps, reclaiming) => {
  const plan = planRangeRecovery(shards.map((texts) => texts.map(held)))
  expect([
    plan.ranges.map(shown).join(' '),
    plan.gaps.map(shown).join(' '),
    plan.reclaiming,
  ]).toEqual([ranges, gaps, reclaiming])
})

test('yielded keys count as complete until their deletion begins, and a recovery keeps or deletes them', async () => {
  const header = { shard: 0, epoch: 1, timeMs: 0 }
  const [start, end] = [Uint8Array.of(0x50), new Uint8Array(0)]
  const success = [{ type: 'put', key: start, value: end, ttlMs: 0 }] as const
  const log = [
    encodeCommand({ ...header, type: 'open' }),
    encodeCommand({
      ...header,
      type: 'transaction',
      session: 1,
      seq: 1,
      floor: 1,
      comparisons: [],
      success,
      failure: [],
    }),
    encodeCommand({ ...header, type: 'yield', handover: 4, to: 1, next: 2, start, end }),
    encodeCommand({ ...header, type: 'forget', handover: 4, max: 0 }),
  ].map((payload, at) => ({ index: at + 1, payload }))
  const after = (length: number): Promise<readonly HeldRange[]> => {
    const replay = async (_: string, machine: StateMachine) =>
      void (await machine.apply(log.slice(0, length)))
    return heldRanges({ replay } as unknown as OfflineGroups, 'kv', { shard: 0 }, undefined)
  }
  expect(await after(3)).toEqual(['-50 3', '50- 3 given'].map(held))
  expect(await after(4)).toEqual(['-50 4', '50- 3 partial'].map(held))

  for (const [applied, last, keys] of [
    [3, undefined, 1],
    [2, 'P', 0],
  ] as const) {
    const machine = shardMachine({ shard: 0 })
    const range = { start: '', end: last }
    const recovery = [
      encodeCommand({ ...header, type: 'fence', next: 9, revisionMin: 99, assigned: { range } }),
      ...[4, RECOVERY_HANDOVER].map((handover) =>
        encodeCommand({ ...header, type: 'forget', handover, max: 9 }),
      ),
    ]
    machine.apply([
      ...log.slice(0, applied),
      ...recovery.map((payload, at) => ({ index: 5 + at, payload })),
    ])
    expect(machine.info()).toMatchObject({ keys, ownership: { owned: range, outgoing: undefined } })
  }
})

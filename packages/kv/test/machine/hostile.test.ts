// Whatever stands in a log, applying it must not throw: a replica that throws has stopped for good, and
// so has every other, since all apply the same. What was applied must also be there after a restart.
import type { ShardMap } from '@quorate/cluster'
import { encodeUtf8 } from '@quorate/core'
import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { encodeCommand } from '../../src/machine/command.ts'
import type { KvCommand } from '../../src/machine/command.ts'
import type { RangeTransferCommand } from '../../src/machine/range-transfer-command.ts'
import { shardMachine } from '../../src/machine/shard-machine.ts'
import type { ShardMachine } from '../../src/machine/shard-machine.ts'
import { shardMapMachine } from '../../src/placement/map/shard-map-machine.ts'
import { bytes, inChunks, put, snapshotBytes, touch } from '../support/machine.ts'

const MOST = Number.MAX_SAFE_INTEGER
const number = fc.oneof(fc.nat({ max: 4 }), fc.constantFrom(7, MOST - 1, MOST))
const key = fc.constantFrom('', 'a', 'd', 'm', 'z').map(bytes)
const range = { start: key, end: key }
const stored = fc.record({ version: fc.constantFrom(1, 9, MOST), expiresMs: number, value: key })
const entry = fc.record({
  key: fc.constantFrom('b', 'm', 'x').map(bytes),
  stored: fc.option(stored, { nil: undefined }),
})
const header = { shard: fc.constant(0), epoch: number, timeMs: number }
const step = { ...header, handover: fc.constantFrom(1, 2, MOST) }
const type = <Type extends KvCommand['type']>(name: Type): fc.Arbitrary<Type> => fc.constant(name)
const command: fc.Arbitrary<KvCommand> = fc.oneof(
  fc.record({ type: type('open'), ...header }),
  fc.record({ type: type('tick'), ...header }),
  fc.record({ type: type('fence'), ...header, next: number }),
  fc.record({ type: type('yield'), ...step, to: number, next: number, ...range }),
  fc.record({ type: type('receive'), ...step, ...range }),
  fc.record({
    type: type('install'),
    ...step,
    token: number,
    piece: fc.constantFrom(1, 2),
    entries: fc.array(entry, { maxLength: 3 }),
  }),
  fc.record({
    type: type('own'),
    ...step,
    token: number,
    next: number,
    from: number,
    revision: number,
  }),
  fc.record({ type: type('forget'), ...step, max: number }),
  fc.record({ type: type('keep'), ...step, next: number }),
  fc.record({
    type: type('transaction'),
    ...header,
    session: number,
    seq: fc.constantFrom(1, 2),
    floor: fc.constant(1),
    comparisons: fc.constant([]),
    success: fc.constantFrom([put('a', 'v', 5), put('x', 'v')], [touch('a', 5)]),
    failure: fc.constant([]),
  }),
)

const CHANGES = [
  'host',
  'plan',
  'complete',
  'cancel',
  'pause',
  'split',
  'merge',
  'handed',
  'forgotten',
  'abandoned',
  'retire',
  'map-plan',
  'map-complete',
  'map-cancel',
  'another',
]

/** Restores what a machine would keep. */
async function restarted(machine: ShardMachine): Promise<ShardMachine> {
  const next = shardMachine({ shard: 0, range: 'none' })
  await next.restore(inChunks(await snapshotBytes(machine), 1_000))
  return next
}

describe('a shard', () => {
  test('applies any commands, and starts again from what they leave', async () => {
    const first = fc.constantFrom<'none' | { start: string; end: string | undefined }>('none', {
      start: 'd',
      end: undefined,
    })
    await fc.assert(
      fc.asyncProperty(first, fc.array(command, { maxLength: 12 }), async (owned, commands) => {
        const machine = shardMachine({ shard: 0, range: owned })
        for (const [at, each] of commands.entries()) {
          machine.apply([{ index: at + 1, payload: encodeCommand(each) }])
        }
        expect((await restarted(machine)).info()).toEqual(machine.info())
      }),
      { numRuns: 500 },
    )
  })

  test('is not ended by keys from a shard with the greatest revision that there is', async () => {
    const machine = shardMachine({ shard: 0, range: { start: '', end: 'm' } })
    const at = { shard: 0, epoch: 1, timeMs: 1, handover: 7 }
    const steps: readonly RangeTransferCommand[] = [
      { type: 'receive', handover: 7, start: bytes('m'), end: bytes('') },
      { type: 'own', handover: 7, token: 1, next: 2, from: 1, revision: MOST },
    ]
    for (const [index, each] of steps.entries()) {
      machine.apply([{ index: index + 1, payload: encodeCommand({ ...at, ...each }) }])
    }
    expect((await restarted(machine)).range).toEqual({ start: '', end: 'm' })
  })
})

test('a range without keys that is given away leaves a snapshot that can be read', async () => {
  const machine = shardMachine({ shard: 0, range: { start: 'd', end: undefined } })
  const given = { type: 'yield', handover: 7, to: 1, next: 2 } as const
  const range = { start: bytes('d'), end: bytes('d') }
  const payload = encodeCommand({ shard: 0, epoch: 1, timeMs: 1, ...given, ...range })
  machine.apply([{ index: 1, payload }])
  expect((await restarted(machine)).range).toEqual({ start: 'd', end: undefined })
})

describe('the map', () => {
  const placement: ShardMap = {
    version: 1,
    shards: [{ epoch: 1, voters: ['a'], range: { start: '' } }],
    hosts: { a: 'active' },
    paused: false,
    map: { hosts: ['a'] },
  }

  test('applies any changes', () => {
    const odd = fc.constantFrom<unknown>(
      0,
      1,
      -1,
      0.5,
      'length',
      'at',
      '0',
      null,
      undefined,
      [],
      {},
    )
    const change = fc.record({
      type: fc.constantFrom(...CHANGES),
      shard: odd,
      epoch: fc.constantFrom<unknown>(1, 2, 'length'),
      to: fc.constantFrom<unknown>(['a'], [], 'a', ['length'], undefined),
      id: fc.constantFrom<unknown>('a', 'length', '__proto__', 5),
      state: fc.constantFrom<unknown>('active', 'gone', 'length'),
      at: fc.constantFrom<unknown>('61', '', 'zz', 5),
      move: odd,
      handover: odd,
      paused: odd,
      operation: fc.constantFrom<unknown>(undefined, 'one', 5),
    })
    fc.assert(
      fc.property(fc.array(change, { maxLength: 8 }), (changes) => {
        const machine = shardMapMachine(placement)
        for (const [at, each] of changes.entries()) {
          const payload = encodeUtf8(JSON.stringify({ reason: 'asked for', ...each }))
          void machine.apply([{ index: at + 1, payload }])
        }
      }),
      { numRuns: 3_000 },
    )
  })

  test.each(['length', 'at'])('refuses to move shard %j', (shard) => {
    const machine = shardMapMachine(placement)
    const change = { type: 'plan', shard, epoch: 1, to: ['a'], reason: 'asked for' }
    void machine.apply([{ index: 1, payload: encodeUtf8(JSON.stringify(change)) }])
    expect(machine.placement).toEqual(placement)
  })
})

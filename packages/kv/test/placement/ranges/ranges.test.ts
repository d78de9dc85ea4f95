// Ranges that are measured and changed by themselves: what is asked of them counts when it is asked, and
// one that cannot be changed keeps no other from it.
import type { ShardMap } from '@quorate/cluster'
import { hostTable } from '@quorate/cluster/internal'
import { encodeUtf8 } from '@quorate/core'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { beforeEach, describe, expect, test } from 'vitest'
import type { ShardStatus } from '../../../src/kv.ts'
import { rangeFromJson } from '../../../src/machine/key-range.ts'
import { ownership } from '../../../src/machine/ownership.ts'
import { decodeAdmin } from '../../../src/protocol/admin.ts'
import { Ranges } from '../../../src/placement/ranges/ranges.ts'
import { changed } from '../../../src/placement/map/shard-map-machine.ts'
import type { ShardMapChange } from '../../../src/protocol/map-changes.ts'
import type { Store } from '../../../src/replica/store.ts'

const voters = ['a', 'b', 'c']
const ranges = [{ start: '', end: '6d' }, { start: '6d' }]
const placement: ShardMap = {
  version: 1,
  shards: ranges.map((range) => ({ epoch: 1, voters, range })),
  hosts: hostTable(voters.map((id) => [id, 'active'] as const)),
  paused: false,
}

describe('ranges', () => {
  let clock: ManualClock
  let changes: ShardMapChange[]
  let looks: Ranges
  /** What each host says of how often it has been asked, by shard; `undefined`: it does not answer. */
  let requests: Record<string, readonly number[] | undefined>
  let bytes: number[]
  /** Keys that were asked for lately, by shard. */
  let asked: string[][]

  beforeEach(() => {
    clock = new ManualClock()
    changes = []
    requests = { a: [0, 0], b: [0, 0], c: [0, 0] }
    bytes = [100, 100]
    asked = [[], []]
    const store = {
      host: { clock, logger: { debug() {} } },
      routes: { ranged: true, route: (shard: number) => ({ shard }) },
      keyStatus: async () => ({ shards: bytes.map((_, shard) => status(shard)) }),
      router: {
        admin: async (_: unknown, payload: Uint8Array) => {
          const request = decodeAdmin(payload)
          if (request.op !== 'asked') throw new Error(request.op)
          return encodeUtf8(JSON.stringify(asked[request.shard]))
        },
        query: async (shard: number) => ({
          key: encodeUtf8('t'),
          ownership: ownership(rangeFromJson(ranges[shard]!)),
        }),
      },
    }
    looks = new Ranges({
      store: store as unknown as Store,
      options: { splitRequestsPerSecond: 100, splitBytes: 1_000 },
      async change(command) {
        const next = changed(placement, command, 5)
        if (typeof next === 'string') throw new Error(next)
        changes.push(command)
      },
    })
  })

  const status = (shard: number): Partial<ShardStatus> => ({
    shard,
    leader: 'a',
    bytes: bytes[shard] as number,
    replicas: Object.entries(requests).flatMap(([host, counts]) =>
      counts === undefined ? [] : [{ host, requests: counts[shard] } as never],
    ),
  })
  /** Looks once a second. */
  const look = async (times: number, before: () => void = () => {}): Promise<void> => {
    for (let left = times; left > 0; left--) {
      clock.advance(1_000)
      before()
      await looks.look(placement)
    }
  }

  test('are not busy because a host answers again that was asked a lot in its life', async () => {
    asked = [Array.from({ length: 64 }, (_, n) => `${10 + n}`), []]
    requests = { a: [9, 9], b: [90_000, 0], c: [9, 9] }
    await look(10)
    requests['b'] = undefined
    await look(3)
    requests['b'] = [90_200, 0]
    await look(10)
    // Nor because the host is new to the one that looks after them.
    requests['d'] = [50_000, 0]
    await look(10)
    expect(changes).toEqual([])
    let count = 90_200
    await look(20, () => (requests['b'] = [(count += 150), 0]))
    expect(changes[0]).toMatchObject({ type: 'split', shard: 0 })
  })

  test('are split where their keys are, whatever was asked for when they were larger', async () => {
    // All but a few of the keys that were asked for are in the second range by now.
    asked = [[...Array<string>(20).fill('61'), ...Array<string>(20).fill('62')], []]
    asked[0]?.push(...Array<string>(60).fill('7a'))
    let count = 0
    await look(10, () => (requests['a'] = [(count += 500), 0]))
    expect(changes[0]).toEqual({ type: 'split', shard: 0, epoch: 1, at: '62' })
  })

  test('are split although another one cannot be', async () => {
    // Its middle is not in it.
    bytes = [5_000, 5_000]
    await look(1)
    expect(changes).toEqual([{ type: 'split', shard: 1, epoch: 1, at: '74' }])
  })
})

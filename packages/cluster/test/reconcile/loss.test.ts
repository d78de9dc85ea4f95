// A host must not bootstrap a shard in which it may have voted before losing data.
import { describe, expect, test } from 'vitest'
import type { PlacedStore } from '../../src/hosts/placed-store.ts'
import type { HostRecord } from '../../src/identity/record.ts'
import type { ShardMap, ShardPlacement } from '../../src/protocol/shard-map.ts'
import { Loss } from '../../src/reconcile/loss.ts'

const placed = (...shards: readonly Partial<ShardPlacement>[]): ShardMap => ({
  version: 1,
  shards: shards.map((shard) => ({ epoch: 1, voters: ['a', 'b'], ...shard })),
  hosts: {},
  paused: false,
})

describe('a host that may have lost replicas', () => {
  function lossOf(records: string, stored: readonly number[], mayLackGroups = false) {
    const state = { lost: 'joining', whole: 'member' }[records] ?? 'bootstrapping'
    const record = { state, heldShards: records === 'whole' ? 0 : undefined } as HostRecord
    const complete = async (_: boolean, heldShards?: number): Promise<void> =>
      void Object.assign(record, { state: 'member', heldShards })
    const host = { id: 'a', mayLackGroups, stores: (shard: number) => stored.includes(shard) }
    const store = { host, group: Number, routes: { ranged: true } } as unknown as PlacedStore
    return { record, loss: new Loss(store, { record, complete }) }
  }
  /** Shard 2 has only this host as a voter, and shard 3 comes from a split. */
  const map = placed({}, {}, { voters: ['a'] }, { founders: ['a', 'b'] })

  test.each([
    ['', false, []],
    ['lost', false, [0, 1, 2, 3]],
    ['whole', false, [1, 2]],
    ['', true, [1, 3]],
  ])(
    'with record "%s" and repaired: %s must not bootstrap shards %j',
    (records, isRepaired, shards) => {
      const { loss } = lossOf(records, [0], isRepaired)
      const grown = { ...map, shards: [...map.shards, ...placed({ founders: ['a', 'b'] }).shards] }
      // Shards added after the first confirmed map are new.
      loss.confirmed(map)
      loss.confirmed(grown)
      expect([0, 1, 2, 3, 4].filter((shard) => loss.mayHaveHeld(shard, grown))).toEqual(shards)
    },
  )

  test('stays in the joining state until it has all of its shards', async () => {
    const { loss, record } = lossOf('lost', [0])
    expect([await loss.hasEnded([0, 1], map), record]).toEqual([false, { state: 'joining' }])
    expect([await loss.hasEnded([0], map), record]).toEqual([
      true,
      { state: 'member', heldShards: 0 },
    ])
    expect([loss.hasGrown(placed({})), loss.hasGrown(map)]).toEqual([false, true])
  })
})

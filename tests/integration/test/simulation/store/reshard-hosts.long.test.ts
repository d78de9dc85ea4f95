// What the operators of keys see of a reshard: refusals, restarts, moves, the quota and retirement.
import { hashRing, rangeTable, redisSlotHash } from '@quorate/ring'
import type { ShardTable } from '@quorate/ring'
import { describe, expect, it } from 'vitest'
import { storeOf } from '@quorate/test-support/kv/internals'
import { MEMBERS, firstOf, inWorld, keyIn, keysOf, putAll } from './reshard-world.ts'

const KEYS = keysOf(40)
const members = ['h1']

it.each([
  [
    'sorted ranges',
    { partitioner: rangeTable({ members, splits: ['m'], replicas: 1 }) },
    'use split and merge',
  ],
  [
    'no hash tags',
    { partitioner: hashRing({ members, shards: 4, hashTags: false }) },
    'no hash tags',
  ],
  ['a fixed placement', { managed: undefined }, 'is not managed'],
])('a store with %s refuses a reshard', (_, options, reason) =>
  inWorld({ members, optionsOf: () => options }, async (world) => {
    await expect(world.kv().admin.reshard(8)).rejects.toMatchObject({
      code: 'NOT_SUPPORTED',
      message: expect.stringContaining(reason) as string,
    })
  }),
)

it('a store with the hash of Redis keeps it, for clients with the old or the new partitioner', () => {
  const table = (shards: number): ShardTable => hashRing({ members, shards, hash: redisSlotHash })
  return inWorld({ members, optionsOf: () => ({ partitioner: table(4) }) }, async (world) => {
    await putAll(world.kv(), KEYS, 'v')
    await world.reshard(6)
    for (const partitioner of [undefined, table(4), table(6)]) {
      const kv = await world.client({ partitioner })
      expect(KEYS.map((key) => kv.shardOf(key))).toEqual(
        KEYS.map((key) => 4 + table(6).shardOf(key)),
      )
      expect(await kv.getMany(KEYS)).not.toContain(undefined)
    }
  })
})

describe.each([
  ['in memory', false],
  ['on disk', true],
])('with keys %s', (_, onDisk) => {
  it('hosts restart with the old or the new shards, during and after a reshard', () =>
    inWorld({ onDisk }, async (world) => {
      const client = await world.client()
      await putAll(client, KEYS, 'v')
      const stopped = world.stopAt('own', 8)
      await client.admin.reshard(8)
      await stopped
      world.beforeStep = undefined
      for (const shards of [
        [8, 4, 8],
        [4, 8, 8],
      ]) {
        for (const id of MEMBERS) world.cluster.crash(id)
        await Promise.all(MEMBERS.map((id, at) => world.restart(id, shards[at] as number)))
        await world.untilResharded(8)
        for (const kv of [client, await world.client(), ...MEMBERS.map((id) => world.kv(id))]) {
          expect(await kv.getMany(KEYS)).not.toContain(undefined)
          await putAll(kv, KEYS, 'v')
        }
      }
      expect(await client.count()).toBe(KEYS.length)
    }))
})

it.each([4, 6])(
  'a new host and a wiped host with %i shards in their options join a store of 6',
  (shards) =>
    inWorld({ spares: ['h4'] }, async (world) => {
      await putAll(world.kv(), KEYS, 'v')
      await world.reshard(6)
      await world.restart('h4', shards)
      await world.kv().admin.join('h4')
      const isVoter = (id: string): boolean =>
        storeOf(world.kv(id))
          .served()
          .some(
            ({ machine, replica }) =>
              machine.range && replica.consensus().membership.voters.includes(id),
          )
      await world.until(() => isVoter('h4'))
      world.cluster.crash('h2')
      world.cluster.wipe('h2')
      await world.restart('h2', shards)
      await world.until(() => isVoter('h2'))
      for (const id of ['h2', 'h4'])
        expect(await world.kv(id).getMany(KEYS)).not.toContain(undefined)
    }),
)

it('a host is drained while a step waits between its copy and its seal', () =>
  inWorld({ spares: ['h4'] }, async (world) => {
    const kv = await world.client()
    await putAll(kv, KEYS, 'old')
    await world.restart('h4', 4)
    const stopped = world.stopAt('yield', 2)
    await kv.admin.reshard(8)
    const proceed = await stopped
    const drained = MEMBERS.find((id) => id !== world.cluster.leaderOf('kv-map')) as string
    await kv.admin.join('h4')
    await kv.admin.drain(drained)
    await world.until(async () =>
      (await kv.admin.placement()).shards.every(({ voters }) => !voters.includes(drained)),
    )
    await putAll(kv, KEYS, 'new')
    proceed()
    await world.untilResharded(8)
    expect(new Set((await kv.getMany(KEYS)).map((entry) => entry?.text()))).toEqual(
      new Set(['new']),
    )
  }))

it('the quota counts only one step twice, and refuses a reshard whose step does not fit', () =>
  inWorld({ members, shards: 8, optionsOf: () => ({ quotaBytes: 16_777_216 }) }, async (world) => {
    const kv = world.kv()
    for (const key of keysOf(200)) await kv.put(key, new Uint8Array(60_000))
    const usedBytes = async (): Promise<number> => (await kv.status()).hosts[0]?.usedBytes ?? 0
    const before = await usedBytes()
    await world.sleep(1_500)
    await expect(kv.admin.reshard(9)).rejects.toMatchObject({ code: 'NO_SPACE' })
    let peak = 0
    world.beforeStep = async (step) => {
      if (step.type === 'own') peak = Math.max(peak, await usedBytes())
    }
    await world.reshard(16)
    expect(peak / before).toBeGreaterThan(1)
    expect(peak / before).toBeLessThan(1.25)
    expect(await usedBytes()).toBe(before)
  }))

it('old shards retire: idle clients find the new ones, and a token from before is COMPACTED', () =>
  inWorld({ members, intervalMs: 2_000 }, async (world) => {
    const [writer, reader, watcher] = [
      await world.client(),
      await world.client(),
      await world.client(),
    ]
    const key = keyIn(writer, 0)
    let after = ''
    await writer.watch({ onStart: (token) => (after = token) }).ready
    await putAll(writer, KEYS, 'v')
    await world.reshard(2)
    await world.sleep(610_000)
    expect(world.cluster.stored('h1').filter((group) => /^kv-\d+$/.test(group))).toEqual([
      'kv-4',
      'kv-5',
    ])
    await writer.put(key, 'new')
    expect(await reader.count()).toBe(KEYS.length)
    await expect(firstOf(watcher.watch({ after }))).rejects.toMatchObject({ code: 'COMPACTED' })
    await world.restart('h1', 2)
    await world.reshard(3)
    expect((await reader.get(key))?.text()).toBe('new')
  }))

it('a new shard that has missed its opening keeps the keys that a half-cleared old shard has deleted', () =>
  inWorld({ members }, async (world) => {
    const kv = world.kv()
    await putAll(kv, KEYS, 'v')
    const stopped = world.stopAt('own', 4)
    await kv.admin.reshard(8)
    await stopped
    // As if a forced recovery had kept the map and the old shard from a later moment.
    const { id } = (await kv.admin.placement()).reshards![0]!
    const { router, host } = storeOf(kv)
    const step = { type: 'reshard-step', id, step: 0, floor: 0 }
    await host.replica('kv-map')!.propose(Buffer.from(JSON.stringify(step)))
    await router.propose({ type: 'forget', handover: id, max: 8 }, router.routes.route(0), {})
    world.beforeStep = undefined
    world.cluster.crash('h1')
    await world.restart('h1', 4)
    await world.untilResharded(8)
    expect(await world.kv().getMany(KEYS)).not.toContain(undefined)
  }))

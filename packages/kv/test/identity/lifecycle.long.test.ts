// Hosts that start late, lose their disks or get wrong options: each start works or is refused, and no write is lost.
import { beginRecovery, finishRecovery } from '@quorate/cluster/internal'
import { noMetrics, silentLogger } from '@quorate/core'
import type { HostStorage } from '@quorate/core'
import { raft } from '@quorate/raft'
import { hashRing, redisSlotHash } from '@quorate/ring'
import { memoryStorage } from '@quorate/storage-memory'
import type { MemoryDisk } from '@quorate/storage-memory'
import { Fleet, placed } from '@quorate/test-support/kv/fleet'
import { describe, expect, test } from 'vitest'
import type { KvOptions } from '../../src/index.ts'

async function running(ids: string, options: Partial<KvOptions>, unrecorded = ''): Promise<Fleet> {
  const fleet = new Fleet(options)
  for (const id of unrecorded) fleet.unrecorded.add(id)
  await fleet.start(ids)
  await fleet.write(ids.charAt(0), 'old')
  return fleet
}

/** Starts a host and resolves with its refusal, whether that comes during `createKv` or later. */
function refusal(fleet: Fleet, id: string, own?: Partial<KvOptions>): Promise<string> {
  return fleet
    .start(id, own)
    .then(() => fleet.run(fleet.kv(id).identity.refused))
    .then(String, String)
}

function clusterIds(fleet: Fleet, ids: string): unknown[] {
  return [...new Set(ids.split('').map((id) => fleet.kv(id).identity.status().clusterId))]
}

describe.each([
  ['an unmanaged store', {}],
  ['a managed store', { managed: {} }],
])('%s', (_, options) => {
  test('five hosts created one after another share one cluster id and log nothing', async () => {
    const fleet = await running('abcde', { ...options, ...placed('abcde', 1, 8) })
    expect(await fleet.read('e')).toBe('old')
    expect(clusterIds(fleet, 'abcde')).toEqual([expect.any(String)])
    expect(fleet.lines).toEqual([])
  })

  test('hosts that stop before their first election keep their votes', async () => {
    const fleet = new Fleet(options)
    await fleet.start('abc', {
      consensus: raft({ electionTimeoutMs: 60_000, heartbeatIntervalMs: 100 }),
    })
    for (const id of 'abc') await fleet.decided(id)
    expect(fleet.hosts.get('c')?.stores('kv-0')).toBe(false)
    await fleet.stop('abc')
    await fleet.start('abc')
    await fleet.write('a', 'v')
    await fleet.pass(3_000)
    expect(await fleet.read('c')).toBe('v')
    expect(fleet.kv('c').identity.status().state).toBe('member')
  })

  test('a late initial member creates the shards that only it holds', async () => {
    const fleet = new Fleet({ ...options, ...placed('abc', 1, 8) })
    await fleet.start('ab')
    await fleet.pass(4_000)
    await fleet.start('c')
    await fleet.write('a', 'v')
    expect([await fleet.decided('c'), await fleet.read('c')]).toEqual(['bootstrap', 'v'])
  })

  test('every disk can be replaced in turn with unchanged options', async () => {
    const fleet = await running('abc', options)
    const before = clusterIds(fleet, 'abc')
    for (const id of 'abca') {
      await fleet.wipe(id)
      await fleet.start(id)
      expect(await fleet.decided(id)).toBe('rejoin')
      await fleet.pass(3_000)
    }
    expect(await fleet.read('a')).toBe('old')
    expect(clusterIds(fleet, 'abc')).toEqual(before)
    expect(fleet.lines.join()).toMatch(/b: this host has lost its data/)
  })

  test('an empty disk and a lagging host do not outvote acknowledged writes', async () => {
    const fleet = await running('abc', options)
    await fleet.stop('c')
    await fleet.write('a', 'new')
    await fleet.stop('a')
    await fleet.wipe('b')
    await fleet.start('bc')
    expect(await fleet.read('c')).toBe('TIMEOUT')
    await fleet.start('a')
    expect(await fleet.read('c')).toBe('new')
  })

  test('an initial member with other replicas is refused, and starts once corrected', async () => {
    const fleet = new Fleet(options)
    await fleet.start('bc')
    expect(await refusal(fleet, 'a', placed('abc', 1))).toMatch(
      /replicas 1, but host . has replicas 3/,
    )
    await fleet.stop('a')
    await fleet.start('a')
    await fleet.write('b', 'old')
    expect([await fleet.decided('a'), await fleet.read('a')]).toEqual(['bootstrap', 'old'])
  })

  test('a replaced disk is refused when it returns', async () => {
    const fleet = await running('abc', options)
    const first = fleet.disks.get('b') as MemoryDisk
    await fleet.wipe('b')
    await fleet.start('b')
    await fleet.pass(4_000)
    await fleet.stop('abc')
    fleet.disks.set('b', first)
    await fleet.start('ac')
    expect(await refusal(fleet, 'b')).toMatch(/was replaced/)
    expect(await fleet.read('a')).toBe('old')
  })

  test('disks that failed to mount are accepted again if their replacements could not catch up', async () => {
    const fleet = await running('abc', options)
    const mounted = new Map(fleet.disks)
    await fleet.wipe('bc')
    await fleet.pass(1_000)
    await fleet.start('bc')
    expect(await fleet.read('b')).toBe('TIMEOUT')
    await fleet.stop('bc')
    for (const [id, disk] of mounted) fleet.disks.set(id, disk)
    await fleet.start('bc')
    expect(await fleet.read('b')).toBe('old')
  })

  test('a disk of the first cluster is kept apart from a second cluster of three wiped hosts', async () => {
    const fleet = await running('abc', options)
    const first = fleet.disks.get('b') as MemoryDisk
    const kept = fleet.disks.get('a') as MemoryDisk
    await fleet.wipe('abc')
    await fleet.start('abc')
    await fleet.write('b', 'second')
    await fleet.stop('a')
    fleet.disks.set('a', kept)
    await fleet.start('a')
    const { message } = await fleet.run(fleet.kv('a').identity.refused)
    expect(message).toMatch(/belongs to cluster a1, but the data of b, c to cluster a4/)
    expect(await fleet.read('a')).toBe('CLUSTER_MISMATCH')
    expect(fleet.lines).toContain(`a: ${message}`)
    await fleet.stop('abc')
    fleet.disks.set('b', first)
    await fleet.start('ab')
    expect(await fleet.read('a')).toBe('old')
  })

  test('hosts without a record resume, and get a cluster id', async () => {
    const fleet = await running('abc', options, 'abc')
    await fleet.stop('abc')
    fleet.unrecorded.clear()
    await fleet.start('abc')
    await fleet.pass(3_000)
    for (const id of 'abc') {
      expect(await fleet.decided(id)).toBe('resume')
      expect(await fleet.read(id)).toBe('old')
    }
    expect(clusterIds(fleet, 'abc')).toEqual([expect.any(String)])
  })
})

test.each(['', 'abc'])(
  'added members hide no keys of an unmanaged store (without a record: "%s")',
  async (unrecorded) => {
    const fleet = await running('abc', placed('abc', 3, 16), unrecorded)
    await fleet.stop('abc')
    fleet.unrecorded.clear()
    await fleet.start('de', placed('abcde', 3, 16))
    for (const id of 'abc')
      expect(await refusal(fleet, id, placed('abcde', 3, 16))).toMatch(/a, ?b, ?c:/)
    expect(await fleet.read('d')).toBe('TIMEOUT')
    await fleet.start('abc')
    expect(await fleet.read('a')).toBe('old')
  },
)

test.each([
  ['members', placed('ab')],
  ['managed', { managed: {} }],
])('a wrong option %s at the first upgraded start can be corrected', async (_, wrong) => {
  const fleet = await running('abc', {}, 'abc')
  await fleet.stop('abc')
  fleet.unrecorded.clear()
  await fleet.start('a', wrong)
  await fleet.start('bc')
  await fleet.pass(2_000)
  await fleet.stop('ac')
  await fleet.start('ac')
  expect(await fleet.read('b')).toBe('old')
  await fleet.stop('a')
  await expect(fleet.start('a', placed('ab'))).rejects.toThrow(/members a,b, but its stored data/)
})

test.each(['a', 'abc'])(
  'data without a record on hosts %s is refused with another key hash, until that is corrected',
  async (ids) => {
    const fleet = await running(ids, placed(ids), ids)
    const partitioner = hashRing({
      members: ids.split(''),
      shards: 2,
      replicas: 3,
      hash: redisSlotHash,
    })
    fleet.unrecorded.clear()
    for (const when of ['at the upgrade', 'after the upgrade']) {
      await fleet.stop(ids)
      await fleet.start(ids.slice(1))
      expect(await refusal(fleet, 'a', { partitioner }), `refusal ${when}`).toMatch(
        /keys of shard . to other shards/,
      )
      await fleet.stop('a')
      await fleet.start('a')
      expect(await fleet.read('a')).toBe('old')
    }
  },
)

test.each([
  [1, /data ends at shard 1/],
  [4, /partitioner with 4 shards maps .* keys of shard . to other shards/],
])('data of two shards without a record is refused with %i shards', async (shards, reason) => {
  const fleet = await running('a', placed('a', 1), 'a')
  await fleet.stop('a')
  fleet.unrecorded.clear()
  await expect(fleet.start('a', placed('a', 1, shards))).rejects.toThrow(reason)
  await fleet.start('a')
  expect(await fleet.read('a')).toBe('old')
})

test('a host that alone was started as managed can go back', async () => {
  const fleet = await running('abc', {})
  for (const managed of [{}, undefined]) {
    await fleet.stop('a')
    await fleet.start('a', { managed })
    await fleet.pass(1_500)
  }
  expect(await fleet.read('a')).toBe('old')
})

test('hosts that are added to the members of a managed store join it', async () => {
  const fleet = await running('abc', { managed: {} })
  await fleet.start('de', placed('abcde'))
  expect([await fleet.decided('d'), await fleet.read('d')]).toEqual(['join', 'old'])
})

test('a wiped first host that may bootstrap again stops at first contact, and stays stopped until it is emptied', async () => {
  const fleet = await running('a', { ...placed('a'), managed: { intervalMs: 100 } })
  await fleet.start('bc')
  fleet.withoutBootstrap.add('a')
  for (const id of 'bc') await fleet.run(fleet.kv('a').admin.join(id))
  await fleet.pass(5_000)
  await fleet.wipe('a')
  fleet.withoutBootstrap.clear()
  fleet.network.cut('a')
  await fleet.start('a')
  fleet.network.heal()
  expect(String(await fleet.run(fleet.kv('a').identity.refused))).toMatch(
    /Writes to the new store are only in its data directory/,
  )
  expect(await fleet.read('a')).toBe('CLUSTER_MISMATCH')
  await fleet.stop('a')
  fleet.network.cut('a')
  await expect(fleet.start('a')).rejects.toMatchObject({ code: 'CLUSTER_MISMATCH' })
  await fleet.wipe('a')
  await fleet.start('a', { bootstrap: false })
  expect(await fleet.read('a')).toBe('TIMEOUT')
  fleet.network.heal()
  expect([await fleet.decided('a'), await fleet.read('a')]).toEqual(['rejoin', 'old'])
})

test('an unfinished recovery refuses the start, and a finished one stops the retired disks', async () => {
  const fleet = await running('abc', {})
  await fleet.stop('abc')
  const offline = async (edit: (storage: HostStorage) => Promise<void>): Promise<void> => {
    const storage = memoryStorage({ disk: fleet.disks.get('a') })
    const { clock } = fleet
    await storage.open({
      cluster: 'quorate',
      host: 'a',
      clock,
      logger: silentLogger,
      metrics: noMetrics,
    })
    await fleet.run(edit(storage).then(() => storage.close()))
  }
  await offline((storage) => beginRecovery(storage, 'kv', ['first']))
  expect(await refusal(fleet, 'a')).toMatch(/recovery was interrupted/)
  await offline((storage) => finishRecovery(storage, 'kv'))
  await fleet.start('a')
  for (const id of 'bc') expect(await refusal(fleet, id)).toMatch(/recovered without it/)
  expect(fleet.kv('a').lifecycle).toBe('open')
})

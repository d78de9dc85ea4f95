// Admin commands whose response is lost: a retry with the same idempotency key takes effect once.
import type { Replica } from '@quorate/core'
import { rangeTable } from '@quorate/ring'
import { testCluster } from '@quorate/test-support/kv/cluster'
import type { TestCluster } from '@quorate/test-support/kv/cluster'
import { eventually } from '@quorate/test-support/time/eventually'
import { afterEach, describe, expect, test } from 'vitest'
import type { HostedKv, KvAdmin, OrderOptions, ShardMap } from '../../../src/index.ts'

describe('an admin command', () => {
  let cluster: TestCluster
  /** How many responses remain to be dropped, and how many were dropped. */
  let toLose = 0
  let lost = 0
  /** The host that sends the commands. */
  let sender = ''

  afterEach(async () => {
    await cluster.close()
  })

  const leads = (id: string): boolean =>
    cluster.hosts.get(id)?.host.replica('kv-map')?.consensus().role === 'leader'

  /** Starts a cluster that can partition the leader between a command and its response. */
  const open = async (ranged = false): Promise<HostedKv> => {
    toLose = 0
    lost = 0
    const partitioner = rangeTable({ members: ['a', 'b', 'c'], splits: ['m'], replicas: 3 })
    cluster = await testCluster({
      shards: 2,
      spare: ['d'],
      kv: {
        managed: { intervalMs: 20, balanceLeaders: false, ranges: false },
        ...(ranged ? { partitioner } : {}),
      },
      onDone(host, request) {
        const isCommand = Buffer.from(request).includes('"op":"change"')
        if (toLose === 0 || !isCommand || !leads(host)) return
        toLose--
        lost++
        cluster.network.cut(host)
        // Callers abandon the attempt once they detect the partition.
        const others = [...cluster.hosts.values()].filter((other) => other.host.id !== host)
        void eventually(() => others.every((other) => !other.host.reachable(host))).then(() =>
          cluster.network.heal(host),
        )
      },
    })
    await cluster.start('d')
    await cluster.kv('a').admin.pause()
    await cluster.kv('a').admin.join('d')
    // A follower sends its commands over the network.
    sender = ['a', 'b', 'c'].find((id) => !leads(id)) as string
    return cluster.kv(sender)
  }
  /** Sends a command, and drops its first response. */
  const withLostResponse = async (command: () => Promise<void>): Promise<void> => {
    // On a busy machine the sender may have become leader, and a local response cannot be dropped.
    await eventually(async () => {
      if (!leads(sender)) return true
      await cluster.hosts
        .get(sender)
        ?.host.replica('kv-map')
        ?.transferLeadership()
        .catch(() => {})
      return false
    })
    toLose = 1
    const before = lost
    await command()
    expect(lost).toBe(before + 1)
  }
  const until = async (
    kv: Pick<HostedKv, 'admin'>,
    enough: (placement: ShardMap) => boolean,
  ): Promise<ShardMap> => {
    return eventually(() => kv.admin.placement(), enough)
  }
  const isIdle = ({ shards }: ShardMap): boolean =>
    shards.every(({ move, handover, receiving, forgetting }) =>
      [move, handover, receiving, forgetting].every((one) => one === undefined),
    )

  test('to move a replica succeeds on retry, during and after the move', async () => {
    const kv = await open()
    await withLostResponse(() => kv.admin.move(0, 'a', 'd'))
    // A retry with a new idempotency key.
    await kv.admin.move(0, 'a', 'd')
    const { shards } = await until(kv, isIdle)
    expect(shards[0]).toMatchObject({ epoch: 2, voters: ['b', 'c', 'd'] })
    await kv.admin.move(0, 'a', 'd')
    expect((await kv.admin.placement()).shards).toEqual(shards)
    // The placement already satisfies this move.
    await expect(kv.admin.move(0, 'a', 'c')).resolves.toBeUndefined()
    await expect(kv.admin.move(0, 'e', 'd')).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' })
    await expect(kv.admin.move(0, 'b', 'c')).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' })
  })

  test('to change a host state, pause or resume applies once despite a lost response', async () => {
    const kv = await open()
    for (const name of ['cordon', 'drain', 'join'] as const) {
      await withLostResponse(() => kv.admin[name]('d'))
      await kv.admin[name]('d')
    }
    expect((await kv.admin.placement()).hosts['d']).toBe('active')
    await withLostResponse(() => kv.admin.resume())
    expect((await kv.admin.placement()).paused).toBe(false)
    await withLostResponse(() => kv.admin.pause())
    expect((await kv.admin.placement()).paused).toBe(true)
    await kv.admin.resume()
    await withLostResponse(() => kv.admin.drain('d'))
    await until(kv, (now) => isIdle(now) && now.shards.every(({ voters }) => !voters.includes('d')))
    await withLostResponse(() => kv.admin.leave('d'))
    await kv.admin.leave('d')
    expect(Object.keys((await kv.admin.placement()).hosts)).toEqual(['a', 'b', 'c'])
    await expect(withLostResponse(() => kv.admin.leave('a'))).rejects.toMatchObject({
      code: 'CONFLICT',
    })
  })

  test('to drain a removed or unknown host does not add the host', async () => {
    const { admin } = await open()
    await admin.leave('d')
    await admin.drain('d', { operation: 'one' })
    await admin.drain('misspelt')
    expect(Object.keys((await admin.placement()).hosts)).toEqual(['a', 'b', 'c'])
    await admin.join('d')
    await admin.drain('d', { operation: 'one' })
    expect((await admin.placement()).hosts['d']).toBe('active')
  })

  test('to drain a host while it leaves does not bring it back', async () => {
    await open()
    const leader = (await eventually(() => cluster.ids.find(leads))) as string
    const { admin } = cluster.kv(leader)
    const map = cluster.hosts.get(leader)?.host.replica('kv-map') as Replica
    const propose = map.propose.bind(map)
    let left: Promise<unknown> | undefined
    // The drain has passed its check. Give the leave time to overtake it.
    map.propose = async (...call) => {
      if (left === undefined && Buffer.from(call[0]).includes('draining')) {
        left = admin.leave('d')
        for (let round = 0; round < 20; round++) await map.readBarrier('quorum')
      }
      return propose(...call)
    }
    await admin.drain('d')
    expect(left).toBeDefined()
    await left
    expect((await admin.placement()).hosts['d']).toBeUndefined()
  })

  test('that is retried late with its idempotency key does not undo later commands', async () => {
    const kv = await open()
    const named = (operation: string): OrderOptions => ({ operation })
    await kv.admin.drain('d', named('one'))
    await kv.admin.join('d', named('two'))
    await kv.admin.drain('d', named('one'))
    expect((await kv.admin.placement()).hosts['d']).toBe('active')
    // Refusals are recorded too, and both results survive a restart of all hosts.
    const refused = kv.admin.leave('a', named('three'))
    await expect(refused).rejects.toMatchObject({ code: 'CONFLICT' })
    for (const id of ['a', 'b', 'c']) {
      await cluster.hosts.get(id)?.host.replica('kv-map')?.takeSnapshot()
    }
    for (const id of ['a', 'b', 'c', 'd']) await cluster.kill(id)
    for (const id of ['a', 'b', 'c', 'd']) await cluster.start(id)
    const { admin } = await cluster.client()
    await admin.drain('d', named('one'))
    expect((await admin.placement()).hosts['d']).toBe('active')
    await expect(admin.leave('a', named('three'))).rejects.toMatchObject({ code: 'CONFLICT' })
    await expect(admin.drain('d', named('no name'))).rejects.toMatchObject({ code: 'MALFORMED' })
  })

  test('to split or merge applies once despite a lost response', async () => {
    const kv = await open(true)
    await withLostResponse(() => kv.admin.split('f'))
    await kv.admin.split('f')
    const starts = ({ shards }: ShardMap): string[] =>
      shards.flatMap(({ range }) => (range === undefined ? [] : [range.start])).toSorted()
    expect(starts(await until(kv, isIdle))).toEqual(['', '66', '6d'])
    await kv.admin.split('f')
    await withLostResponse(() => kv.admin.merge('f'))
    expect(starts(await until(kv, isIdle))).toEqual(['', '66'])
    // Only the idempotency key distinguishes a retried merge from a new merge.
    const merge = (admin: KvAdmin): Promise<void> => admin.merge('a', { operation: 'm' })
    await merge(kv.admin)
    await merge(kv.admin)
    expect(starts(await until(kv, isIdle))).toEqual([''])
    await merge((await cluster.client()).admin)
    await expect(kv.admin.merge('a')).rejects.toMatchObject({ code: 'CONFLICT' })
  })

  test('to transfer leadership to the current leader succeeds', async () => {
    const kv = await open()
    const leader = await cluster.leader(0)
    const to = ['a', 'b', 'c'].find((id) => id !== leader) as string
    await kv.admin.transferLeader(0, to)
    await kv.admin.transferLeader(0, to)
    expect(await cluster.leader(0)).toBe(to)
  })
})

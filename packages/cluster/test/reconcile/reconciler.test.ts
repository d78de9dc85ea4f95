// When a host starts and drops replicas to follow the shard map, and how it responds to the map leader.
import { sleep } from '@quorate/core/internal'
import { Follower, MOVED, mapOf } from '@quorate/test-support/cluster/follower'
import { outcomeOf, settled } from '@quorate/test-support/time/outcome'
import { describe, expect, onTestFinished, test } from 'vitest'
import { encodeChange } from '../../src/map/map-machine.ts'
import type { PlacementRequest } from '../../src/protocol/admin.ts'
import type { ReconcilerContext } from '../../src/reconcile/context.ts'

describe('the reconciler', () => {
  test('drops a replica only after a quorum confirms the move and the local map has caught up', async () => {
    const host = await new Follower('a').start()
    expect(await host.poll()).toEqual(['bootstrap'])
    host.confirmed = undefined
    host.applyMove()
    expect(await host.poll(3)).toEqual([])
    // The quorum has not seen the move complete.
    host.confirmed = mapOf(2)
    expect(await host.poll(3)).toEqual([])
    host.confirmed = mapOf(4, MOVED)
    expect(await host.poll(3)).toEqual([])
    void host.machine.apply([{ index: 3, payload: encodeChange({ type: 'pause', paused: true }) }])
    expect(await host.poll()).toEqual(['drop'])
  })

  test('drops a stored replica that moves away before it is opened', async () => {
    let recorded = (): void => {}
    const recording = new Promise<boolean>((resolve) => (recorded = () => resolve(true)))
    const loss = { confirmed() {}, hasGrown: () => false, hasEnded: () => recording }
    const host = new Follower('d', { isStored: true, loss } as unknown as ReconcilerContext)
    host.confirmed = undefined
    await host.start()
    host.confirmed = mapOf(3, MOVED)
    await host.poll()
    host.confirmed = mapOf(5, { epoch: 3 })
    await host.poll()
    recorded()
    expect(await host.poll(3)).toEqual(['drop'])
  })

  test.each([
    ['its map is behind', 4],
    ['its disk refuses', 3],
  ])('retries a drop once per poll while %s', async (_, version) => {
    const dropReplica = (): Promise<void> => Promise.reject(new Error('a full disk'))
    const host = await new Follower('a', { dropReplica }).start()
    await host.poll()
    host.confirmed = mapOf(version, MOVED)
    host.applyMove()
    await host.poll()
    expect(host.fetches).toBeLessThan(10)
    host.fetches = 0
    await host.poll(3)
    expect(host.fetches).toBe(3)
  })

  test.each([
    [{}, ['bootstrap']],
    [MOVED, []],
    [{ left: ['a'] }, ['join']],
  ])('starts no replica after a restart until a quorum confirms %j', async (shard, events) => {
    const host = new Follower('a', { isFresh: false })
    host.confirmed = undefined
    await host.start()
    expect(await host.poll(3)).toEqual([])
    host.confirmed = mapOf(3, shard)
    expect(await host.poll(2)).toEqual(events)
  })

  test('opens stored replicas without a quorum, and drops those that a quorum places elsewhere', async () => {
    const [member, other] = [
      new Follower('a', { isFresh: false, isStored: true }),
      new Follower('d', { isStored: true }),
    ]
    member.confirmed = other.confirmed = undefined
    expect(await (await member.start()).poll()).toEqual(['bootstrap'])
    expect(await (await other.start()).poll(2)).toEqual([])
    other.confirmed = mapOf(1)
    expect(await other.poll(2)).toEqual(['drop'])
  })

  test('drops a replica that fails to open, even if the local map lagged at first', async () => {
    const host = Object.assign(new Follower('a', { isStored: true }), { opens: false })
    await (await host.start()).poll()
    host.confirmed = mapOf(4, MOVED)
    host.applyMove()
    expect(await host.poll()).toEqual([])
    void host.machine.apply([{ index: 3, payload: encodeChange({ type: 'pause', paused: true }) }])
    expect(await host.poll()).toEqual(['drop'])
  })

  test('prepares a shard while another shard is slow to fail to open', async () => {
    const startReplica = async (shard: number): Promise<void> => {
      if (shard === 0) return void (host.isOpen = true)
      await sleep(host.clock, 300, finished.signal)
      throw new Error('a long log that is damaged')
    }
    const finished = new AbortController()
    const host = new Follower('d', { startReplica })
    onTestFinished(() => finished.abort())
    host.confirmed = { ...mapOf(3), shards: [MOVED, MOVED] }
    await (await host.start()).poll(20)
    const prepared = outcomeOf(host.answer({ op: 'prepare', shard: 0 }))
    await host.poll(10)
    expect(prepared).toMatchObject({ value: true })
  })

  test('does not attempt a drop based on an unconfirmed local map', async () => {
    const host = new Follower('a', { isFresh: false, isStored: true })
    host.confirmed = undefined
    await (await host.start()).poll()
    host.fetches = 0
    host.applyMove()
    await settled()
    expect(host.fetches).toBe(0)
  })

  test.each([
    ['a', 'b', 2],
    ['a', undefined, 16],
    ['d', 'b', 16],
  ] as const)(
    'on host %s with leader %s makes a quorum read in %d of 16 polls',
    async (id, leader, count) => {
      const host = await Object.assign(new Follower(id), { leader }).start()
      await host.poll()
      host.fetches = 0
      await host.poll(16)
      expect(host.fetches).toBe(count)
      await host.reconciler.close()
      expect(host.clock.pending).toBe(0)
    },
  )

  test('reports a replica as failed until it opens, and the host stays unhealthy', async () => {
    const host = Object.assign(new Follower('a'), { opens: false })
    await host.start()
    expect(await host.answer({ op: 'failed' })).toEqual({ shards: [0], isUnsound: true })
    const prepared = host.answer({ op: 'prepare', shard: 0 })
    await expect(prepared).rejects.toMatchObject({ code: 'UNAVAILABLE' })
    host.opens = true
    await host.poll()
    expect(await host.answer({ op: 'failed' })).toEqual({ shards: [], isUnsound: true })
    expect(await host.answer({ op: 'prepare', shard: 0 })).toBe(true)
  })

  test.each<PlacementRequest>([{ op: 'placement' }, { op: 'outcome', operation: 'o' }])(
    'serves %j only with a quorum, and redirects without a map replica',
    async (request) => {
      const cutOff = Object.assign(new Follower('a'), { hasQuorum: false })
      await expect(cutOff.answer(request)).rejects.toMatchObject({ code: 'NO_QUORUM' })
      const refusal = { code: 'NOT_LEADER', details: { leader: 'b' } }
      await expect(new Follower('d').answer(request)).rejects.toMatchObject(refusal)
    },
  )

  test('refuses prepare-map until the host has a map replica', async () => {
    const prepared = new Follower('d').answer({ op: 'prepare-map' })
    await expect(prepared).rejects.toMatchObject({ code: 'UNAVAILABLE' })
    expect(await new Follower('a').answer({ op: 'prepare-map' })).toBe(true)
  })
})

// Locks and elections as programs use them: embedded and through clients, over hash slots and sorted
// ranges. There is no sleep: a test goes on when the store lets it.
import { isQuorateError } from '@quorate/core'
import { hashRing, rangeTable } from '@quorate/ring'
import { testCluster } from '@quorate/test-support/kv/cluster'
import type { TestCluster } from '@quorate/test-support/kv/cluster'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { connect } from '../../src/index.ts'
import type { ElectedLeader, HostedKv, KvClient, Lock } from '../../src/index.ts'
import { countingClock } from '../support/counting-clock.ts'

const members = ['a', 'b', 'c']

describe.each([
  ['hash slots', hashRing({ members, shards: 4 })],
  ['hash slots without tags', hashRing({ members, shards: 4, hashTags: false })],
  ['sorted ranges', rangeTable({ members, splits: ['m', 'quorate.lock/{order}/holder0'] })],
] as const)('locks over %s', (_, partitioner) => {
  let cluster: TestCluster
  let kv: HostedKv
  let client: KvClient
  beforeAll(async () => {
    cluster = await testCluster({ kv: { partitioner } })
    kv = cluster.kv('a')
    const addresses = members.map((id) => `client:${id}`)
    client = await connect({ addresses, dialer: cluster.network.dialer(), partitioner })
  })
  afterAll(async () => {
    await client.close()
    await cluster.close()
  })

  /** Resolves once so many wait for a lock. */
  async function waiting(name: string, count: number): Promise<void> {
    for (;;) {
      const all: string[] = []
      const prefix = `quorate.lock/{${name}}/waiting/`
      for await (const entry of kv.scan({ prefix })) all.push(entry.keyText())
      if (all.length === count) return
    }
  }

  it('has one holder at a time, with growing tokens', async () => {
    const first = (await kv.lock('one')) as Lock
    expect(await client.lock('one', { waitMs: 0 })).toBeUndefined()
    await first.release()
    await first.release()
    const second = (await client.lock('one', { waitMs: 0 })) as Lock
    expect(second.fence).toBeGreaterThan(first.fence)
    // A release of what one does not have changes nothing.
    await first.release()
    expect(await kv.lock('one', { waitMs: 0 })).toBeUndefined()
    expect(second.signal.aborted).toBe(false)
    await second.release()
    expect(first.signal.aborted).toBe(false)
  })

  it('is released at the end of a block', async () => {
    let before = 0
    {
      await using lock = await kv.lock('block')
      before = lock?.fence ?? 0
    }
    await using lock = await client.lock('block', { waitMs: 0 })
    expect(lock?.fence).toBeGreaterThan(before)
  })

  it('serves those who wait in the order in which they came', async () => {
    const holder = (await kv.lock('order')) as Lock
    const got: number[] = []
    const fences = [holder.fence]
    const all: Promise<void>[] = []
    for (let number = 0; number < 4; number++) {
      const use = async (): Promise<void> => {
        await using lock = await (number % 2 === 0 ? client : kv).lock('order')
        got.push(number)
        fences.push(lock?.fence ?? 0)
      }
      all.push(use())
      await waiting('order', number + 1)
    }
    await holder.release()
    await Promise.all(all)
    expect(got).toEqual([0, 1, 2, 3])
    expect(fences).toEqual(fences.toSorted((a, b) => a - b))
    await waiting('order', 0)
  })

  it('ends a wait by its time or signal, and leaves nothing behind', async () => {
    const holder = (await kv.lock('wait')) as Lock
    expect(await client.lock('wait', { waitMs: 20 })).toBeUndefined()
    await waiting('wait', 0)
    const stop = new AbortController()
    const wait = client.lock('wait', { signal: stop.signal })
    await waiting('wait', 1)
    stop.abort(new Error('no longer needed'))
    await expect(wait).rejects.toMatchObject({
      code: 'ABORTED',
      cause: { message: 'no longer needed' },
    })
    await waiting('wait', 0)
    await holder.release()
    const left: string[] = []
    for await (const entry of kv.scan({ prefix: 'quorate.lock/{wait}' })) left.push(entry.keyText())
    expect(left).toEqual([])
  })

  it('is handed from one waiting caller to the next without a conflicting write', async () => {
    const first = await kv.lock('herd')
    const writes = vi.spyOn(client, 'compareAndSet')
    const all = Array.from({ length: 12 }, async () => {
      await (await client.lock('herd', { ttlMs: 3_600_000 }))?.release()
    })
    await waiting('herd', all.length)
    await first?.release()
    await Promise.all(all)
    const toHolder = writes.mock.calls.filter(([key]) => key === 'quorate.lock/{herd}/holder')
    writes.mockRestore()
    // One to acquire it and one to release it.
    expect(toHolder).toHaveLength(2 * all.length)
  })

  it('takes any text for a name, and keeps them apart', async () => {
    const names = ['a', 'a}', '{a', 'a}/holder', 'a/waiting/b', '%7B', '{', '\0', ' ', 'ä', '🔒']
    names.push('x'.repeat(256))
    const locks = await Promise.all(names.map((name) => kv.lock(name, { waitMs: 0 })))
    expect(locks.map((lock) => lock?.name)).toEqual(names)
    for (const lock of locks) await lock?.release()
  })
})

describe('locks and elections', () => {
  let cluster: TestCluster
  let kv: HostedKv
  beforeAll(async () => {
    cluster = await testCluster({ shards: 2 })
    kv = cluster.kv('a')
  })
  afterAll(() => cluster.close())

  it('lets the next one in where a holder or one who waits has died', async () => {
    const dead = await cluster.client()
    const alsoDead = await cluster.client()
    const before = (await dead.lock('died', { ttlMs: 1_000 })) as Lock
    const ended = alsoDead.lock('died', { ttlMs: 1_000 }).then(String, isQuorateError)
    for (let isQueued = false; !isQueued;) {
      for await (const _ of kv.scan({ prefix: 'quorate.lock/{died}/waiting' })) isQueued = true
    }
    const next = kv.lock('died')
    await Promise.all([dead.close(), alsoDead.close()])
    await using lock = await next
    expect(lock?.fence).toBeGreaterThan(before.fence)
    expect(await ended).toBe(true)
  })

  it('says that a lock was lost where its store was closed or its key deleted', async () => {
    const client = await cluster.client()
    const locks = [
      await client.lock('closed', { ttlMs: 1_000 }),
      await kv.lock('gone', { ttlMs: 1_000 }),
    ]
    await client.close()
    await kv.delete('quorate.lock/{gone}/holder')
    for (const lock of locks as Lock[]) {
      const { signal } = lock
      if (!signal.aborted) await new Promise((resolve) => signal.addEventListener('abort', resolve))
      expect(signal.reason).toMatchObject({ code: 'ABORTED' })
      await lock.release()
    }
  })

  it('ends locks and leases when their store is closed, and leaves no timer', async () => {
    const clock = countingClock()
    const client = await connect({
      addresses: ['client:a'],
      dialer: cluster.network.dialer(),
      clock,
    })
    const options = { ttlMs: 3_600_000 }
    const held = [await client.lock('timers', options), await client.lease(options)]
    await client.close()
    expect(held.map((one) => one?.signal.aborted)).toEqual([true, true])
    expect(clock.pending).toBe(0)
  })

  it('lets no newcomer overtake waiting callers, also while the lock is free', async () => {
    const waits = 'quorate.lock/{newcomer}/waiting/first'
    await kv.put(waits, JSON.stringify({ owner: 'first' }))
    expect(await kv.lock('newcomer', { waitMs: 0 })).toBeUndefined()
    await kv.delete(waits)
    await using lock = await kv.lock('newcomer', { waitMs: 0 })
    expect(lock).toBeDefined()
  })

  it('releases only what is its own', async () => {
    const old = (await kv.lock('own')) as Lock
    await kv.delete('quorate.lock/{own}/holder')
    await using next = await kv.lock('own', { waitMs: 0 })
    expect(next?.fence).toBeGreaterThan(old.fence)
    await old.release()
    expect(await kv.lock('own', { waitMs: 0 })).toBeUndefined()
  })

  it('elects one leader after the other, which observers see', async () => {
    const stop = new AbortController()
    const seen: (ElectedLeader | undefined)[] = []
    const client = await cluster.client()
    const watch = (async () => {
      for await (const leader of client.watchLeader('jobs', { signal: stop.signal })) {
        seen.push(leader)
        if (leader?.id === 'b') stop.abort()
      }
    })()
    const fences: number[] = []
    let resign = (): void => {}
    const led = new Promise<void>((resolve) => (resign = resolve))
    const first = kv.elect('jobs', { id: 'a' }, async ({ fence }) => {
      fences.push(fence)
      expect(await client.leader('jobs')).toEqual({ id: 'a', fence })
      await led
    })
    while (fences.length === 0) await kv.leader('jobs')
    const second = client.elect(
      'jobs',
      { id: 'b', signal: stop.signal },
      async ({ fence, signal }) => {
        fences.push(fence)
        if (!signal.aborted)
          await new Promise((resolve) => signal.addEventListener('abort', resolve))
        throw signal.reason as Error
      },
    )
    resign()
    await Promise.all([first, second, watch])
    expect(seen.at(-1)).toEqual({ id: 'b', fence: fences[1] })
    expect(fences[1]).toBeGreaterThan(fences[0] as number)
    expect(await kv.leader('jobs')).toBeUndefined()
  })

  it('is a candidate again after the leadership was lost, and passes on what a leader throws', async () => {
    let times = 0
    const election = kv.elect('again', { id: 'a', ttlMs: 1_000 }, async ({ signal }) => {
      if (++times === 2) throw new Error('enough')
      await kv.delete('quorate.election/{again}/holder')
      await new Promise((resolve) => signal.addEventListener('abort', resolve))
    })
    await expect(election).rejects.toThrow('enough')
    expect(await kv.leader('again')).toBeUndefined()
  })

  it('refuses what makes no sense, and says what is right', async () => {
    const wrong = [
      [kv.lock(''), 'INVALID_ARGUMENT'],
      [kv.lock('\ud800'), 'INVALID_ARGUMENT'],
      [kv.lock('x'.repeat(257)), 'LIMIT_EXCEEDED'],
      [kv.lock('x', { ttlMs: 999 }), 'INVALID_OPTIONS'],
      [kv.lock('x', { waitMs: -1 }), 'INVALID_OPTIONS'],
      [kv.lock('x', { waitMs: Number.NaN }), 'INVALID_OPTIONS'],
      [kv.lock('x', { ttl: 5_000 } as object), 'INVALID_OPTIONS'],
      [kv.lock('x', { signal: AbortSignal.abort() }), 'ABORTED'],
      [kv.elect('x', { id: '' }, () => {}), 'INVALID_ARGUMENT'],
      [kv.elect('x', { id: 'x'.repeat(1_025) }, () => {}), 'LIMIT_EXCEEDED'],
    ] as const
    for (const [call, code] of wrong) await expect(call).rejects.toMatchObject({ code })
    await expect(kv.lock(7 as never)).rejects.toThrow(TypeError)
    await kv.put('quorate.lock/{taken}/holder', 'mine')
    await expect(kv.lock('taken')).rejects.toThrow(/reserved/)
  })
})

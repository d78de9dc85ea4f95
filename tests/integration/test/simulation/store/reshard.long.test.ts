// What the users of keys see of a reshard.
import { describe, expect, it } from 'vitest'
import { firstOf, inWorld, keyIn, keysOf, putAll } from './reshard-world.ts'

const KEYS = keysOf(60)
const ONE_HOST = { members: ['h1'] }

describe.each([
  ['in memory', false],
  ['on disk', true],
])('with keys %s', (_, onDisk) => {
  it('no call fails and each increment counts once, from 4 to 16 to 6 shards', () =>
    inWorld({ onDisk }, async (world) => {
      const callers = [world.kv('h2'), await world.client()]
      await putAll(world.kv(), KEYS, 'v')
      let [isDone, rounds] = [false, 0]
      const counters = keysOf(6, 'n')
      const working = callers.map(async (kv) => {
        while (!isDone) {
          await Promise.all(counters.map((key) => kv.increment(key)))
          await kv.atomically(async (tx) => {
            for (const key of ['a', 'b', 'c'])
              tx.put(key, String(Number(new TextDecoder().decode(await tx.get(key))) + 1))
          })
          rounds++
          expect(await kv.count({ prefix: 'k' })).toBe(KEYS.length)
          expect((await kv.getMany(KEYS)).map((entry) => entry?.text())).toEqual(
            KEYS.map(() => 'v'),
          )
          await putAll(kv, KEYS.slice(0, 8), 'v')
          await world.sleep(50)
        }
      })
      const resharded = world.reshard(16).then(() => world.reshard(6))
      await Promise.all([...working, resharded.then(() => (isDone = true))])
      const values = await (await world.client()).getMany([...counters, 'a', 'b', 'c'])
      expect(new Set(values.map((entry) => Number(entry?.text())))).toEqual(new Set([rounds]))
      const { shards } = await world.kv().status()
      expect(shards.map(({ shard }) => shard)).toEqual([20, 21, 22, 23, 24, 25])
    }))

  it('the last changes before a seal reach the new shards, and versions keep rising', () =>
    inWorld({ onDisk, ...ONE_HOST }, async (world) => {
      const kv = world.kv()
      const [busy, deleted] = [keyIn(kv, 1), keyIn(kv, 1, 'gone')]
      await putAll(kv, [...KEYS, deleted], 'old')
      const stopped = world.stopAt('yield', 1)
      await kv.admin.reshard(6)
      const proceed = await stopped
      for (let at = 0; at < 40; at++) await kv.put(busy, 'busy')
      const { version } = await kv.put(busy, 'last')
      await kv.delete(deleted)
      proceed()
      await world.untilResharded(6)
      expect(await kv.get(busy).then((entry) => [entry?.text(), entry?.version])).toEqual([
        'last',
        version,
      ])
      expect(await kv.get(deleted)).toBeUndefined()
      expect((await kv.put(busy, 'new')).version).toBeGreaterThan(version)
    }))

  it('a step continues after its leader has crashed between two seals', () =>
    inWorld({ onDisk }, async (world) => {
      const kv = await world.client()
      await putAll(kv, KEYS, 'old')
      const stopped = world.stopAt('yield', 1)
      await kv.admin.reshard(6)
      await stopped
      const served = KEYS.filter((key) => kv.shardOf(key) === 1)
      const [deleted, changed] = [served.slice(0, 5), served.slice(5)]
      await putAll(kv, changed, 'new')
      for (const key of deleted) await kv.delete(key)
      world.beforeStep = undefined
      await world.restart(world.cluster.leaderOf('kv-map') as string, 4)
      await world.untilResharded(6)
      expect((await kv.getMany(KEYS)).map((entry) => entry?.text())).toEqual(
        KEYS.map((key) =>
          deleted.includes(key) ? undefined : changed.includes(key) ? 'new' : 'old',
        ),
      )
    }))

  it('a key keeps its TTL, and a lease keeps its keys', () =>
    inWorld({ onDisk, ...ONE_HOST, shards: 1 }, async (world) => {
      const kv = await world.client()
      await kv.put('brief', 'v', { ttlMs: 10_000 })
      const expiresMs = world.cluster.nowMs + 10_000
      const lease = await kv.lease({ ttlMs: 2_000 })
      for (const key of keysOf(8)) await lease.put(key, 'v')
      await world.reshard(4)
      await world.sleep(expiresMs - 500 - world.cluster.nowMs)
      expect(await kv.count()).toBe(9)
      await world.sleep(1_000)
      expect(await kv.get('brief')).toBeUndefined()
      expect(lease.signal.aborted).toBe(false)
      await lease.release()
      expect(await kv.count()).toBe(0)
    }))
})

it('a write whose response was lost is applied once, although its shard is replaced before the retry', () =>
  inWorld(ONE_HOST, async (world) => {
    let isDeaf = false
    const kv = await world.client({}, (dialer) => ({
      dial: (address, handlers, ...rest) =>
        dialer.dial(
          address,
          {
            onFrame: (frame) => void (isDeaf || handlers.onFrame(frame)),
            onClose: (reason) => handlers.onClose(reason),
          },
          ...rest,
        ),
    }))
    await kv.increment('n')
    isDeaf = true
    const counted = kv.increment('n', 1, { timeoutMs: 60_000 })
    await world.sleep(100)
    await world.reshard(8)
    isDeaf = false
    world.cluster.resetClients('h1')
    await kv.get('other')
    expect(await counted).toBe(2)
    expect((await kv.get('n'))?.text()).toBe('2')
  }))

it('locks, permits and leaders stay with their holders, and waiters get higher fencing tokens', () =>
  inWorld(ONE_HOST, async (world) => {
    const [holder, waiter] = [await world.client(), await world.client()]
    const permits = { permits: 1, ttlMs: 2_000 }
    const held = [await holder.lock('x', { ttlMs: 2_000 }), await holder.semaphore('x', permits)]
    let resign = (): void => {}
    const led = holder.elect(
      'x',
      { id: 'first', ttlMs: 2_000 },
      () => new Promise((resolve) => (resign = resolve)),
    )
    let acquired = 0
    const waiting = [waiter.lock('x'), waiter.semaphore('x', permits)].map((one) =>
      one.finally(() => acquired++),
    )
    await world.reshard(16)
    await world.reshard(6)
    await world.sleep(5_000)
    expect([acquired, ...held.map(({ signal }) => signal.aborted)]).toEqual([0, false, false])
    expect((await waiter.leader('x'))?.id).toBe('first')
    for (const [at, lock] of held.entries()) {
      await lock.release()
      expect((await waiting[at])?.fence).toBeGreaterThan(lock.fence)
    }
    resign()
    await led
  }))

it.each([
  ['decide', undefined],
  ['resolve', 'v'],
] as const)(
  'a seal waits for the recovery of a transaction whose caller has stopped before its %s',
  (phase, value) =>
    inWorld(ONE_HOST, async (world) => {
      const kv = await world.client()
      const keys = [keyIn(kv, 0), keyIn(kv, 3)]
      await new Promise<void>((onStop) => {
        const onPhase = (next: string): Promise<void> | undefined =>
          next === phase ? new Promise(() => onStop()) : undefined
        kv.atomically((tx) => keys.forEach((key) => tx.put(key, 'v')), { onPhase }).catch(() => {})
      })
      await world.reshard(8)
      expect((await world.kv().getMany(keys)).map((entry) => entry?.text())).toEqual([value, value])
    }),
)

it('a transaction whose scan spans a reshard sees each key once, and conflicts with a phantom', () =>
  inWorld(ONE_HOST, async (world) => {
    const kv = await world.client()
    await putAll(kv, KEYS, 'v')
    const counts: number[] = []
    await kv.atomically(
      async (tx) => {
        let count = 0
        for await (const _ of tx.scan({ prefix: 'k', pageEntries: 2 })) {
          if (count++ > 0 || counts.length > 0) continue
          await world.reshard(6)
          await world.kv().put('k', 'phantom')
        }
        counts.push(count)
        tx.put('total', String(count))
      },
      { timeoutMs: 60_000 },
    )
    expect(counts).toEqual([60, 61])
  }))

it.each([false, true])(
  'a scan and a cursor continue after their last key (reverse: %s)',
  (reverse) =>
    inWorld(ONE_HOST, async (world) => {
      const kv = await world.client()
      await putAll(kv, KEYS, 'v')
      const sorted = reverse ? KEYS.toReversed() : KEYS
      const { cursor } = await kv.page({ limit: 10, reverse })
      const scanned: string[] = []
      for await (const entry of kv.scan({ pageEntries: 2, reverse, limit: 50 })) {
        scanned.push(entry.keyText())
        if (scanned.length === 7) await world.reshard(16)
        if (scanned.length === 20) await world.reshard(6)
      }
      expect(scanned).toEqual(sorted.slice(0, 50))
      const { entries } = await kv.page({ cursor, reverse })
      expect(entries.map((entry) => entry.keyText())).toEqual(sorted.slice(10))
      await expect(firstOf(kv.scan({ shard: 0 }))).rejects.toThrow(
        'shard 0 serves no keys because of a reshard',
      )
    }),
)

it('keys of one tag stay in one shard', () =>
  inWorld(ONE_HOST, async (world) => {
    const kv = await world.client()
    const keys = keysOf(20, '{ada}')
    await world.reshard(7)
    const steps = keys.map((key) => ({ type: 'put', key, value: 'v' }) as const)
    expect((await kv.transact({ do: steps }, { singleShard: true })).succeeded).toBe(true)
    expect(await kv.count({ prefix: '{ada}' })).toBe(20)
  }))

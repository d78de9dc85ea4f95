// Semaphores and jobs that run once in a period, as programs use them: through several hosts and clients,
// over hash slots and sorted ranges.
import { QuorateError, createRandom, systemClock } from '@quorate/core'
import { hashRing, rangeTable } from '@quorate/ring'
import { testCluster } from '@quorate/test-support/kv/cluster'
import type { TestCluster } from '@quorate/test-support/kv/cluster'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { connect } from '../../src/index.ts'
import type { HostedKv, KvClient, Lock, PeriodOptions } from '../../src/index.ts'

const members = ['a', 'b', 'c']
const seed = Number(process.env['KV_SEED'] ?? 1)
/** So long that no test sees its end. */
const AGE: PeriodOptions = { periodMs: 1e12 }

/** Resolves once so many callers wait for something. */
async function waiting(kv: HostedKv, prefix: string, count: number): Promise<void> {
  while ((await kv.count({ prefix: `${prefix}waiting/` })) !== count);
}

describe.each([
  ['hash slots', hashRing({ members, shards: 4 })],
  ['hash slots without tags', hashRing({ members, shards: 4, hashTags: false })],
  [
    'sorted ranges',
    rangeTable({
      members,
      splits: ['m', 'quorate.semaphore/{crowd}/holder/1', 'quorate.semaphore/{x}'],
    }),
  ],
] as const)('a semaphore over %s', (_, partitioner) => {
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

  it('has as many holders as permits, and a release lets the next one in', async () => {
    const options = { permits: 3, waitMs: 0 }
    const stores = [kv, client, cluster.kv('b'), client]
    const first: (Lock | undefined)[] = []
    for (const store of stores) first.push(await store.semaphore('three', options))
    expect(first.map((permit) => permit !== undefined)).toEqual([true, true, true, false])
    expect(new Set(first.map((permit) => permit?.fence)).size).toBe(4)
    const next = client.semaphore('three', { permits: 3 })
    await waiting(kv, 'quorate.semaphore/{three}/', 1)
    await first[1]?.release()
    const permit = (await next) as Lock
    expect(permit.fence).toBeGreaterThan(first[1]?.fence as number)
    expect(await kv.semaphore('three', options)).toBeUndefined()
    for (const held of [first[0], first[2], permit]) await held?.release()
    expect(await kv.count({ prefix: 'quorate.semaphore/{three}/' })).toBe(0)
  })

  it('gives all free permits to concurrent callers that do not wait', async () => {
    const all = await Promise.all(
      Array.from({ length: 10 }, () => client.semaphore('burst', { permits: 8, waitMs: 0 })),
    )
    expect(all.filter((permit) => permit !== undefined)).toHaveLength(8)
    for (const permit of all) await permit?.release()
  })

  it('serves waiting callers in the order of their arrival', async () => {
    const permits = 2
    const held = [
      await kv.semaphore('order', { permits }),
      await kv.semaphore('order', { permits }),
    ]
    const got: number[] = []
    const all: Promise<void>[] = []
    for (let number = 0; number < 4; number++) {
      const use = async (): Promise<void> => {
        const permit = await (number % 2 === 0 ? client : kv).semaphore('order', { permits })
        got.push(number)
        // The others get the permit that is released here, one after the other.
        await permit?.release()
      }
      all.push(use())
      await waiting(kv, 'quorate.semaphore/{order}/', number + 1)
    }
    await held[0]?.release()
    await Promise.all(all)
    expect(got).toEqual([0, 1, 2, 3])
    await held[1]?.release()
  })

  it(`never has more holders than permits, seed ${seed}`, async () => {
    const random = createRandom(seed)
    let holders = 0
    let most = 0
    const work = async (store: HostedKv | KvClient, turns: readonly number[]): Promise<void> => {
      for (const turn of turns) {
        await using permit = await store.semaphore('crowd', { permits: 3 })
        expect(permit).toBeDefined()
        most = Math.max(most, ++holders)
        for (let at = 0; at < turn; at++) await store.get('x')
        holders--
      }
    }
    const stores = [kv, cluster.kv('b'), cluster.kv('c'), client]
    await Promise.all(
      Array.from({ length: 8 }, (__, at) =>
        work(
          stores[at % 4] as HostedKv,
          Array.from({ length: 4 }, () => random.below(5)),
        ),
      ),
    )
    expect(most).toBeLessThanOrEqual(3)
  })

  it.each([0, 1.5, 1_001, undefined])('has no %s permits', async (permits) => {
    const wanted = kv.semaphore('none', { permits: permits as number })
    await expect(wanted).rejects.toMatchObject({ code: 'INVALID_OPTIONS' })
  })
})

describe('a job that runs once in a period', () => {
  let cluster: TestCluster
  beforeAll(async () => {
    cluster = await testCluster({ shards: 2 })
  })
  afterAll(() => cluster.close())

  it('is run by one of many callers, and again in the next period', async () => {
    const runs: string[] = []
    const clock = systemClock()
    const later = await connect({
      addresses: ['client:a'],
      dialer: cluster.network.dialer(),
      clock: { ...clock, wallNow: () => clock.wallNow() + AGE.periodMs },
    })
    const run = (store: HostedKv | KvClient, name: string): Promise<boolean> =>
      store.oncePerPeriod('report', AGE, async () => {
        await store.get('x')
        runs.push(name)
      })
    const results = await Promise.all(members.map((id) => run(cluster.kv(id), id)))
    expect(runs.length).toBe(1)
    expect(results.filter((hasRun) => hasRun).length).toBe(1)
    expect(await run(cluster.kv('a'), 'late')).toBe(false)
    expect(await run(later, 'later')).toBe(true)
    // A clock that is behind runs nothing that is over.
    expect(await run(cluster.kv('b'), 'behind')).toBe(false)
    expect(runs.slice(1)).toEqual(['later'])
    await later.close()
  })

  it('is run after its period was made longer', async () => {
    const HOUR_MS = 3_600_000
    let hours = 23.5
    await using client = await connect({
      addresses: ['client:a'],
      dialer: cluster.network.dialer(),
      clock: { ...systemClock(), wallNow: () => hours * HOUR_MS },
    })
    const run = (periodMs: number): Promise<boolean> =>
      client.oncePerPeriod('changed', { periodMs }, () => {})
    expect([await run(HOUR_MS), await run(24 * HOUR_MS)]).toEqual([true, false])
    hours++
    expect([await run(24 * HOUR_MS), await run(24 * HOUR_MS)]).toEqual([true, false])
  })

  it('is run by the next caller where it fails', async () => {
    let fail = (): void => {}
    const failing = cluster.kv('a').oncePerPeriod('fails', AGE, async () => {
      await new Promise<void>((_, reject) => (fail = () => reject(new Error('no disk'))))
    })
    const key = 'quorate.job/{fails}/lock/'
    while ((await cluster.kv('a').count({ prefix: `${key}holder` })) === 0);
    const fences: number[] = []
    const next = cluster.kv('b').oncePerPeriod('fails', AGE, ({ fence }) => void fences.push(fence))
    await waiting(cluster.kv('a'), key, 1)
    fail()
    await expect(failing).rejects.toThrow('no disk')
    expect(await next).toBe(true)
    expect(fences.length).toBe(1)
  })

  it.each(['TIMEOUT', 'OUTCOME_UNKNOWN'] as const)(
    'is not run again where the record of its end fails with %s',
    async (code) => {
      const kv = cluster.kv('a')
      const compareAndSet = kv.compareAndSet.bind(kv)
      let failures = 2
      const failing = vi.spyOn(kv, 'compareAndSet').mockImplementation(async (key, ...given) => {
        const isRecord = typeof key === 'string' && key.endsWith('/ended')
        if (!isRecord || failures === 0) return compareAndSet(key, ...given)
        failures--
        throw new QuorateError(code, 'no leader')
      })
      let runs = 0
      const run = (store: HostedKv): Promise<boolean> =>
        store.oncePerPeriod(`unrecorded ${code}`, AGE, () => void runs++)
      expect(await run(kv)).toBe(true)
      expect(await run(cluster.kv('b'))).toBe(false)
      expect([runs, failures]).toEqual([1, 0])
      failing.mockRestore()
    },
  )

  it('ends with its signal, and is not taken for done', async () => {
    const stop = new AbortController()
    const options = { ...AGE, signal: stop.signal }
    const stopped = cluster.kv('a').oncePerPeriod('stop', options, ({ signal }) => {
      stop.abort(new Error('enough'))
      signal.throwIfAborted()
    })
    await expect(stopped).rejects.toMatchObject({ code: 'ABORTED', cause: { message: 'enough' } })
    expect(await cluster.kv('b').oncePerPeriod('stop', AGE, () => {})).toBe(true)
  })

  it.each([0, 999, 1.5, undefined])('has no period of %s ms', async (periodMs) => {
    const wanted = cluster.kv('a').oncePerPeriod('p', { periodMs: periodMs as number }, () => {})
    await expect(wanted).rejects.toMatchObject({ code: 'INVALID_OPTIONS' })
  })
})

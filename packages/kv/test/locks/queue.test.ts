// The queue of a lock at its limits: when it is full, longer than a page, or has lost the key of a waiting caller.
import { decodeUtf8, encodeUtf8, isQuorateError } from '@quorate/core'
import { testCluster } from '@quorate/test-support/kv/cluster'
import type { TestCluster } from '@quorate/test-support/kv/cluster'
import { eventually } from '@quorate/test-support/time/eventually'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { connect } from '../../src/index.ts'
import type { HostedKv } from '../../src/index.ts'
import { contend } from '../../src/locks/contender.ts'
import type { ContenderContext } from '../../src/locks/contender.ts'
import type { RangeQuery } from '../../src/machine/query.ts'
import { encodeWatchPage } from '../../src/protocol/watch-page.ts'
import { countingClock } from '../support/counting-clock.ts'

let cluster: TestCluster
let kv: HostedKv
beforeAll(async () => {
  cluster = await testCluster({ hosts: ['a'], replicas: 1, shards: 1 })
  kv = cluster.kv('a')
})
afterAll(() => cluster.close())

/** Resolves once so many callers wait. */
async function waiting(keys: string, count: number): Promise<void> {
  await eventually(async () => (await kv.count({ prefix: `${keys}waiting/` })) === count)
}

/** Writes the keys of callers in other processes, in this order. */
async function others(prefix: string, count: number): Promise<void> {
  const steps = Array.from({ length: count }, (_, at) => {
    const value = JSON.stringify({ owner: `other ${at}` })
    return { type: 'put', key: `${prefix}${at}`, value } as const
  })
  for (let at = 0; at < count; at += 500) await kv.batch(steps.slice(at, at + 500))
}

it('has room for 1,000 callers, also if the last ones arrive together', async () => {
  const keys = 'quorate.lock/{full}/'
  await others(`${keys}waiting/`, 999)
  const stop = new AbortController()
  const codes: unknown[] = []
  const all = Array.from({ length: 3 }, () =>
    kv.lock('full', { signal: stop.signal }).catch((error: unknown) => {
      codes.push(isQuorateError(error) && error.code)
    }),
  )
  await eventually(() => codes.length === 2)
  expect(await kv.count({ prefix: keys })).toBe(1_000)
  stop.abort()
  await Promise.all(all)
  expect(codes).toEqual(['LIMIT_EXCEEDED', 'LIMIT_EXCEEDED', 'ABORTED'])
})

it('is read to its end where it is longer than a page', async () => {
  const name = 'ä'.repeat(128)
  const keys = `quorate.semaphore/{${encodeURIComponent(name)}}/`
  await others(`${keys}holder/`, 1_000)
  await others(`${keys}waiting/`, 1_000)
  const wanted = kv.semaphore(name, { permits: 1_000, waitMs: 60_000 })
  await expect(wanted).rejects.toMatchObject({ code: 'LIMIT_EXCEEDED' })
})

it('lets no caller whose key has expired overtake those before it', async () => {
  const keys = 'quorate.lock/{behind}/'
  await others(`${keys}waiting/-`, 1)
  const stop = new AbortController()
  let isAcquired = false
  const wait = kv.lock('behind', { ttlMs: 1_000, signal: stop.signal }).then(
    () => (isAcquired = true),
    () => {},
  )
  await waiting(keys, 2)
  await kv.deleteRange({ start: `${keys}waiting/.`, end: `${keys}x` })
  await eventually(async () => isAcquired || (await kv.count({ prefix: `${keys}waiting/` })) === 2)
  stop.abort()
  await wait
  expect(isAcquired).toBe(false)
})

it('is left without a timer when the store of a waiting caller is closed', async () => {
  const clock = countingClock()
  const client = await connect({ addresses: ['client:a'], dialer: cluster.network.dialer(), clock })
  await using _ = await kv.lock('closed')
  const wait = client.lock('closed').catch((error: unknown) => error)
  await waiting('quorate.lock/{closed}/', 1)
  await client.get('x')
  await client.get('x')
  await client.close()
  await new Promise((resolve) => setImmediate(resolve))
  expect(clock.pending).toBe(0)
  expect(await wait).toMatchObject({ code: 'CLOSED' })
})

/** A caller behind 500 others, in a store where nothing changes: a test ends each poll of its watch. */
class IdleQueue {
  readonly clock = new ManualClock()
  readonly #stop = new AbortController()
  readonly #ended: Promise<unknown>
  keysRead = 0
  /** How often the caller has joined the queue. */
  joined = 0
  endPoll = (): void => {}

  constructor() {
    const entries = Array.from({ length: 500 }, (_, at) => ({
      key: encodeUtf8(`q/waiting/${at}`),
      value: encodeUtf8(JSON.stringify({ owner: `other ${at}` })),
      version: at + 1,
    }))
    const query = async (_: number, { start, end }: RangeQuery): Promise<object> => {
      const [from, to] = [decodeUtf8(start), decodeUtf8(end)]
      const found = entries.filter(({ key }) => decodeUtf8(key) >= from && decodeUtf8(key) < to)
      this.keysRead += found.length
      return { entries: found, more: false, revision: 1_000 }
    }
    const watch = (...[, , , { signal }]: [0, 0, 0, { signal: AbortSignal }]): Promise<unknown> =>
      new Promise((resolve, reject) => {
        this.endPoll = () => resolve(encodeWatchPage(1_000, []))
        signal.addEventListener('abort', () => reject(new Error('aborted')))
      })
    // Renewals find the key gone.
    const compareAndSet = async (...[, { version }, value]: [0, { version: number }, unknown]) => {
      if (version !== 0 || value === undefined) return { swapped: false }
      return { swapped: true, version: 1_000 + ++this.joined }
    }
    const { clock } = this
    const closed = new AbortController().signal
    const routes = { route: () => ({ shard: 0 }), serves: () => true }
    const router = { routes, ranged: false, clock, closed, shardOf: () => 0, query, watch }
    const context = { router, store: { compareAndSet }, clock, closed, newName: () => 'own' }
    const options = { keys: 'q/', ttlMs: 9_000, signal: this.#stop.signal }
    this.#ended = contend(context as unknown as ContenderContext, options).catch(() => {})
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stop.abort()
    await this.#ended
  }
}

const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve))

it('is not read again and again by each of many waiting callers', async () => {
  await using queue = new IdleQueue()
  await turn()
  queue.keysRead = 0
  const polls = 100
  for (let poll = 0; poll < polls; poll++) {
    queue.endPoll()
    await turn()
  }
  expect(queue.keysRead / polls).toBeLessThan(20)
  expect(queue.keysRead).toBeGreaterThan(500)
})

it('is joined again at once by a caller whose key has expired', async () => {
  await using queue = new IdleQueue()
  await turn()
  expect(queue.joined).toBe(1)
  queue.clock.advance(3_000)
  await turn()
  expect(queue.joined).toBe(2)
})

// Watches that start together share their requests for revisions, but not their aborts or permissions.
import { QuorateError, abortError, decodeUtf8, encodeUtf8, offAbort, onAbort } from '@quorate/core'
import { outcomeOf, settled } from '@quorate/test-support/time/outcome'
import { getEventListeners } from 'node:events'
import { expect, test } from 'vitest'
import { startRevisions } from '../../src/operations/watch-revisions.ts'
import type { Router } from '../../src/routing/router.ts'
import { TwoShards } from '../support/served-shards.ts'

interface Request {
  /** The watch's prefix and the shard, such as `a1`. */
  readonly name: string
  answer(): void
  fail(error: unknown): void
}

/** Two shards whose requests wait until the test ends them. */
async function held() {
  const store = await new TwoShards().fill('a', 'y')
  await store.fill('z')
  const requests: Request[] = []
  const watch: Router['watch'] = (shard, after, prefix, options) =>
    new Promise((resolve, reject) => {
      const signal = options?.signal as AbortSignal
      const abort = (): void => reject(abortError(signal, 'the request'))
      if (signal.aborted) return abort()
      onAbort(signal, abort)
      const ending = (end: () => void): void => {
        offAbort(signal, abort)
        end()
      }
      requests.push({
        name: `${decodeUtf8(prefix as Uint8Array)}${shard}`,
        answer: () => ending(() => resolve(store.router.watch(shard, after, prefix, {}))),
        fail: (error) => ending(() => reject(error)),
      })
    })
  const router = { watch } as Router
  return {
    /** The requests that the test has not ended. */
    sent: async (): Promise<string[]> => {
      await settled()
      return requests.map(({ name }) => name)
    },
    async end(name: string, error?: QuorateError): Promise<void> {
      await settled()
      const [request] = requests.splice(
        requests.findIndex((one) => one.name === name),
        1,
      )
      if (error === undefined) request?.answer()
      else request?.fail(error)
      await settled()
    },
    start(prefix: string) {
      const stop = new AbortController()
      const arrived: number[] = []
      const revisions = startRevisions(router, [0, 1], encodeUtf8(prefix), stop, (shard) => {
        arrived.push(shard)
      })
      return { stop, arrived, revisions, outcome: outcomeOf(revisions) }
    },
  }
}

test('each watch makes one request of its own, and shares the others', async () => {
  const { start, sent, end } = await held()
  const watches = ['a', 'b', 'c', 'd'].map(start)
  const names = await sent()
  expect(names).toEqual(['a0', 'b1', 'c0', 'd1', 'a1', 'b0'])
  for (const name of names) await end(name)
  for (const { revisions, stop } of watches) {
    const [first, second] = await revisions
    expect([first?.[0], second?.[0]]).toEqual([0, 1])
    expect([first?.[1], second?.[1]]).toEqual([...(await watches[0]!.revisions).values()])
    expect(getEventListeners(stop.signal, 'abort')).toEqual([])
  }
})

test('a watch reports each shard as it arrives, and starts after the last', async () => {
  const { start, end } = await held()
  const { arrived, outcome } = start('a')
  await end('a1')
  expect([arrived, outcome.state]).toEqual([[1], 'waits'])
  await end('a0')
  expect(arrived).toEqual([1, 0])
  expect(outcome.state).not.toBe('waits')
})

test('a watch of no shards starts at once', async () => {
  const { router } = new TwoShards()
  const start = startRevisions(router, [], encodeUtf8(''), new AbortController(), () => {})
  const outcome = outcomeOf(start)
  await settled()
  expect(outcome.state).toBe('done')
})

test('a later watch does not join a request that was sent', async () => {
  const { start, sent } = await held()
  for (const prefix of ['a', 'b']) start(prefix)
  await sent()
  start('c')
  expect((await sent()).slice(4)).toEqual(['c0', 'c1'])
})

test.each(['ABORTED', 'UNAUTHORIZED'] as const)(
  'a shared request that ends with %s fails only its own watch, and is made again for the others',
  async (code) => {
    const { start, sent, end } = await held()
    const [a, , c] = [start('a'), start('b'), start('c')]
    await sent()
    if (code === 'ABORTED') a.stop.abort()
    await end('a1', new QuorateError(code, 'refused'))
    expect([a.outcome.state, c.outcome.state]).toEqual([code, 'waits'])
    expect(await sent()).toEqual(['a0', 'b1', 'c0', 'b0', 'c1'])
    for (const name of ['c0', 'c1']) await end(name)
    expect((await c.revisions).size).toBe(2)
  },
)

test('any other error of a shared request fails all its watches', async () => {
  const { start, end } = await held()
  const watches = ['a', 'b', 'c'].map(start)
  await end('a1', new QuorateError('CLOSED', 'the client is closed'))
  expect(watches.map(({ outcome }) => outcome.state)).toEqual(['CLOSED', 'waits', 'CLOSED'])
})

test('a watch that waits only for the request of another ends at its abort, with its reason', async () => {
  const { start, end } = await held()
  const [a, , c] = [start('a'), start('b'), start('c')]
  await end('c0')
  c.stop.abort('enough')
  await settled()
  expect([a.outcome.state, c.outcome.state]).toEqual(['waits', 'ABORTED'])
  await expect(c.revisions).rejects.toMatchObject({ cause: 'enough' })
})

test('ready rejects with the reason of the signal of the watch as its cause', async () => {
  const store = new TwoShards()
  store.instead = () => 'lost'
  const stop = new AbortController()
  const { ready } = store.kv.watch({ signal: stop.signal })
  stop.abort('enough')
  await expect(ready).rejects.toMatchObject({ code: 'ABORTED', cause: 'enough' })
})

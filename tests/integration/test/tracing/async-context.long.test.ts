// Work that many callers share must not run in the `AsyncLocalStorage` context of one of them.
import { AsyncLocalStorage } from 'node:async_hooks'
import { raft } from '@quorate/raft'
import { replicate } from '@quorate/runtime'
import { temporaryDirectory } from '@quorate/test-support/system/temporary-directory'
import { eventuallyPasses } from '@quorate/test-support/time/eventually'
import { connectStore, defineStore, openStore, withTasks } from 'quorate'
import { expect, onTestFinished, test } from 'vitest'

const REQUESTS = 20
const context = new AsyncLocalStorage<string>()
/** The contexts in which each kind of function has run. */
const seen = new Map<string, Set<string | undefined>>()
const runs = new Map<string, number>()

function note(kind: string): void {
  seen.set(kind, (seen.get(kind) ?? new Set()).add(context.getStore()))
  runs.set(kind, (runs.get(kind) ?? 0) + 1)
}

const jobs = defineStore({
  name: 'jobs',
  shards: 2,
  perKey: { count: 0 },
  commands: {
    start(job) {
      note('command')
      job.count++
      this.schedule('timer', 5, 'fire')
      this.task('work', [], { done: 'done' })
    },
    fire: () => note('timer'),
    done: () => note('outcome'),
    fail() {
      throw new TypeError('a bug, which the host logs')
    },
  },
  queries: { count: (job) => (note('query'), job.count) },
})

test('no function or callback of the application runs in the context of an unrelated request', async () => {
  const data = temporaryDirectory().path
  const logger = { debug() {}, info() {}, warn() {}, error: () => note('logger') }
  const stores = [withTasks(jobs, { work: () => note('task') })]
  const store = await openStore({
    data,
    shards: 2,
    topics: true,
    clients: 0,
    stores,
    host: { logger },
  })
  onTestFinished(() => store.close())
  const group = await replicate(store.host, {
    group: 'counter',
    consensus: raft(),
    voters: [store.host.id],
    initial: { count: 0 },
    commands: { add: (state) => (note('replicate command'), ++state.count) },
  })
  await store.topics.createTopic('events')
  const onConnectionChange = (): void => note('onConnectionChange')
  const remote = await connectStore(jobs, store.clientAddress!, { onConnectionChange })
  onTestFinished(() => remote.close())

  const stop = new AbortController()
  const { signal } = stop
  const follow = (kind: string, values: () => AsyncIterable<unknown>): Promise<void> =>
    context.run('subscriber', async () => {
      for await (const _ of values()) note(kind)
    })
  const following = Promise.allSettled([
    follow('subscription', () => store.use(jobs).watch.key('k0', { signal }).count()),
    follow('remote subscription', () => remote.watch.key('k0', { signal }).count()),
    follow('watch', () => store.kv.watch({ signal })),
    follow('replicate watch', () =>
      group.watch((state) => (note('replicate selector'), state.count), { signal }),
    ),
  ])
  const consumer = context.run('subscriber', () =>
    store.topics.consume('events', 'group', () => note('consumer')),
  )
  const request = async (at: number): Promise<string | undefined> => {
    const job = (at % 2 === 0 ? store.use(jobs) : remote).key(`k${at % 4}`)
    await Promise.allSettled([job.start(), job.fail(), job.count(), group.add()])
    await Promise.all([store.kv.put('k', ''), store.topics.append('events', [{ value: 'v' }])])
    return context.getStore()
  }
  for (let at = 0; at < REQUESTS; at++)
    expect(await context.run(`request ${at}`, request, at)).toBe(`request ${at}`)
  await eventuallyPasses(() => expect(runs.get('outcome')).toBe(REQUESTS))
  await eventuallyPasses(() => expect(seen.size).toBe(14))
  stop.abort()
  await Promise.all([following, consumer.close()])

  const ofRequests = [...seen].filter(([, all]) => [...all].some((one) => one?.startsWith('req')))
  expect(ofRequests.map(([kind]) => kind)).toEqual([])
  for (const kind of ['subscription', 'watch', 'replicate selector', 'consumer'])
    expect([kind, ...seen.get(kind)!]).toEqual([kind, 'subscriber'])
})

// Watches without events: their cost, what wakes them, and the positions from which they resume.
import { hashRing } from '@quorate/ring'
import { outcomeOf, pass } from '@quorate/test-support/time/outcome'
import { expect, test, vi } from 'vitest'
import { storeOf } from '../../src/create-kv.ts'
import type { KvWatch } from '../../src/index.ts'
import { meteredClient } from '../support/metered-client.ts'

const next = (watch: KvWatch) => outcomeOf(watch[Symbol.asyncIterator]().next())

test.each([{ ids: ['a'] }, { ids: ['a', 'without-replica'] }])(
  'idle watches on $ids share their requests and get a change without delay',
  async ({ ids }) => {
    const partitioner = hashRing({ members: ['a'], shards: 1, replicas: 1 })
    const { hosts, kv, client, link } = await meteredClient(ids, { partitioner })
    const watches = Array.from({ length: 100 }, (_, at) =>
      next((at % 2 ? kv : client).watch({ prefix: `${at}/` })),
    )
    await pass(hosts.clock, 5_000, 500)
    const handled = vi.spyOn(storeOf(kv), 'handle')
    const sent = vi.spyOn(storeOf(kv).host, 'call')
    link.bytes = 0
    await pass(hosts.clock, 60_000, 500)
    expect(handled.mock.calls.length + sent.mock.calls.length).toBeLessThan(watches.length)
    expect(link.bytes).toBeLessThan(1_500)

    await pass(hosts.clock, 700_000, 1_000)
    await hosts.run(Promise.all([kv.put('6/k', ''), kv.put('7/k', '')]))
    await pass(hosts.clock, 10, 1)
    const ended = watches.filter(({ state }) => state !== 'waits')
    expect(ended.map(({ value }) => value?.value?.keyText())).toEqual(['6/k', '7/k'])
  },
)

test.each([
  ['frozen', 5_000],
  ['cut off', 8_000],
])('a host that is %s is left by an idle watch within %i ms', async (fault, withinMs) => {
  const { hosts, kv, client, link } = await meteredClient(['a', 'b', 'c'])
  const [nearest = '', other = ''] = storeOf(kv).routes.route(0).members
  await hosts.run(kv.admin.transferLeader(0, other))
  const event = next(client.watch())
  await pass(hosts.clock, 30_000, 250)
  if (fault === 'frozen') link.frozen.add(nearest)
  else hosts.network.cut(nearest)
  await hosts.run(client.put('k', 'v'))
  await pass(hosts.clock, withinMs, 100)
  expect(event.value?.value?.keyText()).toBe('k')
})

test('an idle watch gets no event after its permission was revoked', async () => {
  const { hosts, kv } = await meteredClient()
  const { access } = storeOf(kv)
  const install = (version: number, prefix: string): void => {
    access.install({
      version,
      users: [['u', { grants: [{ rights: ['read'], prefix }], tokens: [] }]],
    })
    access.confirm(version, hosts.clock.now() + 60_000)
  }
  install(1, '')
  const event = next(kv.forCaller({ user: 'u', address: '' }).watch())
  await pass(hosts.clock, 20_000, 500)
  expect(event.state).toBe('waits')
  install(2, 'ff')
  await hosts.run(kv.put('secret', ''))
  await pass(hosts.clock, 10)
  expect(event.state).toBe('UNAUTHORIZED')
})

test('a quiet watch resumes from its progress token, and an older token fails before onStart', async () => {
  const { hosts, kv, client } = await meteredClient(['a'], { history: { changesMax: 4 } })
  const tokens: string[] = []
  const save = (token: string): void => void tokens.push(token)
  next(client.watch({ prefix: 'quiet/', onStart: save, onProgress: save }))
  await pass(hosts.clock, 10_000, 500)
  for (let at = 0; at < 20; at++) await hosts.run(kv.put('other', `${at}`))
  await pass(hosts.clock, 3_000, 500)
  const onStart = vi.fn<(token: string) => void>()
  const resumed = [tokens[0], tokens.at(-1)].map((after) =>
    next(client.watch({ prefix: 'quiet/', after, onStart })),
  )
  await pass(hosts.clock, 10, 1)
  expect(resumed.map(({ state }) => state)).toEqual(['COMPACTED', 'waits'])
  expect(onStart.mock.calls).toEqual([[tokens.at(-1)]])
})

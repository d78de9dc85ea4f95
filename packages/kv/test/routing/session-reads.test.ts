// Whom a session asks for keys of a range that it has seen nothing of: any replica will do, unless the
// keys may have been in another range when they were seen.
import { createRandom, encodeUtf8 } from '@quorate/core'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { expect, test } from 'vitest'
import { beginResult } from '../../src/machine/result.ts'
import { shardMachine } from '../../src/machine/shard-machine.ts'
import type { ShardMachine } from '../../src/machine/shard-machine.ts'
import { createRouter } from '../../src/routing/router.ts'
import { routeTable } from '../../src/routing/routes.ts'
import { okReply } from '../../src/protocol/wire.ts'
import type { KvRequest } from '../../src/protocol/wire.ts'
import { refusal } from '../support/asked-router.ts'
import { Log, put } from '../support/machine.ts'
import { TwoShards } from '../support/served-shards.ts'

test.each([
  [1, 'local'],
  [2, 'follower'],
])('a range with epoch %i is read as %s', (epoch, mode) => {
  const range = { start: '', end: undefined }
  const shards = [{ epoch, leader: 'a', members: ['a', 'b'], range }]
  const sent: KvRequest[] = []
  const router = createRouter({
    clock: new ManualClock(),
    random: createRandom(1),
    routes: routeTable({ version: 1, ranged: true, shards, addresses: new Map() }),
    shardOf: () => 0,
    refresh: () => {},
    exchange: { send: (_, request) => void sent.push(request), nearest: () => 'b' },
  })
  const query = { type: 'get', keys: [encodeUtf8('k')] } as const
  router.query(0, query, { consistency: 'session' }, 'get').catch(() => {})
  expect(sent).toMatchObject([{ kind: 'query', level: { mode, revisionMin: 0 } }])
  router.close()
})

test.each([false, true])(
  'a scan sees a write to a range that was split off from one whose route is old, reverse: %s',
  async (reverse) => {
    const store = await new TwoShards(true).fill('a')
    // The nearest replica of the first shard, and with it the route, are from before the split.
    const behind = shardMachine({ shard: 0 })
    behind.apply(
      store.shards[0]?.log.payloads.map((payload, at) => ({ index: at + 1, payload })) ?? [],
    )
    store.router.routes.route(0).range = { start: '', end: undefined }
    store.instead = (request, shard) =>
      request.kind === 'query' && shard === 0
        ? okReply(1, behind.query(request.payload))
        : undefined

    await store.kv.put('x', 'x')
    const keys: string[] = []
    for await (const entry of store.kv.scan({ consistency: 'session', reverse }))
      keys.push(entry.keyText())
    expect(keys).toEqual(reverse ? ['x', 'a'] : ['a', 'x'])
  },
)

test('a get sees a write to a range that was split off and merged back behind an old route', async () => {
  const store = new TwoShards(true)
  const { routes } = store.router
  routes.route(0).range = { start: '', end: undefined }
  await store.fill('a')
  await store.kv.put('x', 'x')
  routes.learn(1, 2, undefined)
  // The nearest replica of the first shard is from before the split; its leader is not.
  const behind = shardMachine({ shard: 0 })
  const merged = store.shards[1]?.log.machine as ShardMachine
  store.instead = (request) => {
    if (request.kind !== 'query') return refusal('UNAVAILABLE')
    if (request.level.mode === 'local') return okReply(1, behind.query(request.payload))
    return request.epoch < 3 ? refusal('EPOCH_MISMATCH') : okReply(1, merged.query(request.payload))
  }

  const entry = store.kv.get('x', { consistency: 'session' })
  routes.learn(0, 3, { start: '', end: undefined })
  await store.pass(100)
  expect((await entry)?.text()).toBe('x')
})

test('a range whose keys have changed their route is read as local again once its leader has answered', async () => {
  const store = await new TwoShards(true).fill('a', 'x')
  const modeOf = async (key: string, consistency: 'session' | 'local'): Promise<unknown> => {
    await store.kv.get(key, { consistency })
    const request = store.requests.at(-1)
    return request?.kind === 'query' && request.level.mode
  }
  const change = (end: string): void => {
    const shards = [{ epoch: 1, leader: 'a', members: ['a'], range: { start: '', end } }]
    const other = { ...store.router.routes.route(1) }
    store.router.routes.install({ version: 1, shards: [...shards, other], addresses: new Map() })
  }

  change('g')
  expect(await modeOf('x', 'session')).toBe('local')
  await modeOf('a', 'local')
  expect(await modeOf('a', 'session')).toBe('follower')
  expect(await modeOf('a', 'session')).toBe('local')
  change('f')
  await store.kv.put('a', 'b')
  expect(await modeOf('a', 'session')).toBe('local')
})

test.each(['seen', 'missed'])(
  'a get sees a write that was repeated until a merge, whose route has %s the split',
  async (split) => {
    const store = new TwoShards(true)
    const { routes } = store.router
    const all = { start: '', end: undefined }
    routes.route(0).range = all
    routes.route(1).range = undefined
    await store.fill('a')
    const [splitOff, merged] = [new Log(), new Log()]
    splitOff.run(splitOff.open(), 1, [put('x', 'old')])
    merged.run(merged.open(), 1, [put('x', 'new')])

    store.instead = (request) =>
      request.kind === 'query' ? okReply(1, splitOff.machine.query(request.payload)) : 'lost'
    const written = store.kv.put('x', 'new')
    if (split === 'seen') routes.learn(0, 2, { start: '', end: 'm' })
    routes.learn(1, 2, { start: 'm', end: undefined })
    await store.kv.get('x')

    // The nearest replica of the second shard is from before the merge; its leader is not.
    store.instead = (request, shard) => {
      if (request.kind === 'command') return okReply(1, beginResult(2, true, 0).finish())
      if (request.kind !== 'query') return refusal('UNAVAILABLE')
      if (shard === 1 && request.level.mode !== 'local') return refusal('EPOCH_MISMATCH')
      return okReply(1, (shard === 0 ? merged : splitOff).machine.query(request.payload))
    }
    routes.learn(0, 3, all)
    await store.pass(3_000)
    await written

    const entry = store.kv.get('x', { consistency: 'session' })
    routes.learn(1, 3, undefined)
    await store.pass(100)
    expect((await entry)?.text()).toBe('new')
  },
)

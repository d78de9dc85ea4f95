// Range transfers, users and the map over a line of 2 Mbit/s, on which the longest value takes four seconds.
import { encodeChange } from '@quorate/cluster/internal'
import type { Replica } from '@quorate/core'
import { sleep } from '@quorate/core/internal'
import { raft } from '@quorate/raft'
import { hashRing, rangeTable } from '@quorate/ring'
import type { Host } from '@quorate/runtime'
import { StillHosts } from '@quorate/test-support/kv/still-hosts'
import { pass, tracked } from '@quorate/test-support/time/turns'
import { describe, expect, test } from 'vitest'
import { kvLimits } from '../../../src/index.ts'
import type { HostedKv, ShardMap } from '../../../src/index.ts'
import { decodeCommand } from '../../../src/machine/command.ts'
import { readRequest } from '../../../src/protocol/wire.ts'
import { storeOf } from '../../../src/create-kv.ts'
import { ROOT } from '../../support/users.ts'

const BYTES_PER_MS = 250

/** A host whose store sends one answer after the other over the line; `before` precedes each request. */
function behindLine(
  host: Host,
  before: (request: Uint8Array) => Promise<void>,
  bytesPerMs: number = BYTES_PER_MS,
): Host {
  const { clock } = host
  let freeMs = 0
  const serve: Host['serve'] = (service, handler) => {
    if (service !== 'kv-kv') return host.serve(service, handler)
    return host.serve(service, async (request, from) => {
      await before(request)
      const answer = await handler(request, from)
      freeMs = Math.max(freeMs, clock.now()) + Math.floor(answer.length / bytesPerMs)
      await new Promise<void>((resolve) => clock.setTimer(freeMs - clock.now(), resolve))
      return answer
    })
  }
  return new Proxy(host, {
    get(target, name) {
      const value: unknown = name === 'serve' ? serve : Reflect.get(target, name, target)
      return typeof value === 'function' ? (value.bind(target) as unknown) : value
    },
  })
}

test('a split ends although the longest value is written just before its source yields', async () => {
  const still = new StillHosts('a', 'b')
  const partitioner = rangeTable({ members: ['a', 'b'], splits: [], replicas: 1 })
  expect(partitioner.owners(0)).toEqual(['a'])
  const managed = { mapHosts: ['b'], balanceLeaders: false, ranges: false } as const
  const value = new Uint8Array(kvLimits.valueBytesMax)
  const writeBeforeYield = async (request: Uint8Array): Promise<void> => {
    const asked = readRequest(request.subarray(4))
    if (asked.kind !== 'command' || decodeCommand(asked.payload).type !== 'yield') return
    await near.put('y', value)
  }
  // At half the rate, the value takes longer than the first attempt may.
  const host = behindLine(await still.host('a'), writeBeforeYield, BYTES_PER_MS / 2)
  const far = await still.store('b', { partitioner, managed })
  const near = await still.store('a', { partitioner, managed, host })
  await still.run(near.put('z', 'v'))
  await still.run(far.admin.split('t'))
  await pass(still.clock, 240_000, 200)
  const read = tracked(near.get('z'))
  await pass(still.clock, 1_000, 10)
  expect(read.value?.text()).toBe('v')
  expect((await still.run(far.admin.placement())).shards[1]?.range).toBeDefined()
})

test('a host learns 2 MB of users, and their next change with one read', async () => {
  const still = new StillHosts('a', 'b')
  const partitioner = hashRing({ members: ['a', 'b'], shards: 1, replicas: 1 })
  const options = { partitioner, managed: { mapHosts: ['a'] } }
  let reads = 0
  const host = behindLine(await still.host('a'), async (request) => {
    if (Buffer.from(request).includes('user-records')) reads++
  })
  const [a, b] = [await still.store('a', { ...options, host }), await still.store('b', options)]
  await still.run(a.admin.changeUsers(ROOT))
  const record = { grants: [], tokens: [], password: { id: 'p', hash: 'x'.repeat(940) } }
  /** Adds users by one command. */
  const add = async (base: number, count: number): Promise<void> => {
    const records = Array.from({ length: count }, (_, at) => [`u${base}-${at}`, record] as const)
    const change = encodeChange({ type: 'users', base, records, order: `o${base}` })
    await still.run((host.replica('kv-map') as Replica).propose(change))
  }
  for (const base of [1, 2, 3, 4]) await add(base, 500)
  await pass(still.clock, 120_000, 100)
  expect(b.access.has('u4-0')).toBe(true)
  reads = 0
  await add(5, 1)
  await pass(still.clock, 20_000, 100)
  expect([b.access.has('u5-0'), reads]).toEqual([true, 1])
})

test('a host learns a map of 300 kB, and reads it again only after a change', async () => {
  const still = new StillHosts('a', 'b')
  const splits = Array.from({ length: 19 }, (_, at) => String(at + 10).padEnd(4_000, 'x'))
  const options = {
    consensus: raft(),
    partitioner: rangeTable({ members: ['b'], splits, replicas: 1 }),
    managed: { mapHosts: ['a'], ranges: false, intervalMs: 2_000 },
  } as const
  let reads = 0
  const host = behindLine(await still.host('a'), async (request) => {
    if (Buffer.from(request).includes('{"op":"placement"}')) reads++
  })
  const a = await still.store('a', { ...options, host })
  const b = await still.store('b', options)
  // It keeps the map, and gets no shard.
  await still.run(a.admin.cordon('a'))
  await pass(still.clock, 6_000, 100)
  expect([b.replica(0) !== undefined, reads]).toEqual([true, 1])
  await still.run(a.admin.pause())
  await pass(still.clock, 6_000, 100)
  expect([storeOf(b).routes.version, reads]).toEqual([storeOf(a).routes.version, 2])
})

test('a host answers with its routes after a split while a large map is still on its way to it', async () => {
  const still = new StillHosts('a', 'b')
  const splits = Array.from({ length: 7 }, (_, at) => String(at + 10).padEnd(4_000, 'x'))
  const options = {
    consensus: raft(),
    partitioner: rangeTable({ members: ['b'], splits, replicas: 1 }),
    managed: { mapHosts: ['a'], ranges: false },
  } as const
  let delayMs = 0
  const host = behindLine(await still.host('a'), async (request) => {
    if (Buffer.from(request).includes('{"op":"placement"}')) await sleep(still.clock, delayMs)
  })
  const a = await still.store('a', { ...options, host })
  const b = storeOf(await still.store('b', options))
  await still.run(a.admin.cordon('a'))
  await still.run(a.admin.split('m'))
  while (b.replica(8) === undefined) await pass(still.clock, 100)
  delayMs = 10_000
  await pass(still.clock, 4_000, 100)
  const routes = tracked(storeOf(a).ask('b', { kind: 'map', timeoutMs: 2_000 }))
  await pass(still.clock, 2_000, 100)
  expect([b.routes.all[8]?.range?.start, routes.value?.ok]).toEqual(['m', true])
})

test('a host without the map finds a shard that has moved, by routes that take four seconds', async () => {
  const still = new StillHosts('a', 'b', 'c')
  const options = {
    partitioner: rangeTable({ members: ['a'], splits: [], replicas: 1 }),
    managed: { mapHosts: ['a'], ranges: false },
  } as const
  const host = behindLine(await still.host('b'), async (request) => {
    if (readRequest(request.subarray(4)).kind === 'map') await sleep(still.clock, 4_000)
  })
  const a = await still.store('a', options)
  await still.store('b', { ...options, host })
  await still.run(a.put('k', 'v'))
  still.withoutBootstrap.add('a')
  await still.run(a.admin.join('b'))
  await still.run(a.admin.move(0, 'a', 'b'))
  await pass(still.clock, 10_000, 25)
  expect(a.replica(0)).toBeUndefined()
  still.network.cut('a')
  const c = await still.store('c', options)
  await pass(still.clock, 30_000, 100)
  expect((await still.run(c.get('k')))?.text()).toBe('v')
})

describe('the administration of a host, with a map that takes three seconds', () => {
  /** Host b once it has the map, which has changed just now. `line.losses` whole maps get no answer. */
  async function afterChange(): Promise<{
    readonly still: StillHosts
    readonly b: HostedKv
    readonly line: { losses: number }
  }> {
    const still = new StillHosts('a', 'b')
    const splits = Array.from({ length: 7 }, (_, at) => String(at + 10).padEnd(4_000, 'x'))
    const options = {
      consensus: raft(),
      partitioner: rangeTable({ members: ['b'], splits, replicas: 1 }),
      managed: { mapHosts: ['a'], ranges: false, intervalMs: 60_000 },
    } as const
    const line = { losses: 0 }
    const host = behindLine(await still.host('a'), async (request) => {
      if (!Buffer.from(request).includes('{"op":"placement"}')) return
      await sleep(still.clock, line.losses-- > 0 ? 600_000 : 2_600)
    })
    const a = await still.store('a', { ...options, host })
    const b = await still.store('b', options)
    await still.run(a.admin.cordon('a'))
    await pass(still.clock, 4_000, 100)
    await still.run(a.admin.pause())
    return { still, b, line }
  }

  test('splits a range', async () => {
    const { still, b } = await afterChange()
    await expect(still.run(b.admin.split('m'))).resolves.toBeUndefined()
  })

  test('ends a short call in time, and has a copy of the map for each later one', async () => {
    const { still, b } = await afterChange()
    const read = (): Promise<ShardMap> => b.admin.placement({ timeoutMs: 1_000 })
    await expect(still.run(read())).rejects.toMatchObject({ code: 'TIMEOUT' })
    await pass(still.clock, 3_000, 100)
    Object.assign(await still.run(read()), { paused: false })
    expect((await still.run(read())).paused).toBe(true)
  })

  test('aborts a call while the map is on its way', async () => {
    const { still, b } = await afterChange()
    const abort = new AbortController()
    still.clock.setTimer(500, () => abort.abort())
    const read = b.admin.placement({ signal: abort.signal })
    await expect(still.run(read)).rejects.toMatchObject({ code: 'ABORTED' })
  })

  test('asks again for a map that was lost, while the call has time', async () => {
    const { still, b, line } = await afterChange()
    line.losses = 1
    const read = tracked(b.admin.placement({ timeoutMs: 48_000 }))
    await pass(still.clock, 20_000, 100)
    expect(read.value?.paused).toBe(true)
  })
})

// Whose sessions are: an owner is known as long as a shard keeps the session.
import { QuorateError, createRandom } from '@quorate/core'
import { sleep } from '@quorate/core/internal'
import { rangeTable } from '@quorate/ring'
import { outcomeOf, pass, settled } from '@quorate/test-support/time/outcome'
import { StillHosts } from '@quorate/test-support/kv/still-hosts'
import { expect, test } from 'vitest'
import { SessionOwners } from '../../src/access/session-owners.ts'
import { connect, serveKv } from '../../src/index.ts'
import { kvLimits } from '../../src/limits.ts'
import { errorReply, okReply } from '../../src/protocol/wire.ts'
import type { KvReply } from '../../src/protocol/wire.ts'
import { decodeAdmin } from '../../src/protocol/admin.ts'
import { storeOf } from '../../src/create-kv.ts'
import { ROOT, root } from '../support/users.ts'

test('a session that is in use keeps its owner, however many others are opened', () => {
  const ask = (): never => expect.fail('no other host is asked')
  const owners = new SessionOwners({ others: () => [], all: () => [], ask })
  owners.add(0, 1, 'ada')
  owners.add(0, 2, 'eve')
  for (let session = 3; session <= 2 * kvLimits.sessionsMax; session++) {
    owners.add(0, session, 'cli')
    if (owners.of(0, 1) !== 'ada') throw new Error(`unknown once ${session} is opened`)
  }
  expect(owners.of(0, 2)).toBeUndefined()
})

test('a session is known by the hosts that had its shard before', async () => {
  const asked: string[] = []
  const owners = new SessionOwners({
    others: () => ['d', 'e'],
    all: () => ['a', 'd', 'e'],
    ask(host, request) {
      asked.push(host)
      expect(request.kind === 'admin' && decodeAdmin(request.payload)).toMatchObject({ session: 7 })
      const body = new TextEncoder().encode(host === 'a' ? '"ada"' : 'null')
      return Promise.resolve({ ok: true, mapVersion: 1, body })
    },
  })
  expect(await owners.find(0, 7)).toBe('ada')
  expect(asked).toEqual(['d', 'e', 'a'])
  expect(owners.of(0, 7)).toBe('ada')
})

test('a host that has restarted learns of all sessions before the others restart', async () => {
  const before = new SessionOwners({ others: () => [], all: () => [], ask: () => expect.fail() })
  before.add(0, 1, 'ada')
  before.add(3, 9, 'eve')
  let isReady = false
  const asked: string[] = []
  const after = new SessionOwners({
    others: () => [],
    all: () => ['b'],
    ask(host) {
      asked.push(host)
      const body = new TextEncoder().encode(JSON.stringify(before.known()))
      const starting = new QuorateError('UNAVAILABLE', 'it is starting', { retryable: true })
      return Promise.resolve(isReady ? okReply(1, body) : errorReply(1, starting))
    },
  })
  after.learn()
  await Promise.resolve()
  isReady = true
  after.learn()
  after.learn()
  await Promise.resolve()
  expect(asked).toEqual(['b', 'b'])
  expect([after.of(0, 1), after.of(3, 9)]).toEqual(['ada', 'eve'])
})

test('a host learns of sessions although the first answer is lost, and the next takes seconds', async () => {
  const hosts = new StillHosts('a', 'b')
  const host = await hosts.host('a')
  const serve = host.serve.bind(host)
  const delaysMs = [600_000]
  host.serve = (service, handler) =>
    serve(service, async (request, from) => {
      const isForOwners = Buffer.from(request).includes('session-owners')
      if (isForOwners) await sleep(hosts.clock, delaysMs.shift() ?? 2_000)
      return handler(request, from)
    })
  const options = { managed: {} }
  const [a, b] = [await hosts.store('a', options), await hosts.store('b', options)]
  storeOf(a).owners.add(0, 1, 'ada')
  await hosts.run(a.admin.changeUsers(ROOT))
  await pass(hosts.clock, 30_000, 100)
  expect(storeOf(b).owners.of(0, 1)).toBe('ada')
})

test('a host is not asked again for sessions that exceed a frame', async () => {
  let count = 0
  const reply = errorReply(
    1,
    new QuorateError('OUTCOME_UNKNOWN', 'too large', { details: { reason: 'exceeds-frame' } }),
  )
  const ask = (): Promise<KvReply> => {
    count++
    return Promise.resolve(reply)
  }
  const owners = new SessionOwners({ others: () => [], all: () => ['b'], ask })
  owners.learn()
  await settled()
  owners.learn()
  expect(count).toBe(1)
})

test.each([
  ['b', 'done'],
  ['bc', 'done'],
  ['bcd', 'waits'],
])('with frozen replicas %s of five, announcing a session %s', async (frozen, state) => {
  const owners = withFrozen(frozen)
  const announced = outcomeOf(owners.announce(0, 7, 'ada'))
  await settled()
  expect(announced.state).toBe(state)
})

test('the search for an owner ends with the first host that knows it', async () => {
  const found = outcomeOf(withFrozen('bcd').find(0, 7))
  await settled()
  expect(found.value).toBe('ada')
})

test('a user writes to a new range through a host whose map does not have it yet', async () => {
  const hosts = new StillHosts('a', 'b')
  const { clock, network } = hosts
  const partitioner = rangeTable({ members: ['a', 'b'], splits: [], replicas: 1 })
  const managed = { mapHosts: ['a'], ranges: false } as const
  const a = await hosts.store('a', { partitioner, managed: { ...managed, intervalMs: 20 } })
  const b = await hosts.store('b', { partitioner, managed: { ...managed, intervalMs: 20_000 } })
  await hosts.run(a.admin.cordon('b'))
  await hosts.run(a.admin.changeUsers(ROOT))
  await hosts.run(serveKv({ kv: b, listener: network.listener('b'), callerOf: () => root }))
  const options = { addresses: ['b'], dialer: network.dialer(), clock, random: createRandom(1) }
  const client = await hosts.run(connect(options))
  await hosts.run(a.admin.split('m'))
  await pass(clock, 1_000, 20)
  await hosts.run(client.put('z', 'v'))
  expect([client.shardOf('z'), b.shardOf('z')]).toEqual([1, 0])
})

/** The owners at one of five replicas. The others know every session as Ada's, and those named never answer. */
function withFrozen(frozen: string): SessionOwners {
  const others = (): readonly string[] => ['b', 'c', 'd', 'e']
  const reply = okReply(1, new TextEncoder().encode('"ada"'))
  return new SessionOwners({
    others,
    all: others,
    ask: (host) => (frozen.includes(host) ? new Promise(() => {}) : Promise.resolve(reply)),
  })
}

// Hosts while the users are not known to all of them: after restarts, while the first user is added, and where the map
// has lost its majority.
import type { ShardMap } from '@quorate/cluster'
import type { HostMark } from '@quorate/cluster/internal'
import { QuorateError, encodeUtf8, silentLogger, systemClock } from '@quorate/core'
import { hashRing } from '@quorate/ring'
import { StillHosts } from '@quorate/test-support/kv/still-hosts'
import { pass } from '@quorate/test-support/time/turns'
import { expect, test } from 'vitest'
import { Access, RIGHTS_VALID_MS } from '../../src/access/access.ts'
import { HostGuard } from '../../src/access/host-guard.ts'
import type { UserRequest } from '../../src/users/requests.ts'
import type { KvUserChange } from '../../src/users/users.ts'
import { shardMapMachine } from '../../src/placement/map/shard-map-machine.ts'
import { UserKeeper } from '../../src/placement/reconcile/user-keeper.ts'
import type { UserKeeperContext } from '../../src/placement/reconcile/user-keeper.ts'
import { errorReply, okReply } from '../../src/protocol/wire.ts'
import type { KvRequest } from '../../src/protocol/wire.ts'
import { storeOf } from '../../src/create-kv.ts'
import type { Store } from '../../src/replica/store.ts'
import { ROOT, consensus, root } from '../support/users.ts'

const clock = systemClock()
const newAccess = (): Access => new Access({ clock, logger: silentLogger, timeMs: () => 0 })
const NO_MAJORITY = new Error('no majority')

/** A keeper that knows of a map and reaches no other host. */
function keeperOf(access: Access, placement: () => ShardMap): UserKeeper {
  const store = { access, host: { clock, logger: silentLogger } } as unknown as Store
  const mark = { exists: true, remove: () => Promise.resolve() } as unknown as HostMark
  const context: Partial<UserKeeperContext> = {
    store,
    mark,
    placement,
    fetch: () => Promise.reject(NO_MAJORITY),
  }
  return new UserKeeper(context as UserKeeperContext)
}

const without: ShardMap = { version: 1, shards: [], hosts: {}, paused: false }
const withUsers: ShardMap = { ...without, version: 2, users: 1 }

test('a host that has only promised to check its clients is not answered', async () => {
  const access = newAccess()
  access.turnOn()
  let wasOn = false
  const guard = new HostGuard({
    access,
    host: { on: () => () => {} },
    ask: () => Promise.resolve(okReply(1, encodeUtf8(JSON.stringify({ wasOn })))),
  })
  const request: KvRequest = { kind: 'report', timeoutMs: 1 }
  for (let times = 0; times < 2; times++) {
    expect(await guard.refusal('b')).toMatchObject({ code: 'UNAVAILABLE' })
    expect(guard.isOpen('b', request)).toBe(false)
  }
  wasOn = true
  expect(await guard.refusal('b')).toBeUndefined()
  expect(guard.isOpen('b', request)).toBe(true)
})

test('an answer from before the first user does not let clients in again', () => {
  const access = newAccess()
  let placement = withUsers
  const keeper = keeperOf(access, () => placement)
  keeper.confirmed(without, clock.now())
  expect(access.isOn).toBe(true)
  placement = without
  keeper.confirmed(without, clock.now())
  expect(access.isOn).toBe(false)
})

test('a host that has the users says so without a majority of the map', async () => {
  const access = newAccess()
  const keeper = keeperOf(access, () => withUsers)
  access.install({ version: 1, users: [['root', { grants: [], tokens: [] }]] })
  const seen = await keeper.answer({ op: 'users-seen', version: 1 }, 1)
  expect(JSON.parse(new TextDecoder().decode(seen))).toEqual({ wasOn: true })
  await expect(keeper.answer({ op: 'users-seen', version: 2 }, 1)).rejects.toBe(NO_MAJORITY)
})

test('without a majority of the map, a restarted host serves its program and operators, and no user', async () => {
  const still = new StillHosts('a', 'b', 'c')
  const partitioner = hashRing({ members: ['b'], shards: 1, replicas: 1 })
  const options = { partitioner, managed: { mapHosts: ['a'] } }
  const a = await still.store('a', options)
  const b = await still.store('b', options)
  const first = await still.store('c', options)
  await still.run(a.admin.cordon('c'))
  await still.run(b.put('k', 'v'))
  await still.run(a.admin.changeUsers(ROOT))
  await still.run(first.close())
  await still.run(a.close())
  still.network.cut('b', 'c')
  await pass(still.clock, 1_000, 100)
  still.network.heal('b', 'c')
  const c = await still.store('c', options)
  expect([storeOf(b).access.version, storeOf(c).access.version]).toEqual([1, 0])
  await still.run(c.put('k', 'w'))
  await still.run(c.forCaller({ user: '', address: '', isOperator: true }).put('k', 'x'))
  await expect(c.forCaller(root).get('k')).rejects.toMatchObject({ code: 'UNAVAILABLE' })
  await expect(c.forCaller(undefined).get('k')).rejects.toMatchObject({ code: 'UNAUTHORIZED' })
})

test('a host that learns late of the removal of all users keeps its promise for the next one', async () => {
  let now = 0
  const host = { clock: { ...clock, now: () => now }, logger: silentLogger, reachable: () => false }
  const access = newAccess()
  const mark = { exists: true, remove: async () => void (mark.exists = false) }
  const lagging = new UserKeeper({ store: { access, host }, mark } as unknown as UserKeeperContext)
  const machine = shardMapMachine({ ...without, hosts: { c: 'active' } })
  let index = 0
  const propose = async (payload: Uint8Array): Promise<unknown> =>
    machine.apply([{ index: ++index, payload }])[0]
  const leader = new UserKeeper({
    store: { host, timeMs: () => 0 },
    mark: { exists: false },
    placement: () => machine.placement,
    held: () => undefined,
    map: () => ({ replica: { consensus, propose, readBarrier: () => Promise.resolve() }, machine }),
    ask: (_host: string, request: UserRequest) => lagging.answer(request, 1),
  } as unknown as UserKeeperContext)
  const change = async (wanted: KvUserChange): Promise<ShardMap> => {
    await leader.answer({ op: 'user-change', change: wanted, operation: `o${index}` }, 1_000)
    return machine.placement
  }
  await change(ROOT)
  access.install(machine.users)
  const removed = await change({ type: 'turn-off' })
  await change(ROOT)
  // The last that it gets before it is cut off.
  lagging.installed(removed)
  expect(access.isOn).toBe(false)
  await Promise.resolve()
  now = RIGHTS_VALID_MS + 1
  lagging.look()
  expect([access.isOn, mark.exists]).toEqual([true, true])
})

test.each(['MALFORMED', 'TIMEOUT'] as const)(
  'the refusal of a host after %s has its reason, and the phrase that hosts of 0.8.0 match',
  async (code) => {
    const access = newAccess()
    access.turnOn()
    const ask = () => Promise.resolve(errorReply(1, new QuorateError(code, '')))
    const refusal = await new HostGuard({ access, host: { on: () => () => {} }, ask }).refusal('b')
    expect(refusal?.details).toEqual({ reason: 'unchecked-host' })
    expect(refusal?.message).toContain('rights of users')
  },
)

// The store's hooks for the reconciler: routes, requests to shard leaders, and users.
import { encodeChange } from '@quorate/cluster/internal'
import type { HostMark, ReconcilerHooks, ReconcilerTools } from '@quorate/cluster/internal'
import { QuorateError, silentLogger } from '@quorate/core'
import { Follower, MOVED, mapOf, parsed, voters } from '@quorate/test-support/cluster/follower'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { tracked, turn } from '@quorate/test-support/time/turns'
import { describe, expect, test } from 'vitest'
import { Access } from '../../../src/access/access.ts'
import { shardMapMachine } from '../../../src/placement/map/shard-map-machine.ts'
import { answerForGroup } from '../../../src/placement/reconcile/group-requests.ts'
import { reconcilerHooks } from '../../../src/placement/reconcile/reconciler-hooks.ts'
import type { HookedStore } from '../../../src/placement/reconcile/reconciler-hooks.ts'
import { UserKeeper } from '../../../src/placement/reconcile/user-keeper.ts'
import type { UserKeeperContext } from '../../../src/placement/reconcile/user-keeper.ts'
import { decodeAdmin, encodeAdmin } from '../../../src/protocol/admin.ts'
import type { AdminRequest } from '../../../src/protocol/admin.ts'
import type { Store } from '../../../src/replica/store.ts'
import type { ClusterMap } from '../../../src/routing/routes.ts'
import type { UserRequest } from '../../../src/users/requests.ts'
import { Log } from '../../support/machine.ts'
import { ROOT, consensus } from '../../support/users.ts'

/** A follower with the state machine and hooks of a key-value store. */
function storeFollower(
  id: 'a' | 'd',
  usersMark = { exists: false } as HostMark,
): Follower & { installed: ClusterMap[] } {
  const installed: ClusterMap[] = []
  const hooks = (tools: ReconcilerTools): ReconcilerHooks => {
    const { clock } = tools.context.store.host
    const store = Object.assign(tools.context.store, {
      quota: { bytes: Infinity, roomFor: () => ({ refused: [], isFull: false }) },
      access: new Access({ clock, logger: silentLogger, timeMs: () => 0 }),
      owners: { learn() {} },
      install: (map: ClusterMap) => installed.push(map),
    })
    return reconcilerHooks({ store, usersMark } as unknown as HookedStore, tools)
  }
  return Object.assign(new Follower(id, { machine: shardMapMachine(mapOf(1)), hooks }), {
    installed,
  })
}

describe('the reconciler', () => {
  test.each([
    [MOVED, ['join']],
    [{ epoch: 3 }, []],
  ])(
    'persists the users marker before creating a replica, then rechecks the map: %j',
    async (shard, events) => {
      let finish = (): void => {}
      const made = new Promise<void>((resolve) => (finish = resolve))
      const usersMark = { exists: false, create: () => made } as unknown as HostMark
      const host = storeFollower('d', usersMark)
      host.confirmed = { ...mapOf(3, MOVED), users: 1 }
      await host.start()
      host.confirmed = { ...mapOf(4, shard), users: 1 }
      const before = await host.poll()
      finish()
      expect([before, await host.poll()]).toEqual([[], events])
    },
  )

  test('routes to the old and new voters of a move, and ignores older maps', async () => {
    const host = await storeFollower('d').start()
    const move = { id: 1, to: MOVED.voters, reason: '' }
    host.confirmed = { ...mapOf(5, { move }), map: { hosts: voters, move } }
    expect((await host.poll()).toSorted()).toContain('join')
    host.confirmed = mapOf(4)
    await host.poll()
    const all = ['a', 'b', 'c', 'd']
    expect(host.installed.at(-1)).toMatchObject({ version: 5, shards: [{ members: all }] })
    expect(await host.answer({ op: 'where' })).toEqual(all)
  })

  test.each<AdminRequest>([{ op: 'user-list' }, { op: 'user-records' }])(
    'serves %j only with a quorum, and redirects without a map replica',
    async (request) => {
      const cutOff = Object.assign(storeFollower('a'), { hasQuorum: false })
      await expect(cutOff.answer(request)).rejects.toMatchObject({ code: 'NO_QUORUM' })
      const refusal = { code: 'NOT_LEADER', details: { leader: 'b' } }
      await expect(storeFollower('d').answer(request)).rejects.toMatchObject(refusal)
    },
  )

  test('rejects user records in a placement change', async () => {
    const command = { type: 'users', base: 0, records: [], order: 'o' } as const
    const changed = storeFollower('a').answer({ op: 'change', command })
    await expect(changed).rejects.toMatchObject({ code: 'MALFORMED' })
  })
})

describe('the leader of a shard', () => {
  function leaderWith(status: object = {}): {
    ask(request: AdminRequest): Promise<Uint8Array>
    calls: unknown[]
    log: Log
  } {
    const log = new Log()
    const calls: unknown[] = []
    const membership = { voters, learners: ['d'], outgoing: [] }
    const peers = [
      { id: 'b', matchIndex: 7 },
      { id: 'd', matchIndex: 0 },
    ]
    const record = async (...given: unknown[]): Promise<void> => void calls.push(given)
    const replica = {
      consensus: () => ({
        role: 'leader',
        leader: 'a',
        membership,
        peers,
        epoch: 1,
        commitIndex: 10,
        lastIndex: 10,
        ...status,
      }),
      changeMembership: record,
      transferLeadership: record,
      readBarrier: () => Promise.reject(new QuorateError('NO_QUORUM', 'cut off')),
      propose: async (payload: Uint8Array) => log.raw(payload),
    }
    const served = { replica, proposeTimed: replica.propose, machine: log.machine }
    const time = { timeMs: () => 1, isTimeAgreed: () => true }
    const store = {
      host: { id: 'a', reachablePeers: () => [] },
      ...time,
      replica: () => served,
    } as unknown as Store
    return {
      ask: (request) => answerForGroup(store, decodeAdmin(encodeAdmin(request)), 77),
      calls,
      log,
    }
  }

  test('reports a settled membership once the entries up to its first report are committed, even under load', async () => {
    const status = { epoch: 1, commitIndex: 10, lastIndex: 12 }
    const leader = leaderWith(status)
    const viewAt = async (next: object): Promise<unknown> => {
      Object.assign(status, next)
      return parsed(await leader.ask({ op: 'group', shard: 0 }))
    }
    expect(await viewAt({})).toMatchObject({ settled: false })
    expect(await viewAt({ commitIndex: 12, lastIndex: 20 })).toMatchObject({ settled: true })
    expect(await viewAt({ epoch: 3 })).toMatchObject({ settled: false })
  })

  test('reports the lag of responsive peers, and whether the membership is settled', async () => {
    const viewOf = async (status?: object): Promise<unknown> =>
      parsed(await leaderWith(status).ask({ op: 'group', shard: 0 }))
    expect(await viewOf()).toEqual(expect.objectContaining({ behind: { b: 3 }, settled: true }))
    expect(await viewOf({ membership: { outgoing: voters } })).toMatchObject({ settled: false })
    const refusal = { code: 'NOT_LEADER', details: { leader: 'b' } }
    await expect(viewOf({ role: 'follower', leader: 'b' })).rejects.toMatchObject(refusal)
  })

  test('passes the expected version and the request timeout to the replica', async () => {
    const { ask, calls, log } = leaderWith()
    await ask({ op: 'membership', shard: 0, voters, learners: [], version: 4 })
    await ask({ op: 'transfer', shard: 0, to: 'b' })
    await ask({ op: 'fence', shard: 0, epoch: 2 })
    expect(calls).toEqual([
      [
        { voters, learners: [] },
        { timeoutMs: 77, expectedVersion: 4 },
      ],
      ['b', { timeoutMs: 77 }],
    ])
    expect(log.machine.epoch).toBe(2)
  })

  test('refuses a backup capture without a quorum', async () => {
    const held = leaderWith().ask({ op: 'capture', shard: 0, cut: 1 })
    await expect(held).rejects.toMatchObject({ code: 'NO_QUORUM' })
  })
})

describe('UserKeeper', () => {
  /** The keeper on the shard map leader. Host c is unreachable, and d does not confirm changes. */
  function keeperOf() {
    const clock = new ManualClock()
    const machine = shardMapMachine(mapOf(1))
    const access = new Access({ clock, logger: silentLogger, timeMs: () => 0 })
    const hooks = { beforePropose: (): Promise<void> | void => {}, reads: 0, learnt: 0 }
    const apply = (payload: Uint8Array): unknown =>
      (machine.apply([{ index: 1, payload }]) as readonly unknown[])[0]
    const propose = async (payload: Uint8Array): Promise<unknown> => {
      await hooks.beforePropose()
      return apply(payload)
    }
    const host = { id: 'a', clock, logger: silentLogger, reachable: (id: string) => id !== 'c' }
    const keeper = new UserKeeper({
      store: { access, host, timeMs: () => 5_000, owners: { learn: () => hooks.learnt++ } },
      mark: { exists: false, create: async () => {} },
      placement: () => machine.placement,
      held: () => undefined,
      map: () => ({ replica: { consensus, readBarrier: async () => {}, propose }, machine }),
      fetch: async () => {},
      askLeader: () => (hooks.reads++, Promise.reject(new Error('no quorum'))),
      ask: async (id: string, { version }: { version: number }) => {
        if (id === 'd' && version > 0) throw new QuorateError('TIMEOUT', 'no answer')
      },
    } as unknown as UserKeeperContext)
    const answer = async (request: UserRequest, timeoutMs = 1_000): Promise<unknown> =>
      parsed(await keeper.answer(request, timeoutMs))
    const change = (one: typeof ROOT, operation: string, timeoutMs?: number): Promise<unknown> =>
      answer({ op: 'user-change', change: one, operation }, timeoutMs)
    return { clock, machine, access, keeper, hooks, apply, answer, change }
  }

  test('applies a retried change once, and lists the hosts that have not confirmed it', async () => {
    const { change, machine } = keeperOf()
    for (const _ of [1, 2]) expect(await change(ROOT, 'o1')).toEqual({ behind: ['c', 'd'] })
    expect(machine.users.version).toBe(1)
  })

  test('lists users by name, without secrets or pruned expired tokens', async () => {
    const { change, answer } = keeperOf()
    await change(ROOT, 'o1')
    await change({ type: 'add', name: 'ada' }, 'o2')
    for (const expiresMs of [5_000, 5_001, 9_000]) {
      const token = { id: `t${expiresMs}`, hash: 'secret', createdMs: 1, expiresMs }
      await change({ type: 'add-token', name: 'ada', token }, token.id)
    }
    const tokens = [5_001, 9_000].map((expiresMs) => ({
      id: `t${expiresMs}`,
      createdMs: 1,
      expiresMs,
    }))
    expect(await answer({ op: 'user-list' })).toEqual([
      { name: 'ada', grants: [], hasPassword: false, tokens },
      { name: 'root', grants: [{ prefix: '', rights: ['admin'] }], hasPassword: true, tokens: [] },
    ])
  })

  test.each([
    [15, { value: {} }],
    [16, { error: { code: 'UNAVAILABLE' } }],
  ])(
    'recomputes a change after each of %d concurrent changes, up to the retry limit',
    async (others, outcome) => {
      const { change, machine, hooks, apply } = keeperOf()
      await change(ROOT, 'o1')
      hooks.beforePropose = () => {
        const { version: base } = machine.users
        if (base <= others)
          apply(encodeChange({ type: 'users', base, records: [], order: `x${base}` }))
      }
      const added = tracked(change({ type: 'add', name: 'ada' }, 'o2'))
      await turn()
      expect(added).toMatchObject(outcome)
      expect(machine.users.users).toHaveLength('value' in outcome ? 2 : 1)
    },
  )

  test('does not apply a change that timed out in the queue', async () => {
    const { change, machine, hooks, clock } = keeperOf()
    hooks.beforePropose = () => clock.advance(1_000)
    const [first, late] = [change(ROOT, 'o1'), change({ type: 'add', name: 'ada' }, 'o2')]
    await expect(late).rejects.toMatchObject({ code: 'UNAVAILABLE' })
    await first
    expect(machine.users.version).toBe(1)
  })

  test('refreshes from a quorum every five seconds while users exist, and fetches session owners', () => {
    const { keeper, access, clock, hooks } = keeperOf()
    keeper.look()
    expect([keeper.isDue, hooks.learnt]).toEqual([false, 0])
    access.install({ version: 1, users: [] })
    keeper.confirmed({ ...mapOf(1), users: 1 }, 0)
    keeper.look()
    clock.advance(4_999)
    expect([keeper.isDue, hooks.learnt, access.has('ada')]).toEqual([false, 1, false])
    clock.advance(1)
    expect(keeper.isDue).toBe(true)
  })

  test.each([
    ['immediately if no quorum has responded since the start', undefined, false, true],
    ['not yet if a quorum reported no users', undefined, true, false],
    ['not yet for a first user, whose call it would abort', 0, false, false],
  ])('enables authentication at the request of a peer: %s', async (_, after, isConfirmed, isOn) => {
    const { keeper, access, answer } = keeperOf()
    if (isConfirmed) keeper.confirmed(mapOf(1), 0)
    expect(await answer({ op: 'users-seen', version: 0, after })).toEqual({ wasOn: false })
    expect(access.isOn).toBe(isOn)
    keeper.confirmed(mapOf(1), 0)
    expect(access.isOn).toBe(false)
  })

  test('enables authentication once the map has users, and confirms only versions that it has read', async () => {
    const { keeper, access, answer, hooks } = keeperOf()
    keeper.installed({ ...mapOf(2), users: 1 })
    expect([access.isOn, hooks.reads]).toEqual([true, 1])
    const seen = answer({ op: 'users-seen', version: 1 })
    await expect(seen).rejects.toMatchObject({ code: 'UNAVAILABLE' })
  })
})

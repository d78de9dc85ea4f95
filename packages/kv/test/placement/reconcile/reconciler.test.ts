// One host that follows the map, with a leader that answers as a test says: when it starts and drops replicas, what it
// answers to others, and how it keeps and changes users.
import { LocalSets, Reconciler, encodeChange, hostTable } from '@quorate/cluster/internal'
import type {
  HostMark,
  ReconcilerContext,
  ShardMap,
  ShardPlacement,
} from '@quorate/cluster/internal'
import { QuorateError, decodeUtf8, noMetrics, silentLogger, sleep } from '@quorate/core'
import { describe, expect, onTestFinished, test } from 'vitest'
import { Access } from '../../../src/access/access.ts'
import { reconcilerHooks } from '../../../src/placement/reconcile/reconciler-hooks.ts'
import type { HookedStore } from '../../../src/placement/reconcile/reconciler-hooks.ts'
import type { UserRequest } from '../../../src/users/requests.ts'
import { decodeAdmin, encodeAdmin, encodeAnswerJson } from '../../../src/protocol/admin.ts'
import type { AdminRequest } from '../../../src/protocol/admin.ts'
import { answerForGroup } from '../../../src/placement/reconcile/group-requests.ts'
import { shardMapMachine } from '../../../src/placement/map/shard-map-machine.ts'
import type { ShardMapChange } from '../../../src/protocol/map-changes.ts'
import { UserKeeper } from '../../../src/placement/reconcile/user-keeper.ts'
import type { UserKeeperContext } from '../../../src/placement/reconcile/user-keeper.ts'
import type { ClusterMap } from '../../../src/routing/routes.ts'
import type { Store } from '../../../src/replica/store.ts'
import { Log } from '../../support/machine.ts'
import { ManualClock } from '../../support/manual-clock.ts'
import { pass, tracked, turn } from '../../support/turns.ts'
import { ROOT, consensus } from '../../support/users.ts'

const voters = ['a', 'b', 'c']
const mapOf = (version: number, shard: Partial<ShardPlacement> = {}): ShardMap => ({
  version,
  shards: [{ epoch: 1, voters, ...shard }],
  hosts: hostTable(['a', 'b', 'c', 'd'].map((id) => [id, 'active'] as const)),
  paused: false,
  map: { hosts: voters },
})
const MOVED = { epoch: 2, voters: ['b', 'c', 'd'], left: ['a'] }
const parsed = (bytes: Uint8Array): unknown => JSON.parse(decodeUtf8(bytes))

/** Host a, which founds the map and its only shard, or host d, which has neither. */
class Follower {
  readonly clock = new ManualClock()
  readonly machine = shardMapMachine(mapOf(1))
  readonly reconciler: Reconciler
  readonly events: string[] = []
  readonly installed: ClusterMap[] = []
  /** The map of a quorum; `undefined`: there is none. */
  confirmed: ShardMap | undefined = mapOf(1)
  fetches = 0
  leader: string | undefined = 'b'
  isOpen = false
  isStored = false
  opens = true
  hasQuorum = true
  #index = 0

  constructor(
    id: 'a' | 'd',
    own: Partial<ReconcilerContext> & { isStored?: boolean; usersMark?: HostMark } = {},
  ) {
    const { clock, machine } = this
    this.isStored = own.isStored === true
    const store = {
      suspects: () => new Set(),
      quota: { bytes: Infinity, roomFor: () => ({ refused: [], isFull: false }) },
      host: {
        id,
        clock,
        logger: silentLogger,
        metrics: noMetrics,
        reachable: (other: string) => other !== 'a',
        stores: () => this.isStored,
        health: () => ({ reasons: [] }),
      },
      access: new Access({ clock, logger: silentLogger, timeMs: () => 0 }),
      routes: { version: 1, all: [] },
      callers: [],
      owners: { learn() {} },
      router: {
        admin: async () => {
          // The limit ends a loop without a pause.
          if (++this.fetches > 200 || this.confirmed === undefined)
            throw new QuorateError('TIMEOUT', 'no quorum')
          return encodeAnswerJson(this.confirmed)
        },
      },
      ask: () => Promise.reject(new Error('no answer')),
      install: (map: ClusterMap) => this.installed.push(map),
      replica: (shard: number) =>
        shard === 0 && this.isOpen ? { machine: { epoch: Infinity } } : undefined,
      hasFailed: () => false,
      group: () => 'kv-0',
      remove: () => (this.isOpen = false),
      dropped() {},
    }
    const replica = {
      id,
      status: 'open',
      consensus: () => ({ leader: this.leader, membership: { voters, learners: [] } }),
      takeSnapshot: async () => {},
      readBarrier: async (mode: string) => {
        if (mode === 'quorum' && !this.hasQuorum) throw new QuorateError('NO_QUORUM', 'cut off')
      },
    }
    const hooked = { store, usersMark: { exists: false }, ...own } as unknown as HookedStore
    this.reconciler = new Reconciler(
      {
        store,
        mapHosts: voters,
        known: [],
        isFresh: id === 'a',
        waitsForMap: false,
        loss: {
          confirmed() {},
          mayHaveHeld: () => false,
          hasGrown: () => false,
          hasEnded: async () => true,
        },
        initial: machine.placement,
        sets: new LocalSets(hooked.store),
        intervalMs: 100,
        map: () => (id === 'a' ? { replica, machine } : undefined),
        holdMap: async (hold: boolean) => void this.events.push(`hold the map: ${hold}`),
        dropMap: async () => {},
        startReplica: async (_: number, members?: readonly string[]) => {
          if (!this.opens) throw new Error('a damaged log')
          this.events.push(members === undefined ? 'join' : 'found')
          this.isOpen = this.isStored = true
        },
        dropReplica: async () => {
          this.events.push('drop')
          this.isStored = false
        },
        ...own,
      } as unknown as ReconcilerContext,
      (tools) => reconcilerHooks(hooked, tools),
    )
    onTestFinished(() => this.reconciler.close())
  }

  async start(): Promise<this> {
    await this.reconciler.start()
    await turn()
    return this
  }

  /** This host's replica of the map applies the move of the shard from a to d. */
  applyMove(): void {
    const changes: readonly ShardMapChange[] = [
      { type: 'plan', shard: 0, epoch: 1, to: MOVED.voters, reason: '' },
      { type: 'complete', shard: 0, move: 1 },
    ]
    void this.machine.apply(
      changes.map((change) => ({ index: ++this.#index, payload: encodeChange(change) })),
    )
  }

  /** What it has done with replicas after so many polls. */
  async poll(times = 1): Promise<readonly string[]> {
    await pass(this.clock, times * 100, 100)
    return this.events.splice(0)
  }

  async answer(request: AdminRequest): Promise<unknown> {
    return parsed(await this.reconciler.answer(encodeAdmin(request), 1_000))
  }
}

describe('a host that follows the map', () => {
  test('drops a replica only once a quorum has confirmed its move, and its own map has that version', async () => {
    const host = await new Follower('a').start()
    expect(await host.poll()).toEqual(['found'])
    host.confirmed = undefined
    host.applyMove()
    expect(await host.poll(3)).toEqual([])
    // The quorum has not seen the end of the move.
    host.confirmed = mapOf(2)
    expect(await host.poll(3)).toEqual([])
    host.confirmed = mapOf(4, MOVED)
    expect(await host.poll(3)).toEqual([])
    void host.machine.apply([{ index: 3, payload: encodeChange({ type: 'pause', paused: true }) }])
    expect(await host.poll()).toEqual(['drop'])
  })

  test('drops a stored replica that moves away before it is opened', async () => {
    let recorded = (): void => {}
    const recording = new Promise<boolean>((resolve) => (recorded = () => resolve(true)))
    const loss = { confirmed() {}, hasGrown: () => false, hasEnded: () => recording }
    const host = new Follower('d', { isStored: true, loss } as unknown as ReconcilerContext)
    host.confirmed = undefined
    await host.start()
    host.confirmed = mapOf(3, MOVED)
    await host.poll()
    host.confirmed = mapOf(5, { epoch: 3 })
    await host.poll()
    recorded()
    expect(await host.poll(3)).toEqual(['drop'])
  })

  test.each([
    ['its map is behind', 4],
    ['its disk refuses', 3],
  ])('tries to drop a replica once in each poll while %s', async (_, version) => {
    const dropReplica = (): Promise<void> => Promise.reject(new Error('a full disk'))
    const host = await new Follower('a', { dropReplica }).start()
    await host.poll()
    host.confirmed = mapOf(version, MOVED)
    host.applyMove()
    await host.poll()
    expect(host.fetches).toBeLessThan(10)
    host.fetches = 0
    await host.poll(3)
    expect(host.fetches).toBe(3)
  })

  test.each([
    [{}, ['found']],
    [MOVED, []],
    [{ left: ['a'] }, ['join']],
  ])('begins nothing after a restart until a quorum has said %j', async (shard, events) => {
    const host = new Follower('a', { isFresh: false })
    host.confirmed = undefined
    await host.start()
    expect(await host.poll(3)).toEqual([])
    host.confirmed = mapOf(3, shard)
    expect(await host.poll(2)).toEqual(events)
  })

  test('opens what it has stored without a quorum, and drops what a quorum has elsewhere', async () => {
    const [member, other] = [
      new Follower('a', { isFresh: false, isStored: true }),
      new Follower('d', { isStored: true }),
    ]
    member.confirmed = other.confirmed = undefined
    expect(await (await member.start()).poll()).toEqual(['found'])
    expect(await (await other.start()).poll(2)).toEqual([])
    other.confirmed = mapOf(1)
    expect(await other.poll(2)).toEqual(['drop'])
  })

  test.each([
    [MOVED, ['join']],
    [{ epoch: 3 }, []],
  ])(
    'creates a replica only once it has recorded that the store has users, by the map of then: %j',
    async (shard, events) => {
      let finish = (): void => {}
      const made = new Promise<void>((resolve) => (finish = resolve))
      const usersMark = { exists: false, create: () => made } as unknown as HostMark
      const host = new Follower('d', { usersMark })
      host.confirmed = { ...mapOf(3, MOVED), users: 1 }
      await host.start()
      host.confirmed = { ...mapOf(4, shard), users: 1 }
      const before = await host.poll()
      finish()
      expect([before, await host.poll()]).toEqual([[], events])
    },
  )

  test('drops a replica that does not open also if its own map was behind at the first attempt', async () => {
    const host = Object.assign(new Follower('a', { isStored: true }), { opens: false })
    await (await host.start()).poll()
    host.confirmed = mapOf(4, MOVED)
    host.applyMove()
    expect(await host.poll()).toEqual([])
    void host.machine.apply([{ index: 3, payload: encodeChange({ type: 'pause', paused: true }) }])
    expect(await host.poll()).toEqual(['drop'])
  })

  test('is prepared for a shard while another one takes longer than a poll to fail to open', async () => {
    const startReplica = async (shard: number): Promise<void> => {
      if (shard === 0) return void (host.isOpen = true)
      await sleep(host.clock, 300, over.signal)
      throw new Error('a long log that is damaged')
    }
    const over = new AbortController()
    const host = new Follower('d', { startReplica })
    onTestFinished(() => over.abort())
    host.confirmed = { ...mapOf(3), shards: [MOVED, MOVED] }
    await (await host.start()).poll(20)
    const prepared = tracked(host.answer({ op: 'prepare', shard: 0 }))
    await host.poll(10)
    expect(prepared).toMatchObject({ value: true })
  })

  test('asks for no removal while only its own map has a replica elsewhere', async () => {
    const host = new Follower('a', { isFresh: false, isStored: true })
    host.confirmed = undefined
    await (await host.start()).poll()
    host.fetches = 0
    host.applyMove()
    await turn()
    expect(host.fetches).toBe(0)
  })

  test('routes to both sides of a move, and takes no older map', async () => {
    const host = await new Follower('d').start()
    const move = { id: 1, to: MOVED.voters, reason: '' }
    host.confirmed = { ...mapOf(5, { move }), map: { hosts: voters, move } }
    expect((await host.poll()).toSorted()).toContain('join')
    host.confirmed = mapOf(4)
    await host.poll()
    const all = ['a', 'b', 'c', 'd']
    expect(host.installed.at(-1)).toMatchObject({ version: 5, shards: [{ members: all }] })
    expect(await host.answer({ op: 'where' })).toEqual(all)
  })

  test.each([
    ['a', 'b', 2],
    ['a', undefined, 16],
    ['d', 'b', 16],
  ] as const)(
    'as %s, with the leader %s, asks a quorum in %d of 16 polls',
    async (id, leader, count) => {
      const host = await Object.assign(new Follower(id), { leader }).start()
      await host.poll()
      host.fetches = 0
      await host.poll(16)
      expect(host.fetches).toBe(count)
      await host.reconciler.close()
      expect(host.clock.pending).toBe(0)
    },
  )

  test('reports a replica that does not open until it does, and stays unsound', async () => {
    const host = Object.assign(new Follower('a'), { opens: false })
    await host.start()
    expect(await host.answer({ op: 'failed' })).toEqual({ shards: [0], isUnsound: true })
    const prepared = host.answer({ op: 'prepare', shard: 0 })
    await expect(prepared).rejects.toMatchObject({ code: 'UNAVAILABLE' })
    host.opens = true
    await host.poll()
    expect(await host.answer({ op: 'failed' })).toEqual({ shards: [], isUnsound: true })
    expect(await host.answer({ op: 'prepare', shard: 0 })).toBe(true)
  })

  test.each<AdminRequest>([
    { op: 'placement' },
    { op: 'outcome', operation: 'o' },
    { op: 'user-list' },
    { op: 'user-records' },
  ])('answers %j only with a quorum, and otherwise names a host of the map', async (request) => {
    const cutOff = Object.assign(new Follower('a'), { hasQuorum: false })
    await expect(cutOff.answer(request)).rejects.toMatchObject({ code: 'NO_QUORUM' })
    const refusal = { code: 'NOT_LEADER', details: { leader: 'b' } }
    await expect(new Follower('d').answer(request)).rejects.toMatchObject(refusal)
  })

  test('is not prepared for the map until it has a replica of it', async () => {
    const prepared = new Follower('d').answer({ op: 'prepare-map' })
    await expect(prepared).rejects.toMatchObject({ code: 'UNAVAILABLE' })
    expect(await new Follower('a').answer({ op: 'prepare-map' })).toBe(true)
  })

  test('takes no records of users as a change of the placement', async () => {
    const command = { type: 'users', base: 0, records: [], order: 'o' } as const
    const changed = new Follower('a').answer({ op: 'change', command })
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
    const store = { host: { id: 'a' }, ...time, replica: () => served } as unknown as Store
    return {
      ask: (request) => answerForGroup(store, decodeAdmin(encodeAdmin(request)), 77),
      calls,
      log,
    }
  }

  test('has settled members once the log of their first report is committed, also under load', async () => {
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

  test('says how far peers that have answered are behind, and whether its members are settled', async () => {
    const viewOf = async (status?: object): Promise<unknown> =>
      parsed(await leaderWith(status).ask({ op: 'group', shard: 0 }))
    expect(await viewOf()).toEqual(expect.objectContaining({ behind: { b: 3 }, settled: true }))
    expect(await viewOf({ membership: { outgoing: voters } })).toMatchObject({ settled: false })
    const refusal = { code: 'NOT_LEADER', details: { leader: 'b' } }
    await expect(viewOf({ role: 'follower', leader: 'b' })).rejects.toMatchObject(refusal)
  })

  test('changes the members of one version, within the time of the request', async () => {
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

  test('holds no state for a backup without a quorum', async () => {
    const held = leaderWith().ask({ op: 'capture', shard: 0 })
    await expect(held).rejects.toMatchObject({ code: 'NO_QUORUM' })
  })
})

describe('the keeper of users', () => {
  /** The keeper of the leader of the map; host c is away, and d does not confirm changes. */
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

  test('carries a change out once, and names the hosts that have not confirmed it', async () => {
    const { change, machine } = keeperOf()
    for (const _ of [1, 2]) expect(await change(ROOT, 'o1')).toEqual({ behind: ['c', 'd'] })
    expect(machine.users.version).toBe(1)
  })

  test('lists users by name, without secrets, and without tokens that had expired at the last one', async () => {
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
  ])('works a change out anew after each of %d others', async (others, outcome) => {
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
  })

  test('makes no change whose time has passed behind another one', async () => {
    const { change, machine, hooks, clock } = keeperOf()
    hooks.beforePropose = () => clock.advance(1_000)
    const [first, late] = [change(ROOT, 'o1'), change({ type: 'add', name: 'ada' }, 'o2')]
    await expect(late).rejects.toMatchObject({ code: 'UNAVAILABLE' })
    await first
    expect(machine.users.version).toBe(1)
  })

  test('asks a majority every five seconds while there are users, and others for their sessions', () => {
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
    ['at once if no majority has answered since its start', undefined, false, true],
    ['not yet if a majority has had no users', undefined, true, false],
    ['not yet for a first user, whose call it would abort', 0, false, false],
  ])('checks clients when another host asks for it: %s', async (_, after, isConfirmed, isOn) => {
    const { keeper, access, answer } = keeperOf()
    if (isConfirmed) keeper.confirmed(mapOf(1), 0)
    expect(await answer({ op: 'users-seen', version: 0, after })).toEqual({ wasOn: false })
    expect(access.isOn).toBe(isOn)
    keeper.confirmed(mapOf(1), 0)
    expect(access.isOn).toBe(false)
  })

  test('checks clients as soon as a map has users, and confirms no version that it cannot read', async () => {
    const { keeper, access, answer, hooks } = keeperOf()
    keeper.installed({ ...mapOf(2), users: 1 })
    expect([access.isOn, hooks.reads]).toEqual([true, 1])
    const seen = answer({ op: 'users-seen', version: 1 })
    await expect(seen).rejects.toMatchObject({ code: 'UNAVAILABLE' })
  })
})

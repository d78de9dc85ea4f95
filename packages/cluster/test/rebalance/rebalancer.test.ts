// The rebalancer against fake groups and hosts: the steps of a move, its cancellation, and the effect of each option.
import { QuorateError, noMetrics, silentLogger } from '@quorate/core'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { pass, settled } from '@quorate/test-support/time/outcome'
import { describe, expect, onTestFinished, test } from 'vitest'
import { MapMachine, encodeChange, hostTable } from '../../src/map/map-machine.ts'
import { THE_MAP, encodeAnswerJson } from '../../src/protocol/admin.ts'
import { decodeRequest } from '../../src/protocol/request-checks.ts'
import type { FailedReplicas, PlacementRequest, ReplicaProgress } from '../../src/protocol/admin.ts'
import type { PlacementChange } from '../../src/protocol/map-changes.ts'
import { okReply } from '../../src/protocol/reply.ts'
import type { ShardMap } from '../../src/protocol/shard-map.ts'
import { Rebalancer } from '../../src/rebalance/rebalancer.ts'
import type {
  RebalanceOptions,
  RebalancerContext,
  RebalancerHooks,
} from '../../src/rebalance/context.ts'

/** Hosts are letters. */
const ids = (letters: string): string[] => letters.split('')

/** A group as its leader sees it. A learner has not responded until `behind` lists it. */
class Group {
  leader: string
  membership: { voters: string[]; learners: string[]; outgoing: string[]; version: number }
  behind: Record<string, number> = {}
  bytes = 1_000

  constructor(voters: string) {
    this.leader = voters[0] as string
    this.membership = { voters: ids(voters), learners: [], outgoing: [], version: 1 }
  }

  change(voters: readonly string[], learners: readonly string[], version: number): string {
    if (version !== this.membership.version) throw new QuorateError('CONFLICT', 'another version')
    this.membership = {
      voters: [...voters],
      learners: [...learners],
      outgoing: [],
      version: version + 1,
    }
    return `members ${voters.join('')}+${learners.join('')}`
  }
}

interface Layout {
  /** The voters of each shard. */
  readonly shards?: readonly string[]
  readonly hosts?: string
  readonly mapHostsAsked?: number
}

/** A store whose map is on a, b and c, and is led by a. */
class World {
  readonly clock = new ManualClock()
  readonly machine: MapMachine
  readonly groups: readonly Group[]
  readonly map = new Group('abc')
  readonly rebalancer: Rebalancer
  readonly unreachable = new Set<string>()
  readonly suspects = new Set<string>()
  /** Hosts that refuse leadership transfers. */
  readonly refusing = new Set<string>()
  readonly failed: Record<string, FailedReplicas> = {}
  /** What each host responds about its replicas, or the error code instead. */
  problems: Record<string, ReplicaProgress['problem'] | 'TIMEOUT'> = {}
  readonly metrics: Record<string, number> = {}
  /** Called before each quorum read of the map. */
  onBarrier: (options: { signal: AbortSignal }) => Promise<void> | void = () => {}
  planCalls = 0
  readonly warnings: object[] = []
  readonly #steps: string[] = []
  #index = 0

  constructor(
    options: RebalanceOptions,
    { shards = ['abc'], hosts = 'abcd', mapHostsAsked = 3 }: Layout = {},
  ) {
    this.groups = shards.map((voters) => new Group(voters))
    this.machine = new MapMachine({
      version: 1,
      shards: shards.map((voters) => ({ epoch: 1, voters: ids(voters) })),
      hosts: hostTable(ids(hosts).map((id) => [id, 'active'] as const)),
      paused: false,
      map: { hosts: ids('abc') },
    })
    const { machine, metrics } = this
    const reconciler = {
      ask: async (host: string, request: PlacementRequest) => this.#onHost(host, request),
    }
    const routes = this.groups.map(({ leader }, shard) => ({ shard, leader }))
    const store = {
      name: 'kv',
      host: {
        clock: this.clock,
        logger: { ...silentLogger, warn: (fields: object) => this.warnings.push(fields) },
        metrics: {
          ...noMetrics,
          gauge: (name: string) => ({ set: (value: number) => (metrics[name] = value) }),
          counter: (name: string) => ({
            add: (by: number) => (metrics[name] = (metrics[name] ?? 0) + by),
          }),
        },
        reachable: (id: string) => !this.unreachable.has(id),
      },
      ask: async (host: string) => okReply(1, this.#onHost(host, { op: 'failed' })),
      suspects: () => this.suspects,
      replica: () => undefined,
      routes: { route: (shard: number) => routes[shard] },
      router: {
        admin: async (_: unknown, payload: Uint8Array) => this.#onShard(decodeRequest(payload)),
      },
    }
    const map = { replica: this.#mapReplica(), machine }
    // Each host has a zone of its own name.
    const zones = new Map(ids(hosts).map((id) => [id, [id]]))
    const context = { store, reconciler, map, replicas: 3, mapHostsAsked, zones }
    this.rebalancer = new Rebalancer({
      ...context,
      options: { balanceLeaders: false, ...options },
      extend: (): RebalancerHooks => ({
        reset() {},
        resume() {},
        addObstacles() {},
        plan: async () => void this.planCalls++,
        beforeComplete: async (shard, { epoch }) =>
          void this.#steps.push(`${shard}: fence ${epoch + 1}`),
        idle: async () => {},
      }),
    } as unknown as RebalancerContext)
    onTestFinished(() => this.rebalancer.close())
  }

  get placement(): ShardMap {
    return this.machine.placement
  }

  get group(): Group {
    return this.groups[0] as Group
  }

  /** Applies a change from an operator or another leader. */
  submit(change: PlacementChange): this {
    this.#apply(encodeChange(change))
    return this
  }

  move(to: string, dead?: string, shard = 0): this {
    return this.submit({ type: 'plan', shard, epoch: 1, to: ids(to), reason: 'a test', dead })
  }

  /** Advances the clock to the next check, and returns the steps that the check took. */
  async check(afterMs = 1_000): Promise<string[]> {
    this.clock.time += Math.max(0, afterMs - 1_000)
    await pass(this.clock, Math.min(afterMs, 1_000))
    return this.#steps.splice(0)
  }

  #apply(payload: Uint8Array): Uint8Array {
    const results = this.machine.apply([{ index: ++this.#index, payload }])
    return (results as readonly Uint8Array[])[0] as Uint8Array
  }

  #lead(group: Group, to: string, name: string): void {
    this.#steps.push(`${name}: lead ${to}`)
    if (this.refusing.has(to)) throw new QuorateError('TIMEOUT', 'it does not lead')
    group.leader = to
  }

  #mapReplica(): object {
    const { map } = this
    return {
      id: 'a',
      consensus: () => ({
        role: map.leader === 'a' ? 'leader' : 'follower',
        membership: map.membership,
        commitIndex: 1_000,
        peers: Object.entries(map.behind).map(([id, by]) => ({ id, matchIndex: 1_000 - by })),
      }),
      readBarrier: async (_: string, options: { signal: AbortSignal }) => this.onBarrier(options),
      propose: async (payload: Uint8Array) => {
        const change = JSON.parse(new TextDecoder().decode(payload)) as {
          type: string
          shard?: number
          to?: string[]
          move?: number
        }
        const { type, shard = 'map', to = [], move } = change
        // There is no move 0: its cancellation changes nothing.
        if (move !== 0) this.#steps.push(`${shard}: ${type} ${to.toSorted().join('')}`.trim())
        return this.#apply(payload)
      },
      changeMembership: async (
        { voters, learners }: Group['membership'],
        { expectedVersion }: { expectedVersion: number },
      ) => this.#steps.push(`map: ${map.change(voters, learners, expectedVersion)}`),
      transferLeadership: async (to: string) => this.#lead(map, to, 'map'),
    }
  }

  #onHost(host: string, request: PlacementRequest): Uint8Array {
    if (request.op === 'progress') {
      const problem = this.problems[host]
      if (problem === 'TIMEOUT') throw new QuorateError(problem, '')
      return encodeAnswerJson({ problem })
    }
    if (request.op === 'prepare') this.#steps.push(`${request.shard}: prepare ${host}`)
    if (request.op === 'prepare-map') this.#steps.push(`map: prepare ${host}`)
    return encodeAnswerJson(this.failed[host] ?? { shards: [], isUnsound: false })
  }

  #onShard(request: PlacementRequest): Uint8Array {
    if (!('shard' in request)) throw new Error(request.op)
    const { shard } = request
    const group = this.groups[shard] as Group
    if (this.unreachable.has(group.leader)) throw new QuorateError('TIMEOUT', 'no leader')
    if (request.op === 'transfer' && request.waitUntilReady === true)
      this.#lead(group, request.to, `${shard}`)
    if (request.op === 'membership') {
      this.#steps.push(
        `${shard}: ${group.change(request.voters, request.learners, request.version)}`,
      )
    }
    const { leader, membership, behind, bytes } = group
    const settled = membership.outgoing.length === 0
    return encodeAnswerJson({ leader, membership, behind, bytes, settled })
  }
}

const PAUSE = { type: 'pause', paused: true } as const
const many = (count: number, voters: string): string[] => Array<string>(count).fill(voters)

describe('a move', () => {
  test.each([
    [undefined, 64],
    [3, 3],
  ])(
    'with lagEntriesMax %s promotes a learner that lags by %d entries',
    async (lagEntriesMax, lag) => {
      const world = new World({ lagEntriesMax }).submit(PAUSE).move('abd')
      expect(await world.check()).toEqual(['0: prepare d', '0: members abc+d'])
      expect(await world.check()).toEqual(['0: prepare d'])
      world.group.behind['d'] = lag + 1
      expect(await world.check()).toEqual(['0: prepare d'])
      expect(world.metrics).toMatchObject({
        kv_moves_pending: 1,
        kv_move_copied_bytes_total: 1_000,
      })
      world.group.behind['d'] = lag
      expect(await world.check()).toEqual([
        '0: prepare d',
        '0: members abd+',
        '0: fence 2',
        '0: complete',
      ])
      expect(await world.check()).toEqual([])
      expect(world.metrics).toMatchObject({ kv_moves_pending: 0 })
    },
  )

  test('away from the leader first transfers leadership to a remaining voter', async () => {
    const world = new World({}).submit(PAUSE).move('bcd')
    await world.check()
    world.group.behind['d'] = 0
    world.refusing.add('b')
    expect(await world.check()).toEqual(['0: prepare d', '0: lead b'])
    expect(await world.check()).toEqual(['0: prepare d', '0: lead c'])
    expect(await world.check()).toContain('0: complete')
  })

  test.each([
    ['0', (world: World) => world.move('bcd')],
    ['map', (world: World) => world.submit({ type: 'map-plan', to: ids('bcd'), reason: 'a test' })],
  ])(
    'of group %s tries a leadership transfer once per host, even with long check intervals',
    async (name, plan) => {
      const world = plan(new World({}).submit(PAUSE))
      await world.check()
      world.group.behind['d'] = world.map.behind['d'] = 0
      world.refusing.add('b').add('c')
      for (const step of ['lead b', 'lead c', 'members bcd+']) {
        expect(await world.check(11_000)).toContain(`${name}: ${step}`)
      }
    },
  )

  test('waits for joint consensus to end, then records its completion', async () => {
    const world = new World({}).submit(PAUSE).move('abd')
    Object.assign(world.group.membership, { voters: ids('abd'), outgoing: ids('abc') })
    expect(await world.check()).toEqual([])
    world.group.membership.outgoing = []
    expect(await world.check()).toEqual(['0: members abd+', '0: fence 2', '0: complete'])
  })

  test('stops when the leader learns that it was cancelled', async () => {
    const world = new World({}).submit(PAUSE).move('abd')
    let reads = 0
    world.onBarrier = () => {
      if (++reads === 2) world.submit({ type: 'cancel', shard: 0, move: 2 })
    }
    expect(await world.check()).toEqual([])
  })

  test('does not fence the shard if another leader has completed it', async () => {
    const world = new World({}).submit(PAUSE).move('abd')
    await world.check()
    world.group.behind['d'] = 0
    world.group.change = () => {
      world.submit({ type: 'complete', shard: 0, move: 2 })
      world.group.membership.learners = []
      return 'members'
    }
    expect(await world.check()).toEqual(['0: prepare d', '0: members'])
  })

  test('of a leaderless shard does not block other moves', async () => {
    const world = new World({}, { shards: ['cab', 'abc'] })
      .submit(PAUSE)
      .move('bcd')
      .move('abd', undefined, 1)
    world.unreachable.add('c')
    expect(await world.check()).toEqual(['1: prepare d', '1: members abc+d'])
  })

  test('charges each new replica to moveBytesPerSecond', async () => {
    const world = new World({ moveBytesPerSecond: 500 }, { shards: ['a', 'abc'] })
    world.submit(PAUSE).move('abc')
    await world.check()
    world.move('abd', undefined, 1)
    expect(await world.check(3_999)).not.toContain('1: members abc+d')
    expect(await world.check()).toContain('1: members abc+d')
    expect(world.metrics['kv_move_copied_bytes_total']).toBe(3_000)
  })

  test.each<readonly [string, (world: World) => void]>([
    ['the failed host returns', (world) => world.unreachable.delete('c')],
    ['its new host fails', (world) => world.unreachable.add('d')],
    ['its new replica fails', (world) => (world.failed['d'] = { shards: [0], isUnsound: true })],
  ])('is cancelled if %s', async (_, inject) => {
    const world = new World({ replaceAfterMs: 1_000 }).submit(PAUSE).move('abd', 'c')
    world.unreachable.add('c')
    await world.check()
    inject(world)
    const steps: string[] = []
    for (let checks = 0; checks < 6; checks++) steps.push(...(await world.check()))
    expect(steps.filter((step) => step !== '0: prepare d')).toEqual([
      '0: members abc+',
      '0: cancel',
    ])
  })

  test.each([
    ['0: cancel', (world: World) => world.move('abd')],
    [
      'map: map-cancel',
      (world: World) => world.submit({ type: 'map-plan', to: ids('abd'), reason: 'a test' }),
    ],
  ])('to an unreachable host ends with "%s" once that host is drained', async (step, plan) => {
    const world = plan(new World({}).submit(PAUSE))
    await world.check()
    world.unreachable.add('d')
    expect(await world.check()).not.toContain(step)
    world.submit({ type: 'host', id: 'd', state: 'draining' })
    expect(await world.check()).toContain(step)
  })

  test('to a draining host completes if that host works', async () => {
    const world = new World({}).submit(PAUSE).move('abd')
    await world.submit({ type: 'host', id: 'd', state: 'draining' }).check()
    world.group.behind['d'] = 0
    expect(await world.check()).toContain('0: complete')
  })

  test('that only removes a voter is cancelled if the remaining voters lack a quorum', async () => {
    const world = new World({ replaceAfterMs: 1_000 }).submit(PAUSE)
    await world.check()
    world.move('ab').unreachable.add('b')
    expect(await world.check()).toEqual(['0: members abc+', '0: cancel'])
  })

  test('completes if the failed host returns after its replacement', async () => {
    const world = new World({}).submit(PAUSE).move('abd', 'c')
    world.group.membership.voters = ids('abd')
    expect(await world.check()).toEqual(['0: members abd+', '0: fence 2', '0: complete'])
  })

  test('has its leftover learners removed once the membership is committed', async () => {
    const world = new World({}, { shards: ['abc', 'abc'] }).submit(PAUSE)
    for (const { membership } of world.groups) membership.learners = ['d']
    world.group.membership.outgoing = ids('abc')
    expect([await world.check(), await world.check()]).toEqual([[], ['1: members abc+']])
    world.group.membership.outgoing = []
    expect(await world.check()).toEqual(['0: members abc+'])
  })
})

describe('a check', () => {
  test.each([
    [undefined, 1_000],
    [250, 250],
  ])('with intervalMs %s runs every %d ms until the rebalancer closes', async (intervalMs, ms) => {
    const world = new World({ intervalMs })
    const seen: number[] = []
    for (const stepMs of [ms - 1, 1, ms - 1, 1]) {
      await pass(world.clock, stepMs)
      seen.push(world.planCalls)
    }
    expect(seen).toEqual([0, 1, 1, 2])
    await world.rebalancer.close()
    expect(world.clock.pending).toBe(0)
  })

  test('that waits for a quorum is aborted by close', async () => {
    const world = new World({})
    world.onBarrier = ({ signal }) =>
      new Promise((_, reject) =>
        signal.addEventListener('abort', () => reject(new Error('closed'))),
      )
    await world.check()
    let isClosed = false
    void world.rebalancer.close().then(() => (isClosed = true))
    await settled()
    expect([isClosed, world.clock.pending]).toEqual([true, 0])
  })

  test('does nothing without a quorum or after losing leadership', async () => {
    const world = new World({}, { shards: many(4, 'abc') })
    world.onBarrier = () => Promise.reject(new Error('no quorum'))
    expect(await world.check()).toEqual([])
    world.onBarrier = () => {}
    await world.check()
    await world.check()
    expect(world.metrics['kv_moves_pending']).toBe(2)
    world.map.leader = 'b'
    expect([await world.check(), world.metrics['kv_moves_pending']]).toEqual([[], 0])
  })

  test.each([
    [{}, 'abcd', 2],
    [{ movesPerHostMax: 3 }, 'abcd', 3],
    [{}, 'abcdefg', 4],
    [{ movesMax: 1 }, 'abcdefg', 1],
    [{ movesMax: 5 }, 'abcdefg', 5],
  ])('with %j and hosts %s starts at most %d moves', async (options, hosts, count) => {
    const world = new World(options, { shards: many(12, 'abc'), hosts })
    await world.check()
    await world.check()
    expect(world.placement.shards.filter(({ move }) => move !== undefined)).toHaveLength(count)
  })

  test('plans no moves while paused, and none to a suspect host', async () => {
    const world = new World({ balanceLeaders: true }, { shards: many(4, 'abc') }).submit(PAUSE)
    world.submit({ type: 'host', id: 'c', state: 'draining' })
    expect([await world.check(), world.planCalls]).toEqual([[], 0])
    world.submit({ type: 'pause', paused: false })
    world.suspects.add('d')
    expect(await world.check()).toEqual(['0: lead b'])
  })
})

describe('an unreachable host', () => {
  test.each([
    [undefined, 300_000],
    [5_000, 5_000],
  ])('with replaceAfterMs %s is replaced after %d ms', async (replaceAfterMs, ms) => {
    for (const [afterMs, steps] of [
      [ms - 1, []],
      [ms, ['map: map-plan abd', '0: plan abd']],
    ] as const) {
      const world = new World({ replaceAfterMs })
      await world.check()
      world.unreachable.add('c')
      expect(await world.check(afterMs)).toEqual(steps)
      const { shards, map } = world.placement
      expect([shards[0]?.move?.dead, map?.move?.dead]).toEqual(
        Array(2).fill(afterMs === ms ? 'c' : undefined),
      )
    }
  })

  test.each<readonly [string, (world: World) => void, (world: World) => void]>([
    [
      'it was reachable',
      (world) => world.unreachable.clear(),
      (world) => world.unreachable.add('c'),
    ],
    ['another host led', (world) => (world.map.leader = 'b'), (world) => (world.map.leader = 'a')],
  ])('has its replacement timer reset after %s', async (_, begin, end) => {
    const world = new World({ replaceAfterMs: 5_000 })
    world.unreachable.add('c')
    await world.check()
    begin(world)
    await world.check(4_000)
    end(world)
    expect([await world.check(), await world.check(3_000)]).toEqual([[], []])
    expect(await world.check(2_000)).toContain('0: plan abd')
  })

  test('is replaced while two of five hosts are suspect', async () => {
    const world = new World({ replaceAfterMs: 1_000 }, { hosts: 'abcde' })
    world.unreachable.add('c')
    world.suspects.add('c').add('e')
    expect([await world.check(), await world.check()]).toEqual([
      [],
      ['map: map-plan abd', '0: plan abd'],
    ])
  })
})

describe('a failed replica', () => {
  test.each([
    [0, '0: plan bce'],
    [THE_MAP, 'map: map-plan bce'],
  ])('of shard %d moves to a healthy host after replaceAfterMs', async (shard, step) => {
    const world = new World({ replaceAfterMs: 60_000 }, { hosts: 'abcde' })
    world.failed['a'] = { shards: [shard], isUnsound: true }
    world.failed['d'] = { shards: [], isUnsound: true }
    // Each check polls one host.
    for (let checks = 0; checks < 5; checks++) await world.check()
    expect(await world.check(55_000)).toEqual([])
    expect(await world.check()).toEqual([step])
  })
})

describe('leadership', () => {
  const layout = { shards: many(3, 'abc'), hosts: 'abc' }

  test.each([
    [undefined, ['0: lead b']],
    [false, []],
  ])('with balanceLeaders %s makes the transfers %j', async (balanceLeaders, steps) => {
    expect(await new World({ balanceLeaders }, layout).check()).toEqual(steps)
  })

  test('is not transferred during a move, or if the leader has changed', async () => {
    const moving = new World({ balanceLeaders: true }, { ...layout, hosts: 'abcd' })
    expect(await moving.move('abd', undefined, 2).check()).not.toContain('0: lead b')
    const world = new World(
      { balanceLeaders: true },
      { ...layout, shards: ['bac', 'abc', 'abc', 'abc'] },
    )
    ;(world.groups[1] as Group).leader = 'c'
    expect(await world.check()).toEqual([])
  })

  test('skips unreachable hosts, and for ten seconds a host that refused a transfer', async () => {
    for (const [afterMs, steps] of [
      [9_999, []],
      [10_000, ['0: lead b']],
    ] as const) {
      const world = new World({ balanceLeaders: true }, layout)
      world.refusing.add('b')
      world.unreachable.add('c')
      expect(await world.check()).toEqual(['0: lead b'])
      expect(await world.check(afterMs)).toEqual(steps)
    }
  })
})

describe('a move of the map', () => {
  const moving = (to: string, options: RebalanceOptions = {}, dead?: string): World =>
    new World(options)
      .submit(PAUSE)
      .submit({ type: 'map-plan', to: ids(to), reason: 'a test', dead })

  test.each([
    [undefined, 64],
    [3, 3],
  ])(
    'with lagEntriesMax %s promotes a learner that lags by %d entries',
    async (lagEntriesMax, lag) => {
      const world = moving('abd', { lagEntriesMax })
      expect(await world.check()).toEqual(['map: prepare d', 'map: members abc+d'])
      expect(await world.check()).toEqual(['map: prepare d'])
      world.map.behind['d'] = lag + 1
      expect(await world.check()).toEqual(['map: prepare d'])
      world.map.behind['d'] = lag
      expect(await world.check()).toEqual([
        'map: prepare d',
        'map: members abd+',
        'map: map-complete',
      ])
    },
  )

  test('does not promote a learner that has never responded', async () => {
    const world = moving('abd', { lagEntriesMax: 5_000 })
    await world.check()
    expect(await world.check()).toEqual(['map: prepare d'])
  })

  test('away from its leader tries a leadership transfer, and continues if all hosts refuse', async () => {
    const world = moving('bcd')
    await world.check()
    world.map.behind['d'] = 0
    world.refusing.add('b').add('c')
    expect(await world.check()).toEqual(['map: prepare d', 'map: lead b'])
    expect(await world.check()).toEqual(['map: prepare d', 'map: lead c'])
    expect(await world.check()).toEqual([
      'map: prepare d',
      'map: members bcd+',
      'map: map-complete',
    ])
  })

  test('waits for joint consensus to end, then completes even if the failed host returns', async () => {
    const world = moving('abd', {}, 'c')
    Object.assign(world.map.membership, { voters: ids('abd'), outgoing: ids('abc') })
    expect(await world.check()).toEqual([])
    world.map.membership.outgoing = []
    expect(await world.check()).toEqual(['map: map-complete'])
  })

  test.each<readonly [string, (world: World) => void]>([
    ['the failed host returns', (world) => world.unreachable.delete('c')],
    ['its new host fails', (world) => world.unreachable.add('d')],
  ])('is cancelled if %s', async (_, inject) => {
    const world = moving('abd', { replaceAfterMs: 1_000 }, 'c')
    world.unreachable.add('c')
    await world.check()
    inject(world)
    expect(await world.check()).toEqual(['map: members abc+', 'map: map-cancel'])
  })

  test('is cancelled if its new replica fails', async () => {
    const world = moving('abd', { replaceAfterMs: 1_000 })
    await world.check()
    world.failed['d'] = { shards: [THE_MAP], isUnsound: true }
    for (let checks = 0; checks < 6; checks++) await world.check()
    expect([world.placement.map, world.map.membership.learners]).toEqual([
      { hosts: ids('abc') },
      [],
    ])
  })

  test.each([
    [3, []],
    [5, ['map: map-plan abcde']],
  ])('with a target of %d voters plans %j', async (mapHostsAsked, steps) => {
    expect(await new World({}, { hosts: 'abcde', mapHostsAsked }).check()).toEqual(steps)
  })
})

describe('kv_moves_stuck', () => {
  async function stuckAfter(world: World, ms: number): Promise<number | undefined> {
    await world.check(ms)
    return world.metrics['kv_moves_stuck']
  }

  test('counts a copy after ten minutes, until it has caught up', async () => {
    const world = new World({}).submit(PAUSE).move('abd')
    await world.check()
    await world.check()
    expect([await stuckAfter(world, 599_000), await stuckAfter(world, 1_000)]).toEqual([0, 1])
    expect(world.rebalancer.jobs.stuck).toEqual([
      ['shard 0', 'the replica on host d has not caught up'],
    ])
    world.group.behind['d'] = 0
    expect(await stuckAfter(world, 1_000)).toBe(0)
  })

  test('counts a host that has rebuilt no replica for ten minutes', async () => {
    const world = new World({}).submit(PAUSE)
    for (const rebuilding of [2, 1]) {
      world.failed['b'] = { shards: [], isUnsound: false, rebuilding }
      // Each check asks one host.
      for (let check = 0; check < 6; check++) await world.check()
      expect([await stuckAfter(world, 590_000), await stuckAfter(world, 10_000)]).toEqual([0, 1])
    }
  })

  test('counts a drain without a destination after a minute, on the leader only', async () => {
    const world = new World({}, { hosts: 'abc' }).submit({
      type: 'host',
      id: 'c',
      state: 'draining',
    })
    await world.check()
    expect([await stuckAfter(world, 59_000), await stuckAfter(world, 1_000)]).toEqual([0, 1])
    world.map.leader = 'b'
    expect(await stuckAfter(world, 1_000)).toBe(0)
  })
})

test('a group does not shrink to a host that has just become unreachable', async () => {
  const world = new World({})
    .submit(PAUSE)
    .move('b')
    .submit({ type: 'map-shrink', to: ['b'], reason: '' })
  world.unreachable.add('b')
  expect(await world.check()).toEqual(['map: map-cancel', '0: members abc+', '0: cancel'])
})

const unwell = (verdict: 'slow' | 'stalled'): FailedReplicas => ({
  shards: [],
  isUnsound: false,
  verdict,
})

describe.each([
  ['a shard', 0],
  ['the map', THE_MAP],
])('progress in a move of %s', (_, shard) => {
  function moving(
    to: string,
    dead?: string,
  ): { world: World; group: Group; isMoving: () => boolean } {
    const world = new World({}).submit(PAUSE)
    const type = to.length < 3 ? 'map-shrink' : 'map-plan'
    if (shard === 0) world.move(to, dead)
    else world.submit({ type, to: ids(to), reason: '', dead })
    const isMoving = (): boolean =>
      (world.placement.shards[shard] ?? world.placement.map)?.move !== undefined
    return { world, group: shard === 0 ? world.group : world.map, isMoving }
  }

  test.each<readonly [string, World['problems'], string]>([
    ['ab', { b: 'joining' }, 'abc'],
    ['ab', { b: 'joining', c: 'stalled' }, 'abc'],
    ['ab', { b: 'stalled' }, 'abc'],
    ['ab', { b: 'TIMEOUT' }, 'abc'],
    ['ab', { c: 'joining' }, 'ab'],
    ['abd', { d: 'stalled' }, 'abc'],
    ['abd', { b: 'stalled' }, 'abd'],
    ['abd', { d: 'behind' }, 'abd'],
    ['abd', { b: 'behind', d: 'behind' }, 'abc'],
    ['abd', { b: 'behind', d: 'behind', c: 'TIMEOUT' }, 'abd'],
  ])('to %s with %j leaves the voters %s until all replicas work', async (to, problems, voters) => {
    const { world, group } = moving(to)
    world.problems = problems
    group.behind['d'] = 0
    await world.check()
    await world.check()
    expect(group.membership.voters).toEqual(ids(voters))
    world.problems = {}
    await world.check()
    expect(group.membership.voters).toEqual(ids(to))
  })

  test('leadership skips a voter with a backlog', async () => {
    const { world, group } = moving('bcd')
    world.problems = { b: 'behind' }
    group.behind['d'] = 0
    await world.check()
    await world.check()
    expect(group.leader).toBe('c')
  })

  test('a stalled target is abandoned ten seconds after its last apply, even if it has exited', async () => {
    const { world, isMoving } = moving('abd')
    for (const index of [1, 2, 3, 3]) {
      world.failed['d'] = { ...unwell('stalled'), applied: [[shard, index]] }
      await world.check(9_000)
    }
    expect(isMoving()).toBe(true)
    world.unreachable.add('d')
    await world.check()
    expect(isMoving()).toBe(false)
  })

  test('a repair continues if the failed host returns stalled', async () => {
    const { world, isMoving } = moving('abd', 'c')
    world.failed['c'] = unwell('stalled')
    await world.check()
    expect(isMoving()).toBe(true)
  })
})

describe('the verdict on a host', () => {
  test.each([
    ['stalled', 'abcde', ['map: map-plan abe', '0: plan abe']],
    ['stalled', 'abcd', []],
    ['slow', 'abcde', ['map: map-plan abe', '0: plan abe']],
    ['slow', 'abcd', ['map: map-plan abd', '0: plan abd']],
  ] as const)('%s on d, among %s, makes a drain plan %j', async (verdict, hosts, steps) => {
    const world = new World({}, { hosts }).submit({ type: 'host', id: 'c', state: 'draining' })
    world.failed['d'] = unwell(verdict)
    expect(await world.check()).toEqual(steps)
  })

  test.each(['slow', 'stalled'] as const)('%s excludes it from balancing', async (verdict) => {
    const world = new World({ balanceLeaders: true }, { shards: many(4, 'abc') })
    world.failed['b'] = world.failed['d'] = unwell(verdict)
    expect(await world.check()).toEqual(['0: lead c'])
  })
})

test('a move whose next voters have lost their majority does not delay other repairs', async () => {
  const layout = { shards: ['bac', 'abc'], hosts: 'abcde' }
  const world = new World({ movesMax: 1, replaceAfterMs: 1_000 }, layout).move('abd')
  world.unreachable.add('b').add('d')
  await world.check()
  expect(await world.check()).toContain('1: plan ace')
})

describe('leaderZone', () => {
  function preferring(wanted: Record<string, string>, shards = ['abc'], options = {}): World {
    const world = new World(options, { hosts: 'abc', shards })
    for (const [id, leaderZone] of Object.entries(wanted))
      world.failed[id] = { shards: [], isUnsound: false, leaderZone }
    return world
  }
  async function stepsOf(world: World, checks: number): Promise<string[]> {
    const steps: string[] = []
    for (let count = 0; count < checks; count++) steps.push(...(await world.check()))
    return steps
  }

  test('moves the shards in one check, and the map once all hosts are up', async () => {
    const world = preferring({ a: 'c', c: 'c' }, many(2, 'abc'), { balanceLeaders: true })
    world.unreachable.add('b')
    expect(await world.check()).toEqual(['0: lead c', '1: lead c'])
    expect(await stepsOf(world, 5)).toEqual([])
    world.unreachable.clear()
    expect(await world.check()).toEqual(['map: lead c'])
  })

  test('does not give the map to a host without the option, which would spread the leaders again', async () => {
    expect(await stepsOf(preferring({ a: 'c' }), 5)).toEqual(['0: lead c'])
  })

  test('moves no leader while a reachable host prefers another zone', async () => {
    const world = preferring({ a: 'c', b: 'b' }, many(2, 'abc'), { balanceLeaders: true })
    expect(await stepsOf(world, 5)).toEqual([])
    world.unreachable.add('b')
    expect(await world.check()).toEqual(['0: lead c', '1: lead c'])
  })

  test('ignores a misspelt zone, and warns once', async () => {
    const world = preferring({ a: 'c', b: 'typo' })
    expect(await stepsOf(world, 40)).toEqual(['0: lead c'])
    expect(world.warnings).toEqual([{ leaderZone: 'typo', setOn: ['b'] }])
  })

  test('waits until the replica has caught up', async () => {
    const world = preferring({ a: 'c' })
    world.problems = { c: 'behind' }
    expect(await stepsOf(world, 3)).toEqual([])
    world.problems = {}
    expect(await stepsOf(world, 5)).toEqual(['0: lead c'])
  })

  test.each([PAUSE, { type: 'host', id: 'c', state: 'cordoned' } as const])(
    'moves no leader after %j',
    async (change) => {
      expect(await stepsOf(preferring({ a: 'c', c: 'c' }).submit(change), 3)).toEqual([])
    },
  )

  test('backs off from a leadership that keeps leaving the zone', async () => {
    const world = preferring({ a: 'c' })
    const seconds: number[] = []
    for (let second = 0; second < 40; second++) {
      if ((await world.check()).length > 0) seconds.push(second)
      world.group.leader = 'a'
    }
    expect(seconds).toEqual([0, 2, 6, 14, 30])
  })
})

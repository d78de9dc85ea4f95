// The planners converge, make no unnecessary moves, and never remove a voter before its replacement exists.
import fc from 'fast-check'
import { mapWith } from '@quorate/test-support/cluster/maps'
import { describe, expect, test } from 'vitest'
import { hostTable, placementChanged } from '../../src/map/map-machine.ts'
import { planMap } from '../../src/plan/map-planner.ts'
import { planLeaders, planMoves } from '../../src/plan/planner.ts'
import type { HostState, ShardMap } from '../../src/protocol/shard-map.ts'

const options = { dead: new Set<string>(), replicas: 3, movesPerHostMax: 2 }

function placed(shards: number, hosts: readonly string[], replicas = 3): ShardMap {
  return {
    version: 1,
    shards: Array.from({ length: shards }, (_, shard) => ({
      epoch: 1,
      voters: Array.from(
        { length: replicas },
        (_, n) => hosts[(shard + n) % hosts.length] as string,
      ).sort(),
    })),
    hosts: hostTable(hosts.map((id) => [id, 'active'] as const)),
    paused: false,
  }
}

function accepted(next: ShardMap | string): ShardMap {
  if (typeof next === 'string') throw new Error(next)
  return next
}

function withState(placement: ShardMap, id: string, state: HostState): ShardMap {
  return accepted(placementChanged(placement, { type: 'host', id, state }, 1))
}

/** Plans and completes moves until none remain. Returns the final map and the number of moved replicas. */
function converge(start: ShardMap, dead: ReadonlySet<string>): { end: ShardMap; moved: number } {
  let placement = start
  let moved = 0
  let index = 10
  for (let round = 0; round < 1_000; round++) {
    const plan = planMoves(placement, { ...options, dead })
    if (plan.length === 0) return { end: placement, moved }
    for (const { shard, epoch, to, reason } of plan) {
      const before = placement.shards[shard]?.voters ?? []
      expect(to.length).toBeGreaterThanOrEqual(Math.min(before.length, 3))
      expect(before.filter((id) => !to.includes(id)).length).toBeLessThanOrEqual(1)
      const move = ++index
      placement = accepted(
        placementChanged(placement, { type: 'plan', shard, epoch, to, reason }, move),
      )
      moved += to.filter((id) => !before.includes(id)).length
    }
    // All moves of one round complete before the next round.
    for (const [shard, { move }] of placement.shards.entries()) {
      if (move !== undefined)
        placement = accepted(
          placementChanged(placement, { type: 'complete', shard, move: move.id }, ++index),
        )
    }
  }
  throw new Error('the planner does not converge')
}

function loads(placement: ShardMap): Map<string, number> {
  const all = new Map(Object.keys(placement.hosts).map((id) => [id, 0]))
  for (const { voters } of placement.shards)
    for (const id of voters) all.set(id, (all.get(id) ?? 0) + 1)
  return all
}

const hostCount = fc.integer({ min: 3, max: 9 })
const shardCount = fc.integer({ min: 1, max: 64 })
const names = (count: number): string[] => Array.from({ length: count }, (_, at) => `h${at}`)

describe('the planner', () => {
  test('plans no moves for a balanced placement', () => {
    expect(planMoves(placed(16, names(4)), options)).toEqual([])
  })

  test('moves only a fair share of replicas to a new host', () => {
    fc.assert(
      fc.property(hostCount, shardCount, (hosts, shards) => {
        const { end: before } = converge(placed(shards, names(hosts)), new Set())
        const { end, moved } = converge(withState(before, 'new', 'active'), new Set())
        const counts = [...loads(end).values()]
        expect(Math.max(...counts) - Math.min(...counts)).toBeLessThanOrEqual(1)
        expect(moved).toBeLessThanOrEqual(Math.ceil((shards * 3) / (hosts + 1)))
      }),
    )
  })

  test('empties a draining host without unnecessary moves', () => {
    fc.assert(
      fc.property(fc.integer({ min: 4, max: 9 }), shardCount, (hosts, shards) => {
        const { end: before } = converge(placed(shards, names(hosts)), new Set())
        const held = loads(before).get('h0') ?? 0
        const { end, moved } = converge(withState(before, 'h0', 'draining'), new Set())
        expect(loads(end).get('h0')).toBe(0)
        expect(end.shards.every(({ voters }) => voters.length === 3)).toBe(true)
        const counts = [...loads(end)].filter(([id]) => id !== 'h0').map(([, count]) => count)
        expect(Math.max(...counts) - Math.min(...counts)).toBeLessThanOrEqual(1)
        expect(moved).toBeLessThanOrEqual(held + hosts)
      }),
    )
  })

  test('replaces a failed host, starting with the shards most at risk', () => {
    const placement = placed(12, names(5))
    const { end } = converge(placement, new Set(['h1']))
    expect(end.shards.every(({ voters }) => voters.length === 3 && !voters.includes('h1'))).toBe(
      true,
    )
    const atRisk = accepted(
      placementChanged(
        accepted(
          placementChanged(
            placement,
            { type: 'plan', shard: 7, epoch: 1, to: ['h1', 'h2'], reason: '' },
            5,
          ),
        ),
        { type: 'complete', shard: 7, move: 5 },
        6,
      ),
    )
    const [first] = planMoves(atRisk, { ...options, dead: new Set(['h1']) })
    expect(first).toMatchObject({ shard: 7, class: 'repair', dead: 'h1' })
  })

  test('replaces a failed replica, and places no replicas on an unhealthy host', () => {
    const placement = withState(placed(4, names(4)), 'new', 'active')
    const failed = new Map([[2, new Set(['h3'])]])
    const plan = planMoves(placement, { ...options, failed, unsound: new Set(['h3']) })
    expect(plan).toMatchObject([
      { shard: 2, class: 'repair', dead: undefined, reason: 'the replica on host h3 has failed' },
    ])
    const unsound = new Set(['new'])
    expect(planMoves(placement, { ...options, unsound })).toEqual([])
  })

  test('ignores failed replicas of a removed host when balancing', () => {
    const placement = withState(placed(16, names(4)), 'new', 'active')
    const failed = new Map([[2, new Set(['gone'])]])
    const plan = planMoves(placement, options)
    expect(plan).not.toEqual([])
    expect(planMoves(placement, { ...options, failed })).toEqual(plan)
  })

  test('repairs shards when two of five hosts have failed', () => {
    const placement = placed(12, names(5))
    const plan = planMoves(placement, { ...options, dead: new Set(['h1', 'h2']) })
    expect(new Set(plan.map((move) => move.class))).toEqual(new Set(['repair']))
  })

  test('postpones balancing and draining during repairs', () => {
    const unbalanced = withState(placed(12, names(5)), 'new', 'active')
    const plan = planMoves(withState(unbalanced, 'h4', 'draining'), {
      ...options,
      dead: new Set(['h1']),
    })
    expect(new Set(plan.map((move) => move.class))).toEqual(new Set(['repair']))
  })

  test('respects movesPerHostMax', () => {
    const plan = planMoves(withState(placed(40, names(4)), 'new', 'active'), options)
    expect(plan.filter(({ to }) => to.includes('new'))).toHaveLength(2)
  })

  test('treats in-flight moves as completed when computing load', () => {
    const all = { ...options, movesPerHostMax: 100 }
    let placement = withState(placed(40, names(4)), 'new', 'active')
    const plan = planMoves(placement, all)
    expect(plan).toHaveLength(24)
    for (const [at, { shard, epoch, to, reason }] of plan.entries()) {
      placement = accepted(
        placementChanged(placement, { type: 'plan', shard, epoch, to, reason }, at + 2),
      )
    }
    expect(planMoves(placement, all)).toEqual([])
  })

  test('moves no replicas to or from a cordoned host', () => {
    const cordoned = withState(withState(placed(12, names(4)), 'h0', 'cordoned'), 'new', 'cordoned')
    expect(planMoves(cordoned, options)).toEqual([])
  })

  test('keeps the replicas of a shard that cannot be placed elsewhere', () => {
    expect(planMoves(withState(placed(4, names(3)), 'h0', 'draining'), options)).toEqual([])
    expect(planMoves(placed(4, names(3)), { ...options, dead: new Set(['h0']) })).toEqual([])
  })

  test('is deterministic', () => {
    const placement = withState(placed(30, names(5)), 'new', 'active')
    expect(planMoves(placement, options)).toEqual(planMoves(structuredClone(placement), options))
  })
})

describe('leaders', () => {
  test('are balanced until leader counts differ by at most one', () => {
    fc.assert(
      fc.property(
        hostCount,
        shardCount,
        fc.array(fc.nat({ max: 2 }), { minLength: 64, maxLength: 64 }),
        (hosts, shards, picks) => {
          const placement = placed(shards, names(hosts))
          const leaders = placement.shards.map(({ voters }, at) => voters[(picks[at] ?? 0) % 3])
          let transfers = 0
          for (;;) {
            const next = planLeaders(placement, leaders, () => true)
            if (next === undefined) break
            leaders[next.shard] = next.to
            expect(++transfers).toBeLessThan(shards * hosts)
          }
          for (const [shard, { voters }] of placement.shards.entries()) {
            const count = (id: string): number => leaders.filter((one) => one === id).length
            for (const id of voters)
              expect(count(leaders[shard] as string) - count(id)).toBeLessThanOrEqual(1)
          }
        },
      ),
    )
  })

  test('are never placed on unavailable or draining hosts', () => {
    const placement = withState(placed(6, names(3)), 'h1', 'draining')
    const leaders = placement.shards.map(() => 'h0')
    expect(planLeaders(placement, leaders, (id) => id !== 'h2')).toBeUndefined()
    expect(planLeaders(placement, leaders, () => true)?.to).toBe('h2')
    const drained = planLeaders(placement, ['h1', 'h0', 'h0', 'h2', 'h2', 'h2'], () => true)
    expect(drained).toMatchObject({ from: 'h1' })
  })
})

describe('the replica count', () => {
  /** The planned voters of a shard, given its replica count, the host count and the replication factor. */
  const grown = (has: number, hosts: number, asked: number, suspects: readonly string[] = []) => {
    const placement = placed(1, names(hosts))
    const voters = names(has)
    const shards = [{ epoch: 1, voters }]
    const options = { dead: new Set<string>(), suspects: new Set(suspects), movesPerHostMax: 2 }
    const [move] = planMoves({ ...placement, shards }, { ...options, replicas: asked })
    return move?.to ?? voters
  }

  test('grows to the replication factor through odd sizes', () => {
    expect(grown(1, 2, 3)).toHaveLength(1)
    expect(grown(1, 3, 3)).toHaveLength(3)
    expect(grown(1, 2, 2)).toHaveLength(2)
    expect(grown(1, 4, 5)).toHaveLength(3)
    const wrong: string[] = []
    for (let asked = 1; asked <= 6; asked++) {
      for (let hosts = 1; hosts <= 7; hosts++) {
        for (let has = 1; has <= Math.min(hosts, asked); has++) {
          const size = grown(has, hosts, asked).length
          const fits = size === asked || (hosts < asked && (size % 2 === 1 || size === has))
          if (!fits || size < has) wrong.push(`${has} of ${hosts}, factor ${asked}: ${size}`)
        }
      }
    }
    expect(wrong).toEqual([])
  })

  test('grows only onto reachable hosts', () => {
    expect(grown(1, 4, 3, ['h1'])).toEqual(['h0', 'h2', 'h3'])
    expect(grown(1, 3, 3, ['h1'])).toEqual(['h0'])
  })

  test('is repaired however many hosts are suspect', () => {
    const placement = placed(6, names(6))
    const plan = (suspects: readonly string[]): number =>
      planMoves(placement, {
        dead: new Set(['h0']),
        suspects: new Set(suspects),
        replicas: 3,
        movesPerHostMax: 2,
      }).filter((move) => move.class === 'repair').length
    expect(plan(['h0'])).toBeGreaterThan(0)
    expect(plan(['h0', 'h1'])).toBeGreaterThan(0)
    expect(plan(['h0', 'h1', 'h2'])).toBeGreaterThan(0)
    // A host that is not in the map does not count.
    expect(plan(['h0', 'x', 'y', 'z'])).toBeGreaterThan(0)
  })
})

describe('the shard map', () => {
  test('applies a change once, and only at its planned epoch', () => {
    const start = placed(2, names(4))
    const plan = { type: 'plan', shard: 0, epoch: 1, to: ['h1', 'h2', 'h3'], reason: 'r' } as const
    const planned = accepted(placementChanged(start, plan, 7))
    expect(planned.shards[0]?.move).toMatchObject({ id: 7, to: ['h1', 'h2', 'h3'] })
    expect(placementChanged(planned, plan, 8)).toMatch(/being moved/)
    expect(placementChanged(start, { ...plan, epoch: 2 }, 8)).toMatch(/epoch 1/)
    expect(placementChanged(start, { ...plan, to: ['h1', 'nobody'] }, 8)).toMatch(/not there/)
    expect(placementChanged(start, { ...plan, to: ['__proto__'] }, 8)).toMatch(/not there/)
    expect(placementChanged(start, { ...plan, shard: 9 }, 8)).toMatch(/no shard/)
    const done = accepted(placementChanged(planned, { type: 'complete', shard: 0, move: 7 }, 9))
    const voters = ['h1', 'h2', 'h3']
    const firstVoters = ['h0', 'h1', 'h2']
    expect(done.shards[0]).toEqual({ epoch: 2, voters, firstVoters, left: ['h0'] })
    expect(placementChanged(done, { type: 'complete', shard: 0, move: 7 }, 10)).toMatch(
      /not under way/,
    )
    const cancelled = accepted(placementChanged(planned, { type: 'cancel', shard: 0, move: 7 }, 9))
    expect(cancelled.shards[0]).toEqual({ epoch: 1, voters: start.shards[0]?.voters })
    expect(placementChanged(done, { type: 'host', id: 'h1', state: 'gone' }, 11)).toMatch(
      /still holds/,
    )
  })
})

describe('shard map voters', () => {
  const map = { hosts: ['h0', 'h1', 'h2'] }
  const start: ShardMap = { ...placed(4, names(5)), map }

  test('that are dead or draining are replaced by the least loaded host', () => {
    expect(planMap(start, { dead: new Set() })).toBeUndefined()
    expect(planMap(start, { dead: new Set(['h1']) })).toEqual({
      to: ['h0', 'h2', 'h4'],
      reason: 'host h1 has failed',
      dead: 'h1',
    })
    expect(planMap(withState(start, 'h2', 'draining'), { dead: new Set() })?.to).toEqual([
      'h0',
      'h1',
      'h4',
    ])
    expect(planMap(start, { dead: new Set(['h4']) })).toBeUndefined()
  })

  test('stay only if no host can take over', () => {
    expect(planMap(start, { dead: new Set(['h0', 'h3']) })?.to).toEqual(['h1', 'h2', 'h4'])
    const three: ShardMap = { ...placed(4, names(3)), map }
    expect(planMap(three, { dead: new Set(['h0']) })).toBeUndefined()
    expect(planMap(withState(start, 'h0', 'cordoned'), { dead: new Set() })).toBeUndefined()
  })

  test('grow towards the target count by at least two at a time', () => {
    const one: ShardMap = { ...placed(4, names(5)), map: { hosts: ['h0'] } }
    const grown = (placement: ShardMap, asked: number, dead: readonly string[] = []) =>
      planMap(placement, { dead: new Set(dead), asked })
    expect(grown(one, 1)).toBeUndefined()
    expect(grown(one, 3)?.to).toHaveLength(3)
    expect(grown(one, 5)?.to).toHaveLength(5)
    expect(grown(one, 5, ['h4'])?.to).toHaveLength(3)
    expect(grown({ ...placed(4, names(2)), map: one.map }, 5)).toBeUndefined()
    const to = grown(one, 5)?.to as readonly string[]
    const planned = accepted(placementChanged(one, { type: 'map-plan', to, reason: 'r' }, 7))
    expect(planned.map?.move?.to).toHaveLength(5)
    const two = placementChanged(one, { type: 'map-plan', to: ['h0', 'h1'], reason: 'r' }, 7)
    expect(two).toMatch(/one at a time/)
    // A failed voter is replaced first.
    expect(grown(start, 5, ['h1'])).toMatchObject({ dead: 'h1' })
  })

  test('change one at a time, and each change applies once', () => {
    const plan = { type: 'map-plan', to: ['h0', 'h2', 'h4'], reason: 'r', dead: 'h1' } as const
    const planned = accepted(placementChanged(start, plan, 7))
    expect(planned.map?.move).toMatchObject({ id: 7, dead: 'h1' })
    expect(placementChanged(planned, plan, 8)).toMatch(/already/)
    expect(planMap(planned, { dead: new Set(['h1']) })).toBeUndefined()
    expect(placementChanged(start, { ...plan, to: ['h0', 'h3', 'h4'] }, 8)).toMatch(/one at a time/)
    expect(placementChanged(start, { ...plan, to: ['h0', 'h2', 'nobody'] }, 8)).toMatch(
      /one at a time/,
    )
    expect(placementChanged(start, { type: 'host', id: 'h0', state: 'gone' }, 8)).toMatch(/holds/)
    const done = accepted(placementChanged(planned, { type: 'map-complete', move: 7 }, 9))
    expect(done.map).toEqual({ hosts: ['h0', 'h2', 'h4'] })
    expect(placementChanged(done, { type: 'map-complete', move: 7 }, 10)).toMatch(/not under way/)
    expect(accepted(placementChanged(planned, { type: 'map-cancel', move: 7 }, 9)).map).toEqual(map)
  })
})

const causes: readonly (readonly [string, HostState, readonly string[]])[] = [
  ['balancing', 'active', []],
  ['draining', 'draining', []],
  ['repair', 'active', ['a']],
]

test.each(causes)(
  '%s counts in-flight moves towards movesPerHostMax across planning rounds',
  (_cause, state, dead) => {
    for (const movesPerHostMax of [1, 2, 3]) {
      let placement: ShardMap = {
        version: 1,
        shards: Array.from({ length: 16 }, () => ({ epoch: 1, voters: ['a', 'b', 'c'] })),
        hosts: hostTable([['a', state], ...['b', 'c', 'd'].map((id) => [id, 'active'] as const)]),
        paused: false,
      }
      const options = { dead: new Set(dead), replicas: 3, movesPerHostMax }
      let index = 1
      for (let round = 0; round < 3; round++) {
        for (const { shard, epoch, to, reason } of planMoves(placement, options)) {
          const next = placementChanged(
            placement,
            { type: 'plan', shard, epoch, to, reason },
            ++index,
          )
          if (typeof next === 'string') throw new Error(next)
          placement = next
        }
        expect(placement.shards.filter(({ move }) => move?.to.includes('d'))).toHaveLength(
          movesPerHostMax,
        )
      }
    }
  },
)

test('a repair picks the least loaded host, without limiting moves off the lost host', () => {
  const placement = mapWith({}, {}, {}, {}, { voters: ['a', 'b', 'd'] })
  const plan = planMoves(placement, { ...options, dead: new Set(['c']) })
  expect(plan.map(({ to }) => to.join(''))).toEqual(['abe', 'abd', 'abe', 'abd'])
})

test('a drain removes a surplus replica, and busy shards are skipped', () => {
  const all = ['a', 'b', 'c', 'd', 'e']
  const placement = mapWith({ voters: all }, { voters: all, forgetting: 7 })
  const drained = placementChanged(
    placement,
    { type: 'host', id: 'e', state: 'draining' },
    1,
  ) as ShardMap
  expect(planMoves(drained, options)).toMatchObject([{ shard: 0, to: ['a', 'b', 'c', 'd'] }])
  const busy = mapWith({ receiving: 7 }, { forgetting: 7 })
  expect([planMoves(busy, options), planLeaders(busy, ['a', 'a'], () => true)]).toEqual([
    [],
    undefined,
  ])
})

test('balancing starts at most movesPerHostMax moves off a host', () => {
  const placement = mapWith(...Array.from({ length: 10 }, () => ({ voters: ['a'] })))
  expect(planMoves(placement, { ...options, replicas: 1 })).toHaveLength(2)
})

test('the shard map avoids cordoned hosts, and replaces a lost voter before a draining voter', () => {
  const hosts = hostTable([
    ['a', 'draining'],
    ['b', 'active'],
    ['c', 'active'],
    ['d', 'cordoned'],
    ['e', 'active'],
  ])
  const plan = planMap({ ...mapWith(), hosts }, { dead: new Set(['c']) })
  expect(plan).toMatchObject({ to: ['a', 'b', 'e'], dead: 'c' })
})

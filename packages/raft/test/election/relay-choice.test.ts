// Voters relay vote requests across broken links. A leader that is elected this way must hand over to a voter that
// reaches a quorum directly.
import { createRandom, encodeUtf8, noTracer } from '@quorate/core'
import { expect, test } from 'vitest'
import type { Group } from '../scenarios/scenarios.ts'
import { elect, groupOf, live, put } from '../scenarios/scenarios.ts'

const options = { electionTimeoutMs: 100, heartbeatIntervalMs: 20 }

/** Cuts all links between the voters but the given ones. */
function keepLinks(group: Group, voters: readonly string[], links: readonly string[]): void {
  for (const one of voters) {
    for (const two of voters) {
      const isKept = one === two || links.includes(one + two) || links.includes(two + one)
      if (!isKept) group.cut(one, two)
    }
  }
}

function expectToServe(group: Group, id: string): void {
  while (group.leader() !== id && group.now < 20_000) live(group, 100)
  expect(group.leader()).toBe(id)
  put(group, id, 'y')
}

test.each([1, 2, 3])(
  "the only voter connected to a quorum becomes leader, although two others relay each other's votes (seed %i)",
  (seed) => {
    const voters = 'abcdefg'.split('')
    const group = groupOf({ tracer: noTracer }, { voters }, options, { seed })
    elect(group, 'a')
    put(group, 'a', 'x')
    // Only `f` reaches a quorum. It is two links away from both `a` and `b`.
    keepLinks(group, voters, ['ab', 'ac', 'bd', 'cf', 'df', 'ef'])
    expectToServe(group, 'f')
  },
)

test.each([
  ['first-listed neighbour', 'a', ['ab', 'ac', 'bd', 'ce', 'de', 'ef', 'eg']],
  ['most recent vote relay', 'g', ['gh', 'gc', 'hd', 'ce', 'de', 'ea', 'eb']],
])(
  "with commitSlack, leadership does not alternate forever between two voters if each is the other's %s",
  (_, leader, links) => {
    const voters = 'abcdefgh'.split('')
    const slack = { ...options, commitSlack: 1 }
    // The first leader does not name `c` as its successor.
    const more = { own: { c: { priority: 0 } }, commitQuorum: () => 4 }
    const group = groupOf({ tracer: noTracer }, { voters }, slack, more)
    elect(group, leader)
    put(group, leader, 'x')
    // Only `e` reaches a quorum.
    keepLinks(group, voters, links)
    expectToServe(group, 'e')
  },
)

test.each([1, 2, 3])(
  'a voter of priority 0 passes leadership on to the only voter connected to a quorum (seed %i)',
  (seed) => {
    const voters = 'abcdef'.split('')
    const own = { c: { priority: 0 } }
    const group = groupOf({ tracer: noTracer }, { voters }, options, { seed, own })
    elect(group, 'a')
    group.partition(['a', 'b', 'c', 'e'], ['d', 'f'])
    put(group, 'a', 'x')
    group.heal()
    // Only `d` reaches a quorum. Only `c` can send it the entry, and needs relayed votes to be elected.
    keepLinks(group, voters, ['ab', 'bc', 'cd', 'de', 'df'])
    expectToServe(group, 'd')
  },
)

/** Whether a leader commits a command at once. */
function commits(group: Group): boolean {
  const leader = group.leader()
  if (leader === undefined) return false
  const call = group.propose(leader, encodeUtf8('y'))
  group.stabilize()
  return group.calls.get(call).state === 'done'
}

test.each(Array.from({ length: 40 }, (_, at) => at + 1))(
  'with random links cut, a group commits again if some voter is connected to an election quorum (seed %i)',
  (seed) => {
    const random = createRandom(seed)
    const voters = 'abcdefghi'.split('').slice(0, 5 + random.below(5))
    const commitSlack = random.below(2)
    const commitQuorum = (count: number): number => (count >> 1) + 1 - commitSlack
    const electing = Math.max(
      (voters.length >> 1) + 1,
      voters.length + 1 - commitQuorum(voters.length),
    )
    const own = Object.fromEntries(
      voters.map((id) => [id, { priority: id === 'a' ? 1 : random.below(3) }]),
    )
    const more = { seed, own, commitQuorum }
    const group = groupOf({ tracer: noTracer }, { voters }, { ...options, commitSlack }, more)
    elect(group, 'a')
    const behind = voters.filter((id) => id !== 'a' && random.below(3) === 0)
    group.partition(
      voters.filter((id) => !behind.includes(id)),
      behind,
    )
    commits(group)
    group.heal()
    const pairs = voters.flatMap((one, at) => voters.slice(at + 1).map((two) => one + two))
    const links: string[] = []
    const reach = (id: string): number => 1 + links.filter((link) => link.includes(id)).length
    while (voters.every((id) => reach(id) < electing)) {
      links.push(...pairs.splice(random.below(pairs.length), 1))
    }
    keepLinks(group, voters, links)
    do live(group, 100)
    while (!commits(group) && group.now < 40_000)
    expect(group.now).toBeLessThan(40_000)
  },
)

/** Delivers messages and completes writes until no message is due. Fetches no snapshot. */
function deliverWhere(group: Group, isDue: (flight: { id: number }) => boolean): void {
  do {
    for (const flight of group.messages.filter(isDue)) group.deliver(flight)
    for (const id of group.ids) group.persist(id)
  } while (group.messages.some(isDue))
}

/** Proposes in every step until a command is committed; messages from and to `far` take two steps longer. */
function commitsUnderLoad(group: Group, far?: string): boolean {
  const due = new Map<number, number>()
  group.watch = (event) => {
    if (event.type !== 'send') return
    const { id, from, to } = event.message
    if (from === far || to === far) due.set(id, group.now + 8)
  }
  const isDue = ({ id }: { id: number }): boolean => (due.get(id) ?? 0) <= group.now
  const before = group.history.length
  while (group.history.length === before && group.now < 20_000) {
    const leader = group.leader()
    if (leader !== undefined) group.propose(leader, encodeUtf8('y'))
    group.advance(4)
    deliverWhere(group, isDue)
  }
  return group.history.length > before
}

test('the only voter connected to a quorum becomes leader, even if its messages are slow', () => {
  const voters = 'abcdefgh'.split('')
  const group = groupOf({ tracer: noTracer }, { voters }, options)
  elect(group, 'a')
  // Only `c` reaches a quorum.
  keepLinks(group, voters, 'ad ag ah bc be bh cd cf cg df ef gh'.split(' '))
  expect(commitsUnderLoad(group, 'c')).toBe(true)
})

test('with commitSlack and steady writes, the group recovers when the leader reaches only a priority-0 voter', () => {
  const voters = 'abcdefg'.split('')
  const own = Object.fromEntries(voters.slice(1).map((id) => [id, { priority: 0 }]))
  const slack = { ...options, heartbeatIntervalMs: 30, commitSlack: 1 }
  const group = groupOf({ tracer: noTracer }, { voters }, slack, { own, commitQuorum: () => 3 })
  elect(group, 'a')
  keepLinks(group, voters, ['ab', 'bd', 'be', 'bf'])
  expect(commitsUnderLoad(group)).toBe(true)
})

/** Lets a voter campaign twice, while no other does: its second requests are relayed. */
function campaignTwice(group: Group, id: string, among = group.ids): void {
  for (let times = 0; times < 2; times++) {
    group.wake(id)
    group.stabilize(among)
  }
}

test.each([1, 2, 3])(
  'without checkQuorum, a leader elected by relayed votes ignores earlier campaigns when choosing a successor (seed %i)',
  (seed) => {
    const voters = 'abcdefg'.split('')
    const unchecked = { ...options, checkQuorum: false }
    const group = groupOf({ tracer: noTracer }, { voters }, unchecked, { seed })
    keepLinks(group, voters, ['ab', 'ac'])
    campaignTwice(group, 'a')
    group.heal()
    keepLinks(group, voters, ['ad', 'de', 'df'])
    group.wake('a')
    group.stabilize()
    expect(group.leader()).toBe('d')
  },
)

test.each([1, 2, 3])(
  'a leader elected by relayed votes chooses a successor that has responded since the last handover (seed %i)',
  (seed) => {
    const voters = 'abcdefg'.split('')
    const group = groupOf({ tracer: noTracer }, { voters }, options, { seed })
    keepLinks(group, voters, ['ab', 'bc', 'bg'])
    campaignTwice(group, 'a')
    expect(group.leader()).toBe('b')
    group.heal()
    keepLinks(group, voters, ['ad', 'de', 'df'])
    campaignTwice(group, 'a')
    expect(group.leader()).toBe('d')
  },
)

test('a leader elected by relayed votes can hand over to a voter whose previous vote arrived late', () => {
  const voters = 'abcdefg'.split('')
  const near = voters.filter((id) => id !== 'd')
  const leaders = Array.from({ length: 12 }, (_, at) => {
    const group = groupOf({ tracer: noTracer }, { voters }, options, { seed: at + 1 })
    keepLinks(group, voters, ['ab', 'bc', 'bg', 'ad'])
    campaignTwice(group, 'a', near)
    group.stabilize()
    // The followers of `b` miss it, and vote again.
    keepLinks(group, voters, [])
    for (const id of ['c', 'g']) campaignTwice(group, id)
    group.heal()
    keepLinks(group, voters, ['ac', 'ce', 'cg', 'ad', 'de', 'df'])
    campaignTwice(group, 'a', near)
    group.stabilize()
    return group.leader()
  })
  expect(new Set(leaders)).toEqual(new Set(['c', 'd']))
})

test.each([1, 2, 3])(
  'the only voter connected to a quorum becomes leader, although leaders change during its snapshot fetch (seed %i)',
  (seed) => {
    const voters = 'abcde'.split('')
    const group = groupOf({ tracer: noTracer }, { voters }, options, { seed })
    elect(group, 'a')
    group.partition(['a', 'b', 'd', 'e'], ['c'])
    for (const id of ['a', 'b', 'd', 'e']) {
      put(group, 'a', 'x')
      group.snapshot(id)
    }
    group.heal()
    keepLinks(group, voters, ['ac', 'bc', 'cd', 'ce'])
    const hub = group.replica('c')
    let fetch = { id: hub.wish?.snapshot.id, since: group.now }
    while (group.leader() !== 'c' && group.now < 20_000) {
      group.advance(10)
      deliverWhere(group, () => true)
      const id = hub.wish?.snapshot.id
      if (id !== fetch.id) fetch = { id, since: group.now }
      else if (id !== undefined && group.now >= fetch.since + 2_000) group.fetchSnapshot('c')
    }
    expectToServe(group, 'c')
  },
)

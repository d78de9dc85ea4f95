// Which replica a recovery keeps, what it says about losses, and which input it refuses.
import { decodeReports, encodeReports } from '@quorate/cluster/internal'
import { membershipOf } from '@quorate/core'
import type { SurvivingReplica } from '@quorate/runtime'
import { expect, test } from 'vitest'
import type { SurvivorReport } from '../../src/recovery/plan.ts'
import { planRecovery } from '../../src/recovery/plan.ts'
import { recoverStore } from '../../src/recovery/recover-store.ts'

const HOSTS = ['a', 'b', 'c', 'd', 'e']
const LOST = ['c', 'd', 'e']
const ABC = membershipOf({ voters: ['a', 'b', 'c'] })
const JOINT = { ...ABC, outgoing: ['a', 'c', 'd'] }

function report(
  host: string,
  shard: Partial<SurvivingReplica> = {},
  rest: Partial<SurvivorReport> = {},
): SurvivorReport {
  const replica = {
    host,
    rank: [1, 5],
    lastIndex: 5,
    memberships: [ABC, ABC],
    isJoining: false,
    lacksEntries: false,
  } as const
  const state = {
    cluster: ['one'],
    recoveries: [],
    isRecovering: false,
    isRejected: false,
    hasTopics: false,
    hasUsers: false,
  }
  const map = { ...replica, hosts: HOSTS, hasUsers: false }
  return {
    host,
    ...state,
    layout: '',
    peers: HOSTS,
    map,
    shards: [{ ...replica, ...shard }],
    partitions: {},
    ...rest,
  }
}

test.each<[string, Partial<SurvivingReplica>, string, string]>([
  ['is equal', {}, 'a', 'none'],
  ['has a longer log', { rank: [1, 6] }, 'b', 'none'],
  ['has a shorter log of a later epoch', { rank: [2, 4] }, 'b', 'none'],
  ['is ahead but damaged', { rank: [1, 6], lacksEntries: true }, 'a', 'possible'],
  ['is still rejoining', { isJoining: true }, 'a', 'possible'],
  ['knows of a joint membership', { rank: [1, 6], memberships: [JOINT, JOINT] }, 'b', 'possible'],
])('plan chooses the replica and states the loss if b %s', (_, shard, host, loss) => {
  const plan = planRecovery([report('b', shard), report('a')], LOST)
  expect(plan.groups[1]).toMatchObject({ name: 'shard 0', host, loss })
  expect(plan.isNeeded).toBe(loss !== 'none')
})

test.each([
  ['one shard may lose writes', 1, ['a'], false],
  ['two shards lose nothing', 2, ['a', 'b'], false],
  ['two shards may lose writes', 2, ['a'], true],
])('plan says whether transactions may be split if %s', (_, length, survivors, expected) => {
  const reports = survivors.map((host) =>
    report(host, {}, { shards: Array.from({ length }, () => report(host).shards).flat() }),
  )
  const lost = HOSTS.filter((host) => !survivors.includes(host))
  expect(planRecovery(reports, lost).maySplitTransactions).toBe(expected)
})

test('plan keeps only one side of a history conflict, and states that writes may be lost', () => {
  const sides = (epochs: Record<string, number>) =>
    Object.entries(epochs).map(([host, epoch]) =>
      report(
        host,
        {},
        {
          isHalted: true,
          committed: [
            ['kv-0', [[4, 5, epoch, 0]]],
            ['kv-map', [[1, 5, 1, 0]]],
          ],
        },
      ),
    )
  expect(() => planRecovery(sides({ c: 3, d: 2, e: 3 }), ['a', 'b'])).toThrow(
    'c and d have conflicting histories',
  )
  expect(planRecovery(sides({ a: 3, c: 3, e: 3 }), ['b', 'd']).groups[1]?.loss).toBe('possible')
})

test('plan does not count a rejected disk as a voter', () => {
  const { groups } = planRecovery([report('a'), report('b', {}, { isRejected: true })], LOST)
  expect(groups.map(({ loss }) => loss)).toEqual(['possible', 'possible'])
})

test('plan reports the loss of all topics if no topic host survives', () => {
  const { groups } = planRecovery([report('a', {}, { hasTopics: true })], [...LOST, 'b'])
  expect(groups.at(-1)).toMatchObject({ name: 'all topics', loss: 'total' })
})

test('plan prefers a survivor that has completed an earlier recovery', () => {
  const { kv } = planRecovery(
    [report('a', { rank: [9, 9] }), report('b', {}, { recoveries: ['x'] })],
    LOST,
  )
  expect(kv).toMatchObject({ generation: 2, shards: ['b'] })
})

test.each<[string, SurvivorReport[], string[]]>([
  ['not accounted for: b', [report('a')], LOST],
  ['has no host "x"', [report('a'), report('b')], [...LOST, 'x']],
  ['b is named twice', [report('a'), report('b')], [...LOST, 'b']],
  ['different clusters', [report('a'), report('b', {}, { cluster: ['two'] })], LOST],
  ['recovered separately', ['a', 'b'].map((id) => report(id, {}, { recoveries: [id] })), LOST],
  [
    'already recovered without host f',
    [report('a', {}, { recoveries: ['x'] }), report('f')],
    [...LOST, 'b'],
  ],
  ['shard 0 is damaged', [report('a', { lacksEntries: true })], [...LOST, 'b']],
])('plan refuses with "%s"', (message, reports, lost) => {
  expect(() => planRecovery(reports, lost)).toThrow(message)
})

test('plan accepts a former host as lost, and requires it only if no shard map survives', () => {
  const composed = { peers: ['a', 'b'], seen: [...HOSTS, 'f'] }
  for (const lost of [
    ['b', ...LOST],
    ['b', ...LOST, 'f'],
  ])
    expect(planRecovery([report('a', {}, composed)], lost).survivors).toEqual(['a'])
  expect(() =>
    planRecovery([report('a', {}, { ...composed, map: undefined })], ['b', ...LOST]),
  ).toThrow('not accounted for: f')
})

test('a report survives reformatting, and is refused if edited or truncated', () => {
  const text = encodeReports([report('a')])
  expect(decodeReports(JSON.stringify(JSON.parse(text), null, 2), 'a.json')).toEqual([report('a')])
  for (const damaged of [text.replace('[1,5]', '[1,6]'), text.slice(0, -9), '', 'null']) {
    expect(() => decodeReports(damaged, 'a.json')).toThrow('a.json is incomplete')
  }
})

test.each([
  [{ dryrun: true }, 'dryrun'],
  [{ dryRun: 'yes' }, 'dryRun must be true or false'],
  [{ lost: 'b,c' }, 'lost must be an array'],
  [{}, 'holds no surviving host'],
])('recoverStore refuses the options %j', async (options: object, message) => {
  await expect(recoverStore({ data: 'no-such-directory', ...options })).rejects.toThrow(message)
})

test.each([
  ['has not recorded its step', { floors: [] }, ['a', 'a'], ['shard 0: none'], true],
  [
    'has recorded its step',
    { floors: [9] },
    ['a', 'a'],
    ['shard 0 (replaced): none', 'shard 1: total'],
    true,
  ],
  [
    'has retired its old shard',
    { floors: [9], isRetired: true },
    ['', 'a'],
    ['shard 1: total'],
    false,
  ],
] as const)(
  'plan knows which shards count if a reshard %s',
  (_, progress, hosts, listed, warns) => {
    const layouts = { from: { first: 0, shards: 1 }, to: { first: 1, shards: 1 } }
    const reshards = [{ id: 7, hash: 'murmur3', steps: 1, ...layouts, ...progress } as const]
    const plan = planRecovery([report('a', {}, { reshards }), report('b')], LOST)
    expect(plan.kv.shards.map((host) => host && 'a')).toEqual(hosts)
    expect(plan.groups.slice(1).map(({ name, loss }) => `${name}: ${loss}`)).toEqual(listed)
    expect(plan.warnings.length > 0).toBe(warns)
  },
)

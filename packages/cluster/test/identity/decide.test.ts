// The start decision as a table: every disk state against every kind of peer evidence and option.
import { crc32c, encodeUtf8 } from '@quorate/core'
import { expect, test } from 'vitest'
import { adoptsPeer, decideStart } from '../../src/identity/decide.ts'
import type { StartFacts } from '../../src/identity/decide.ts'
import type { Layout } from '../../src/identity/layout.ts'
import { migratedRecord } from '../../src/identity/migrate.ts'
import { decodeHello, decodeRecord, withDisks } from '../../src/identity/record.ts'
import type { Hello, HostRecord, KnownDisk, KvDiskState } from '../../src/identity/record.ts'

function layout(members = 'abc', replicas = 3, shards = 4): Layout {
  const ids = members.split('')
  return {
    consensus: 'raft',
    managed: true,
    shards,
    hashing: shards,
    replicas,
    members: ids,
    mapHosts: ids,
    placement: crc32c(encodeUtf8(`${members}/${replicas}/${shards}`)),
  }
}

/** Disk `a1` belongs to host `a`, the host under test. */
function known(disk: string, generation = 0): KnownDisk {
  return { host: disk.charAt(0), disk, generation }
}

function empty(host: string, fields: Partial<HostRecord> = {}, options = layout()): Hello {
  const record = {
    state: 'new',
    disk: `${host}1`,
    cluster: [],
    disks: [known('a1')],
    ...fields,
  } as const
  return { host, record, options, hosts: options.members, mapVersion: 1 }
}

function member(host: string, fields: Partial<HostRecord> = {}, options = layout()): Hello {
  const record = { state: 'member', cluster: ['b1', 'c1'], generation: 0, layout: options } as const
  return empty(host, { ...record, ...fields }, options)
}

function decide(own: Hello, facts: Partial<StartFacts> = {}) {
  const flags = { rejoin: false, mayBootstrap: true, mayLackMap: false }
  return decideStart({ own, peers: [], ...flags, ...facts })
}

const met = { disks: ['a1', 'b1', 'c1'].map((disk) => known(disk)) }
const STATES: Record<KvDiskState, Hello> = {
  new: empty('a'),
  bootstrapping: member('a', { ...met, state: 'bootstrapping' }),
  joining: member('a', { ...met, state: 'joining', generation: undefined }),
  member: member('a', { ...met, heldShards: 0 }),
  foreign: member('a', { state: 'foreign' }),
  recovering: member('a', { state: 'recovering' }),
}
const earlier = { disks: [known('a0')] }
const elsewhere = { cluster: ['x1'], ...earlier }
const single = layout('abc', 1)

// Columns: the actions of an empty disk (default, bootstrap disabled, rejoin), then the other states that refuse to start.
const TABLE: readonly [string, Partial<StartFacts>, string, string?][] = [
  ['no peer', {}, 'wait wait rejoin'],
  ['all members empty', { peers: [empty('b'), empty('c')] }, 'bootstrap wait rejoin'],
  [
    'all empty, one saw an earlier disk',
    { peers: [empty('b', earlier), empty('c')] },
    'bootstrap wait rejoin',
  ],
  ['a majority empty', { peers: [empty('b')] }, 'wait wait rejoin'],
  [
    'all empty, but one has not recorded this disk',
    { peers: [empty('b', { disks: [] }), empty('c')] },
    'wait wait rejoin',
  ],
  ['an empty non-member', { peers: [empty('d')] }, 'wait wait rejoin'],
  [
    'an empty peer that rejoins',
    { peers: [empty('b', { state: 'joining' }), empty('c')] },
    'wait wait rejoin',
  ],
  [
    'a peer bootstrapped with this disk',
    { peers: [member('b', { cluster: ['a1', 'b1'] })] },
    'bootstrap bootstrap rejoin',
  ],
  [
    'members that did not count this disk',
    { peers: [member('b'), member('c')] },
    'rejoin rejoin rejoin',
  ],
  [
    'a member saw an earlier disk',
    { peers: [member('b', earlier), member('c')] },
    'rejoin rejoin rejoin',
  ],
  ['other initial members', { peers: [member('b', {}, layout('bcd'))] }, 'join join rejoin'],
  [
    'removed before its first start',
    { peers: [{ ...member('b'), hosts: ['b', 'c'] }] },
    'join join rejoin',
  ],
  [
    'another disk has caught up',
    { peers: [member('b', { disks: [known('a2', 1)] })] },
    'rejoin rejoin rejoin',
    'bootstrapping member',
  ],
  ['a minority of another cluster', { peers: [member('b', elsewhere)] }, 'rejoin rejoin rejoin'],
  [
    'a majority of another cluster',
    { peers: [member('b', elsewhere), member('c', elsewhere)] },
    'rejoin rejoin rejoin',
    'bootstrapping joining member',
  ],
  ['an unrelated store', { peers: [member('x', elsewhere, layout('xyz'))] }, 'wait wait rejoin'],
  ['a member with other replicas', { peers: [member('b', {}, single)] }, 'refuse refuse refuse'],
  [
    'an empty minority with other replicas',
    { peers: [empty('b', {}, single)] },
    'wait wait rejoin',
  ],
  [
    'an empty majority with other replicas',
    { peers: [empty('b', {}, single), empty('c', {}, single)] },
    'refuse refuse refuse',
  ],
  ['a call from an unknown host', { claimedBy: { host: 'x', cluster: 'x1' } }, 'wait wait rejoin'],
]

test.each(TABLE)(
  'decides for every disk state and option, given %s',
  (_, facts, ofEmpty, refusing = '') => {
    const expected = {
      new: ofEmpty,
      bootstrapping: 'resume resume rejoin',
      joining: 'resume resume rejoin',
      member: 'resume resume resume',
      ...Object.fromEntries(
        `foreign recovering ${refusing}`
          .trim()
          .split(' ')
          .map((state) => [state, 'refuse refuse refuse']),
      ),
    }
    const actual = Object.entries(STATES).map(([state, own]) => {
      const options = [{}, { mayBootstrap: false }, { rejoin: true }]
      return [state, options.map((option) => decide(own, { ...facts, ...option }).action).join(' ')]
    })
    expect(Object.fromEntries(actual)).toEqual(expected)
  },
)

const alone = layout('a')
const grown = member('a', { ...met, cluster: ['a1'] }, alone)
const solitary = member('a', { cluster: ['a1'] }, alone)

test.each<[string, Hello, Partial<StartFacts>, string]>([
  ['the only member', empty('a', {}, alone), {}, 'bootstrap'],
  ['the only member without bootstrap', empty('a', {}, alone), { mayBootstrap: false }, 'wait'],
  ['the only member that is claimed', empty('a', {}, alone), { claimedBy: { host: 'b' } }, 'wait'],
  [
    'empty members that are claimed',
    empty('a'),
    { peers: [empty('b'), empty('c')], claimedBy: { host: 'd' } },
    'wait',
  ],
  ['a non-member without peers', empty('d'), {}, 'wait'],
  ['a non-member', empty('d'), { peers: [member('b')] }, 'join'],
  [
    'a non-member with other shards',
    empty('d', {}, layout('abc', 3, 8)),
    { peers: [member('b')] },
    'refuse',
  ],
  ['a solitary host that a new host calls', solitary, { peers: [empty('b', {}, alone)] }, 'resume'],
  ['a solitary host that is claimed', solitary, { claimedBy: { host: 'b' } }, 'refuse'],
  [
    'a solitary host beside its old cluster',
    solitary,
    { peers: [member('b', earlier, alone)] },
    'refuse',
  ],
  [
    'a solitary host beside a migrated cluster',
    solitary,
    { peers: [member('b', { ...earlier, cluster: [] }, alone)] },
    'refuse',
  ],
  [
    'the old cluster of a solitary host',
    member('b', earlier, alone),
    { peers: [solitary] },
    'resume',
  ],
  [
    'a grown first host that another cluster claims',
    grown,
    { claimedBy: { host: 'd', cluster: 'a0' } },
    'refuse',
  ],
  [
    'a grown first host that missed a join',
    grown,
    { claimedBy: { host: 'd', cluster: 'a1' } },
    'resume',
  ],
  [
    'a grown first host beside its old cluster',
    grown,
    { peers: [member('d', elsewhere, alone)] },
    'refuse',
  ],
  [
    'migrated managed data without managed',
    member('a', { layout: undefined, heldShards: 0 }, { ...layout(), managed: false }),
    {},
    'refuse',
  ],
  ['a dropped map', solitary, { mayLackMap: true }, 'refuse'],
  ['a dropped map with rejoin', solitary, { mayLackMap: true, rejoin: true }, 'rejoin'],
])('decision for %s', (_, own, facts, action) => {
  expect(decide(own, facts).action).toBe(action)
})

test.each<[Partial<Layout>, RegExp, boolean]>([
  [{ shards: 8 }, /shards 8, but its stored data has shards 4/, true],
  [{ consensus: 'paxos' }, /consensus paxos, .* consensus raft/, true],
  [{ hashing: 7 }, /hashing checksum 7, .* checksum \d+/, true],
  [{ replicas: 1 }, /replicas 1, .* replicas 3/, false],
  [{ members: ['a', 'd'] }, /members a,d, .* members a,b,c/, false],
  [{ placement: 7 }, /splits\) 7, .*splits\) \d+/, false],
])(
  'a restart with %j is refused, and the error has both values',
  (change, reason, alsoIfManaged) => {
    const restart = (stored: Layout) =>
      decide(member('a', { layout: stored }, { ...stored, ...change }))
    expect(restart({ ...layout(), managed: false })).toMatchObject({
      reason: expect.stringMatching(reason),
    })
    expect(restart(layout()).action).toBe(alsoIfManaged ? 'refuse' : 'resume')
  },
)

test('an unmanaged store can become managed, but not the reverse', () => {
  const fixed = { ...layout(), managed: false }
  expect(decide(member('a', { layout: fixed })).action).toBe('resume')
  expect(decide(member('a', { layout: layout() }, fixed)).action).toBe('refuse')
})

test.each([
  [['other-0', 'kv-2-0', 'kv-disk-0123abcd'], undefined, undefined],
  [['kv-0'], 'bootstrapping', undefined],
  [['kv-map', 'kv-whole-0123abcd'], 'member', 0],
  [['kv-whole-0123abcd', 'kv-w9-0123abcd', 'kv-w12-0123abcd'], 'member', 12],
  [['kv-lost-0123abcd'], 'joining', undefined],
  [['kv-0', 'kv-bare-0123abcd'], 'joining', undefined],
])('the groups %j of release 0.1.0 migrate to state %s', (groups, state, heldShards) => {
  const record = migratedRecord({ name: 'kv', diskId: 'a1', groups, isRepaired: false })
  expect([record?.state, record?.heldShards]).toEqual([state, heldShards])
})

test.each([
  [[known('a1'), known('a2')], { ...known('a1'), disk: '' }],
  [[known('a1'), known('a2', 1), known('a3')], known('a2', 1)],
])('known disks merge to the same result in any order: %j', (seen, merged) => {
  const { record } = empty('b', { disks: [] })
  for (const order of [seen, seen.toReversed()])
    expect(withDisks(record, order).disks).toEqual([merged])
})

test.each(['', 'null', '{}', '{"disk":"a","cluster":[],"disks":[null]}'])(
  '%j is rejected as a host record and as a hello',
  (text) => {
    const bytes = new TextEncoder().encode(text)
    expect(() => decodeRecord(bytes)).toThrow(/unreadable/)
    expect(() => decodeHello(bytes, 'b')).toThrow(/malformed/)
  },
)

test.each([
  ['b1', ['new', 'joining']],
  ['x1', ['new']],
])('an unlisted host of cluster %s becomes a peer only in the states %j', (cluster, states) => {
  const adopting = Object.values(STATES).filter(({ record }) => adoptsPeer(record, cluster))
  expect(adopting.map(({ record }) => record.state)).toEqual(states)
})

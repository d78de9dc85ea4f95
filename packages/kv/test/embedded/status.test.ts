// A store's status, events and metrics, and the options of createKv.
import { ByteWriter } from '@quorate/core'
import type { Replica } from '@quorate/core'
import { hashRing } from '@quorate/ring'
import { outcomeOf, pass, settled } from '@quorate/test-support/time/outcome'
import { StillHosts } from '@quorate/test-support/kv/still-hosts'
import { describe, expect, test, vi } from 'vitest'
import { storeOf } from '../../src/create-kv.ts'
import type { HostedKv, KvOptions } from '../../src/index.ts'
import { writeReply } from '../../src/protocol/wire.ts'
import { statusOf } from '../../src/replica/report.ts'
import type { HostReport, ReplicaReport } from '../../src/replica/report.ts'
import { refusal } from '../support/asked-router.ts'

describe('statusOf', () => {
  const report = (host: string, n: number, own: Partial<ReplicaReport> = {}): HostReport => {
    const sizes = { epoch: n, keys: 10 * n, bytes: 100 * n, sessions: n, requests: n }
    const log = { appliedIndex: n, commitIndex: n + 1, lastIndex: n + 2, term: 1 }
    const members = { leader: undefined, voters: ['a', 'b', 'c'], learners: ['d'] }
    const replica = { shard: 0, group: 'g', host, role: 'follower', ...sizes, ...log } as const
    return { host, address: `at ${host}`, replicas: [{ ...replica, ...members, ...own }] }
  }
  const route = { shard: 0, epoch: 1, leader: 'c', members: ['a', 'b', 'd'] }
  const status = (reports: HostReport[], rest = {}) =>
    statusOf({
      name: 'kv',
      cluster: 'x',
      mapVersion: 7,
      hosts: ['a', 'b', 'c'],
      suspects: new Set(['c']),
      reports,
      replicas: 3,
      shards: [route],
      ranged: false,
      group: (shard) => `kv-${shard}`,
      ...rest,
    })

  test('uses the figures of the newest leader, and sorts replicas', () => {
    const a = { ...report('a', 5, { role: 'leader' }), clockOffsetMs: 0, services: { r: 's' } }
    const b = report('b', 2, { role: 'leader', term: 4 })
    const found = status([b, a, report('d', 1, { requests: undefined })])
    const host = { reachable: true, suspect: false, replicas: 1 }
    expect(found).toEqual({
      replicationFactor: 3,
      failuresTolerated: 0,
      name: 'kv',
      cluster: 'x',
      mapVersion: 7,
      hosts: [
        { ...host, id: 'a', address: 'at a', leads: 0, clockOffsetMs: 0, services: { r: 's' } },
        { ...host, id: 'b', address: 'at b', leads: 1 },
        { id: 'c', reachable: false, suspect: true, leads: 0, replicas: 0 },
      ],
      shards: [
        {
          shard: 0,
          group: 'kv-0',
          epoch: 2,
          leader: 'b',
          term: 4,
          keys: 20,
          bytes: 200,
          voters: ['a', 'b', 'c'],
          learners: ['d'],
          owners: ['a', 'b', 'd'],
          // A learner does not count.
          underReplicated: true,
          requests: 7,
          replicas: [
            {
              host: 'a',
              role: 'leader',
              appliedIndex: 5,
              commitIndex: 6,
              lastIndex: 7,
              sessions: 5,
              requests: 5,
            },
            expect.objectContaining({ host: 'b' }),
            expect.objectContaining({ host: 'd', role: 'follower' }),
          ],
        },
      ],
    })
  })

  test('uses the most advanced replica without a leader, and zeros without a replica', () => {
    const [all] = status([report('a', 1), report('b', 3), report('c', 2)]).shards
    expect(all).toMatchObject({ leader: undefined, keys: 30, bytes: 300, underReplicated: false })
    const none = { leader: undefined, term: 0, keys: 0, voters: [], underReplicated: true }
    expect(status([]).shards).toMatchObject([none])
  })

  test('encodes ranges in hexadecimal, and omits merged shards', () => {
    const shards = [route, { ...route, shard: 1, range: { start: '\u0001', end: 'ÿ' } }]
    const range = { start: '01', end: 'ff' }
    expect(status([], { shards, ranged: true }).shards).toMatchObject([{ shard: 1, range }])
  })
})

describe('a store', () => {
  test.each<[string, Partial<KvOptions>]>([
    ['an empty name', { name: '' }],
    ['a long name', { name: 'n'.repeat(49) }],
    ['a name with a slash', { name: 'a/b' }],
    ['no time between comparisons', { compareEveryMs: 0 }],
    ['a negative history', { history: { bytesMax: -1 } }],
    ['a history in words', { history: { changesMax: '9' as never } }],
    ['a cache without a database', { databaseCacheBytes: 1 }],
    ['an unknown option of ranges', { managed: { ranges: { split: 1 } as never } }],
    ['a number for rows', { managed: { ranges: { rowPrefixBytes: 8 as never } } }],
    ['no hosts', { partitioner: hashRing({ members: [], shards: 1 }) }],
  ])('is refused with %s', async (_, options) => {
    const refused = new StillHosts('a').store('a', options)
    await expect(refused).rejects.toMatchObject({ code: 'INVALID_OPTIONS' })
  })

  test('reports leaders, applied commands, services and times under its name', async () => {
    const hosts = new StillHosts('a', 'b', 'c')
    const name = 'n'.repeat(48)
    const all: HostedKv[] = []
    const events: object[] = []
    for (const id of ['a', 'b', 'c']) {
      all.push(await hosts.store(id, { name }))
      if (id === 'a') all[0]?.on('leadership', (event) => void events.push(event))
    }
    const [a, b] = all as [HostedKv, HostedKv]
    await hosts.run(a.put('k', ''))
    const revisions: object[] = []
    const stop = a.on('applied', (event) => void revisions.push(event))
    const { version } = await hosts.run(b.put('k', 'value'))
    await hosts.run(a.get('k', { consistency: 'follower' }))
    stop()
    await hosts.run(a.put('l', ''))
    expect(revisions.at(-1)).toEqual({ shard: 0, revision: version })
    b.announce('redis', 'here')
    b.announce('http', 'there')
    b.announce('http', undefined)
    const status = await hosts.run(a.status())
    const { leader, epoch: term } = a.replica(0)?.consensus() ?? {}
    expect(events.at(-1)).toEqual({ shard: 0, leader, term })
    expect(status).toMatchObject({ name, cluster: 'quorate' })
    expect(status.shards).toMatchObject([
      { group: `${name}-0`, leader, term, epoch: 1, keys: 2, bytes: 7 },
    ])
    expect(status.shards[0]?.replicas.map(({ sessions }) => sessions)).toEqual([2, 2, 2])
    expect(status.shards[0]?.requests).toBeGreaterThanOrEqual(6)
    expect(status.hosts.map(({ services }) => services)).toEqual([
      undefined,
      { redis: 'here' },
      undefined,
    ])
    for (const { clockOffsetMs } of status.hosts)
      expect(Math.abs(clockOffsetMs as number)).toBeLessThan(50)
    const counts = (kind: string): number =>
      [...hosts.metrics.values()]
        .map((one) =>
          new RegExp(`kv_request_seconds_count\\{kind="${kind}",store="${name}"\\} (\\d+)`).exec(
            one.text(),
          ),
        )
        .reduce((sum, line) => sum + Number(line?.[1]), 0)
    expect([counts('write'), counts('read')]).toEqual([5, 1])
    expect([a.name, a.host, a.replica(1)]).toEqual([name, 'a', undefined])
  })

  test('returns status within a second or timeoutMs despite an unresponsive host, and can be aborted', async () => {
    const hosts = new StillHosts('a', 'b')
    const kv = await hosts.store('a')
    ;(await hosts.host('b')).serve('kv-kv', () => new Promise(() => {}))
    await pass(hosts.clock, 500, 10)
    const stop = new AbortController()
    const all = [
      { signal: AbortSignal.abort() },
      { signal: stop.signal },
      { timeoutMs: 300 },
      { timeoutMs: 9_000 },
    ]
    const outcomes = all.map((options) => outcomeOf(kv.status(options)))
    const after = async (ms: number): Promise<string> => {
      await pass(hosts.clock, ms, 10)
      return outcomes.map(({ state }) => state).join()
    }
    expect(await after(250)).toBe('ABORTED,waits,waits,waits')
    stop.abort()
    expect(await after(100)).toBe('ABORTED,ABORTED,done,waits')
    expect(await after(700)).toBe('ABORTED,ABORTED,done,done')
    expect(outcomes[3]?.value?.hosts).toMatchObject([
      { reachable: true },
      { reachable: false, suspect: false },
    ])
  })

  test('lists hosts without replicas, and refuses those with a different partitioner', async () => {
    const hosts = new StillHosts('a', 'b')
    const partitioner = hashRing({ members: ['a', 'b'], shards: 1, replicas: 1 })
    const owner = partitioner.owners(0)[0] as string
    const other = owner === 'a' ? 'b' : 'a'
    await hosts.store(owner, { partitioner })
    const kv = await hosts.store(other, { partitioner })
    await hosts.run(kv.put('k', 'v'))
    expect([kv.replica(0), (await hosts.run(kv.status())).hosts.length]).toEqual([undefined, 2])
    await hosts.run(kv.close())
    const twoShards = { partitioner: hashRing({ members: [owner], shards: 2, replicas: 1 }) }
    await expect(hosts.store(other, twoShards)).rejects.toMatchObject({ code: 'INVALID_OPTIONS' })
    // Without a host record, each request is refused instead.
    const host = await hosts.host(other)
    const guard = host.guard.bind(host)
    host.guard = (given) => Object.assign(guard(given), { read: async () => undefined })
    Object.defineProperty(host, 'mayLackGroups', { value: true })
    const wrong = await hosts.store(other, twoShards)
    await expect(hosts.run(wrong.get('k'))).rejects.toMatchObject({ code: 'INVALID_OPTIONS' })
  })

  test('does not report a write as failed if the reply is malformed', async () => {
    const hosts = new StillHosts('a', 'b')
    const kv = await hosts.store('a', {
      partitioner: hashRing({ members: ['b'], shards: 1, replicas: 1 }),
    })
    // The peer opens a session, then sends a malformed reply, then refuses.
    const refused = new ByteWriter()
    writeReply(refused, refusal('NO_SPACE'))
    const replies = [refused.finish(), Uint8Array.of(9), Uint8Array.of(0, 1, 1, 1, 7, 0)]
    const other = await hosts.host('b')
    other.serve('kv-kv', async (request) => (request[5] === 0 && replies.pop()) || Uint8Array.of(9))
    await pass(hosts.clock, 100, 10)
    const write = hosts.run(kv.put('k', 'v'))
    await expect(write).rejects.toMatchObject({
      code: 'OUTCOME_UNKNOWN',
      cause: { code: 'NO_SPACE' },
    })
  })

  test('closes all replicas if one fails to start', async () => {
    const hosts = new StillHosts('a')
    const host = await hosts.host('a')
    const createReplica = host.createReplica.bind(host)
    vi.spyOn(host, 'createReplica').mockImplementation((options) =>
      options.group === 'kv-1' ? Promise.reject(new Error('no room')) : createReplica(options),
    )
    const partitioner = hashRing({ members: ['a'], shards: 3, replicas: 1 })
    await expect(hosts.store('a', { partitioner })).rejects.toThrow('no room')
    expect(host.replicas()).toEqual([])
  })

  test('passes the close signal to replicas, and reports a failed close', async () => {
    const hosts = new StillHosts('a')
    const kv = await hosts.store('a')
    const close = vi
      .spyOn(kv.replica(0) as Replica, 'close')
      .mockRejectedValue(new Error('no flush'))
    const { signal } = new AbortController()
    await expect(hosts.run(kv.close({ signal }))).rejects.toThrow('no flush')
    expect([kv.lifecycle, close.mock.calls[0]?.[0]?.signal === signal]).toEqual(['closed', true])
  })

  test('suspects a host after suspectAfterMs', async () => {
    const hosts = new StillHosts('a', 'b')
    const kv = await hosts.store('a', { managed: { suspectAfterMs: 3_000 } })
    const suspects = async (atMs: number): Promise<boolean[]> => {
      await pass(hosts.clock, atMs - hosts.clock.time, 250)
      return (await hosts.run(kv.status({ timeoutMs: 10 }))).hosts.map(({ suspect }) => suspect)
    }
    expect([await suspects(2_900), await suspects(3_500)].join(' ')).toBe('false,false false,true')
  })

  test.each([
    [undefined, [3_600_000]],
    [7_000_000, [7_000_000]],
    [Number.POSITIVE_INFINITY, []],
  ])('with compareEveryMs %s compares after %j', async (compareEveryMs, delays) => {
    const hosts = new StillHosts('a')
    const timers = vi.spyOn(hosts.clock, 'setTimer')
    await hosts.store('a', { compareEveryMs })
    expect(timers.mock.calls.map(([ms]) => ms).filter((ms) => ms > 600_000)).toEqual(delays)
  })

  test.each([
    { bytesMax: undefined, saves: false },
    { bytesMax: 4_194_304, saves: false },
    { bytesMax: 4_194_305, saves: true },
  ])(
    'with a history of $bytesMax includes it in snapshots: $saves',
    async ({ bytesMax, saves }) => {
      const hosts = new StillHosts('a')
      const kv = await hosts.store('a', {
        history: bytesMax === undefined ? undefined : { bytesMax },
      })
      await pass(hosts.clock, 500, 250)
      const blocks = storeOf(kv).replica(0)?.machine.snapshot() as Iterable<Uint8Array>
      // An empty snapshot has only a header and a trailer.
      expect([...blocks].length > 2).toBe(saves)
    },
  )

  test('forwards snapshot options, and leaves its host open and empty after close', async () => {
    const hosts = new StillHosts('a')
    const kv = await hosts.store('a', { snapshots: { everyEntries: 3 } })
    let snapshots = 0
    kv.replica(0)?.on('snapshot', () => void snapshots++)
    for (let count = 0; count < 6; count++) await hosts.run(kv.put('k', 'v'))
    await pass(hosts.clock, 100, 10)
    expect(snapshots).toBeGreaterThan(0)
    const states = [kv.lifecycle]
    const closing = kv[Symbol.asyncDispose]()
    const read = outcomeOf(kv.get('k'))
    states.push(kv.lifecycle)
    expect(kv.close()).toBe(closing)
    await hosts.run(Promise.resolve(closing))
    await settled()
    expect([...states, kv.lifecycle, read.state]).toEqual(['open', 'closing', 'closed', 'CLOSED'])
    const host = await hosts.host('a')
    expect([host.status, host.replicas()]).toEqual(['open', []])
  })
})

// The data that release 0.7.0 has stored opens: state on disk, cursors, recovered stores, repaired replicas and replaced disks.
import { createCluster, hostStore } from '@quorate/cluster'
import { createKv } from '@quorate/kv'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { hashRing } from '@quorate/ring'
import { eventually } from '@quorate/test-support/time/eventually'
import { PATIENT } from '@quorate/test-support/time/patience'
import { defineStore } from 'quorate'
import { describe, expect, test } from 'vitest'
import { WORKERS, accountsOf, expectAccounts, expectKeys } from './accounts.ts'
import { servedAccounts, withAccounts } from './accounts.ts'
import { expectFormerMember } from './former-member.ts'
import { DAY_MS, IDS, Recording, allReady, closeAll, countOf, counterOn } from './recording.ts'
import { expectChargedUser, hasXz, times, valueOf } from './recording.ts'
import type { RunningStore } from './recording.ts'

/** The totals of the two rounds of writes. */
const [KEYS, RECORDS, WORKING] = [200, 300, 2 * WORKERS]

const unpack = (...paths: string[]): Promise<Recording> => Recording.unpack('0.7.0', paths)

async function expectRecords(client: Parameters<typeof expectAccounts>[0]): Promise<void> {
  await expectAccounts(client, RECORDS, WORKING)
  expect((await client.keys({ prefix: 'deleted/', ...PATIENT })).keys).toEqual([])
  expect((await client.keys({ prefix: ['tuple'], ...PATIENT })).keys).toHaveLength(WORKING)
  await times(WORKING, async (n) =>
    expect((await client.key(['tuple', n], PATIENT).get()).note).toBe(valueOf(n)),
  )
}

async function expectAllKeys(kv: Parameters<typeof expectKeys>[0], versions?: number[]) {
  expect(await kv.count({ prefix: 'atomic/', ...PATIENT })).toBe(WORKING)
  await expectKeys(kv, KEYS, versions)
}

async function expectAll(store: RunningStore, shards: number, versions?: number[]): Promise<void> {
  await expectAllKeys(store.kv, versions)
  await expectRecords(store.use(accountsOf(shards)))
  await times(2, (round) => expectChargedUser(store, round))
}

describe.skipIf(!hasXz)('data of 0.7.0', () => {
  test.each(['disk-closed', 'disk-killed'])(
    'the host %s keeps its keys and records',
    async (name) => {
      const recording = await unpack(name, `${name}.json`)
      const options = { data: recording.path(name), shards: 2, ...withAccounts(recording, 2) }
      const store = await recording.open({ ...options, state: 'disk' })
      await expectAll(store, 2, recording.notes(name) as number[])
    },
  )

  test('three killed hosts and their backup keep a reshard, and cursors from before it go on', async () => {
    const recording = await unpack('resharded', 'resharded.json', 'resharded.qbk')
    const { versions, iterations } = recording.notes('resharded') as {
      versions: number[]
      iterations: { cursor: string; rest: unknown[] }[]
    }
    const hosts = await recording.openThree('resharded', (id) => ({
      state: id === 'c' ? 'disk' : 'memory',
      shards: id === 'b' ? 4 : 2,
      ...withAccounts(recording, id === 'b' ? 4 : 2),
    }))
    const [store] = hosts
    const client = store.use(accountsOf(2))
    await allReady(hosts)
    expect((await store.kv.status(PATIENT)).shards).toHaveLength(4)
    const [notes, tuples] = iterations.map(({ cursor }) => ({ after: cursor, ...PATIENT }))
    const rests: [unknown[], unknown[]] = [[], []]
    for await (const entry of client.each({ prefix: 'record/', ...notes }).longNote())
      rests[0].push(entry)
    for await (const [key, { note }] of client.each({ prefix: ['tuple'], ...tuples }).get())
      rests[1].push([key, note])
    expect(rests).toEqual(iterations.map(({ rest }) => rest))
    await expectAll(store, 2, versions)
    expect(client.shards).toBe(4)
    for (const { kv } of hosts)
      expect(await kv.count({ prefix: 'key/', consistency: 'local', ...PATIENT })).toBe(KEYS)
    await closeAll(hosts)
    const options = { shards: 3, ...withAccounts(recording, 3) }
    await expectAll(await recording.restore('resharded.qbk', options), 3)
  })

  test('after three days, an idempotency key lasts in a window of a week, and not in one of ten minutes', async () => {
    const recording = await unpack('windows')
    const stores = [600_000, 7 * DAY_MS].map((idempotencyWindowMs, at) =>
      defineStore({
        name: `window${at}`,
        shards: 1,
        idempotencyWindowMs,
        perKey: { count: 0 },
        commands: { add: (item) => ++item.count },
      }),
    )
    const host = recording.hostOptions(3 * DAY_MS)
    const store = await recording.open({ data: recording.path('windows'), host, shards: 1, stores })
    for (const key of ['in a snapshot', 'in the log']) {
      const options = { idempotencyKey: key, ...PATIENT }
      const counts = stores.map((each) => store.use(each).key(key, options).add())
      expect(await Promise.all(counts)).toEqual([2, 1])
    }
  })

  test('the survivor of recoverCluster keeps its records, refuses a lost host and accepts an empty one', async () => {
    const recording = await unpack('recovered')
    async function start(id: string, directory: string) {
      const host = await recording.host(id, directory)
      const cluster = recording.own(await createCluster({ host, members: IDS, consensus: raft() }))
      return { cluster, client: recording.own(hostStore(cluster, servedAccounts(2))) }
    }
    const { cluster, client } = await start('a', recording.path('recovered/a'))
    await expectRecords(client)
    const { hosts } = await cluster.admin.placement(PATIENT)
    expect([client.shards, Object.keys(hosts)]).toEqual([4, ['a']])

    const lost = await recording.host('b', recording.path('recovered/b'))
    const refusal = await createCluster({ host: lost, members: IDS, consensus: raft() }).then(
      ({ identity }) => identity.refused,
      (error: unknown) => error,
    )
    expect(String(refusal)).toContain('recovered without it')
    await lost.close()
    const [joined] = await Promise.all([
      start('c', recording.newPath()),
      cluster.admin.join('c', { address: recording.address('c'), ...PATIENT }),
    ])
    expect((await joined.client.key('record/7', PATIENT).get()).note).toBe(valueOf(7))
  })

  test('two killed survivors of recoverKv keep their keys', async () => {
    const recording = await unpack('recovered-keys')
    const members = [...IDS, 'd']
    async function start(id: string) {
      const host = await recording.host(id, recording.path('recovered-keys', id), members)
      const partitioner = hashRing({ members, shards: 4, replicas: 3 })
      return recording.own(await createKv({ host, managed: {}, consensus: paxos(), partitioner }))
    }
    const [a, b] = await Promise.all([start('a'), start('b')])
    await expectAllKeys(b)
    expect(Object.keys((await a.admin.placement(PATIENT)).hosts).toSorted()).toEqual(['a', 'b'])
  })

  // A repair has taken an acknowledged write from b, and c never had it. Only the Paxos host has run since its repair.
  test.each([raft(), paxos()])(
    'a repaired $name replica does not vote before its readmission',
    async (consensus) => {
      const name = `repaired-${consensus.name}`
      const recording = await unpack(name)
      async function start(id: string) {
        const host = await recording.host(id, recording.path(name, id))
        return { host, group: await counterOn(host, IDS, consensus) }
      }
      const [b, c] = await Promise.all([start('b'), start('c')])
      await eventually(() => b.host.reachable('c'))
      const early = c.group.read((state) => state.count, { timeoutMs: 6_000 })
      await expect(early).rejects.toMatchObject({ name: 'QuorateError' })
      const a = await start('a')
      expect(await countOf(c.group)).toBe(42)
      await b.host.ready(PATIENT)
      await a.host.close()
      expect(await c.group.with(PATIENT).add(1)).toBe(43)
    },
  )

  test('a group refuses a disk that was replaced', async () => {
    const recording = await unpack('replaced')
    async function start(id: string, folder = id) {
      const host = await recording.host(id, recording.path('replaced', folder))
      return { host, group: await counterOn(host, IDS) }
    }
    const [old] = await Promise.all([start('c', 'old'), start('a'), start('b')])
    const refusal = { message: expect.stringContaining('disk was replaced') as unknown }
    await expect.poll(() => old.host.health().unreachablePeers).toMatchObject([refusal, refusal])
    await old.host.close()
    const c = await start('c')
    expect(await c.group.with(PATIENT).add(2)).toBe(44)
    await c.host.ready(PATIENT)
  })

  test('a group remembers a former member that is only in the log of its record', async () => {
    const recording = await unpack('history')
    async function start(id: string) {
      const host = await recording.host(id, recording.path('history', id), IDS, {
        bootstrap: false,
      })
      const others = await times(8, (n) => counterOn(host, ['b'], raft(), `other-${n}`))
      return { others, group: await counterOn(host) }
    }
    const [b, c] = await Promise.all([start('b'), start('c')])
    expect(await Promise.all(c.others.map(countOf))).toEqual(await times(8, (n) => n))
    await expectFormerMember(recording, b.group)
  })
})

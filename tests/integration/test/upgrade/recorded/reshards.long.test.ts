// The data that release 0.6.0 has stored opens: reshards in every state, a joined host and a former member.
import { createCluster, hostStore, untilCaughtUp } from '@quorate/cluster'
import { raft } from '@quorate/raft'
import { eventually } from '@quorate/test-support/time/eventually'
import { PATIENT } from '@quorate/test-support/time/patience'
import { defineStore } from 'quorate'
import { describe, expect, test } from 'vitest'
import { WORKERS, accountsOf, expectAccounts, expectKeys, withAccounts } from './accounts.ts'
import { expectFormerMember } from './former-member.ts'
import { IDS, Recording, allReady, counterOn, expectChargedUser } from './recording.ts'
import { hasXz, quorate, times, valueOf } from './recording.ts'
import type { RunningStore } from './recording.ts'

type Notes = Record<'resharded' | 'retired' | 'half', { versions: number[] }> & { token: string }

const unpack = (path: string): Promise<Recording> => Recording.unpack('0.6.0', [path, 'notes.json'])
const notesOf = (recording: Recording): Notes => recording.notes('notes') as Notes
const stateOf = (id: string): 'disk' | 'memory' => (id === 'c' ? 'disk' : 'memory')

async function expectAll(store: RunningStore, shards: number, rounds: number, versions?: number[]) {
  const count = (prefix: string): Promise<number> => store.kv.count({ prefix, ...PATIENT })
  await expectKeys(store.kv, 150 * rounds, versions)
  // A restore starts each TTL anew.
  if (versions !== undefined) await eventually(async () => (await count('expired/')) === 0)
  expect([await count('deleted/'), await count('expiring/')]).toEqual([0, WORKERS * rounds])
  await expectAccounts(store.use(accountsOf(shards)), 100 * rounds, WORKERS * rounds)
  await times(rounds, (round) => expectChargedUser(store, round))
}

async function expectShards(store: RunningStore, keys: number, records: number): Promise<void> {
  const unfinished = async () =>
    (await store.kv.admin.placement(PATIENT)).reshards?.filter(
      (one) => one.floors.length < one.steps,
    )
  await expect.poll(unfinished).toEqual([])
  expect((await store.kv.status(PATIENT)).shards).toHaveLength(keys)
  await expect.poll(() => store.use(accountsOf(2)).shards).toBe(records)
}

/** Compares the replicas of each shard, so that the data of every host counts. */
async function verify(hosts: readonly RunningStore[]): Promise<void> {
  await allReady(hosts)
  await quorate(hosts[0]!, 'verify')
}

describe.skipIf(!hasXz)('data of 0.6.0', () => {
  test('a group remembers a former member', async () => {
    const recording = await unpack('group')
    const [b] = await Promise.all(
      ['b', 'c'].map(async (id) =>
        counterOn(await recording.host(id, recording.path('group', id))),
      ),
    )
    await expectFormerMember(recording, b!)
  })

  test('a composed store keeps the address of a joined host', async () => {
    const recording = await unpack('joined')
    const stock = defineStore({
      name: 'stock',
      shards: 2,
      perKey: { count: 0 },
      commands: { add: (item, by: number) => (item.count += by) },
    })
    async function start(id: string) {
      const host = await recording.host(id, recording.path('joined', id))
      const cluster = recording.own(await createCluster({ host, members: IDS, consensus: raft() }))
      return { host, cluster, items: recording.own(hostStore(cluster, stock)) }
    }
    // No option names d, and without b there is no quorum unless a has stored it.
    const [a, d] = await Promise.all([start('a'), start('d')])
    await times(20, async (n) => expect(await a.items.key(`item/${n}`, PATIENT).add(n)).toBe(2 * n))
    for (const { host, cluster } of [a, d, await start('b')]) {
      await untilCaughtUp(cluster, PATIENT)
      expect(host.health().missingAddresses).toBeUndefined()
    }
    const { hosts } = await a.cluster.admin.placement(PATIENT)
    expect(Object.keys(hosts).toSorted()).toEqual(['a', 'b', 'd'])
  })

  test('three hosts keep one reshard in snapshots and one in logs, and resume a watch from between them', async () => {
    const recording = await unpack('resharded')
    const { token, resharded } = notesOf(recording)
    // Each host names another number of shards that the store has had.
    const [a, b, c] = await recording.openThree('resharded', (id, at) => ({
      state: stateOf(id),
      shards: [2, 4, 6][at],
      ...withAccounts(recording, [2, 4, 3][at]!),
    }))
    await expectShards(a, 6, 3)
    const seen = await times(10, (): string[] => [])
    for await (const event of a.kv.watch({ prefix: 'watched/', after: token })) {
      const value = event.type === 'put' ? Buffer.from(event.value).toString() : event.type
      seen[Number(event.keyText().split('/')[1])]!.push(value)
      if (seen.flat().length === 20) break
    }
    expect(seen).toEqual(await times(10, () => ['before', 'after']))
    await expectAll(b, 4, 3, resharded.versions)
    await verify([a, b, c])
    await c.kv.admin.reshard(3, PATIENT)
    await c.kv.admin.reshard(6, { store: 'accounts', ...PATIENT })
    await expectShards(c, 3, 6)
    expect((await a.kv.get('key/7', PATIENT))?.text()).toBe(valueOf(7))
    expect((await a.use(accountsOf(2)).key('record/7', PATIENT).get()).note).toBe(valueOf(7))
  })

  test('a host with keys on disk keeps a reshard that follows retired shards', async () => {
    const recording = await unpack('retired')
    const options = { data: recording.path('retired'), ...withAccounts(recording, 8) }
    const store = await recording.open({ ...options, state: 'disk' })
    await expectShards(store, 8, 8)
    await expectAll(store, 8, 2, notesOf(recording).retired.versions)
  })

  test('three hosts that were killed during reshards of keys and records finish them', async () => {
    const recording = await unpack('half-resharded')
    const hosts = await recording.openThree('half-resharded', (id) => ({
      state: stateOf(id),
      shards: 4,
      ...withAccounts(recording, 4),
    }))
    await expectShards(hosts[0], 8, 8)
    await expectAll(hosts[0], 4, 2, notesOf(recording).half.versions)
    await verify(hosts)
  })

  test.each([3, 5])(
    'a store with %i shards takes the backup of a resharded store',
    async (shards) => {
      const recording = await unpack('resharded.qbk')
      const options = { shards: 2 * shards, ...withAccounts(recording, shards) }
      await expectAll(await recording.restore('resharded.qbk', options), shards, 3)
    },
  )
})

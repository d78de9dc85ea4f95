// The periodic comparison of a custom store's replicas, on simulated hosts.
import { encodeUtf8, silentLogger } from '@quorate/core'
import { prometheusMetrics } from '@quorate/runtime'
import { expect, test, vi } from 'vitest'
import { defineStore, hostStore } from '../../src/index.ts'
import type { Cluster } from '../../src/index.ts'
import { TAGS } from '../../src/store/tags.ts'
import { machineOf, repeatWithRecordsOnDisk, shardOf, simulated } from '../support/world.ts'

repeatWithRecordsOnDisk()

const EVERY_MS = 1_000
const PATIENT = { timeoutMs: 30_000 }
const countersOf = (changes: object = {}) =>
  defineStore({
    name: 'counters',
    shards: 1,
    perKey: { count: 0 },
    commands: { add: (counter) => ++counter.count },
    queries: { get: (counter) => counter.count },
    ...changes,
  })

/** Hosts whose log and metrics a test can read. */
function observed() {
  const metrics = prometheusMetrics()
  const lines: string[] = []
  const note = (_fields: unknown, message?: string): void => void lines.push(message ?? '')
  const logger = { ...silentLogger, debug: note, warn: note, error: note }
  const hosts = {
    definition: countersOf(),
    open(cluster: Cluster) {
      Object.defineProperties(cluster.host, {
        metrics: { value: metrics },
        logger: { value: logger },
      })
      return hostStore(cluster, hosts.definition, { compareEveryMs: EVERY_MS })
    },
    logged: (message: string): number => lines.filter((line) => line === message).length,
    comparisons: (): number => hosts.logged('replicas are compared'),
    differing: () =>
      /^kv_replicas_differing_total\{store="counters"\} (\d+)$/m.exec(metrics.text())?.[1],
  }
  return hosts
}

/** Changes a record on one replica, without a log entry. */
function damage(store: object): void {
  machineOf(store).records.apply(['set', ['state', 'k', 'state'], 'count', 7])
}

test.each(['leader', 'follower'])('a %s that differs is restored, logged and counted', (role) => {
  const hosts = observed()
  return simulated(hosts.open, async ({ on, pass, eventually }) => {
    expect(hosts.differing()).toBe('0')
    await on('a').part.key('k').add()
    await pass(3 * EVERY_MS)
    const parts = ['a', 'b', 'c'].map((id) => on(id).part)
    damage(parts.find((part) => shardOf(part).replica.consensus().role === role)!)
    await on('a').part.key('other').add()
    await eventually(() => expect(hosts.logged('a replica differed and was restored')).toBe(1))
    expect(hosts.differing()).toBe('1')
    const counts = parts.map((part) => machineOf(part).records.get('k')?.state)
    expect(counts).toEqual([{ count: 1 }, { count: 1 }, { count: 1 }])
  })
})

test('an idle shard gets no further entries, and a replay of its marks takes no digest', () => {
  const hosts = observed()
  return simulated(hosts.open, async ({ on, sim, pass, start, eventually }) => {
    await on('a').part.key('k').add()
    await pass(3 * EVERY_MS)
    const [{ replica }, compared] = [shardOf(on('a').part), hosts.comparisons()]
    const committed = sim.committed(replica.group)
    await pass(5 * EVERY_MS)
    expect(compared).toBeGreaterThan(0)
    expect([hosts.comparisons(), sim.committed(replica.group)]).toEqual([compared, committed])

    const follower = ['a', 'b', 'c'].find((id) => id !== replica.consensus().leader)!
    const snapshots = vi.spyOn(Object.getPrototypeOf(machineOf(on('a').part)), 'snapshot')
    try {
      sim.crash(follower)
      await start(follower)
      await eventually(() => expect(machineOf(on(follower).part).records.has('k')).toBe(true))
      await pass(EVERY_MS)
      expect(snapshots).not.toHaveBeenCalled()
    } finally {
      snapshots.mockRestore()
    }
  })
})

test('a replica of another release is not compared', () => {
  const hosts = observed()
  return simulated(hosts.open, async ({ on, pass }) => {
    await on('a').part.key('k').add()
    await pass(3 * EVERY_MS)
    const { part, cluster } = ['a', 'b', 'c']
      .map(on)
      .find((host) => shardOf(host.part).replica.consensus().role === 'follower')!
    const shard = shardOf(part)
    const answer = shard.answer!.bind(shard)
    shard.answer = async (request, timeoutMs) => {
      const response = await answer(request, timeoutMs)
      return request[0] === TAGS.expectMark ? encodeUtf8('99.0.0') : response
    }
    damage(part)
    const compared = hosts.comparisons()
    await on('a').part.key('other').add()
    await pass(3 * EVERY_MS)
    expect([hosts.comparisons() > compared, hosts.differing()]).toEqual([true, '0'])

    await cluster.admin.verify({ restore: false })
    expect([hosts.logged('a replica differs from the others'), hosts.differing()]).toEqual([1, '1'])
  })
})

test('writes during a rolling migration and a reshard raise no alarm', () => {
  const hosts = observed()
  return simulated(hosts.open, async ({ on, sim, start, pass, eventually }) => {
    const write = async (id: string): Promise<void> => {
      const compared = hosts.comparisons()
      for (let key = 0; hosts.comparisons() < compared + 2; key++, await pass(100))
        await on(id)
          .part.key(`k${key % 7}`, PATIENT)
          .add()
    }
    await write('a')
    hosts.definition = countersOf({
      perKey: { count: 0, note: '' },
      version: 2,
      migrations: { 2: (counter: { count: number }) => void (counter.count *= 10) },
    })
    for (const id of ['a', 'b', 'c']) {
      sim.crash(id)
      await write(id === 'a' ? 'b' : 'a')
      await start(id)
      await write(id)
    }
    await on('a').cluster.admin.reshard(2, { store: 'counters' })
    await write('a')
    await eventually(() => expect(on('a').part.shards).toBe(2))
    await write('b')
    expect(hosts.differing()).toBe('0')
  })
})

test('an invalid interval is refused', () =>
  simulated(
    () => {},
    async ({ on }) =>
      expect(() => hostStore(on('a').cluster, countersOf(), { compareEveryMs: 0 })).toThrow(
        'compareEveryMs must be at least 1',
      ),
  ))

// Producers and consumers while hosts crash, lose power and are cut off. LOG_SEED and LOG_SEEDS choose other runs.
import { all, text, values } from '@quorate/test-support/log/records'
import { describe, expect, it } from 'vitest'
import type { Random } from '@quorate/core'
import { createRandom, isQuorateError } from '@quorate/core'
import type { Fault } from '@quorate/sim'
import type { Position, StoredRecord } from '../src/index.ts'
import type { World } from './support/sim-log.ts'
import { simulated } from './support/sim-log.ts'

const first = Number(process.env.LOG_SEED ?? 1)
const seeds = Array.from({ length: Number(process.env.LOG_SEEDS ?? 1) }, (_, at) => first + at)
const DURATION_MS = 20_000

function faults(random: Random, hosts: readonly string[]): Fault[] {
  return Array.from({ length: 16 }, () => {
    const [atMs, forMs] = [random.below(DURATION_MS), 50 + random.below(3_000)]
    const host = hosts[random.below(hosts.length)] as string
    const choices: Fault[] = [
      { atMs, kind: 'crash', host, power: true, downMs: forMs },
      { atMs, kind: 'crash', host, power: false, downMs: forMs },
      { atMs, kind: 'blackout', downMs: hosts.map(() => random.below(300)) },
      { atMs, kind: 'partition', mode: 'isolate', host, order: hosts, forMs },
      { atMs, kind: 'pause', host, forMs },
      { atMs, kind: 'slow-disk', host, factor: 50, forMs },
      { atMs, kind: 'jump', host, byMs: -forMs },
    ]
    return choices[random.below(choices.length)] as Fault
  })
}

/** Appends until the faults end; returns the outcome of each value. */
async function produce({ connect, cluster, pass }: World, name: string, topic: string) {
  const { log, random } = await connect(name)
  const outcomes = new Map<string, Position | 'unknown' | 'failed'>()
  const calls: Promise<unknown>[] = []
  for (let count = 0; cluster.nowMs < DURATION_MS; count++) {
    const value = `${name} ${String(count).padStart(5, '0')}`.padEnd(100)
    calls.push(
      log
        .append(topic, [{ key: `${count % 7}`, value }], { timeoutMs: 100 + random.below(8_000) })
        .then(
          ([position]) => outcomes.set(value, position as Position),
          (error: unknown) =>
            outcomes.set(value, isQuorateError(error, 'OUTCOME_UNKNOWN') ? 'unknown' : 'failed'),
        ),
    )
    if (random.below(40) === 0)
      cluster.after(random.below(5), () => cluster.resetClients('abc'[count % 3] as string))
    await pass(random.below(150))
  }
  await Promise.all(calls)
  return [...outcomes]
}

describe.each(['raft', 'paxos'] as const)('a log on %s', (algorithm) => {
  it.each(seeds)('loses, repeats and reorders nothing with LOG_SEED=%i', (seed) =>
    simulated(
      {
        seed,
        algorithm,
        isManaged: seed % 4 >= 2 === (algorithm === 'paxos'),
        hosts: ['a', 'b', 'c', 'd'].slice(0, 3 + (seed % 2)),
      },
      async (world) => {
        const { log, cluster, hosts, connect, pass } = world
        await log.createTopic('t', { partitions: 2, segmentBytes: 2_048 })
        await log.createTopic('c', { compact: true, segmentBytes: 1_024 })
        const handled: StoredRecord[] = []
        const owners = new Map<string, string>()
        const consumers = await Promise.all(
          ['x', 'y', 'z'].map(async (name) => {
            const client = await connect(name)
            if (name === 'z') cluster.after(client.random.below(DURATION_MS), () => client.vanish())
            return client.log.consume(
              't',
              'g',
              (records, { partition, fence }) => {
                expect(owners.get(`${partition}/${fence}`) ?? name).toBe(name)
                owners.set(`${partition}/${fence}`, name)
                handled.push(...records)
              },
              { leaseMs: 2_000, batch: 5 },
            )
          }),
        )
        cluster.setNetwork({ loss: 0.005, duplication: 0.05, delayMeanMs: 2 })
        cluster.plan(faults(createRandom(seed), hosts))
        const [p, q, compacted] = await Promise.all([
          produce(world, 'p', 't'),
          produce(world, 'q', 't'),
          produce(world, 'r', 'c'),
        ])
        cluster.mend()
        await pass(10_000)
        while ((await log.lag('t', 'g')).some(({ behind }) => behind > 0)) await pass(500)
        expect(consumers.map(({ status }) => status)).toEqual(['open', 'open', 'open'])

        const partitions = [await all(log.read('t', 0)), await all(log.read('t', 1))]
        const stored = new Map(
          partitions
            .flat()
            .map(({ value, partition, offset }) => [text(value), { partition, offset }]),
        )
        expect(stored.size).toBe(partitions.flat().length)
        expect(stored.size).toBeGreaterThan(20)
        const known = [...p, ...q].filter(([, outcome]) => outcome !== 'unknown')
        expect(known.map(([value]) => [value, stored.get(value) ?? 'failed'])).toEqual(known)
        for (const records of partitions) {
          expect(
            records.filter(
              ({ offset, timeMs }, at) => offset !== at || timeMs < (records[at - 1]?.timeMs ?? 0),
            ),
          ).toEqual([])
          for (const name of ['p', 'q']) {
            const own = records
              .map(({ value }) => text(value))
              .filter((value) => value.startsWith(name))
            expect(own).toEqual(own.toSorted())
          }
        }
        const line = ({ partition, offset, value }: StoredRecord): string =>
          `${partition} ${offset} ${text(value)}`
        expect([...new Set(handled.map(line))].toSorted()).toEqual(
          partitions.flat().map(line).toSorted(),
        )

        const latest = new Map(
          (await all(log.read('c', 0))).map(({ key, value }) => [Number(text(key)), text(value)]),
        )
        const lost = compacted.filter(
          ([value, outcome]) =>
            typeof outcome === 'object' && value > (latest.get(Number(value.slice(2)) % 7) ?? ''),
        )
        expect(lost).toEqual([])
      },
    ),
  )

  it('does not vote with a new disk for a replica that lacks acknowledged records', () =>
    simulated(
      { algorithm, hosts: ['a', 'b', 'c', 'd', 'e'] },
      async ({ log, cluster, rejoining, pass }) => {
        expect((await log.createTopic('t')).hosts).toEqual([['a', 'b', 'c']])
        await pass(3_000)
        cluster.crash('c')
        await log.append('t', [{ value: 'on a and b' }])
        cluster.crash('a')
        rejoining.add('b')
        cluster.plan([{ atMs: 0, kind: 'wipe', host: 'b' }])
        cluster.start('c')
        await expect(log.offsets('t')).rejects.toMatchObject({ code: 'TIMEOUT' })
        cluster.start('a')
        expect(await values(log.read('t', 0))).toEqual(['on a and b'])
      },
    ))

  it('rebuilds each host in turn after the loss of its disk', () =>
    simulated({ algorithm }, async ({ log, cluster, hosts, rejoining, installed, pass }) => {
      const { id } = await log.createTopic('t', { segmentBytes: 1_024 })
      const sent: string[] = []
      for (const host of hosts) {
        for (let count = 0; count < 30; count++) {
          sent.push(`${sent.length}`.padEnd(200))
          await log.append('t', [{ value: sent.at(-1) as string }])
        }
        rejoining.add(host)
        cluster.plan([{ atMs: 0, kind: 'wipe', host }])
        await pass(200)
        // The second start does not know of the loss.
        rejoining.clear()
        cluster.crash(host, true)
        cluster.start(host)
        await pass(10_000)
      }
      expect(installed.filter((group) => group === `log-${id}-0`).length).toBeGreaterThanOrEqual(3)
      expect(await values(log.read('t', 0))).toEqual(sent)
      await log.createTopic('new')
      expect(await log.append('new', [{ value: '' }])).toHaveLength(1)
    }))
})

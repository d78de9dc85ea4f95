// What probes, metrics and the log report during an outage, with hosts of the start path on a manual clock.
import { settlingClock } from '@quorate/test-support/time/settling-clock'
import { expect, it, onTestFinished, vi } from 'vitest'
import { createRandom, defined, silentLogger } from '@quorate/core'
import type { ConsensusFactory } from '@quorate/core'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { hashRing } from '@quorate/ring'
import { memoryStorage } from '@quorate/storage-memory'
import { memoryNetwork } from '@quorate/transport-memory'
import type { Store } from '../../../src/index.ts'
import { openStore } from '../../../src/index.ts'
import { hostMetrics } from '../../../src/server/monitor/metrics.ts'
import { readinessOf } from '../../../src/server/monitor/readiness.ts'
import { SlowLinks } from './slow-links.ts'

/** Starts a cluster, which is observed at host a. */
async function cluster(members: string[], shards: number, consensus: ConsensusFactory = raft()) {
  const clock = settlingClock()
  const network = memoryNetwork({ clock })
  const links = new SlowLinks(clock)
  const stores = new Map<string, Store>()
  const lines: string[] = []
  const messages: string[] = []
  const log = ({ peer = '' }: { peer?: string }, message: string): void => {
    messages.push(message)
    if (/^(peer is|quorum|no leader|leader elected)/.test(message))
      lines.push(`${message.split(':')[0]} ${peer}`.trim())
  }
  const run = async <T>(task: Promise<T>): Promise<T> => {
    const ended = task.then(() => true)
    while (!(await Promise.race([ended, clock.settle()]))) await clock.advance(50)
    return task
  }
  let starts = 0
  const start = async (id: string, rejoin = false): Promise<void> => {
    const previous = stores.get(id)
    if (previous !== undefined) await run(previous.close())
    const logger = id === 'a' ? { ...silentLogger, warn: log, error: log } : silentLogger
    const parts = {
      storage: memoryStorage(),
      transport: links.wrap(network.transport()),
      consensus,
    }
    const partitioner = hashRing({ members, shards, replicas: 3 })
    const host = { clock, logger, random: createRandom(++starts), drainTimeoutMs: 0 }
    const open = vi.spyOn(parts.storage, 'open')
    const opening = openStore({ id, ...parts, partitioner, host, rejoin })
    // The start time seeds a host, so the clock must not advance while `openStore` loads its code.
    await vi.waitUntil(() => open.mock.calls.length > 0, { timeout: 120_000, interval: 5 })
    stores.set(id, await run(opening))
  }
  onTestFinished(async () => {
    await run(Promise.all([...stores.values()].map((store) => store.close())))
  })
  for (const id of members) await start(id)
  await clock.advance(6_000)
  const { host, kv } = defined(stores.get('a'), 'host a')
  const readiness = () => readinessOf(kv).evaluate()
  return {
    clock,
    network,
    links,
    lines,
    messages,
    run,
    start,
    stores,
    readiness,
    metrics: () => hostMetrics().text(host, kv),
  }
}

it('with two of five hosts lost, a survivor stays ready and logs each event once', async () => {
  const { clock, network, lines, readiness, metrics } = await cluster(['a', 'b', 'c', 'd', 'e'], 8)
  expect([readiness(), lines]).toEqual([{ ready: true, reasons: [] }, []])
  for (const id of ['d', 'e']) network.cut(id)
  await clock.advance(12_000)
  expect(readiness().ready).toBe(true)
  expect(readiness().reasons.map(({ code }) => code)).toContain('NO_QUORUM')
  expect(metrics()).toContain('\nquorate_peers_unreachable 2\n')
  expect(lines.splice(0).toSorted()).toEqual([
    'peer is unreachable d',
    'peer is unreachable e',
    'quorum lost',
  ])
  network.heal()
  await clock.advance(12_000)
  expect(readiness()).toEqual({ ready: true, reasons: [] })
  expect(lines.toSorted()).toEqual([
    'peer is reachable again d',
    'peer is reachable again e',
    'quorum restored',
  ])
})

it('two lost disks of three are reported although every host is reachable', async () => {
  const { clock, network, lines, start, readiness, metrics } = await cluster(['a', 'b', 'c'], 1)
  for (const id of ['b', 'c']) network.cut(id)
  await clock.advance(3_000)
  for (const id of ['b', 'c']) await start(id, true)
  network.heal()
  await clock.advance(12_000)
  expect(readiness().ready).toBe(false)
  expect(metrics()).toContain('\nquorate_groups_without_quorum 0\n')
  expect(metrics()).toContain('\nquorate_groups_unavailable 2\n')
  expect(lines.filter((line) => line.startsWith('quorum'))).toEqual(['quorum lost'])
})

it('a host that has the shard map but no available shard is not ready', async () => {
  const { clock, network, readiness } = await cluster(['a', 'b'], 1)
  network.cut('b')
  await clock.advance(1_000)
  expect(readiness().ready).toBe(false)
  expect(readiness().reasons.map(({ group }) => group)).not.toContain('kv-map')
})

it('a host with a new disk fails the strict check until its replicas are admitted', async () => {
  const { clock, network, start, stores } = await cluster(['a', 'b', 'c'], 1)
  network.cut('c')
  await start('b', true)
  const { kv } = defined(stores.get('b'), 'host b')
  await clock.advance(3_000)
  expect(
    readinessOf(kv)
      .evaluate()
      .reasons.map(({ code }) => code),
  ).toContain('JOINING')
  network.heal()
  await clock.advance(20_000)
  expect(readinessOf(kv).evaluate()).toEqual({ ready: true, reasons: [] })
})

it('two frozen hosts that stay connected are reported as a lost quorum within seven seconds', async () => {
  const { clock, links, lines } = await cluster(['a', 'b', 'c'], 1)
  links.delayMs = 60_000
  await clock.advance(7_000)
  expect(lines).toEqual(['quorum lost'])
})

it('elections that fail between responding hosts are reported as no leader, and match alerts on quorum lost', async () => {
  const hasty = raft({ electionTimeoutMs: 300, heartbeatIntervalMs: 100 })
  const { clock, links, lines, messages } = await cluster(['a', 'b', 'c'], 1, hasty)
  links.delayMs = 400
  await clock.advance(12_000)
  links.delayMs = 0
  await clock.advance(8_000)
  expect(lines).toEqual(['no leader', 'leader elected'])
  expect(messages.join().match(/quorum (lost|restored)/g)).toEqual([
    'quorum lost',
    'quorum restored',
  ])
})

it.each([
  ['raft', 'a lost disk'],
  ['paxos', 'a lost disk'],
  ['paxos', 'a partition'],
] as const)(
  'catching up over 4 Mbit/s repeats few entries and reports no outage (%s, after %s)',
  async (name, cause) => {
    const { clock, network, links, lines, run, start, stores } = await cluster(
      ['a', 'b', 'c'],
      4,
      { raft, paxos }[name](),
    )
    const { host, kv } = defined(stores.get('b'), 'host b')
    const [values, valueBytes] = [80, 100_000]
    network.cut('a')
    await clock.advance(8_000)
    for (let n = 0; n < values; n++) await run(kv.put(`k${n}`, new Uint8Array(valueBytes)))
    const targets = host
      .replicas()
      .map((each) => [each.group, each.consensus().commitIndex] as const)
    if (cause === 'a lost disk') await start('a', true)
    lines.length = 0
    links.narrow = { to: 'a', bytesPerMs: 500 }
    network.heal()
    const { host: rebuilt, kv: rebuiltKv } = defined(stores.get('a'), 'host a')
    let alerts = ''
    for (let second = 0; second < 28; second++) {
      await clock.advance(1_000)
      const text = hostMetrics().text(rebuilt, rebuiltKv)
      alerts += text.includes('\nquorate_groups_unavailable 0\n') ? '-' : '!'
    }
    // The host needs a moment to ask the voters.
    expect.soft(alerts).not.toContain('!!!!!')
    for (const [group, index] of targets)
      expect.soft(rebuilt.replica(group)?.consensus().appliedIndex).toBeGreaterThanOrEqual(index)
    expect.soft(links.narrowBytes / (values * valueBytes)).toBeLessThan(1.3)
    expect(lines.filter((line) => line === 'quorum lost' || line === 'no leader')).toEqual([])
  },
)

// What probes, metrics and the log report during an outage, on a manual clock.
import { raft } from '@quorate/raft'
import { expect, it } from 'vitest'
import { operatedHosts } from './operated-hosts.ts'

it('with two of five hosts lost, a survivor stays ready and logs each event once', async () => {
  const { clock, network, lines, readiness, metrics } = await operatedHosts(
    ['a', 'b', 'c', 'd', 'e'],
    8,
  )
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
  const { clock, network, lines, start, readiness, metrics } = await operatedHosts(
    ['a', 'b', 'c'],
    1,
  )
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
  const { clock, network, readiness } = await operatedHosts(['a', 'b'], 1)
  network.cut('b')
  await clock.advance(1_000)
  expect(readiness().ready).toBe(false)
  expect(readiness().reasons.map(({ group }) => group)).not.toContain('cluster-map')
})

it('a host with a new disk fails the strict check until its replicas are admitted', async () => {
  const { clock, network, start, readiness } = await operatedHosts(['a', 'b', 'c'], 1)
  network.cut('c')
  await start('b', true)
  await clock.advance(3_000)
  expect(readiness('b').reasons.map(({ code }) => code)).toContain('JOINING')
  network.heal()
  await clock.advance(20_000)
  expect(readiness('b')).toEqual({ ready: true, reasons: [] })
})

it('two frozen hosts that stay connected are reported as a lost quorum within seven seconds', async () => {
  const { clock, links, lines } = await operatedHosts(['a', 'b', 'c'], 1)
  links.delayMs = 60_000
  await clock.advance(7_000)
  expect(lines).toEqual(['quorum lost'])
})

it('elections that fail between responding hosts are reported as no leader, and match alerts on quorum lost', async () => {
  const hasty = raft({ electionTimeoutMs: 300, heartbeatIntervalMs: 100 })
  const { clock, links, lines, messages } = await operatedHosts(['a', 'b', 'c'], 1, {
    consensus: hasty,
  })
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

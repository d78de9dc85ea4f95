// What an operator gets from every assembly: the series of the alerts, the outage log, probes and a graceful shutdown.
import { readFileSync } from 'node:fs'
import { removeHost } from '@quorate/cluster'
import type { Cluster } from '@quorate/cluster'
import type { PrometheusMetrics } from '@quorate/runtime'
import { eventually } from '@quorate/test-support/time/eventually'
import { PATIENCE, caughtUp, scenario } from './assemblies.ts'
import type { Member } from './assemblies.ts'
import type { Assembly } from './start-host.ts'

const NO_CLUSTER = { replicate: 'it has no cluster layer: use host.health(), ready() and close()' }
const RULES = new URL('../../../../deploy/prometheus/quorate.rules.yaml', import.meta.url)
const COMPOSED = ['createKv', 'createCluster', 'replicate'] as const

/** The alerts that cannot apply, by reason. */
const EXEMPT: Readonly<Record<string, { alerts: RegExp; under?: readonly Assembly[] }>> = {
  'no host of this suite stores blobs': { alerts: /^Blob/ },
  'only the quorate package reads certificates': {
    alerts: /^(Certificate|Ca)Expires$/,
    under: COMPOSED,
  },
  'users and key shards belong to the key-value store': {
    alerts: /^(TokensExpire|UnderReplicated)$/,
    under: ['createCluster', 'replicate'],
  },
  'a single group has no cluster layer, and so no monitor, moves, quota, cluster time, backups or custom stores':
    {
      alerts:
        /^(NoQuorum|GroupsUnavailable|NotReady|PeerUnreachable|MemoryHigh|SetsUnderReplicated|MoveStuck|ReplicasDiffer|ClockOff|BackupOld|RestoreUnfinished|Quota.*|Tasks.*|TimersFailed|MigrationFailed)$/,
      under: ['replicate'],
    },
}

/** An alert reads this series besides others. It exists only with records on disk, and is tested with them. */
const OF_DATABASE = 'quorate_store_disk_free_bytes'

/** The series that each alert reads, by its name without the prefix. */
const ALERTS = readFileSync(RULES, 'utf8')
  .split('- alert: Quorate')
  .slice(1)
  .map((rule) => ({
    name: rule.slice(0, rule.indexOf('\n')),
    series: rule.split(/\n\s+(?:for|labels):/)[0]?.match(/\b(?:kv|quorate|process)_\w+/g) ?? [],
  }))

/** Reads the registry that the program has passed, or else `/metrics`. */
const LEAVES_BY_COMMAND =
  'its address table reports the removal, which the tests of the command cover'

async function scrape({ host, plan }: Member): Promise<string> {
  const own = (host.metrics as Partial<PrometheusMetrics>).text?.()
  return own ?? (await fetch(`http://127.0.0.1:${plan.clientPort}/metrics`)).text()
}

/** The sum of the series with a name; `undefined` if there is none. */
function valueOf(text: string, name: string): number | undefined {
  const lines = [...text.matchAll(new RegExp(`^${name}(?:\\{.*\\})? (\\S+)$`, 'gm'))]
  return lines.length === 0 ? undefined : lines.reduce((sum, line) => sum + Number(line[1]), 0)
}

/** Waits until the metrics of a host meet a condition. */
function untilMetrics(
  member: Member,
  isMet: (value: (name: string) => number) => boolean,
): Promise<string> {
  return eventually(
    () => scrape(member),
    (text) => isMet((name) => valueOf(text, name) ?? NaN),
    100,
  )
}

async function probe({ plan }: Member, path: string): Promise<readonly [number, unknown]> {
  const response = await fetch(`http://127.0.0.1:${plan.clientPort}${path}`)
  return [response.status, await response.json()]
}

scenario('every alert that can apply has its series', {}, async (deployment, expect) => {
  const [a] = await deployment.bootstrap('a')
  const exempt = ALERTS.filter(({ name }) =>
    Object.values(EXEMPT).some(
      ({ alerts, under }) => alerts.test(name) && (under?.includes(deployment.assembly) ?? true),
    ),
  )
  const silent = async (): Promise<string[]> => {
    const text = await scrape(a)
    const lacks = (series: string): boolean =>
      series !== OF_DATABASE && valueOf(text, series) === undefined
    return ALERTS.filter(({ series }) => series.some(lacks)).map(({ name }) => name)
  }
  expect(ALERTS.filter(({ series }) => series.length === 0)).toMatchObject([{ name: 'HostDown' }])
  // Some gauges appear only once the host has read the shard map.
  await expect.poll(silent, { timeout: 60_000, interval: 100 }).toEqual(exempt.map((e) => e.name))
})

scenario(
  'a lost quorum shows in the gauges and the log',
  NO_CLUSTER,
  async (deployment, expect) => {
    const [a, b, c] = await deployment.bootstrap('a', 'b', 'c')
    await Promise.all([b.close(), c.close()])
    const outages = (): string[] =>
      a.log.flatMap((line) => /^(peer is|quorum) \w+/.exec(line)?.[0] ?? [])
    await untilMetrics(
      a,
      (value) =>
        value('quorate_groups_without_quorum') > 0 &&
        value('quorate_groups_unavailable') > 0 &&
        value('quorate_peers_unreachable') === 2 &&
        value('quorate_ready') === 0,
    )
    await expect
      .poll(() => new Set(outages()), { timeout: 120_000 })
      .toEqual(new Set(['peer is unreachable', 'quorum lost']))
  },
)

scenario(
  'a full custom store raises the quota alerts and degrades health, but the host stays ready',
  { replicate: 'a single group has no quota' },
  async (deployment, expect) => {
    deployment.settings = { quotaBytes: 1_048_576, hasProbes: true }
    const [a] = await deployment.bootstrap('a')
    expect(a.host.health().quotaExceeded).toBeUndefined()
    const fill = async (): Promise<never> => {
      for (let key = 0; ; key += 50)
        await Promise.all(
          Array.from({ length: 50 }, (_, at) => a.set(`${key + at}`.padEnd(500), PATIENCE)),
        )
    }
    await expect(fill()).rejects.toMatchObject({ code: 'NO_SPACE' })
    await untilMetrics(
      a,
      (value) =>
        value('kv_quota_bytes') === 1_048_576 &&
        value('kv_quota_used_bytes') >= 1_048_576 &&
        value('kv_quota_refusals_total') > 0,
    )
    expect(a.host.health()).toMatchObject({
      status: 'degraded',
      quotaExceeded: expect.stringContaining('quota; delete data') as unknown,
    })
    expect(await probe(a, '/readyz?strict')).toEqual([200, { ready: true, reasons: [] }])
  },
)

scenario('probes follow the quorum and a shutdown', NO_CLUSTER, async (deployment, expect) => {
  const delay = new AbortController()
  deployment.settings = { hasProbes: true, shutdownDelayMs: 60_000, closeSignal: delay.signal }
  const [a, b, c] = await deployment.bootstrap('a', 'b', 'c')
  const unready = (code: string): unknown => [
    503,
    { ready: false, reasons: expect.arrayContaining([expect.objectContaining({ code })]) },
  ]
  for (const path of ['/readyz', '/readyz?joined', '/readyz?strict'])
    await eventually(async () => (await probe(a, path))[0] === 200, Boolean, 50)
  expect((await probe(a, '/readyz?strict=1'))[0]).toBe(400)

  const closing = Promise.allSettled([b.close(), c.close()])
  expect(await probe(b, '/readyz')).toEqual(unready('SHUTTING_DOWN'))
  expect(await probe(b, '/livez')).toEqual([200, { alive: true }])
  await b.set('during the delay', PATIENCE)
  delay.abort()
  await closing
  expect([b.host.status, c.host.status]).toEqual(['closed', 'closed'])
  await expect(probe(b, '/livez')).rejects.toThrow('fetch failed')

  await expect.poll(() => probe(a, '/readyz'), { timeout: 120_000 }).toEqual(unready('NO_QUORUM'))
  expect(await probe(a, '/livez')).toEqual([200, { alive: true }])
})

scenario(
  'a removed host is not ready',
  { ...NO_CLUSTER, serve: LEAVES_BY_COMMAND, openStore: LEAVES_BY_COMMAND },
  async (deployment, expect) => {
    deployment.settings = { hasProbes: true }
    const [a, , , d] = await deployment.bootstrap('a', 'b', 'c', 'd')
    await removeHost(a.cluster as Cluster, 'd', PATIENCE)
    const [, body] = await eventually(
      () => probe(d, '/readyz'),
      ([, seen]) => JSON.stringify(seen).includes('REMOVED'),
      50,
    )
    expect(body).toMatchObject({ ready: false })
    await caughtUp(a)
  },
)

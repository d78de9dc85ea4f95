// What monitoring sees: probes before and after the loss of a quorum, metrics that promtool accepts, and
// alerts and a dashboard that ask for metrics which exist.
import { execFileSync, spawnSync } from 'node:child_process'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { eventually } from '@quorate/test-support/time/eventually'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import type { ProcessCluster } from '../support/processes.ts'
import { processCluster } from '../support/processes.ts'

const DEPLOY = fileURLToPath(new URL('../../../../deploy/', import.meta.url))
const required = process.env['QUORATE_REQUIRE_TOOLS'] === '1'
const present = spawnSync('promtool', ['--version']).status === 0
const IDS = ['a', 'b']
let cluster: ProcessCluster
let origin: string

interface Dashboard {
  readonly panels: readonly { id: number; title: string; targets: readonly { expr: string }[] }[]
}

async function ask(path: string): Promise<{ status: number; body: string; type: string | null }> {
  // Under a name, as a monitor of another machine asks.
  const response = await fetch(`${origin.replace('127.0.0.1', 'localhost')}${path}`)
  const type = response.headers.get('content-type')
  return { status: response.status, body: await response.text(), type }
}

/** The expressions of the dashboard, as Grafana fills them in. */
async function dashboardExpressions(): Promise<readonly string[]> {
  const { panels } = JSON.parse(
    await readFile(join(DEPLOY, 'grafana/quorate.json'), 'utf8'),
  ) as Dashboard
  expect(new Set(panels.map(({ id }) => id)).size).toBe(panels.length)
  return panels.flatMap(({ targets }) =>
    targets.map(({ expr }) =>
      expr.replaceAll('$__rate_interval', '1m').replaceAll('$job', 'quorate'),
    ),
  )
}

beforeAll(async () => {
  cluster = await processCluster({ ids: IDS, consensus: 'raft', shards: 2, options: ['--blobs'] })
  await Promise.all(IDS.map((id) => cluster.start(id)))
  origin = (cluster.addresses[0] as string).replace('ws://', 'http://').replace('/client', '')
  const { code, err } = await cluster.run('put', 'k', 'v')
  if (code !== 0) throw new Error(err)
})
afterAll(() => cluster.remove())

describe('metrics', () => {
  it.skipIf(!present && !required)(
    'are what Prometheus reads, without a complaint (needs the Debian package prometheus)',
    async () => {
      const { status, body, type } = await ask('/metrics')
      expect([status, type]).toEqual([200, 'text/plain; version=0.0.4; charset=utf-8'])
      const checked = spawnSync('promtool', ['check', 'metrics'], { input: body, encoding: 'utf8' })
      expect([checked.status, checked.stderr + checked.stdout]).toEqual([0, ''])
    },
  )

  it('have everything that alerts and the dashboard ask for', async () => {
    const rules = await readFile(join(DEPLOY, 'prometheus/quorate.rules.yaml'), 'utf8')
    const text = [rules.replaceAll(/^ +- alert:.*$/gm, ''), ...(await dashboardExpressions())].join(
      '\n',
    )
    const asked = [...text.matchAll(/\b((?:quorate|kv|process)_[a-z_]+)\b/g)].map(([, name = '']) =>
      name.replace(/_bucket$/, ''),
    )
    expect(asked.length).toBeGreaterThan(20)
    const missing = async (): Promise<string[]> => {
      const { body } = await ask('/metrics')
      // These hosts have no custom store. The assemblies of `operation.long.test.ts` do.
      const needed = asked.filter((name) => !name.startsWith('quorate_store_'))
      return needed.filter((name) => !body.includes(`# TYPE ${name} `))
    }
    // Some gauges appear only once the host has read the shard map.
    await expect.poll(missing, { timeout: 120_000, interval: 250 }).toEqual([])
  })
})

describe('promtool', () => {
  it.skipIf(!present && !required)('accepts the alerts, and they fire when they should', () => {
    const rules = join(DEPLOY, 'prometheus/quorate.rules.yaml')
    expect(execFileSync('promtool', ['check', 'rules', rules], { encoding: 'utf8' })).toMatch(
      /SUCCESS/,
    )
    const tests = join(DEPLOY, 'prometheus/quorate.rules.test.yaml')
    expect(execFileSync('promtool', ['test', 'rules', tests], { encoding: 'utf8' })).toMatch(
      /SUCCESS/,
    )
  })

  it.skipIf(!present && !required)('reads every expression of the dashboard', async () => {
    const directory = await mkdtemp(join(tmpdir(), 'quorate-grafana-'))
    const rules = (await dashboardExpressions()).map((expr, at) => ({
      record: `panel_${at}`,
      expr,
    }))
    const file = join(directory, 'panels.json')
    await writeFile(file, JSON.stringify({ groups: [{ name: 'panels', rules }] }))
    const checked = spawnSync('promtool', ['check', 'rules', file], { encoding: 'utf8' })
    await rm(directory, { recursive: true })
    expect(`${checked.stdout}${checked.stderr}`).toContain(`SUCCESS: ${rules.length} rules found`)
  })
})

describe('probes', () => {
  it('find a host alive, and ready while its shards have a quorum', async () => {
    expect(await ask('/livez')).toMatchObject({ status: 200, body: '{"alive":true}' })
    // The first write has waited for the leader of one group only.
    const ready = await eventually(
      () => ask('/readyz?strict'),
      ({ status }) => status === 200,
      50,
    )
    expect(ready).toMatchObject({ status: 200, body: '{"ready":true,"reasons":[]}' })
    await cluster.kill('b')
    let answer = await ask('/readyz')
    while (answer.status === 200) answer = await ask('/readyz')
    expect(answer.status).toBe(503)
    expect(JSON.parse(answer.body)).toMatchObject({
      ready: false,
      reasons: expect.arrayContaining([
        expect.objectContaining({ code: 'NO_QUORUM', group: 'kv-0' }),
      ]) as unknown,
    })
    expect(await ask('/livez')).toMatchObject({ status: 200 })
    expect((await ask('/metrics')).body).toMatch(/^quorate_ready 0$/m)
    await cluster.start('b')
    while ((await ask('/readyz')).status !== 200);
  })
})

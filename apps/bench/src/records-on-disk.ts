// A `perKey` store with `records: 'disk'`: one embedded host of each size beside a host in memory, and the maintenance of
// three hosts. Needs Linux. `--data` keeps the filled directories, and the parts `fill` and `fill-cluster` only fill them.
//
//   bench records-on-disk [--parts rates,latency,restart,writes] [--records 300000,3000000] [--baseline-records 300000]
//                         [--rounds 3] [--seconds 1.5] [--flushes 2]
//   bench records-on-disk --parts cluster [--cluster-records 1000000] [--steps rebuild,reshard,migration,backup]
//                         [--rate 200] [--port 31000]
//   both:                 [--data DIRECTORY] [--seed 1] [--timeout 1800] [--storage memory] [--record NAME]
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { checkInteger } from '@quorate/core/internal'
import { namesOf } from './names-of.ts'
import { record } from './record.ts'
import { STEPS, fillCluster, measureCluster } from './records-on-disk/cluster.ts'
import { Orders } from './records-on-disk/host.ts'
import type { Settings } from './records-on-disk/host.ts'
import { followOrders, killHosts, progress } from './records-on-disk/process.ts'
import { report } from './records-on-disk/report.ts'
import { PARTS, fillSingle, measureSingle } from './records-on-disk/single.ts'

const { values } = parseArgs({
  options: {
    parts: { type: 'string', default: PARTS.join() },
    records: { type: 'string', default: '300000,3000000' },
    'baseline-records': { type: 'string', default: '300000' },
    rounds: { type: 'string', default: '3' },
    seconds: { type: 'string', default: '1.5' },
    flushes: { type: 'string', default: '2' },
    'cluster-records': { type: 'string', default: '1000000' },
    steps: { type: 'string', default: STEPS.join() },
    rate: { type: 'string', default: '200' },
    port: { type: 'string', default: '31000' },
    data: { type: 'string' },
    seed: { type: 'string', default: '1' },
    timeout: { type: 'string', default: '1800' },
    storage: { type: 'string', default: 'disk' },
    record: { type: 'string' },
    host: { type: 'string' },
  },
})

async function measure(scratch: string): Promise<void> {
  const integer = (flag: keyof typeof values, min = 1, text = values[flag]): number =>
    checkInteger(`--${flag}`, Number(text), min)
  const parts = namesOf(values, 'parts', [...PARTS, 'cluster', 'fill', 'fill-cluster'])
  const storage = namesOf(values, 'storage', ['disk', 'memory'])[0]!
  const [seed, rounds, seconds] = [integer('seed', 0), integer('rounds'), Number(values.seconds)]
  if (!(seconds > 0)) throw new Error(`--seconds must be positive, got "${values.seconds}"`)
  const root = resolve(values.data ?? scratch)
  const common = { seed, timeoutMs: 1_000 * integer('timeout') }
  const settingsOf = (name: string, kind: Settings['storage'], records: number): Settings => {
    return { ...common, storage: kind, records, data: join(root, `${name}-${kind}-${records}`) }
  }
  const sides = [
    settingsOf('baseline', 'memory', integer('baseline-records', 2_000)),
    ...[...new Set(values.records.split(','))].map((size) =>
      settingsOf('single', storage, integer('records', 2_000, size)),
    ),
  ]
  const cluster = settingsOf('cluster', storage, integer('cluster-records', 2_000))
  const single = { parts, rounds, seconds, flushes: integer('flushes') }
  const plan = {
    steps: namesOf(values, 'steps', STEPS),
    rate: integer('rate'),
    port: integer('port'),
  }
  const hasSingle = PARTS.some((part) => parts.includes(part))
  const hasCluster = parts.includes('cluster')
  const results: Record<string, unknown> = {}

  progress(`seed ${seed}, data in ${root}`)
  if (hasSingle || parts.includes('fill')) for (const side of sides) await fillSingle(side)
  if (hasCluster || parts.includes('fill-cluster')) await fillCluster(cluster, plan.port)
  if (hasSingle) results['single'] = { ...single, ...report(await measureSingle(sides, single)) }
  if (hasCluster) {
    const steps = await measureCluster(cluster, plan, scratch)
    console.table(steps)
    results['cluster'] = { records: cluster.records, storage, rate: plan.rate, steps }
  }
  const suffix = values.parts === PARTS.join() ? '' : `-${parts.join('-')}`
  if (hasSingle || hasCluster)
    record(values.record ?? `records-on-disk${suffix}`, { seed, ...results })
}

if (values.host === undefined) {
  const scratch = mkdtempSync(join(tmpdir(), 'quorate-bench-'))
  try {
    await measure(scratch)
  } finally {
    await killHosts()
    rmSync(scratch, { recursive: true, force: true })
  }
} else followOrders(new Orders(JSON.parse(values.host) as Settings))

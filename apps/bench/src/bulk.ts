// The operations on a whole store, for records and keys, beside bare LevelDB and PostgreSQL. Needs Linux.
//
//   bench bulk [--records 100000] [--seed 1] [--hosts 1] [--kinds records-disk,records-memory,keys-disk] [--rates 0,200]
//              [--operations import,export,each,verify,backup,restore,rebuild,reshard,migration] [--quick]
//              [--baseline CHECKOUT] [--peers postgres] [--rounds 1] [--heap MIB] [--timeout 3600] [--record bulk | --json]
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { checkInteger } from '@quorate/core/internal'
import { measureFloor } from './bulk/floor.ts'
import { KINDS, Orders } from './bulk/host.ts'
import type { HostSettings } from './bulk/host.ts'
import { OPERATIONS, measureQuorate } from './bulk/operations.ts'
import { findPostgres, measurePostgres } from './bulk/postgres.ts'
import { tablesOf } from './bulk/report.ts'
import type { Side } from './bulk/report.ts'
import { namesOf } from './names-of.ts'
import { record } from './record.ts'
import { followOrders, killHosts, progress } from './records-on-disk/process.ts'
import { alternate } from './slices.ts'

const { values } = parseArgs({
  options: {
    records: { type: 'string', default: '100000' },
    seed: { type: 'string', default: '1' },
    hosts: { type: 'string', default: '1' },
    kinds: { type: 'string', default: KINDS.join() },
    rates: { type: 'string', default: '0,200' },
    operations: { type: 'string', default: OPERATIONS.join() },
    quick: { type: 'boolean', default: false },
    baseline: { type: 'string' },
    peers: { type: 'string', default: 'postgres' },
    rounds: { type: 'string', default: '1' },
    heap: { type: 'string' },
    timeout: { type: 'string', default: '3600' },
    record: { type: 'string', default: 'bulk' },
    json: { type: 'boolean', default: false },
    host: { type: 'string' },
  },
})

const integer = (flag: keyof typeof values, min = 1, text = values[flag]): number =>
  checkInteger(`--${flag}`, Number(text), min)

async function measure(): Promise<void> {
  const data = { records: integer('records'), seed: integer('seed', 0) }
  const hosts = Number(namesOf(values, 'hosts', ['1', '3'])[0])
  const plan = {
    ...data,
    hosts,
    operations: namesOf(values, 'operations', OPERATIONS),
    isQuick: values.quick,
    heapMiB: values.heap === undefined ? undefined : integer('heap'),
    timeoutMs: 1_000 * integer('timeout'),
  }
  const builds = Object.entries({
    quorate: join(import.meta.dirname, '../../..'),
    ...(values.baseline !== undefined && { baseline: resolve(values.baseline) }),
  })
  const sides: Side[] = [{ name: 'floor', measure: (directory) => measureFloor(data, directory) }]
  for (const kind of namesOf(values, 'kinds', KINDS))
    for (const rate of values.rates.split(',').map((text) => integer('rates', 0, text)))
      for (const [build, checkout] of builds)
        sides.push({
          name: `${build} ${kind}${rate === 0 ? '' : `, ${rate} writes/s`}`,
          measure: (directory) => measureQuorate({ ...plan, kind, rate, checkout }, directory),
        })
  if (namesOf(values, 'peers', ['postgres', 'none']).includes('postgres')) {
    const found = findPostgres()
    if (found === undefined) progress('PostgreSQL is not installed, and is left out')
    else sides.push({ name: found.name, measure: (at) => measurePostgres(found.bin, data, at) })
  }

  const slices = await alternate(sides, integer('rounds'), async (side) => {
    progress(`${side.name}: ${data.records} records, seed ${data.seed}`)
    const directory = mkdtempSync(join(tmpdir(), 'quorate-bench-'))
    try {
      return await side.measure(directory)
    } finally {
      await killHosts()
      rmSync(directory, { recursive: true, force: true })
    }
  })
  const results = { ...data, hosts, sides: tablesOf(sides, slices) }
  if (values.json) return console.log(JSON.stringify(results))
  for (const [name, table] of Object.entries(results.sides)) {
    console.log(name)
    console.table(table)
  }
  record(values.record, results)
}

if (values.host === undefined) await measure()
else followOrders(new Orders(JSON.parse(values.host) as HostSettings))

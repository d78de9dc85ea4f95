// A custom store beside `kv.increment`, and the snapshot and migration of a large shard under load. Three hosts run in
// processes of their own, and the callers run in the first.
import { parseArgs } from 'node:util'
import { runHost } from './custom-store/host.ts'
import type { Orders } from './custom-store/host.ts'
import { HOSTS, withHosts } from './custom-store/processes.ts'
import type { HostSettings, Hosts } from './custom-store/processes.ts'
import { record } from './record.ts'

const { values } = parseArgs({
  options: {
    megabytes: { type: 'string', default: '100' },
    'row-bytes': { type: 'string', default: '1000' },
    port: { type: 'string', default: '27861' },
    host: { type: 'string' },
  },
})

async function measure({ start, order }: Hosts<Orders>): Promise<void> {
  const rowBytes = Number(values['row-bytes'])
  const rows = (Number(values.megabytes) * 1e6) / rowBytes
  const rates: object[] = []
  for (const leader of [1, 0]) {
    for (const id of HOSTS) await order(id, 'follow', leader)
    for (const callers of [64, 1])
      rates.push({ onLeader: leader === 0, ...((await order('a', 'compare', callers)) as object) })
  }
  await order('a', 'fill', rows, rowBytes)
  await order('a', 'startLoad')
  const snapshot = await order('a', 'snapshot')
  for (const id of HOSTS.slice(1)) {
    await order(id, 'close')
    await start(id, 2)
  }
  const migration = await order('a', 'awaitMigration', rows)
  console.log({ rates, snapshot, migration })
  record(`custom-store-${rowBytes}`, { rates, rows, rowBytes, snapshot, migration })
}

if (values.host !== undefined) await runHost(JSON.parse(values.host) as HostSettings)
else await withHosts(import.meta.url, Number(values.port), measure)

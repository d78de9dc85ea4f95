// A custom store beside `kv.increment`, and the snapshot and migration of a large shard under load. Three hosts run in
// processes of their own, and the callers run in the first.
import { fork } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import { HOSTS, runHost } from './custom-store/host.ts'
import type { HostSettings, Orders } from './custom-store/host.ts'
import { record } from './record.ts'

const { values } = parseArgs({
  options: {
    megabytes: { type: 'string', default: '100' },
    'row-bytes': { type: 'string', default: '1000' },
    port: { type: 'string', default: '27861' },
    host: { type: 'string' },
  },
})
const children = new Map<string, ChildProcess>()

async function start(settings: HostSettings): Promise<void> {
  const child = fork(fileURLToPath(import.meta.url), ['--host', JSON.stringify(settings)])
  children.set(settings.id, child)
  await once(child, 'message')
}

async function order(id: string, name: keyof Orders, ...args: number[]): Promise<unknown> {
  const child = children.get(id)!
  child.send([name, args])
  const [result] = (await once(child, 'message')) as unknown[]
  if (result !== 'done') console.log(name, result)
  return result
}

async function measure(data: string): Promise<void> {
  const [port, rowBytes] = [Number(values.port), Number(values['row-bytes'])]
  const rows = (Number(values.megabytes) * 1e6) / rowBytes
  await Promise.all(HOSTS.map((id) => start({ id, data, port, version: 1 })))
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
    await start({ id, data, port, version: 2 })
  }
  const migration = await order('a', 'awaitMigration', rows)
  record(`custom-store-${rowBytes}`, { rates, rows, rowBytes, snapshot, migration })
}

if (values.host !== undefined) await runHost(JSON.parse(values.host) as HostSettings)
else {
  const data = mkdtempSync(join(tmpdir(), 'quorate-bench-'))
  try {
    await measure(data)
  } finally {
    for (const child of children.values()) if (child.kill('SIGKILL')) await once(child, 'exit')
    rmSync(data, { recursive: true, force: true })
  }
}

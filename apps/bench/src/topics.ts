// Appends to @quorate/log beside the bare disk; then a large topic: its restart, the rebuild of each host, and its read.
import { mkdtemp, open, rm } from 'node:fs/promises'
import { loadavg, tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Log } from '@quorate/log'
import { connectLog } from '@quorate/log'
import { webSocketDialer } from '@quorate/transport-ws'
import type { Put } from './durable-puts/load.ts'
import { closedLoop } from './durable-puts/load.ts'
import { record, round } from './record.ts'
import type { HostProcess } from './topics/hosts.ts'
import { addresses, members, runHost, startHost } from './topics/hosts.ts'

const partitions = [0, 1, 2, 3]
/** With the list of topics, and the topic of small appends. */
const GROUPS = partitions.length + 2
const RECORD_BYTES = 10_000
const BATCH = 50
const patient = { timeoutMs: 300_000 }

async function appends(log: Log, root: string): Promise<object[]> {
  await log.createTopic('small', patient)
  await log.offsets('small', patient)
  const file = await open(join(root, 'bare'), 'a')
  const targets: Record<string, Put> = {
    disk: (_, value) => file.write(value).then(() => file.datasync()),
    log: (_, value) => log.append('small', [{ value }], patient),
  }
  const rows: object[] = []
  for (const [clients, valueBytes] of [
    [1, 100],
    [256, 100],
    [1, 500_000],
  ] as const) {
    for (const [label, put] of Object.entries(targets)) {
      const { perSecond, p50Ms, p99Ms } = await closedLoop(put, {
        clients,
        valueBytes,
        label,
        seconds: 2,
      })
      rows.push({
        label,
        clients,
        valueBytes,
        perSecond: round(perSecond),
        p50Ms: round(p50Ms),
        p99Ms: round(p99Ms),
      })
    }
  }
  await file.close()
  console.table(rows)
  return rows
}

async function fill(log: Log, partition: number, count: number): Promise<void> {
  const batch = Array.from({ length: BATCH }, () => ({
    value: Buffer.alloc(RECORD_BYTES, partition),
  }))
  for (let offset = 0; offset < count; offset += BATCH) {
    for (const [at, { value }] of batch.entries()) value.writeUInt32BE(offset + at)
    await log.append('large', batch, { partition, ...patient })
  }
}

async function verify(log: Log, partition: number, count: number): Promise<void> {
  const expected = Buffer.alloc(RECORD_BYTES, partition)
  let offset = 0
  for await (const { value } of log.read('large', partition, patient)) {
    expected.writeUInt32BE(offset++)
    if (value === null || !expected.equals(value))
      throw new Error(`record ${offset - 1} of partition ${partition} is wrong`)
  }
  if (offset !== count) throw new Error(`partition ${partition} has ${offset} of ${count} records`)
}

async function measure(
  log: Log,
  root: string,
  hosts: Map<string, HostProcess>,
  megabytes: number,
): Promise<void> {
  const rows = await appends(log, root)
  const count = Math.ceil((megabytes * 1e6) / RECORD_BYTES / BATCH / partitions.length) * BATCH
  const steps: object[] = []
  const step = async (name: string, job: () => Promise<unknown>): Promise<void> => {
    const started = performance.now()
    await job()
    const peaks = await Promise.all([...hosts.values()].map((host) => host.caughtUp(GROUPS)))
    steps.push({
      name,
      seconds: round((performance.now() - started) / 1_000),
      peakMiB: Math.max(...peaks),
    })
    console.log(steps.at(-1))
  }
  const restart = async (id: string, loses: boolean): Promise<void> => {
    await hosts.get(id)?.kill()
    if (loses) await rm(join(root, id), { recursive: true })
    hosts.set(id, await startHost(id, join(root, id), loses))
  }
  await log.createTopic('large', { partitions: partitions.length, ...patient })
  await step('fill', () => Promise.all(partitions.map((partition) => fill(log, partition, count))))
  await step('kill and restart all', () => Promise.all(members.map((id) => restart(id, false))))
  for (const id of members) await step(`rebuild ${id}`, () => restart(id, true))
  await step('read', () =>
    Promise.all(partitions.map((partition) => verify(log, partition, count))),
  )
  record('topics', { loadAverage: loadavg()[1], appends: rows, megabytes, steps })
}

async function main(megabytes: number): Promise<void> {
  if (!(megabytes > 0)) throw new Error('usage: bench topics [megabytes]')
  const root = await mkdtemp(join(tmpdir(), 'quorate-topics-'))
  const hosts = new Map<string, HostProcess>()
  let log: Log | undefined
  try {
    for (const id of members) hosts.set(id, await startHost(id, join(root, id)))
    log = await connectLog({ addresses, dialer: webSocketDialer(), ...patient })
    await measure(log, root, hosts, megabytes)
  } finally {
    await log?.close()
    for (const host of hosts.values()) await host.kill()
    await rm(root, { recursive: true })
  }
}

const [first = '1000', id = '', directory = '', rejoin] = process.argv.slice(2)
await (first === 'host' ? runHost(id, directory, rejoin === 'true') : main(Number(first)))

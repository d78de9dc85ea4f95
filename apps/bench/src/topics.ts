// Appends beside NATS and the bare disk; then a large topic: its restart, the rebuild of each host, and its read.
//
//   bench topics [MEGABYTES] [--seconds 0.8] [--rounds 7] [--warm-up 12] [--port 25100] [--dir DIRECTORY]
import { loadavg } from 'node:os'
import { parseArgs } from 'node:util'
import type { Log } from '@quorate/log'
import { comparisonOptions } from './durable-puts/compare.ts'
import { record, round } from './record.ts'
import { withStores } from './slices.ts'
import { compareAppends } from './topics/appends.ts'
import type { HostSetup, TopicHosts } from './topics/hosts.ts'
import { members, patient, runHost, startHosts } from './topics/hosts.ts'

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    seconds: comparisonOptions.seconds,
    rounds: comparisonOptions.rounds,
    'warm-up': comparisonOptions['warm-up'],
    dir: comparisonOptions.dir,
    port: { type: 'string', default: '25100' },
    host: { type: 'string' },
  },
})
const partitions = [0, 1, 2, 3]
const RECORD_BYTES = 10_000
const BATCH = 50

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

async function measureLarge(
  { log, caughtUp, restart }: TopicHosts,
  megabytes: number,
): Promise<object[]> {
  const count = Math.ceil((megabytes * 1e6) / RECORD_BYTES / BATCH / partitions.length) * BATCH
  const steps: object[] = []
  const step = async (name: string, job: () => Promise<unknown>): Promise<void> => {
    const started = performance.now()
    await job()
    const peakMiB = await caughtUp()
    steps.push({
      name,
      seconds: round((performance.now() - started) / 1_000),
      peakMiB,
    })
    console.log(steps.at(-1))
  }
  await step('fill', () => Promise.all(partitions.map((partition) => fill(log, partition, count))))
  await step('kill and restart all', () => Promise.all(members.map((id) => restart(id, false))))
  for (const id of members) await step(`rebuild ${id}`, () => restart(id, true))
  await step('read', () =>
    Promise.all(partitions.map((partition) => verify(log, partition, count))),
  )
  return steps
}

async function main(megabytes: number): Promise<void> {
  if (!(megabytes >= 0)) throw new Error('usage: bench topics [megabytes]; 0 skips the large topic')
  const port = Number(values.port)
  const settings = {
    rounds: Number(values.rounds),
    seconds: Number(values.seconds),
    warmUp: Number(values['warm-up']),
  }
  const appends = await compareAppends(settings, port, values.dir)
  console.table(appends)
  let steps: object[] = []
  if (megabytes > 0) {
    const start = (root: string): Promise<TopicHosts> =>
      startHosts(root, port, 'large', partitions.length)
    await withStores([start], values.dir, async ([hosts]) => {
      steps = await measureLarge(hosts!, megabytes)
    })
  }
  record('topics', { loadAverage: loadavg()[1], ...settings, appends, megabytes, steps })
}

if (values.host === undefined) await main(Number(positionals[0] ?? 1_000))
else await runHost(JSON.parse(values.host) as HostSetup)

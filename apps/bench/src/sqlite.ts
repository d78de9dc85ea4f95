// storage-sqlite beside storage-fs: durable appends of 256 bytes, in alternating slices on the same disk.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import type { HostStorage } from '@quorate/core'
import { noMetrics, silentLogger, systemClock } from '@quorate/core'
import { checkInteger } from '@quorate/core/internal'
import { fsStorage } from '@quorate/storage-fs'
import { sqliteDriver, sqliteStorage } from '@quorate/storage-sqlite'
import { median, record, round } from './record.ts'
import { alternate, ratio } from './slices.ts'

const { values } = parseArgs({
  options: {
    'slice-ms': { type: 'string', default: '700' },
    directory: { type: 'string', default: tmpdir() },
  },
})
const sliceMs = checkInteger('--slice-ms', Number(values['slice-ms']), 1)
const ROUNDS = 7
const LOADS = [
  { groups: 1, batchEntries: 1 },
  { groups: 16, batchEntries: 1 },
  { groups: 16, batchEntries: 16 },
]
const payload = crypto.getRandomValues(new Uint8Array(256))
const context = {
  cluster: 'bench',
  host: 'a',
  clock: systemClock(),
  logger: silentLogger,
  metrics: noMetrics,
}

type Load = (typeof LOADS)[number]
type Slice = Record<'entriesPerSecond' | 'p99Ms', number>

/** Each group writes one batch at a time. */
async function slice(storage: HostStorage, { groups, batchEntries }: Load): Promise<Slice> {
  const logs = Array.from({ length: groups }, (_, at) =>
    storage.group(`g${at}`, { name: 'bench', format: 1 }),
  )
  const states = await Promise.all(logs.map((log) => log.load({ tailBytesMax: 0 })))
  const latencies: number[] = []
  const started = performance.now()
  await Promise.all(
    logs.map(async (log, group) => {
      for (let seq = 1; performance.now() - started < sliceMs; seq++) {
        const first = states[group]!.lastIndex + 1 + (seq - 1) * batchEntries
        const append = Array.from({ length: batchEntries }, (_, at) => ({
          index: first + at,
          epoch: 1,
          kind: 'command' as const,
          payload,
        }))
        const before = performance.now()
        await log.write({ seq, append })
        latencies.push(performance.now() - before)
      }
    }),
  )
  const seconds = (performance.now() - started) / 1_000
  for (const log of logs) await log.close()
  return {
    entriesPerSecond: (latencies.length * batchEntries) / seconds,
    p99Ms: latencies.sort((a, b) => a - b)[Math.floor(latencies.length * 0.99)]!,
  }
}

async function compare(directory: string, load: Load): Promise<object[]> {
  await using fs = fsStorage(join(directory, 'fs'))
  await using sqlite = sqliteStorage(join(directory, 'sqlite'))
  for (const storage of [fs, sqlite]) {
    await storage.open(context)
    // Warm-up.
    await slice(storage, load)
  }
  const sides = await alternate([fs, sqlite], ROUNDS, (storage) => slice(storage, load))
  return sides.map((slices, at) => ({
    storage: at === 0 ? 'fs' : 'sqlite',
    ...load,
    entriesPerSecond: round(median(slices.map((each) => each.entriesPerSecond))),
    p99Ms: round(median(slices.map((each) => each.p99Ms))),
    ratio: ratio(slices, sides[0]!, 'entriesPerSecond'),
  }))
}

const driver = sqliteDriver()
const rows: object[] = []
for (const load of LOADS) {
  const directory = mkdtempSync(join(values.directory, 'quorate-bench-'))
  rows.push(
    ...(await compare(directory, load).finally(() => rmSync(directory, { recursive: true }))),
  )
}
console.log(`driver: ${driver}`)
console.table(rows)
record('sqlite', { driver, sliceMs, rounds: ROUNDS, rows })

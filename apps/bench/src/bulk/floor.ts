// The cost of one copy: bare LevelDB with the options of a host writes one row per record, and then scans and parses the rows.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { ClassicLevel } from 'classic-level'
import { progress } from '../records-on-disk/process.ts'
import { ownCpuUs } from './report.ts'
import type { Figures, Slice } from './report.ts'
import { keyOf, ticketOf } from './tickets.ts'
import type { Data, Ticket } from './tickets.ts'

/** Larger stores are compared with the same copy, so that their growth shows. */
const RECORDS_MAX = 100_000
const BATCH_ROWS = 1_000
const OPTIONS = { valueEncoding: 'buffer', compression: false, writeBufferSize: 2 ** 25 }

type Level = ClassicLevel<string, Buffer>

async function write(level: Level, rows: readonly (readonly [string, Buffer])[]): Promise<void> {
  for (let at = 0; at < rows.length; at += BATCH_ROWS) {
    const batch = level.batch()
    for (const [key, value] of rows.slice(at, at + BATCH_ROWS)) batch.put(key, value)
    await batch.write({ sync: true })
  }
  // The range is empty, so this only flushes the write buffer.
  await level.compactRange(' ', ' ')
}

async function scan(level: Level, expected: number): Promise<void> {
  const rows = level.iterator<string, string>({
    valueEncoding: 'utf8',
    highWaterMarkBytes: 2 ** 20,
  })
  let count = 0
  for (let page; (page = await rows.nextv(BATCH_ROWS)).length > 0;)
    for (const [, value] of page) if ((JSON.parse(value) as Ticket).dueAt > 0) count++
  await rows.close()
  assert.equal(count, expected)
}

/** The medians of three runs. */
export async function measureFloor(data: Data, directory: string): Promise<Slice> {
  const rows = Array.from(
    { length: Math.min(data.records, RECORDS_MAX) },
    (_, n) => [keyOf(data, n), Buffer.from(JSON.stringify(ticketOf(data, n)))] as const,
  )
  const timed = async (step: () => Promise<void>): Promise<Figures> => {
    const [beganUs, beganMs] = [ownCpuUs(), performance.now()]
    await step()
    const seconds = (performance.now() - beganMs) / 1_000
    return { seconds, hostUs: (ownCpuUs() - beganUs) / rows.length }
  }
  const [writes, scans]: [Figures[], Figures[]] = [[], []]
  for (const run of ['1', '2', '3']) {
    const level: Level = new ClassicLevel(join(directory, run), OPTIONS)
    await level.open()
    writes.push(await timed(() => write(level, rows)))
    scans.push(await timed(() => scan(level, rows.length)))
    await level.close()
  }
  const middle = (runs: Figures[]): Figures => runs.sort((a, b) => a.hostUs! - b.hostUs!)[1]!
  const slice = { write: middle(writes), scan: middle(scans) }
  progress(JSON.stringify(slice))
  return slice
}

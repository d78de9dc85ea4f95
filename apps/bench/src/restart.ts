// One host with a `perKey` store: the time from a start to the first response after a clean close, and the quota that a
// record counts beside its heap. Every start has its own process. `--baseline` names another built checkout.
// `--full MIB` instead fills the default quota of such a heap, then migrates, snapshots and backs up the store.
//
//   bench restart [--records 300000] [--kinds ticket] [--rounds 3] [--baseline DIRECTORY] [--data DIRECTORY] [--full MIB]
import { execFile } from 'node:child_process'
import { cpSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { parseArgs, promisify } from 'node:util'
import { median, record, round } from './record.ts'
import { runHost } from './restart/host.ts'
import type { Figures, Run } from './restart/host.ts'
import { alternate, ratio } from './slices.ts'

const { values } = parseArgs({
  options: {
    records: { type: 'string', default: '300000' },
    kinds: { type: 'string', default: 'ticket' },
    rounds: { type: 'string', default: '3' },
    baseline: { type: 'string' },
    data: { type: 'string' },
    full: { type: 'string' },
    host: { type: 'string' },
  },
})
const CHECKOUT = resolve(import.meta.dirname, '../../..')

async function inProcess(run: Run): Promise<Figures> {
  const flags = ['--expose-gc', `--max-old-space-size=${values.full ?? 4_096}`]
  const args = [...flags, import.meta.filename, '--host', JSON.stringify(run)]
  return JSON.parse((await promisify(execFile)(process.execPath, args)).stdout) as Figures
}

/** The memory per record at the end of a run. */
function memoryOf(filled: Figures, { heapBytes, quotaBytes }: Figures): object {
  const heap = (heapBytes! - filled['emptyHeapBytes']!) / filled['records']!
  const quota = quotaBytes! / filled['records']!
  return { heapBytes: round(heap), quotaBytes: round(quota), ratio: round(quota / heap) }
}

/** Fills and closes a store, unless an earlier run has left it in `--data`. */
async function prepare(side: Omit<Run, 'task'>): Promise<Figures> {
  const path = `${side.data}.json`
  if (!existsSync(path))
    writeFileSync(path, JSON.stringify(await inProcess({ ...side, task: 'fill' })))
  return JSON.parse(readFileSync(path, 'utf8')) as Figures
}

async function restarts(kind: string, directory: string): Promise<object> {
  const records = Number(values.records)
  const checkouts =
    values.baseline === undefined ? [CHECKOUT] : [CHECKOUT, resolve(values.baseline)]
  const sides = checkouts.map((checkout, at) => ({
    checkout,
    kind,
    records,
    firstKey: 0,
    data: resolve(values.data ?? directory, `${kind}-${records}-${at}`),
  }))
  const fills: Figures[] = []
  for (const side of sides) fills.push(await prepare(side))
  const starts = await alternate(sides, Number(values.rounds), (side) => {
    // Each start gets the files of the first close, because later closes may add snapshots.
    const data = join(directory, 'copy')
    rmSync(data, { recursive: true, force: true })
    cpSync(side.data, data, { recursive: true })
    return inProcess({ ...side, data, task: 'start', firstKey: side.firstKey++ })
  })
  const [current, baseline] = starts.map((runs, at) => ({
    closeMs: round(fills[at]!['closeMs']!),
    firstResponseMs: round(median(runs.map((run) => run['firstResponseMs']!))),
    allShardsMs: round(median(runs.map((run) => run['allShardsMs']!))),
    filled: memoryOf(fills[at]!, fills[at]!),
    restarted: memoryOf(fills[at]!, runs[0]!),
  }))
  const ratios = starts[1] && {
    firstResponse: ratio<string>(starts[0]!, starts[1], 'firstResponseMs'),
    allShards: ratio<string>(starts[0]!, starts[1], 'allShardsMs'),
  }
  return { records, jsonBytes: starts[0]![0]!['jsonBytes'], current, baseline, ratios }
}

async function full(kind: string, data: string): Promise<object> {
  const side = { checkout: CHECKOUT, kind, data }
  const filled = await inProcess({ ...side, task: 'fill', records: Number.MAX_SAFE_INTEGER })
  const records = filled['records']!
  const maintained = await inProcess({ ...side, task: 'maintain', records })
  return {
    records,
    filled: memoryOf(filled, filled),
    migrated: memoryOf(filled, maintained),
    backupBytes: maintained['backupBytes'],
  }
}

async function measure(): Promise<void> {
  const results: Record<string, object> = {}
  for (const kind of values.kinds.split(',')) {
    const directory = mkdtempSync(join(tmpdir(), 'quorate-bench-'))
    try {
      results[kind] = await (values.full === undefined ? restarts : full)(kind, directory)
      console.log(kind, JSON.stringify(results[kind]))
    } finally {
      rmSync(directory, { recursive: true, force: true })
    }
  }
  if (values.full === undefined) record('restart', results)
}

if (values.host === undefined) await measure()
else console.log(JSON.stringify(await runHost(JSON.parse(values.host) as Run)))

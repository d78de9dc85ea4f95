// The resident memory of a store with default options, and what its puts, gets and scans cost at that size.
// Each build is measured in a process of its own; `--baseline` names another built checkout to compare with.
// The processes take turns, so that other load on the machine affects both alike.
//
//   bench resident-memory [--keys 1000000] [--value-bytes 100] [--baseline DIRECTORY]
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { parseArgs } from 'node:util'
import type * as Quorate from 'quorate'
import { median, record, round } from './record.ts'
import { peakResidentMiB } from './peak-memory.ts'

const { values } = parseArgs({
  options: {
    keys: { type: 'string', default: '1000000' },
    'value-bytes': { type: 'string', default: '100' },
    baseline: { type: 'string' },
    measure: { type: 'string' },
  },
})
const BATCH = 1_000
const CALLERS = 250
const CALLS = 10_000
const ROUNDS = 9
const KEYS = Math.ceil(Number(values.keys) / BATCH) * BATCH
const value = new Uint8Array(Number(values['value-bytes'])).fill(118)
const patient = { timeoutMs: 600_000 }

type Figures = Record<string, number>

/** 16 bytes each, in an order that is not sorted. */
const keyOf = (number: number): string =>
  `user/${String(Math.imul(number % KEYS, 0x9e3779b1) >>> 0).padStart(11, '0')}`
/** No collection is forced: this is what an operator sees. */
const residentMiB = (): number => Math.round(process.memoryUsage.rss() / 2 ** 20)

/** Microseconds of processor time for each of `count` items. */
async function cpuUs(count: number, job: () => Promise<unknown>): Promise<number> {
  process.send?.('waiting')
  await once(process, 'message')
  const before = process.cpuUsage()
  await job()
  const { user, system } = process.cpuUsage(before)
  return round((user + system) / count)
}

async function callUs(call: (key: string) => Promise<unknown>): Promise<number> {
  const rounds: number[] = []
  let next = 0
  const caller = async (): Promise<void> => {
    while (next < CALLS * (rounds.length + 1)) await call(keyOf(next++ * 7))
  }
  while (rounds.length < ROUNDS) {
    rounds.push(await cpuUs(CALLS, () => Promise.all(Array.from({ length: CALLERS }, caller))))
  }
  return median(rounds)
}

async function measure(checkout: string, data: string): Promise<Figures> {
  const entry = createRequire(resolve(checkout, 'packages/quorate/package.json')).resolve('quorate')
  const { openStore } = (await import(pathToFileURL(entry).href)) as typeof Quorate
  await using store = await openStore({ data, shards: 16 })
  const emptyMiB = residentMiB()
  const loadUs = await cpuUs(KEYS, async () => {
    for (let first = 0; first < KEYS; first += BATCH) {
      await store.kv.batch(
        Array.from({ length: BATCH }, (_, at) => ({ type: 'put', key: keyOf(first + at), value })),
        patient,
      )
    }
  })
  const loadedMiB = residentMiB()
  const getUs = await callUs((key) => store.kv.get(key, patient))
  const putUs = await callUs((key) => store.kv.put(key, value, patient))
  let scanned = 0
  const scanUs = await cpuUs(KEYS, async () => {
    for await (const _ of store.kv.scan(patient)) scanned++
  })
  if (scanned !== KEYS) throw new Error(`scanned ${scanned} keys instead of ${KEYS}`)
  const peakMiB = peakResidentMiB()
  return { emptyMiB, loadedMiB, peakMiB, loadUs, getUs, putUs, scanUs }
}

async function inTurns(checkouts: readonly string[]): Promise<Figures[]> {
  const cwd = await mkdtemp(join(tmpdir(), 'quorate-bench-'))
  const children = checkouts.map((checkout) =>
    fork(import.meta.filename, [...process.argv.slice(2), '--measure', resolve(checkout)], {
      cwd,
      execArgv: [],
    }),
  )
  const failed = new AbortController()
  for (const child of children) child.once('exit', (code) => code === 0 || failed.abort())
  const { signal } = failed
  const results: Figures[] = []
  try {
    await Promise.all(children.map((child) => once(child, 'message', { signal })))
    while (results.length === 0) {
      for (const child of children) {
        child.send('go')
        const [message] = (await once(child, 'message', { signal })) as [Figures | 'waiting']
        if (message !== 'waiting') results.push(message)
      }
    }
    return results
  } finally {
    for (const child of children) child.kill()
    await rm(cwd, { recursive: true, force: true })
  }
}

if (values.measure === undefined) {
  const checkouts = [join(import.meta.dirname, '../../..'), values.baseline]
  const [current = {}, baseline] = await inTurns(checkouts.filter((path) => path !== undefined))
  const ratio =
    baseline &&
    Object.fromEntries(
      Object.entries(current).map(([name, figure]) => [name, round(figure / baseline[name]!)]),
    )
  console.table(baseline === undefined ? { current } : { current, baseline, ratio })
  record('resident-memory', { keys: KEYS, valueBytes: value.length, current, baseline, ratio })
} else process.send?.(await measure(values.measure, String(process.pid)))

// Writes to every shard while a page is open, and keeps a minute of latencies and failures.
import { setTimeout as sleep } from 'node:timers/promises'
import type { KeyRange } from '@quorate/ring'
import { count } from './client.ts'
import { partitioner } from './compose.ts'
import type { Layout } from './layout.ts'

const PAUSE_MS = 500
const IDLE_MS = 3_000
const HISTORY_SECONDS = 60
/** A shard without a quorum cannot respond, so the writer waits only this long for it. */
const HOPELESS_MS = 2_000

export interface WriterReport {
  succeeded: number
  failed: number
  /** The writes that ended in each second. */
  samples: { second: number; slowestMs: number; failed: number }[]
  /** What the user did. */
  actions: { second: number; text: string }[]
}

const report: WriterReport = { succeeded: 0, failed: 0, samples: [], actions: [] }
const running = new Set<number>()
let watchedUntil = 0
/** A key of each shard that serves. */
let keys: (string | undefined)[] = []
let hopeless: (string | undefined)[] = []

/** Keys for the writer. No link's name has a `!`, which sorts before all characters of a name. */
const CANDIDATES = [
  ...('ranges' in partitioner ? (partitioner.ranges as KeyRange[]) : []).map(
    ({ start }) => `${new TextDecoder().decode(start)}!`,
  ),
  ...Array.from({ length: 2_000 }, (_, at) => `!${at}`),
]

/** Keeps the writer running for a few more seconds, and returns its figures. */
export function watchWriter({ shardOf }: Layout, shards: { hasQuorum: boolean }[]): WriterReport {
  watchedUntil = Date.now() + IDLE_MS
  keys = shards.map((_, shard) => CANDIDATES.find((key) => shardOf(key) === shard))
  hopeless = keys.filter((_, shard) => !shards[shard]!.hasQuorum)
  for (const shard of keys.keys()) if (!running.has(shard)) writeTo(shard).catch(console.error)
  const isRecent = ({ second }: { second: number }): boolean =>
    second > Date.now() / 1_000 - HISTORY_SECONDS
  report.samples = report.samples.filter(isRecent)
  report.actions = report.actions.filter(isRecent)
  return report
}

export function markAction(text: string): void {
  report.actions = [...report.actions.slice(-20), { second: Date.now() / 1_000, text }]
}

async function writeTo(shard: number): Promise<void> {
  running.add(shard)
  await sleep((shard * PAUSE_MS) / keys.length)
  for (let key = keys[shard]; key !== undefined && Date.now() < watchedUntil; key = keys[shard]) {
    const began = performance.now()
    const hasSucceeded = await write(key)
    note(hasSucceeded, performance.now() - began)
    await sleep(PAUSE_MS)
  }
  running.delete(shard)
}

async function write(key: string): Promise<boolean> {
  const outcome = count(key).then(
    () => true,
    () => false,
  )
  for (;;) {
    const hasSucceeded = await Promise.race([outcome, sleep(HOPELESS_MS)])
    if (hasSucceeded !== undefined) return hasSucceeded
    if (hopeless.includes(key)) return false
  }
}

function note(hasSucceeded: boolean, elapsedMs: number): void {
  const second = Math.floor(Date.now() / 1_000)
  if (report.samples.at(-1)?.second !== second)
    report.samples.push({ second, slowestMs: 0, failed: 0 })
  const sample = report.samples.at(-1)!
  report[hasSucceeded ? 'succeeded' : 'failed']++
  if (hasSucceeded) sample.slowestMs = Math.max(sample.slowestMs, Math.round(elapsedMs))
  else sample.failed++
}

// Writes to every shard while a page is open, and keeps a minute of latencies and failures.
import { setTimeout as sleep } from 'node:timers/promises'
import { count, shards } from './client.ts'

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
let hopeless: number[] = []

/** Keeps the writer running for a few more seconds, and returns its figures. */
export function watchWriter(shardsWithoutQuorum: number[]): WriterReport {
  watchedUntil = Date.now() + IDLE_MS
  hopeless = shardsWithoutQuorum
  for (const shard of shards) if (!running.has(shard)) writeTo(shard).catch(console.error)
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
  await sleep((shard * PAUSE_MS) / shards.length)
  while (Date.now() < watchedUntil) {
    const began = performance.now()
    const hasSucceeded = await write(shard)
    note(hasSucceeded, performance.now() - began)
    await sleep(PAUSE_MS)
  }
  running.delete(shard)
}

async function write(shard: number): Promise<boolean> {
  const outcome = count(shard).then(
    () => true,
    () => false,
  )
  for (;;) {
    const hasSucceeded = await Promise.race([outcome, sleep(HOPELESS_MS)])
    if (hasSucceeded !== undefined) return hasSucceeded
    if (hopeless.includes(shard)) return false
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

// The write rate of three hosts while the syncs of one are slow or hang, beside a healthy cluster. Needs strace and root.
import { spawn } from 'node:child_process'
import { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { checkInteger } from '@quorate/core/internal'
import { startQuorate } from './durable-puts/quorate.ts'
import type { MeasuredHosts } from './durable-puts/quorate.ts'
import { median, record, round } from './record.ts'

const { values } = parseArgs({
  options: {
    consensus: { type: 'string', default: 'raft' },
    'sync-ms': { type: 'string', default: '500' },
    seconds: { type: 'string', default: '30' },
    port: { type: 'string', default: '27881' },
  },
})
const seconds = checkInteger('--seconds', Number(values.seconds), 11)
const CALLERS = 16
const SLICE_MS = 500
let failures = 0

/** Returns a function that writes for one slice, and counts the puts that complete. A stuck put holds its caller in later slices. */
function loadOf({ client }: MeasuredHosts): () => Promise<number> {
  const load = { running: 0, begun: 0, completed: 0, untilMs: 0 }
  const caller = async (): Promise<void> => {
    for (load.running++; performance.now() < load.untilMs;)
      await client.put(`key/${load.begun++ % 10_000}`, 'x'.repeat(256)).then(
        () => load.completed++,
        () => failures++,
      )
    load.running--
  }
  return async () => {
    Object.assign(load, { completed: 0, untilMs: performance.now() + SLICE_MS })
    while (load.running < CALLERS) caller().catch(console.error)
    await sleep(SLICE_MS)
    return load.completed
  }
}

/** Leaves out the main thread, which strace would slow down at every system call. */
function delaySyncs(pid: number): () => void {
  const threads = readdirSync(`/proc/${pid}/task`).filter((id) => id !== `${pid}`)
  const inject = `inject=fsync,fdatasync:delay_enter=${values['sync-ms']}ms`
  const tracer = spawn('strace', ['-qq', '-o', '/dev/null', '-e', inject, '-p', threads.join()], {
    stdio: 'inherit',
  })
  return () => void tracer.kill('SIGKILL')
}

async function measure(faulty: MeasuredHosts, healthy: MeasuredHosts): Promise<object> {
  const [own, peer] = [loadOf(faulty), loadOf(healthy)]
  const ratio = async (): Promise<number> => round((await own()) / (await peer()))
  for (let second = 0; second < 6; second++) await ratio()
  const restore = delaySyncs(faulty.pids[2]!)
  const bySecond: number[] = []
  while (bySecond.length < seconds) bySecond.push(await ratio())
  restore()
  return {
    backAfterSeconds: bySecond.findIndex((each) => each >= 0.7),
    after10Seconds: median(bySecond.slice(10)),
    failures,
    bySecond,
  }
}

const data = mkdtempSync(join(tmpdir(), 'quorate-bench-'))
const clusters: MeasuredHosts[] = []
try {
  for (const at of [0, 1])
    clusters.push(
      await startQuorate(join(data, `${at}`), Number(values.port) + 20 * at, {
        consensus: values.consensus,
        shards: 16,
      }),
    )
  const result = await measure(clusters[0]!, clusters[1]!)
  console.log(JSON.stringify(result))
  record(`slow-disk-${values.consensus}-${values['sync-ms']}`, { ...result })
} finally {
  for (const cluster of clusters) await cluster.stop()
  rmSync(data, { recursive: true, force: true })
}

// The memory and CPU time of the process. They are read without `node:` imports, and are absent in a browser.
import type { Metrics } from '@quorate/core'
import { memoryLimits } from '@quorate/core/internal'

/** The parts of Node's `process` that tell its usage. */
export interface MeasuredProcess {
  readonly memoryUsage: { rss(): number }
  cpuUsage(): { readonly user: number; readonly system: number }
  uptime(): number
  getBuiltinModule(name: string): unknown
}

interface V8 {
  getHeapStatistics(): Readonly<Record<'heap_size_limit' | 'used_heap_size', number>>
}

/** The global `process`, which a browser lacks. */
export function platform(): MeasuredProcess {
  // oxlint-disable-next-line no-restricted-globals -- This file wraps the platform.
  return Reflect.get(globalThis, 'process') as MeasuredProcess
}

/** Registers the gauges of the memory alert, and returns a function that updates them. */
export function memoryGauges(metrics: Metrics, node: MeasuredProcess = platform()): () => void {
  const { totalBytes } = memoryLimits()
  if (totalBytes === Infinity) return () => {}
  const v8 = node.getBuiltinModule('v8') as V8
  const used = metrics.gauge(
    'quorate_memory_used_bytes',
    'resident memory without mapped files, which the system can reclaim',
  )
  const heap = metrics.gauge('quorate_heap_used_bytes', 'used part of the JavaScript heap')
  const heapLimit = metrics.gauge('quorate_heap_limit_bytes', 'limit of the JavaScript heap')
  heapLimit.set(v8.getHeapStatistics().heap_size_limit)
  metrics.gauge('quorate_memory_limit_bytes', 'memory of the container or machine').set(totalBytes)
  return () => {
    const statistics = v8.getHeapStatistics()
    heap.set(statistics.used_heap_size)
    // Bun's limit grows with the heap.
    heapLimit.set(statistics.heap_size_limit)
    used.set(node.memoryUsage.rss() - mappedBytes(node))
  }
}

/**
 * Registers the standard `process_` series, and returns a function that updates them. They belong only in a registry that
 * this library serves: an application's own registry often has these names already.
 */
export function processGauges(
  metrics: Metrics,
  wallNowMs: number,
  node: MeasuredProcess = platform(),
): () => void {
  if (memoryLimits().totalBytes === Infinity) return () => {}
  const memory = metrics.gauge('process_resident_memory_bytes', 'resident memory of the process')
  const cpu = metrics.counter('process_cpu_seconds_total', 'CPU time of the process')
  metrics
    .gauge('process_start_time_seconds', 'Unix time at which the process started')
    .set(Math.round(wallNowMs / 1_000 - node.uptime()))
  let cpuSeconds = 0
  return () => {
    memory.set(node.memoryUsage.rss())
    const { user, system } = node.cpuUsage()
    cpu.add((user + system) / 1e6 - cpuSeconds)
    cpuSeconds = (user + system) / 1e6
  }
}

/** The resident pages of mapped files, such as those of on-disk state. Only Linux reports them. */
function mappedBytes(node: MeasuredProcess): number {
  try {
    const fs = node.getBuiltinModule('fs') as { readFileSync(path: string, as: 'utf8'): string }
    const status = fs.readFileSync('/proc/self/status', 'utf8')
    return 1_024 * Number(/RssFile:\s*(\d+)/.exec(status)?.[1] ?? 0)
  } catch {
    return 0
  }
}

// The memory metric that the alert uses leaves out mapped files.
import { prometheusMetrics } from '@quorate/runtime'
import { expect, it } from 'vitest'
import { memoryGauges, processGauges } from '../../src/operate/process-gauges.ts'

it.each([
  ['subtracts mapped files', 'RssAnon:\t  100 kB\nRssFile:\t  300 kB\n', 102_400],
  ['is the resident memory without /proc', undefined, 409_600],
])('quorate_memory_used_bytes %s', (_, status, used) => {
  const readFileSync = (): string => {
    if (status === undefined) throw new Error('ENOENT')
    return status
  }
  const node = {
    memoryUsage: { rss: () => 409_600 },
    cpuUsage: () => ({ user: 0, system: 0 }),
    uptime: () => 0,
    getBuiltinModule: (name: string) =>
      name === 'fs' ? { readFileSync } : process.getBuiltinModule(name),
  }
  const metrics = prometheusMetrics()
  memoryGauges(metrics, node)()
  processGauges(metrics, 0, node)()
  const lines = metrics.text().split('\n')
  expect(lines).toContain(`quorate_memory_used_bytes ${used}`)
  expect(lines).toContain('process_resident_memory_bytes 409600')
})

it("quorate_heap_limit_bytes follows a limit that grows, as Bun's does", () => {
  const statistics = { heap_size_limit: 1, used_heap_size: 1 }
  const getBuiltinModule = () => ({ getHeapStatistics: () => statistics })
  const metrics = prometheusMetrics()
  const measure = memoryGauges(metrics, { ...process, getBuiltinModule })
  statistics.heap_size_limit = 2
  measure()
  expect(metrics.text()).toContain('\nquorate_heap_limit_bytes 2\n')
})

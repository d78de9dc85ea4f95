// The memory metric that the alert uses leaves out mapped files.
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { expect, it, onTestFinished, vi } from 'vitest'
import type { Kv } from '@quorate/kv'
import type { Host } from '@quorate/runtime'
import { hostMetrics } from '../../../src/server/monitor/metrics.ts'

it.each([
  ['subtracts mapped files', 'RssAnon:\t  100 kB\nRssFile:\t  300 kB\n', 102_400],
  ['is the resident memory without /proc', undefined, 409_600],
])('quorate_memory_used_bytes %s', (_, status, used) => {
  const read = vi.spyOn(fs, 'readFileSync').mockImplementation(() => {
    if (status === undefined) throw new Error('ENOENT')
    return status
  })
  const rss = vi.spyOn(process.memoryUsage, 'rss').mockReturnValue(409_600)
  syncBuiltinESMExports()
  onTestFinished(() => {
    rss.mockRestore()
    read.mockRestore()
    syncBuiltinESMExports()
  })
  const host = { replicas: () => [], clock: { wallNow: () => 0 } } as unknown as Host
  const lines = hostMetrics()
    .text(host, { access: {}, cluster: { readiness: { evaluate: () => ({}) } } } as unknown as Kv)
    .split('\n')
  expect(lines).toContain(`quorate_memory_used_bytes ${used}`)
  expect(lines).toContain('process_resident_memory_bytes 409600')
})

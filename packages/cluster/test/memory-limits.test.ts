// The default quota under the limits of heaps, containers and machines.
import type { NodeProcess } from '@quorate/core/internal'
import { memoryLimits } from '@quorate/core/internal'
import { expect, test } from 'vitest'
import { defaultQuotaBytes } from '../src/hosts/memory-limits.ts'

const MIB = 1_048_576
const node: NodeProcess = {
  execArgv: [],
  env: {},
  getBuiltinModule: () => ({
    getHeapStatistics: () => ({ heap_size_limit: 3_000 * MIB }),
    totalmem: () => 8_192 * MIB,
  }),
}
const env = { NODE_OPTIONS: '--max_old_space_size=300' }

test.each<[string, number, Partial<NodeProcess>]>([
  ['no container', 1_000, { constrainedMemory: () => 0 }],
  ['an unlimited container', 1_000, { constrainedMemory: () => 2 ** 64 }],
  ['a container of 1 GiB', 256, { constrainedMemory: () => 1_024 * MIB }],
  ['a container of 256 MiB', 10, { constrainedMemory: () => 256 * MIB }],
  ['NODE_OPTIONS', 100, { env }],
  ['a flag that overrides NODE_OPTIONS', 200, { env, execArgv: ['--max-old-space-size=600'] }],
  ['another platform', Infinity, { getBuiltinModule: () => undefined }],
])('with %s the default quota is %d MiB', (_, expected, differences) => {
  expect(defaultQuotaBytes(memoryLimits({ ...node, ...differences })) / MIB).toBe(expected)
})

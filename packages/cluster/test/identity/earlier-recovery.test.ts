// How a host record shows that a recovery with the same lost hosts has run before.
import { noMetrics, silentLogger, systemClock } from '@quorate/core'
import { writeHostRecord } from '@quorate/runtime/internal'
import { memoryStorage } from '@quorate/storage-memory'
import { expect, test } from 'vitest'
import type { Layout } from '../../src/identity/layout.ts'
import { wasRecoveredWithout } from '../../src/identity/offline.ts'
import { encodeIdentity } from '../../src/identity/record.ts'
import type { HostRecord } from '../../src/identity/record.ts'

const disks = (generations: Record<string, number>): HostRecord['disks'] =>
  Object.entries(generations).map(([host, generation]) => ({ host, disk: host, generation }))

test.each<[string, Partial<HostRecord>, string, boolean]>([
  ['the same hosts in another order', { recoveredWithout: [['b', 'c']] }, 'cb', true],
  ['the hosts of an older recovery', { recoveredWithout: [['b', 'c'], ['d']] }, 'bc', true],
  ['other hosts', { recoveredWithout: [['b', 'c']], disks: disks({ b: 1, d: 2 }) }, 'bd', false],
  [
    '0.7.0, and a later recovery',
    { recoveries: ['1', '2'], recoveredWithout: [['x']], disks: disks({ b: 1, c: 1 }) },
    'bc',
    true,
  ],
  ['0.7.0, initial members on their second disks', { disks: disks({ b: 1, c: 1 }) }, 'bc', true],
  ['0.7.0, one host rebuilt and one gone', { disks: disks({ b: 1, x: 0 }) }, 'bx', true],
  ['0.7.0, a later member on its first disk', { disks: disks({ b: 1, d: 1 }) }, 'bd', false],
  ['0.7.0, after a new disk', { disks: disks({ b: 1, c: 1 }), replacesDisk: true }, 'bc', true],
  ['no recovery', { disks: disks({ b: 1, c: 1 }), recoveries: undefined }, 'bc', false],
])('%s', async (_, fields, lost, expected) => {
  const storage = memoryStorage()
  const context = { clock: systemClock(), logger: silentLogger, metrics: noMetrics }
  await storage.open({ cluster: 'quorate', host: 'a', ...context })
  const layout = { members: ['a', 'b', 'c'] } as unknown as Layout
  const record = { state: 'member', disk: 'a', cluster: ['a'], disks: [], layout } as const
  await writeHostRecord(storage, 'kv', encodeIdentity({ ...record, recoveries: ['1'], ...fields }))
  const peers = ['a', 'b', 'c', 'd']
  expect(await wasRecoveredWithout(storage, 'kv', lost.split(''), peers)).toBe(expected)
  await storage.close()
})

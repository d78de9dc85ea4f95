// The warning about groups that an application runs beside a cluster without keys.
import { raft } from '@quorate/raft'
import { replicate } from '@quorate/runtime'
import { expect, test } from 'vitest'
import { registerBackupSection } from '../../src/index.ts'
import type { StandaloneCluster } from '../../src/index.ts'
import { openCounters, simulated } from '../support/world.ts'

async function warningsOf(cluster: StandaloneCluster): Promise<unknown> {
  let warnings: unknown
  const chunks = cluster.backup({
    compress: false,
    onProgress: (progress) => (warnings = progress.warnings),
  })
  for await (const chunk of chunks) expect(chunk.length).toBeGreaterThan(0)
  return warnings
}

test('backup names up to ten groups of a reachable host that no section covers', async () => {
  await simulated(openCounters, async ({ on, sim }) => {
    const { cluster, part } = on('a')
    const { host } = on('b').cluster
    await part.shard(0).add()
    expect(await warningsOf(cluster)).toBeUndefined()
    for (const group of 'klmnopqrstu')
      await replicate(host, { group, consensus: raft(), voters: ['b'], initial: {}, commands: {} })
    expect(await warningsOf(cluster)).toEqual([
      expect.stringContaining('(k, l, m, n, o, p, q, r, s, t and more)'),
    ])
    for (const id of 'ab') {
      registerBackupSection(on(id).cluster.host, {
        name: 'own',
        covers: 'k',
        async *export() {
          yield Uint8Array.of(1)
          return { counts: {} }
        },
        check: () => Promise.resolve(),
        import: () => Promise.resolve(),
      })
    }
    sim.crash('c')
    expect(await warningsOf(cluster)).toEqual([
      expect.stringContaining('(l, m, n, o, p, q, r, s, t, u)'),
    ])
  })
})

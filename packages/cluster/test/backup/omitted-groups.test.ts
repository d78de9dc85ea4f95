// Backups beside groups that an application runs beside a cluster without keys.
import { raft } from '@quorate/raft'
import { replicate } from '@quorate/runtime'
import { expect, test } from 'vitest'
import { registerBackupSection } from '../../src/index.ts'
import type { StandaloneCluster } from '../../src/index.ts'
import { openCounters, simulated } from '../support/world.ts'

async function warningsOf(cluster: StandaloneCluster, skip: string[] = []): Promise<unknown> {
  let warnings: unknown
  const chunks = cluster.backup({
    skip,
    compress: false,
    onProgress: (progress) => (warnings = progress.warnings),
  })
  for await (const chunk of chunks) expect(chunk.length).toBeGreaterThan(0)
  return warnings
}

test('backup fails for each group of a reachable host that neither skip nor a section covers', async () => {
  await simulated(openCounters, async ({ on, sim }) => {
    const { cluster, part } = on('a')
    const { host } = on('b').cluster
    await part.shard(0).add()
    expect(await warningsOf(cluster)).toBeUndefined()
    for (const group of 'klmnopqrstuv')
      await replicate(host, { group, consensus: raft(), voters: ['b'], initial: {}, commands: {} })
    await expect(warningsOf(cluster)).rejects.toThrow('(k, l, m, n, o, p, q, r, s, t and more)')
    await expect(warningsOf(cluster, 'klmnopqrstu'.split(''))).rejects.toMatchObject({
      code: 'NOT_SUPPORTED',
      details: { groups: ['v'] },
    })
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
    expect(await warningsOf(cluster, ['*'])).toEqual([
      'the backup skipped the groups l, m, n, o, p, q, r, s, t, u and more, as requested',
    ])
  })
})

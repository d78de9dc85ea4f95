// A host does not start with a damaged entry that no peer has, or if it was told to halt. `assemblies/disks.long.test.ts`
// covers the repair from peers.
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { processCluster } from '../support/processes.ts'

const valueOf = (number: number): string => `value ${number} `.padEnd(300, `${number}.`)

describe('a host whose disk has lost an entry', () => {
  it.each([
    { when: 'it has the only copy', ids: ['a'], flags: [] },
    { when: 'it is told to halt', ids: ['a', 'b'], flags: ['--on-damage', 'halt'] },
  ])('does not start if $when', async ({ ids, flags }) => {
    const cluster = await processCluster({ ids, consensus: 'raft', shards: 1 })
    try {
      await Promise.all(ids.map((id) => cluster.start(id)))
      const client = await cluster.client()
      for (let number = 0; number < 9; number++) await client.put(`key-${number}`, valueOf(number))
      await client.close()
      expect(await cluster.stop('a')).toBe(0)
      const log = join(cluster.data, 'a', 'log', '0000000001.seg')
      const bytes = await readFile(log)
      const at = bytes.indexOf(valueOf(5))
      bytes[at + 100] = (bytes[at + 100] as number) ^ 4
      await writeFile(log, bytes)
      await expect(cluster.start('a', flags)).rejects.toThrow(
        /ended \(9\).*STORAGE_CORRUPT.*--on-damage repair/s,
      )
    } finally {
      await cluster.remove()
    }
  })
})

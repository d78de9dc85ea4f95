// `quorate recover` finds the storage of a host by itself: here SQLite, with the keys on disk.
import { hasSqlite } from '@quorate/test-support/storage/sqlite-driver'
import { expect, it } from 'vitest'
import { processCluster, runCommand } from '../support/processes.ts'

// Needs a SQLite driver.
it.skipIf(!hasSqlite)('recovers a killed SQLite host, and lets a new host join it', async () => {
  const ids = ['a', 'b']
  const cluster = await processCluster({
    ids,
    consensus: 'raft',
    storage: 'sqlite',
    shards: 1,
    options: ['--state', 'disk'],
  })
  try {
    await Promise.all(ids.map((id) => cluster.start(id)))
    expect(await cluster.run('put', 'key', 'value', '--timeout=60000')).toMatchObject({ code: 0 })
    await Promise.all(ids.map((id) => cluster.kill(id)))
    const { out, err } = await runCommand('recover', '--data', cluster.data, '--lost', 'b')
    expect(out + err).toContain('recovered: start a')
    await cluster.start('a', ['--no-bootstrap'])
    await cluster.join('c')
    expect(await cluster.run('get', 'key', '--timeout=60000')).toMatchObject({ out: 'value' })
  } finally {
    await cluster.remove()
  }
})

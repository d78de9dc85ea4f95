// Scaling in and out again through the CLI, with a host name that is used twice, as in a StatefulSet.
import { rename } from 'node:fs/promises'
import { join } from 'node:path'
import { eventually } from '@quorate/test-support/time/eventually'
import { expect, onTestFinished, test } from 'vitest'
import { processCluster } from '../support/processes.ts'

test('a cluster shrinks below three hosts, and a new disk takes the name of the removed host', async () => {
  const cluster = await processCluster({
    ids: ['a', 'b'],
    consensus: 'raft',
    shards: 2,
    options: ['--replicas', '1'],
  })
  onTestFinished(() => cluster.remove())
  const run = async (...args: string[]): Promise<string> => {
    const result = await cluster.run(...args)
    if (result.code !== 0) throw new Error(`${args.join(' ')}: ${result.err}`)
    return result.out
  }
  const moveDisk = async (from: string, to: string): Promise<void> => {
    for (const suffix of ['', '.hosts.json']) {
      await rename(join(cluster.data, from + suffix), join(cluster.data, to + suffix))
    }
  }
  const grow = async (): Promise<void> => {
    await cluster.join('c')
    expect(await run('replicas', '3', '--wait')).toBe('replication factor: 3\n')
    const healthy = 'shard map: a, b, c\nreplication factor: 3\nfault tolerance: 1 host failure\n'
    await eventually(
      () => run('status'),
      (text) => text.includes(healthy),
      500,
    )
  }
  await Promise.all(['a', 'b'].map((id) => cluster.start(id)))
  await run('put', 'key', 'kept')
  for (const id of ['a', 'b']) {
    await expect(cluster.join('c')).rejects.toThrow(`restart host ${id} with --no-bootstrap`)
    await cluster.stop(id)
    await cluster.start(id, ['--no-bootstrap'])
  }
  await grow()

  // The host is down, so its disk never records the removal.
  await cluster.stop('c')
  expect(await run('members')).toMatch(
    /a, b, c \(unavailable\)\n.*\nfault tolerance: 0 host failures/,
  )
  expect((await cluster.run('drain', 'c')).err).toContain('lower the replication factor')
  expect(await run('drain', 'c', '--force')).toContain('2 replicas left, and the shard map')
  await run('replicas', '1', '--wait')
  await run('drain', 'c', '--wait')
  // The command completes a removal that has reached only the shard map.
  const client = await cluster.client()
  try {
    await client.admin.leave('c')
  } finally {
    await client.close()
  }
  await run('members', 'leave', 'c')
  await expect(cluster.join('c')).rejects.toThrow(/host c has left the cluster/)

  await moveDisk('c', 'old')
  await grow()

  await cluster.stop('c')
  await moveDisk('c', 'new')
  await moveDisk('old', 'c')
  // The refusal comes with the first contact to a peer, before or after the ports open.
  await cluster.join('c').catch(() => undefined)
  await eventually(
    () => cluster.log('c'),
    (log) => log.includes('CLUSTER_MISMATCH'),
  )
  expect(await run('status')).toContain('c (unavailable)')
  await cluster.kill('c')
  await moveDisk('c', 'old')
  await moveDisk('new', 'c')
  await grow()
  expect(await run('get', 'key')).toContain('kept')
})

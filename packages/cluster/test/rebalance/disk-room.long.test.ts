// Moves go only to hosts with the disk space for them.
import { expect, test, vi } from 'vitest'
import { defineStore, hostStore } from '../../src/index.ts'
import type { Cluster } from '../../src/index.ts'
import { simulated } from '../support/world.ts'

const SHARD_BYTES = 100_000
const notes = defineStore({
  name: 'notes',
  shards: 2,
  initial: [] as string[],
  commands: {
    add: (state) => state.push('x'.repeat(SHARD_BYTES)),
    clear: (state) => (state.length = 0),
  },
  queries: {},
})

/** The disk of host d can receive one shard, but not a second. */
function open(cluster: Cluster) {
  const { host } = cluster
  const held = (): number =>
    host.replicas().filter((each) => /\d$/.test(each.group) && each.consensus().appliedIndex > 0)
      .length
  if (host.id === 'd') host.spareDiskBytes = () => (2.5 - held()) * SHARD_BYTES
  return hostStore(cluster, notes)
}

test('a drain moves what fits, reports the rest, and continues after deletes', () =>
  simulated(open, async ({ on, start, pass, status, eventually }) => {
    const { part, cluster } = on('a')
    const onD = async () =>
      (await status('a'))?.store?.shards.filter(({ voters }) => voters.includes('d'))
    for (const shard of [0, 1]) await part.shard(shard).add()
    await start('d')
    const logs = ['a', 'b', 'd'].map((id) => vi.spyOn(on(id).cluster.host.logger, 'warn'))
    await cluster.admin.join('d')
    await cluster.admin.drain('c')
    await pass(70_000)
    expect(await onD()).toHaveLength(1)
    expect(JSON.stringify(logs.map(({ mock }) => mock.calls))).toContain(
      'too little disk space or quota on d',
    )
    for (const log of logs) log.mockRestore()
    for (const shard of [0, 1]) await part.shard(shard).clear()
    await eventually(async () => expect(await onD()).toHaveLength(2))
  }))

// Backup and restore of a custom store in a cluster without keys, with a failing host and an interrupted restore.
import { expect, test } from 'vitest'
import { fromJson } from '../../src/protocol/sections.ts'
import { encodeWithData } from '../../src/protocol/admin.ts'
import { defineStore, hostStore } from '../../src/index.ts'
import { backupSections } from '../../src/backup/section.ts'
import type { Cluster } from '../../src/index.ts'
import { RestorableMachine } from '../../src/store/restorable-machine.ts'
import type { RestoreStep } from '../../src/store/restorable-machine.ts'
import { TAGS, tagged } from '../../src/store/tags.ts'
import { emptyMachine, simulated } from '../support/world.ts'

const openLines = (cluster: Cluster, shards = 2) =>
  hostStore(
    cluster,
    defineStore({
      name: 'lines',
      partitioner: { shards, shardOf: (key) => key.length % shards },
      initial: { lines: [] as string[] },
      commands: { add: (state, letter: string) => state.lines.push(letter.repeat(200_000)) },
      queries: { letters: ({ lines }) => lines.map((line) => line.at(-1)).join('') },
    }),
  )

test('a custom store moves from Raft to Paxos, although a host fails and the restore is interrupted', async () => {
  const chunks: Uint8Array[] = []
  await simulated(openLines, async ({ on, sim }) => {
    for (const letter of 'vwxyz') await on('a').part.shard(0).add(letter)
    await on('a').part.shard(1).add('q')
    const shard = on('a')
      .cluster.host.replicas()
      .find(({ group }) => group.endsWith('-0'))
    const leader = shard?.consensus().leader ?? ''
    const { cluster, part } = on(leader === 'a' ? 'b' : 'a')
    for await (const chunk of cluster.backup({ compress: false, timeoutMs: 5_000 })) {
      if (chunks.push(chunk) === 3) sim.crash(leader)
    }
    // The first, partial snapshot stays in the file.
    expect(Buffer.concat(chunks).length).toBeGreaterThan(1_400_000)
    await part.close()
    await expect(cluster.backup()[Symbol.asyncIterator]().next()).rejects.toMatchObject({
      details: { missing: ['store-lines'] },
    })
  })
  async function* source(count = Infinity): AsyncGenerator<Uint8Array> {
    yield* chunks.slice(0, count)
  }
  await simulated(
    openLines,
    async ({ on }) => {
      const { cluster, part } = on('b')
      const lengths = [Infinity, 5]
      await expect(cluster.restore(() => source(lengths.shift()))).rejects.toThrow('not complete')
      await expect(part.shard(0).letters()).rejects.toMatchObject({
        details: { reason: 'restoring' },
      })
      expect((await cluster.restore(source)).sections).toMatchObject([
        { name: 'store-lines', counts: { shards: 2 } },
      ])
      expect(await part.shard(1).add('r')).toBe(2)
      await expect(cluster.restore(source)).rejects.toMatchObject({ code: 'CONFLICT' })
      await cluster.restore(source, { overwrite: true })
      await part.shard(1).add('s')
      expect([await part.shard(0).letters(), await part.shard(1).letters()]).toEqual([
        'vwxyz',
        'qs',
      ])
      await part.close()
      await expect(cluster.restore(source)).rejects.toMatchObject({ code: 'NOT_SUPPORTED' })
      openLines(cluster, 3)
      await expect(cluster.restore(source, { overwrite: true })).rejects.toThrow(
        'another partitioner',
      )
      await cluster.close()
      expect(backupSections(cluster.host)).toEqual([])
    },
    'paxos',
  )
})

test('staged pages survive a snapshot and duplicates, and an unreadable snapshot stops no replica', async () => {
  const [leader, follower] = [
    new RestorableMachine(emptyMachine(), {
      onRestored() {},
      onMark: () => new Uint8Array(0),
    }),
    new RestorableMachine(emptyMachine(), {
      onRestored() {},
      onMark: () => new Uint8Array(0),
    }),
  ]
  const run = async (machine: RestorableMachine, step: RestoreStep): Promise<unknown> =>
    (await machine.apply([{ index: 1, payload: tagged(TAGS.backup, encodeWithData(step)) }])).map(
      fromJson,
    )[0]
  await run(leader, { op: 'stage', upload: 'bad', page: 0, data: Uint8Array.of(7) })
  expect(await run(leader, { op: 'commit', upload: 'bad', page: 1 })).toContain('damaged')
  let page = 0
  for await (const data of emptyMachine().snapshot()) {
    for (const _ of [1, 2]) await run(leader, { op: 'stage', upload: 'good', page, data })
    page++
  }
  await follower.restore(leader.snapshot())
  expect(follower.hasData).toBe(false)
  for (const _ of [1, 2])
    expect(await run(follower, { op: 'commit', upload: 'good', page })).toBeNull()
  expect(follower.hasData).toBe(true)
})

// The build of an index respects the quota, and a planned move of a shard waits for the build.
import { expect, onTestFinished, test, vi } from 'vitest'
import { defineStore, hostStore } from '../../src/index.ts'
import { machineOf, simulated } from '../support/world.ts'

const MIB = 1_048_576
const release = (changes: object = {}) =>
  defineStore({
    name: 'posts',
    shards: 2,
    perKey: { tags: [] as number[] },
    commands: {
      tag: (post, length: number) => void (post.tags = Array.from({ length }, (_, at) => at)),
    },
    snapshots: { everyEntries: 5, keepEntries: 1 },
    ...changes,
  })
const indexed = { indexes: { byTag: ['tags[]'] } }
const keys = Array.from({ length: 30 }, (_, at) => `post-${at}`)

test('a new index that exceeds the quota pauses, and is completed once data is deleted', () => {
  let current = release()
  return simulated(
    (cluster) => hostStore(cluster, current),
    async ({ sim, on, start, eventually, status }) => {
      for (const key of keys) await on('a').part.key(key).tag(1_000)
      current = release(indexed)
      sim.crash('c')
      await start('c')
      await eventually(async () =>
        expect((await status('a'))?.store).toMatchObject({
          problems: expect.arrayContaining([expect.stringContaining('its quota is full')]),
          indexes: [{ isAvailable: false, builds: [{ host: 'c', waitsFor: 'memory' }] }],
        }),
      )
      const bytes = machineOf(on('c').part, 0).bytes + machineOf(on('c').part, 1).bytes
      expect(bytes).toBeLessThan(1.5 * MIB)
      for (const key of keys) await on('a').part.key(key).tag(10)
      await eventually(async () =>
        expect((await status('a'))?.store).toMatchObject({
          indexes: [{ isAvailable: true, entries: 300, builds: [] }],
        }),
      )
    },
    'raft',
    { c: MIB },
    undefined,
    { onDisk: [] },
  )
})

test('a move waits for the indexes of the new replica, unless another replica is down', () =>
  simulated(
    (cluster) => hostStore(cluster, release({ ...indexed, shards: 4 })),
    async ({ sim, on, start, pass, eventually, status }) => {
      for (const key of keys) await on('a').part.key(key).tag(1)
      await start('d')
      // Only host d has to scan, and its scans find nothing and never end.
      const { indexes } = machineOf(on('a').part).records
      const prototype = Object.getPrototypeOf(indexes) as typeof indexes
      const stalled = vi.spyOn(prototype, 'scan').mockImplementation(() => pass(500))
      onTestFinished(() => stalled.mockRestore())
      const voters = async () => (await status('a'))?.store?.shards.flatMap((each) => each.voters)
      await on('a').cluster.admin.join('d')
      await pass(8_000)
      expect(await voters()).not.toContain('d')
      sim.crash('c')
      await eventually(async () => expect(await voters()).toContain('d'))
    },
  ))

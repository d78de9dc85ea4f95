// Kinds, sets and services on simulated hosts: deletion, damage, and hosts that lack what the map names.
import { QuorateError } from '@quorate/core'
import { expect, test } from 'vitest'
import type { Cluster } from '../src/index.ts'
import { emptyMachine, simulated } from './support/world.ts'

/** A kind with one file per replica, named `HOST/GROUP`. */
function kindWith(files: Map<string, 'intact' | 'corrupt'> = new Map()) {
  return (cluster: Cluster) =>
    cluster.register({
      name: 'queues',
      async open({ group, createReplica }) {
        const file = `${cluster.host.id}/${group}`
        if (files.get(file) === 'corrupt')
          throw new QuorateError('STORAGE_CORRUPT', 'a bad checksum')
        files.set(file, 'intact')
        return {
          replica: await createReplica({
            stateMachine: emptyMachine(),
          }),
        }
      },
      drop: async ({ group }) => void files.delete(`${cluster.host.id}/${group}`),
    })
}

const HEALTHY = { underReplicated: [], unavailable: [] }

test('a host that was down deletes its data of a deleted set, and the map then forgets the set', () => {
  const files = new Map()
  return simulated(kindWith(files), async ({ sim, on, start, eventually, status }) => {
    const { part, cluster } = on('a')
    const { id } = await part.create({ name: 'q', shards: 1, group: 'q' })
    await eventually(async () => expect(await status('a')).toMatchObject(HEALTHY))
    sim.crash('c')
    await part.delete(id)
    expect(part.sets()).toEqual([])
    await eventually(() => expect([...files.keys()]).toEqual(['c/q']))
    await expect(part.create({ name: 'other', shards: 1, group: 'q' })).rejects.toMatchObject({
      code: 'CONFLICT',
    })
    await start('c')
    await eventually(async () => expect((await cluster.admin.placement()).sets).toEqual([]))
    expect(files.size).toBe(0)
    expect(sim.stored('c')).not.toContain('q')
  })
})

test('a corrupt replica is deleted and fetched again, but only while the others have a quorum', () => {
  const files = new Map()
  return simulated(kindWith(files), async ({ on, pass, eventually, status }) => {
    const { id } = await on('a').part.create({ name: 'q', shards: 1, group: 'q' })
    await eventually(async () => expect(await status('a')).toMatchObject(HEALTHY))
    await on('c').part.close()
    files.set('b/q', 'corrupt')
    await on('b').part.reopen(id, 0)
    await pass(8_000)
    expect(files.get('b/q')).toBe('corrupt')
    kindWith(files)(on('c').cluster)
    await eventually(async () => expect(await status('a')).toMatchObject(HEALTHY))
    expect(files.get('b/q')).toBe('intact')
  })
})

test('a host that lacks a kind is reported and replaced, and only forget removes the kind', () =>
  simulated(kindWith(), async ({ on, start, eventually, status }) => {
    const { admin } = on('a').cluster
    await on('a').part.create({ name: 'q', shards: 1 })
    await on('c').part.close()
    expect(await status('b')).toMatchObject({ notRunningOn: ['c'], underReplicated: [0] })
    await start('d')
    await admin.join('d')
    await eventually(async () => expect((await status('a'))?.hosts).toEqual({ a: 1, b: 1, d: 1 }))
    await expect(admin.forget('queues')).rejects.toThrow('still runs "queues"')
    for (const id of ['a', 'b', 'd']) await on(id).part.close()
    expect(await status('a')).toMatchObject({ unavailable: [0], failuresTolerated: -1 })
    expect(await admin.verify()).toMatchObject([
      { name: 'queues', problems: [{ result: 'unknown' }] },
    ])
    await admin.forget('queues')
    await eventually(async () =>
      expect(await admin.placement()).toMatchObject({ kinds: [], sets: [] }),
    )
  }))

test('a service takes part in status and leave, also while it runs nowhere', () =>
  simulated(
    () => {},
    async ({ on, eventually }) => {
      const { cluster } = on('a')
      const health = {
        total: 3,
        underReplicated: 1,
        unavailable: 0,
        hosts: { d: 1 },
        failuresTolerated: 0,
      }
      const stop = on('b').cluster.registerService({
        name: 'files',
        status: async () => health,
        leaveObjection: async (id) => `${id} has a file`,
      })
      await cluster.admin.join('d')
      await eventually(async () =>
        expect(await cluster.status()).toMatchObject({
          services: [{ health }],
          failuresTolerated: 0,
        }),
      )
      await expect(cluster.admin.leave('d')).rejects.toThrow('d has a file')
      stop()
      await expect(cluster.admin.leave('d')).rejects.toThrow('no reachable host runs "files"')
      await cluster.admin.forget('files')
      await cluster.admin.leave('d')
    },
  ))

test('invalid sets, stale settings and a kind on too few hosts are refused', () =>
  simulated(
    () => {},
    async ({ on }) => {
      const sets = kindWith()(on('a').cluster)
      for (const [code, wrong] of [
        ['INVALID_ARGUMENT', { name: 'a\nb' }],
        ['INVALID_ARGUMENT', { shards: 1.5 }],
        ['INVALID_ARGUMENT', { group: 'cluster-map' }],
        ['INVALID_ARGUMENT', { adopt: [[]], group: 'q' }],
        ['LIMIT_EXCEEDED', { shards: 1e9 }],
        ['LIMIT_EXCEEDED', { settings: 'x'.repeat(2_000) }],
        ['UNAVAILABLE', {}],
      ] as const) {
        await expect(
          sets.create({ name: 'q', shards: 1, ...wrong }, { timeoutMs: 4_000 }),
        ).rejects.toMatchObject({ code })
      }
      const { id } = await sets.create({ name: 'q', shards: 1, replicas: 1 })
      await sets.update(id, 1, { expected: null })
      await expect(sets.update(id, 2, { expected: null })).rejects.toMatchObject({
        code: 'CONFLICT',
      })
      expect(await sets.create({ name: 'q', shards: 9 })).toMatchObject({
        id,
        shards: 1,
        settings: 1,
      })
    },
  ))

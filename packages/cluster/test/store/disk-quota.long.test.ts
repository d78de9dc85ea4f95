// What limits a store whose records are on the disks of some or all hosts.
import { assert, expect, test } from 'vitest'
import { defineStore, hostStore, withTasks } from '../../src/index.ts'
import type { Cluster } from '../../src/index.ts'
import { PATIENT, backupOf } from '../support/journals.ts'
import { simulated } from '../support/world.ts'
import type { World } from '../support/world.ts'

const MIB = 1_048_576
const RECORD_BYTES = 50_000
/** So many records take twice the quota. */
const COUNT = 42

const definition = defineStore({
  name: 'files',
  shards: 2,
  perKey: { text: '' },
  commands: {
    write: (file, length: number) => void (file.text = 'x'.repeat(length)),
    upload(file, length: number) {
      file.text = 'x'.repeat(length)
      this.task('upload', [])
    },
  },
})
const open = (cluster: Cluster) =>
  hostStore(cluster, withTasks(definition, { upload: () => new Promise<null>(() => {}) }))

type Files = World<ReturnType<typeof open>>

function run(onDisk: readonly string[], scenario: (world: Files) => Promise<void>): Promise<void> {
  return simulated(open, scenario, 'raft', { a: MIB, b: MIB, c: MIB }, undefined, { onDisk })
}

async function fill({ on, pass }: Files, command: 'write' | 'upload'): Promise<void> {
  for (let at = 0; at < COUNT; at++, await pass(100))
    await on('a').part.key(`file ${at}`, PATIENT)[command](RECORD_BYTES)
}

test('records on disk exceed the quota, and can still be resharded and restored', () =>
  run(['a', 'b', 'c'], async (world) => {
    const { cluster } = world.on('a')
    await fill(world, 'write')
    await cluster.admin.reshard(4, { store: 'files', ...PATIENT })
    await world.eventually(async () => {
      const { reshards = [] } = await cluster.admin.placement(PATIENT)
      assert.equal(reshards[0]?.floors.length, reshards[0]?.steps)
    })
    await cluster.restore(await backupOf(cluster), { overwrite: true, ...PATIENT })
    expect((await world.status('a'))?.bytes).toBeGreaterThan(2 * MIB)
    expect(cluster.host.health().reasons).toEqual([])
  }))

test('a store that a host has closed still does not count against its quota', () =>
  run(['a', 'b', 'c'], async (world) => {
    await fill(world, 'write')
    await world.on('c').part.close()
    await world.pass(15_000)
    await expect(world.on('a').part.key('more', PATIENT).write(RECORD_BYTES)).resolves.toBeFalsy()
  }))

test('the quota of a voter in memory limits the others', () =>
  run(['a', 'b'], (world) =>
    expect(fill(world, 'write')).rejects.toMatchObject({
      code: 'NO_SPACE',
      message: expect.stringContaining('host c holds'),
    }),
  ))

test('records with pending tasks stay on the heap, and count against the quota', () =>
  run(['a', 'b', 'c'], (world) =>
    expect(fill(world, 'upload')).rejects.toMatchObject({ code: 'NO_SPACE' }),
  ))

// A host with its records in memory, whose disk is nearly full, accepts the deletes that its error advises.
import { createCluster, defineStore, hostStore, storeAdmin } from '@quorate/cluster'
import { silentLogger } from '@quorate/core'
import { closeAll } from '@quorate/core/internal'
import { raft } from '@quorate/raft'
import { createHost } from '@quorate/runtime'
import { memoryStorage } from '@quorate/storage-memory'
import { PATIENT } from '@quorate/test-support/time/patience'
import { memoryNetwork } from '@quorate/transport-memory'
import { expect, onTestFinished, test } from 'vitest'

const definition = defineStore({
  name: 'notes',
  shards: 1,
  perKey: { text: '' },
  commands: {
    write: (note, text: string) => void (note.text = text),
    remove() {
      this.delete()
    },
  },
})

test('a nearly full disk refuses commands unless they shrink the records', async () => {
  const lowWaterBytes = 2 ** 27
  let isLow = false
  const storage = Object.defineProperties(memoryStorage(), {
    spaceLow: { get: () => isLow },
    space: {
      value: {
        lowWaterBytes,
        measure: () => lowWaterBytes * (isLow ? 0.9 : 100),
        reserve() {},
        async reclaim() {},
      },
    },
  })
  const transport = memoryNetwork().transport()
  const host = await createHost({ id: 'a', storage, transport, logger: silentLogger })
  const cluster = await createCluster({ host, consensus: raft(), members: ['a'] })
  const notes = hostStore(cluster, definition)
  onTestFinished(() => closeAll([host, cluster, notes]))
  for (const key of ['a', 'b', 'c']) await notes.key(key, PATIENT).write('x'.repeat(10_000))
  isLow = true
  for (const key of ['a', 'new']) {
    const writing = notes.key(key, PATIENT).write('y'.repeat(10_000))
    await expect(writing).rejects.toMatchObject({ code: 'NO_SPACE' })
  }
  await notes.key('a', PATIENT).remove()
  await notes.key('b', PATIENT).write('y'.repeat(2_000))
  await storeAdmin(notes).deleteRecord('c')
  const { keys } = await notes.keys(PATIENT)
  expect(keys).toEqual(['b'])
})

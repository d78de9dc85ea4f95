// The fence of a recovery skips the revisions that lost replicas may have issued.
import { Readable } from 'node:stream'
import { expect, test } from 'vitest'
import { encodeCommand } from '../../src/machine/command.ts'
import { shardMachine } from '../../src/machine/shard-machine.ts'

test('a recovery fence raises the revision once, compacts the watch history and survives a snapshot', async () => {
  const revisionMin = 2 ** 40
  const payload = encodeCommand({
    type: 'fence',
    shard: 0,
    epoch: 0,
    timeMs: 0,
    next: 7,
    revisionMin,
  })
  const machine = shardMachine({ shard: 0 })
  machine.apply([{ index: 5, payload }])
  expect([machine.epoch, machine.revision, machine.history.compacted]).toEqual([
    7,
    revisionMin,
    revisionMin,
  ])

  const restored = shardMachine({ shard: 0 })
  await restored.restore(Readable.from(machine.snapshot()))
  restored.apply([{ index: 7, payload }])
  expect(restored.revision).toBe(revisionMin + 2)
})

// The first snapshot of a replica with `initial`: without it the state depends on options that may change.
import { encodeUtf8, QuorateError } from '@quorate/core'
import { createHost } from '@quorate/runtime'
import { listMachine } from '@quorate/test-support/runtime/list-machine'
import { settlingClock } from '@quorate/test-support/time/settling-clock'
import {
  entry,
  scriptedConsensus,
  type ScriptedCore,
} from '@quorate/test-support/runtime/scripted-core'
import { scriptedStorage } from '@quorate/test-support/runtime/scripted-storage'
import { createWires } from '@quorate/test-support/runtime/wires'
import { expect, test } from 'vitest'
import type { HostedReplica } from '../../src/replica/hosted-replica.ts'

/** A replica that has applied one command, on a disk that has no room for snapshots. */
async function cramped() {
  const clock = settlingClock()
  const storage = scriptedStorage()
  const consensus = scriptedConsensus()
  const transport = createWires(clock).transport('a')
  const host = await createHost({ id: 'a', clock, storage, transport, drainTimeoutMs: 0 })
  const replica = (await host.createReplica({
    group: 'g',
    consensus,
    stateMachine: listMachine(),
    members: { voters: ['a'] },
    snapshots: { initial: true },
  })) as HostedReplica
  const disk = { isFull: true, attempts: 0 }
  const writer = replica.log.snapshotWriter.bind(replica.log)
  replica.log.snapshotWriter = async (target) => {
    disk.attempts++
    if (disk.isFull) throw new QuorateError('NO_SPACE', 'the disk is full')
    return writer(target)
  }
  let index = 0
  const core = consensus.cores.get('a') as ScriptedCore
  core.on('propose', ({ commands }: { commands: readonly Uint8Array[] }) => ({
    apply: commands.map((payload) => entry(++index, payload)),
  }))
  core.on('snapshotTaken', ({ snapshot }) => ({ persist: { seq: 1, append: [], snapshot } }))
  const write = () => Promise.all([replica.propose(encodeUtf8('x')), clock.settle()])
  await write()
  return { clock, storage, host, disk, write }
}

test('is tried again without a further write, until it succeeds', async () => {
  const { clock, storage, disk } = await cramped()
  await clock.advance(5_000)
  disk.isFull = false
  await clock.advance(60_000)
  expect([...storage.snapshots.values()]).toMatchObject([{ meta: { index: 1 } }])
  expect(disk.attempts).toBe(3)
})

test('is not tried with every write, nor after the close', async () => {
  const { clock, host, disk, write } = await cramped()
  for (let writes = 0; writes < 5; writes++) await write()
  expect(disk.attempts).toBe(1)
  await Promise.all([host.close(), clock.settle()])
  expect(clock.timers).toBe(0)
})

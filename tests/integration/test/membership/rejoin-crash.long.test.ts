// A host that has started with `rejoin` remembers the loss of its disk, however soon it crashes.
import type { HostStorage } from '@quorate/core'
import { createRandom, decodeUtf8, encodeUtf8, QuorateError } from '@quorate/core'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { createHost } from '@quorate/runtime'
import { memoryDisk, memoryStorage } from '@quorate/storage-memory'
import { listMachine } from '@quorate/test-support/runtime/list-machine'
import { settlingClock } from '@quorate/test-support/time/settling-clock'
import { createWires } from '@quorate/test-support/runtime/wires'
import { expect, test } from 'vitest'

const timing = { electionTimeoutMs: 3_000, heartbeatIntervalMs: 1_000 }

test.each([
  ['raft', raft(timing)],
  ['paxos', paxos(timing)],
])('%s keeps a write if a host loses power right after it has rejoined', async (_, consensus) => {
  const clock = settlingClock()
  const wires = createWires(clock)
  const start = async (id: string, disk = memoryDisk(), rejoin = false) => {
    const storage = memoryStorage({ disk, syncMs: () => 5 })
    const random = createRandom(1).fork(id)
    const transport = wires.transport(id)
    const host = await createHost({ id, clock, random, storage, transport, rejoin })
    const members = rejoin ? undefined : { voters: ['a', 'b', 'c'] }
    const stateMachine = listMachine()
    const replica = await host.createReplica({ group: 'g', consensus, stateMachine, members })
    const crash = async (): Promise<void> => {
      disk.crash()
      await host.close({ signal: AbortSignal.abort() })
    }
    return { id, disk, replica, crash }
  }
  const hosts = [await start('a'), await start('b'), await start('c')]
  await clock.advance(10_000)
  const leader = hosts.find(({ replica }) => replica.consensus().role === 'leader')!
  const [lost, behind] = hosts.filter((each) => each !== leader)
  await behind!.crash()
  await Promise.all([leader.replica.propose(encodeUtf8('kept')), clock.advance(100)])
  await Promise.all([leader.crash(), lost!.crash()])

  const disk = memoryDisk()
  const rejoined = start(lost!.id, disk, true).then(({ crash }) => crash())
  await Promise.all([rejoined, clock.advance(100)])
  await Promise.all([start(lost!.id, disk), start(behind!.id, behind!.disk)])
  await clock.advance(20_000)
  const { replica } = await start(leader.id, leader.disk)
  await clock.advance(20_000)
  const [answer] = await Promise.all([replica.query(new Uint8Array(0)), clock.advance(1_000)])
  expect(decodeUtf8(answer)).toBe('kept')
})

test.each([
  ['NO_SPACE', 0],
  ['NO_SPACE', 5],
  ['STORAGE_FAILED', 0],
  ['STORAGE_FAILED', 5],
] as const)('a replica does not rejoin if its write ends in %s after %i ms', async (code, ms) => {
  const clock = settlingClock()
  const storage = memoryStorage()
  const transport = createWires(clock).transport('a')
  let refuses = true
  const group: HostStorage['group'] = storage.group.bind(storage)
  storage.group = (id, algorithm) => {
    const log = group(id, algorithm)
    const write = log.write.bind(log)
    log.write = async (...batch) => {
      if (!refuses) return write(...batch)
      if (ms > 0) await new Promise<void>((resolve) => void clock.setTimer(ms, resolve))
      throw new QuorateError(code, 'refused')
    }
    return log
  }
  const host = await createHost({ id: 'a', clock, transport, storage, rejoin: true })
  const options = { group: 'g', consensus: raft(timing), stateMachine: listMachine() }
  let outcome: unknown = 'pending'
  host.createReplica(options).then(
    () => (outcome = 'resolved'),
    (error: unknown) => (outcome = error),
  )
  await clock.advance(10)
  expect(outcome).toMatchObject({ code })
  refuses = false
  expect((await host.createReplica(options)).status).toBe('open')
  await host.close()
})

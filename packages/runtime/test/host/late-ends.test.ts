// What ends late or twice leaves nothing behind, and takes nothing of its successor.
import type { LogStorage } from '@quorate/core'
import { ByteWriter, defaultLimits, encodeUtf8, QuorateError } from '@quorate/core'
import { settlingClock } from '@quorate/test-support/time/settling-clock'
import { recordedMetrics } from '@quorate/test-support/runtime/meters'
import { entry } from '@quorate/test-support/runtime/scripted-core'
import { watch, world } from '@quorate/test-support/runtime/world'
import { expect, test } from 'vitest'
import { wrapCommand } from '../../src/lanes/envelope.ts'
import { createSnapshotServer } from '../../src/snapshot/snapshot-exchange.ts'

test('a chunk that is read while its host closes leaves no timer and no reader', async () => {
  const clock = settlingClock()
  let readers = 0
  async function* readSnapshot(): AsyncGenerator<Uint8Array> {
    readers++
    try {
      await new Promise<void>((resolve) => clock.defer(resolve))
      yield new Uint8Array(20)
    } finally {
      readers--
    }
  }
  const log = { readSnapshot } as unknown as LogStorage
  const server = createSnapshotServer(clock, defaultLimits, () => log)
  const request = new ByteWriter()
  for (const text of ['g', 'snap']) request.text(text)
  for (const number of [0, 10]) request.varint(number)
  await Promise.all([server.answer('b', request.finish()), server.close(), clock.settle()])
  expect({ timers: clock.timers, readers }).toEqual({ timers: 0, readers: 0 })
})

test('a service that is ended twice keeps its next handler', async () => {
  const { host } = await world().start('a')
  const stop = host.serve('echo', (request) => request)
  stop()
  host.serve('echo', (request) => request)
  stop()
  expect(await host.call('a', 'echo', encodeUtf8('x'))).toEqual(encodeUtf8('x'))
})

test('a replica whose close was not awaited to its end is dropped after that end', async () => {
  const { host, replica, storage, clock } = await world().member('a')
  const steps: string[] = []
  replica.log.close = async () => {
    await new Promise<void>((resolve) => clock.setTimer(100, resolve))
    steps.push('closed')
  }
  storage.drop = async () => void steps.push('dropped')
  await replica.close({ signal: AbortSignal.abort() })
  await Promise.all([host.dropReplica('g'), clock.advance(100)])
  expect(steps).toEqual(['closed', 'dropped'])
})

test('a step whose command throws starts no transfer and reports no leadership', async () => {
  const { member, clock } = world()
  const metrics = recordedMetrics()
  const [a, b] = [await member('a', { metrics }), await member('b')]
  b.commit('x')
  await Promise.all([b.replica.takeSnapshot(), clock.settle()])
  const { snapshot } = b.inputs('snapshotTaken')[0]!
  const events: string[] = []
  b.replica.snapshotRequested = () => void events.push('requested')
  a.become({ role: 'follower', leader: 'b' })
  for (const name of ['failed', 'leadership'] as const) a.replica.on(name, () => events.push(name))
  a.core.state = { ...a.core.state, role: 'leader', leader: 'a' }
  a.emit({
    apply: [entry(1, wrapCommand({ high: 1, low: 2 }, 1, encodeUtf8('throw')))],
    fetchSnapshot: { snapshot, from: ['b'] },
    statusChanged: true,
  })
  await clock.settle()
  expect([events, metrics.value('quorate_replicas_leading')]).toEqual([['failed'], 0])
})

test('a close waits for a snapshot that its caller has cancelled', async () => {
  const { replica, machine, commit, clock } = await world().member('a', { drainTimeoutMs: 0 })
  const steps: string[] = []
  machine.snapshot = async function* () {
    await new Promise<void>((resolve) => clock.setTimer(100, resolve))
    steps.push('read')
    yield encodeUtf8('x')
  }
  commit('x')
  const stop = new AbortController()
  watch(replica.takeSnapshot({ signal: stop.signal }))
  await clock.settle()
  stop.abort()
  await Promise.all([replica.close().then(() => steps.push('closed')), clock.advance(100)])
  expect(steps).toEqual(['read', 'closed'])
})

test('a snapshot whose writer cannot be opened releases the captured state', async () => {
  const { replica, machine, commit, clock } = await world().member('a')
  let captures = 0
  machine.snapshot = () => {
    captures++
    return (function* () {
      try {
        yield encodeUtf8('x')
      } finally {
        captures--
      }
    })()
  }
  replica.log.snapshotWriter = () => Promise.reject(new QuorateError('NO_SPACE', 'full'))
  commit('x')
  const taken = watch(replica.takeSnapshot())
  await clock.settle()
  expect([taken.state, captures]).toEqual(['NO_SPACE', 0])
})

test('a transfer ends with a host that closes while its target is asked', async () => {
  const { member, start, clock, wires } = world()
  const a = await member('a', { drainTimeoutMs: 0 })
  await start('b')
  wires.lose = () => true
  const transfer = watch(a.replica.transferLeadership('b'))
  await clock.settle()
  await a.host.close()
  await clock.settle()
  expect([transfer.state, clock.timers]).toEqual(['CLOSED', 0])
})

test('a query whose barrier has passed does not read a state machine that has thrown since', async () => {
  const { replica, commit, clock } = await world().member('a')
  const answer = watch(replica.query(new Uint8Array(0), { mode: 'local' }))
  commit('x', 'throw')
  await clock.settle()
  expect(answer.state).toBe('STATE_MACHINE_FAILED')
})

/** A member with one command, and a query that reads its state after 100 ms. */
async function asked() {
  const member = await world().member('a', { drainTimeoutMs: 0 })
  const { replica, machine, commit, clock } = member
  const { query } = machine
  machine.query = (question) =>
    new Promise<void>((resolve) => clock.setTimer(100, resolve)).then(() => query(question))
  commit('x')
  const answer = watch(replica.query(new Uint8Array(0), { mode: 'local' }))
  await clock.settle()
  return { ...member, answer }
}

test('a pending query gives no answer from the deleted state of a dropped replica', async () => {
  const { host, machine, clock, answer } = await asked()
  await host.dropReplica('g')
  machine.list.length = 0
  await clock.advance(100)
  expect(answer.state).toBe('CLOSED')
})

test('a pending query gives no answer from a state machine that throws meanwhile', async () => {
  const { commit, clock, answer } = await asked()
  commit('y', 'throw')
  await clock.advance(100)
  expect(answer.state).toBe('STATE_MACHINE_FAILED')
})

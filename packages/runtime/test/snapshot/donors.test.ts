// Transfers of snapshots from a donor that is disconnected, has no room, or serves many groups.
import type { DurableStateMachine } from '@quorate/core'
import { ByteWriter, QuorateError } from '@quorate/core'
import { listMachine } from '@quorate/test-support/runtime/list-machine'
import { never, watch, world } from '@quorate/test-support/runtime/world'
import { expect, it } from 'vitest'
import { SNAPSHOT_SERVICE } from '../../src/snapshot/snapshot-exchange.ts'

it('requests a chunk again as soon as its donor is connected again', async () => {
  const { member, wires, clock } = world()
  const [a, b] = [await member('a'), await member('b')]
  b.commit('x')
  await Promise.all([b.replica.takeSnapshot(), clock.settle()])
  const { snapshot } = b.inputs('snapshotTaken')[0]!
  wires.lose = () => true
  wires.tell('a', 'b', 'unreachable')
  await clock.settle()
  a.emit({ fetchSnapshot: { snapshot, from: ['b'] } })
  await clock.advance(1_000)
  wires.lose = () => false
  wires.tell('a', 'b', 'reachable')
  await clock.advance(200)
  expect(a.inputs('snapshotFetched')).toHaveLength(1)
})

it('waits five minutes for a disk that becomes full late in a transfer', async () => {
  const { member, clock } = world()
  const [a, b] = [await member('a'), await member('b')]
  b.commit('x')
  await Promise.all([b.replica.takeSnapshot(), clock.settle()])
  const { snapshot } = b.inputs('snapshotTaken')[0]!
  const { log } = a.replica
  const snapshotWriter = log.snapshotWriter.bind(log)
  const full = new Promise<void>((resolve) => clock.setTimer(400_000, resolve))
  const write = (): Promise<never> =>
    full.then(() => Promise.reject(new QuorateError('NO_SPACE', 'the disk is full')))
  log.snapshotWriter = async (target) => ({ ...(await snapshotWriter(target)), write })
  a.emit({ fetchSnapshot: { snapshot, from: ['b'] } })
  await clock.advance(699_000)
  expect(a.inputs('snapshotFetchFailed')).toHaveLength(0)
  await clock.advance(40_000)
  expect(a.inputs('snapshotFetchFailed')).toHaveLength(1)
})

it('waits five minutes again for a full disk that had room in between', async () => {
  const { member, clock } = world()
  const [a, b] = [await member('a', { limits: { snapshotChunkBytes: 2 } }), await member('b')]
  b.commit('xyz')
  await Promise.all([b.replica.takeSnapshot(), clock.settle()])
  const { snapshot } = b.inputs('snapshotTaken')[0]!
  const { log } = a.replica
  const snapshotWriter = log.snapshotWriter.bind(log)
  let roomInChunks = 0
  log.snapshotWriter = async (target) => {
    const writer = await snapshotWriter(target)
    const write = writer.write.bind(writer)
    writer.write = async (chunk) => {
      if (roomInChunks === 0) throw new QuorateError('NO_SPACE', 'the disk is full')
      roomInChunks--
      await write(chunk)
    }
    return writer
  }
  a.emit({ fetchSnapshot: { snapshot, from: ['b'] } })
  await clock.advance(200_000)
  roomInChunks = 1
  await clock.advance(299_000)
  expect(a.inputs('snapshotFetchFailed')).toHaveLength(0)
  await clock.advance(50_000)
  expect(a.inputs('snapshotFetchFailed')).toHaveLength(1)
})

it('requests no further chunk once its replica has failed', async () => {
  const { member, clock } = world()
  const [a, b] = [await member('a'), await member('b')]
  b.commit('x')
  await Promise.all([b.replica.takeSnapshot(), clock.settle()])
  const { snapshot } = b.inputs('snapshotTaken')[0]!
  let requests = 0
  b.replica.snapshotRequested = () => {
    requests++
    throw new QuorateError('UNAVAILABLE', 'not now')
  }
  a.emit({ fetchSnapshot: { snapshot, from: ['b'] } })
  await clock.settle()
  a.commit('throw')
  await clock.advance(10_000)
  expect([a.replica.failure?.code, requests]).toEqual(['STATE_MACHINE_FAILED', 1])
})

it('discards a snapshot that its core ignores, unless a batch that waits for room names it', async () => {
  const { member, clock } = world()
  const [a, b] = [await member('a'), await member('b')]
  const discarded: string[] = []
  a.replica.log.discardSnapshot = (id) => void discarded.push(id)
  a.storage.auto = false
  a.emit({ persist: a.batch() })
  a.storage.writes[0]?.reject(new QuorateError('NO_SPACE', 'the disk is full'))
  await clock.settle()
  for (const each of [a, b]) {
    each.commit('x')
    watch(each.replica.takeSnapshot())
  }
  await clock.settle()
  const { snapshot } = b.inputs('snapshotTaken')[0]!
  a.emit({ fetchSnapshot: { snapshot, from: ['b'] } })
  await clock.settle()
  expect([a.inputs('snapshotFetched').length, discarded]).toEqual([1, []])
  a.core.on('snapshotTaken', () => ({}))
  a.commit('y')
  watch(a.replica.takeSnapshot())
  await clock.settle()
  expect(discarded).toEqual([a.inputs('snapshotTaken')[1]?.snapshot.id])
})

it('keeps a fetched snapshot beyond the commit index, since its core may name it later', async () => {
  const { member, clock } = world()
  const [a, b] = [await member('a'), await member('b')]
  const discarded: string[] = []
  a.replica.log.discardSnapshot = (id) => void discarded.push(id)
  a.core.on('snapshotFetched', () => ({}))
  b.commit('x')
  watch(b.replica.takeSnapshot())
  await clock.settle()
  const { snapshot } = b.inputs('snapshotTaken')[0]!
  a.emit({ fetchSnapshot: { snapshot, from: ['b'] } })
  await clock.settle()
  expect([a.inputs('snapshotFetched').length, discarded]).toEqual([1, []])
})

it('takes no snapshot for a peer for a while after one that did not fit', async () => {
  const a = await world().member('a')
  let attempts = 0
  a.replica.log.snapshotWriter = async () => {
    attempts++
    await new Promise<void>((resolve) => a.clock.setTimer(2_000, resolve))
    throw new QuorateError('NO_SPACE', 'the disk is full')
  }
  a.commit('x')
  const order = async (): Promise<void> => {
    a.emit({ takeSnapshot: true })
    await a.clock.advance(1_000)
  }
  for (let second = 0; second < 9; second++) await order()
  expect(attempts).toBe(1)
  await order()
  expect(attempts).toBe(2)
})

it.each([
  ['for a few rounds of other groups', ['h', 'i'], Infinity, 4],
  ['until the requests of other groups end', ['h', 'i'], 1, 3],
  ['no longer for a single other group', ['h'], Infinity, 2],
])('keeps a copy that is not requested %s', async (_name, groups, busySteps, expected) => {
  const stateMachine: DurableStateMachine = {
    ...listMachine(),
    snapshots: 'on-demand',
    appliedIndex: 0,
    flush() {},
  }
  const { start, clock } = world()
  const { host, open } = await start('a')
  const a = await open({ stateMachine })
  for (const group of groups) await open({ group })
  a.commit('x')
  await Promise.all([a.replica.takeSnapshot(), clock.settle()])
  let steps = 0
  for (; steps < 10 && a.inputs('snapshotTaken').length === 1; steps++) {
    await clock.advance(20_000)
    for (const group of steps < busySteps ? groups : []) {
      const request = new ByteWriter()
      for (const text of [group, 'id']) request.text(text)
      for (const number of [0, 1]) request.varint(number)
      watch(host.call('a', SNAPSHOT_SERVICE, request.finish()))
    }
    for (const command of ['y', 'z']) {
      a.commit(command)
      await clock.settle()
    }
  }
  expect(steps).toBe(expected)
})

/** A donor whose snapshot cannot be read, and a peer that requests it again and again. */
async function unreadable() {
  const { member, clock } = world()
  const [a, b] = [await member('a'), await member('b')]
  b.commit('x')
  await Promise.all([b.replica.takeSnapshot(), clock.settle()])
  const { snapshot } = b.inputs('snapshotTaken')[0]!
  b.replica.log.readSnapshot = () => ({
    [Symbol.asyncIterator]: () => ({
      next: () => Promise.reject(new QuorateError('STORAGE_CORRUPT', 'chunk 0 is damaged')),
    }),
  })
  const request = async (seconds: number, id = snapshot.id): Promise<number> => {
    for (let passed = 0; passed < seconds; passed++) {
      a.emit({ fetchSnapshot: { snapshot: { ...snapshot, id }, from: ['b'] } })
      await clock.advance(1_000)
    }
    return b.inputs('snapshotTaken').length - 1
  }
  return { b, clock, snapshot, request }
}

it('takes an unreadable snapshot again, at most once in 30 s', async () => {
  const { request } = await unreadable()
  expect(await request(2, 'of-another-host')).toBe(0)
  expect(await request(29)).toBe(1)
  expect(await request(10)).toBe(2)
})

it('takes no later state for an unreadable snapshot', async () => {
  const { b, clock, snapshot } = await unreadable()
  // As the core of a damaged log answers.
  const position = b.core.appliedPosition()
  b.core.appliedPosition = () => position
  const writer = b.replica.log.snapshotWriter.bind(b.replica.log)
  b.replica.log.snapshotWriter = () => Promise.reject(new QuorateError('STORAGE_FAILED', 'not now'))
  b.replica.snapshotUnreadable(snapshot.id)
  await clock.settle()
  b.replica.log.snapshotWriter = writer
  b.commit('y')
  b.emit({ takeSnapshot: true })
  await clock.settle()
  expect(b.inputs('snapshotTaken')).toHaveLength(1)
})

it.each(['its donor', 'itself'])(
  'fetches a snapshot while other calls use up the limit of %s',
  async (whose) => {
    const { member, clock } = world()
    const limited = { limits: { pendingCallsMax: 4 } }
    const a = await member('a', whose === 'itself' ? limited : {})
    const b = await member('b', whose === 'itself' ? {} : limited)
    b.commit('x')
    await Promise.all([b.replica.takeSnapshot(), clock.settle()])
    const { snapshot } = b.inputs('snapshotTaken')[0]!
    // As forwarded proposals do, whose commit needs the replica that fetches.
    b.host.serve('waits', never)
    const calls = Array.from({ length: 5 }, () => watch(a.host.call('b', 'waits', Uint8Array.of())))
    await clock.settle()
    expect(calls.at(-1)?.state).toBe('LIMIT_EXCEEDED')
    a.emit({ fetchSnapshot: { snapshot, from: ['b'] } })
    await clock.advance(1_000)
    expect(a.inputs('snapshotFetched')).toHaveLength(1)
  },
)

// Promises of a host that show only beyond the usual case: with a backlog, at a limit, or with an option that
// is seldom set.
import type { Limits, SnapshotMeta } from '@quorate/core'
import { crc32c, encodeUtf8, membershipOf, QuorateError } from '@quorate/core'
import { createHost } from '@quorate/runtime'
import type { ReplicaOptions } from '@quorate/runtime'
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
import { expectRejection } from '../support/expect-rejection.ts'

const members = { voters: ['a', 'b'] }

/** Hosts with these limits on one clock, whose replicas commit what is proposed at once. */
function world(limits: Partial<Limits> = {}) {
  const clock = settlingClock()
  const wires = createWires(clock)
  const start = async (id: string, storage = scriptedStorage()) => {
    const transport = wires.transport(id)
    const host = await createHost({ id, clock, storage, transport, limits, drainTimeoutMs: 0 })
    const open = async (options: Partial<ReplicaOptions> = {}) => {
      const consensus = scriptedConsensus()
      const machine = listMachine()
      const all = { group: 'g', consensus, stateMachine: machine, members, isNew: true, ...options }
      const replica = (await host.createReplica(all)) as HostedReplica
      const core = consensus.cores.get(id) as ScriptedCore
      let index = 0
      core.on('propose', ({ commands }: { commands: readonly Uint8Array[] }) => ({
        apply: commands.map((payload) => entry(++index, payload)),
      }))
      return { replica, core, machine }
    }
    return { host, storage, open }
  }
  return { clock, wires, start }
}

test("reads of one turn reach a follower's core each with its own mode and bound", async () => {
  const { clock, start } = world()
  const { replica, core } = await (await start('a')).open()
  core.state = { ...core.state, role: 'follower', leader: 'b' }
  core.on('read', ({ id }: { id: number }) => ({ reads: [{ id, index: 0 }], statusChanged: true }))
  await Promise.all([replica.readBarrier('quorum'), clock.settle()])
  core.inputs.length = 0
  const modes = [{ maxStalenessMs: 60_000 }, 'lease', { maxStalenessMs: 5 }, 'quorum'] as const
  await Promise.all([
    ...[...modes, ...modes].map((mode) => replica.readBarrier(mode)),
    clock.settle(),
  ])
  expect(core.inputs.flatMap((input) => (input.type === 'read' ? [input.mode] : []))).toEqual(modes)
})

test('a call that exceeds a frame says whether its handler has run', async () => {
  const frameBytesMax = 8_192
  const { clock, start } = world({ frameBytesMax, commandBytesMax: 1_024, messageBytesMax: 1_024 })
  const [a, b] = [await start('a'), await start('b')]
  let runs = 0
  b.host.serve('large', () => {
    runs++
    return new Uint8Array(frameBytesMax)
  })
  await clock.settle()
  const call = (bytes: number, code: string) =>
    Promise.all([
      expectRejection(a.host.call('b', 'large', new Uint8Array(bytes)), { code }),
      clock.settle(),
    ])
  await call(frameBytesMax, 'LIMIT_EXCEEDED')
  expect(runs).toBe(0)
  await call(1, 'OUTCOME_UNKNOWN')
  expect(runs).toBe(1)
})

test('the error of a handler reaches the caller also where its details are no JSON', async () => {
  const { clock, start } = world()
  const [a, b] = [await start('a'), await start('b')]
  b.host.serve('refuse', () => {
    throw new QuorateError('CONFLICT', 'another version', { details: { version: 1n } })
  })
  await clock.settle()
  const call = a.host.call('b', 'refuse', new Uint8Array(0))
  await Promise.all([expectRejection(call, { code: 'CONFLICT' }), clock.advance(10_000)])
})

test.each(['PROPOSAL_DROPPED', 'ABORTED'])(
  'a proposal that ends with %s before its batch is never applied',
  async (code) => {
    const { clock, start } = world()
    // While this is set the process is too busy for its next turn, and only timers run.
    let held: (() => void)[] | undefined
    const defer = clock.defer.bind(clock)
    clock.defer = (callback) => void (held === undefined ? defer(callback) : held.push(callback))
    const { replica, machine } = await (await start('a')).open()
    await clock.settle()
    held = []
    const stop = new AbortController()
    const options = { signal: stop.signal, timeoutMs: 10 }
    const ended = expectRejection(replica.propose(encodeUtf8('ended'), options), { code })
    const kept = replica.propose(encodeUtf8('kept'))
    if (code === 'ABORTED') stop.abort()
    await clock.advance(100)
    for (const callback of held) defer(callback)
    held = undefined
    await Promise.all([ended, kept, clock.settle()])
    expect(machine.list).toEqual(['kept'])
  },
)

test.each([
  ['everyBytes', { everyBytes: 2_500 }],
  ['everyEntries', { everyEntries: 3 }],
])('%s counts all batches since the last snapshot', async (_option, snapshots) => {
  const { clock, start } = world()
  const { storage, open } = await start('a')
  const { replica } = await open({ snapshots })
  for (let writes = 0; writes < 8; writes++) {
    await Promise.all([replica.propose(encodeUtf8('x'.repeat(1_000))), clock.settle()])
  }
  expect([...storage.snapshots.values()].map(({ meta }) => meta.index)).toEqual([3, 6])
})

test('a failed replica fails the health of its host after any number of other reasons', async () => {
  const { clock, start } = world()
  const { host, open } = await start('a')
  for (let group = 0; group < 120; group++) {
    const { core } = await open({ group: `g${group}` })
    core.state = { ...core.state, role: 'follower', leader: undefined }
  }
  expect(host.health().status).toBe('degraded')
  const { replica } = await open({ group: 'last' })
  const failed = expectRejection(replica.propose(encodeUtf8('throw')), { code: 'OUTCOME_UNKNOWN' })
  await Promise.all([failed, clock.settle()])
  expect(host.health().status).toBe('failed')
  expect(host.health().reasons).toHaveLength(100)
})

test.each([
  { voters: ['a', 'b'], isNew: false, founds: false },
  { voters: ['a', 'b'], isNew: true, founds: true },
  { voters: ['a'], isNew: false, founds: true },
])('on a repaired storage, a group that is not there: %j', async ({ voters, isNew, founds }) => {
  const { open } = await world().start('a', { ...scriptedStorage(), mayLackGroups: true })
  const { core } = await open({ members: { voters }, isNew })
  expect(core.init.bootstrap).toEqual(founds ? membershipOf({ voters }) : undefined)
})

test('the transfer of a snapshot resumes after a restart of its receiver', async () => {
  const { clock, wires, start } = world({ snapshotChunkBytes: 10 })
  const bytes = Uint8Array.from({ length: 100 }, (_, at) => at)
  const snapshot: SnapshotMeta = {
    id: 'snap',
    index: 20,
    epoch: 1,
    membership: membershipOf(members),
    sizeBytes: bytes.length,
    checksum: crc32c(bytes),
  }
  const donor = await start('b')
  await donor.open()
  donor.storage.snapshots.set(snapshot.id, { meta: snapshot, bytes })
  const storage = scriptedStorage()
  /** Starts the receiver, lets some chunks arrive, and returns how many were sent. */
  const fetch = async (chunksMax: number): Promise<number> => {
    let chunks = 0
    wires.lose = ({ lane }) => lane === 'bulk' && ++chunks > chunksMax
    const { host, open } = await start('a', storage)
    const { replica, core } = await open()
    await clock.settle()
    core.on('receive', () => ({ fetchSnapshot: { snapshot, from: ['b'] } }))
    replica.receive('b', 'offer')
    await clock.advance(100)
    await Promise.all([host.close(), clock.settle()])
    return chunks
  }
  await fetch(6)
  expect(await fetch(10)).toBe(4)
  expect(storage.snapshots.get(snapshot.id)?.bytes).toEqual(bytes)
})

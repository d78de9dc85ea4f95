// The verdict on a host's progress: slow and hung disks, overdue applies, failed snapshots, and the log of slow requests.
import { createRandom, encodeUtf8, silentLogger } from '@quorate/core'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { listMachine } from '@quorate/test-support/runtime/list-machine'
import { scriptedStorage } from '@quorate/test-support/runtime/scripted-storage'
import { never, watch, world } from '@quorate/test-support/runtime/world'
import { describe, expect, test } from 'vitest'

const voters = ['a', 'b', 'c']

/** Three hosts with one group, which `a` leads. */
async function group(consensus: typeof raft | typeof paxos) {
  const { clock, start } = world()
  const writeMs = [1, 1, 1]
  const open = async (id: string, at: number) => {
    const storage = scriptedStorage()
    const logOf = storage.group.bind(storage)
    let doneAtMs = 0
    const write = (): Promise<void> => {
      doneAtMs = Math.max(doneAtMs, clock.now() + writeMs[at]!)
      return new Promise((resolve) => clock.setTimer(doneAtMs - clock.now(), resolve))
    }
    storage.group = (...given) => ({ ...logOf(...given), write })
    const { host, metrics } = await start(id, { random: createRandom(at) }, storage)
    const replica = await host.createReplica({
      group: 'g',
      consensus: consensus(),
      stateMachine: listMachine(),
      members: { voters },
    })
    return { host, metrics, replica }
  }
  const hosts = await Promise.all(voters.map(open))
  const leader = () => hosts.find(({ replica }) => replica.consensus().role === 'leader')?.replica
  const load = async (seconds: number): Promise<void> => {
    for (let step = 0; step < 4 * seconds; step++) {
      leader()
        ?.propose(encodeUtf8('x'))
        .catch(() => {})
      await clock.advance(250)
    }
  }
  await load(4)
  watch(leader()!.transferLeadership('a'))
  await load(2)
  expect(leader()?.id).toBe('a')
  const verdicts = () => hosts.map(({ host }) => host.health().progress?.verdict ?? 'ok').join()
  return { hosts, writeMs, leader, load, verdicts }
}

describe.for([
  ['Raft', raft],
  ['Paxos', paxos],
] as const)('%s', ([, consensus]) => {
  test('a slow leader gives up leading, and refuses it until it has recovered', async () => {
    const { hosts, writeMs, leader, load, verdicts } = await group(consensus)
    writeMs[0] = 500
    await load(8)
    expect([verdicts(), hosts[0]!.metrics.value('quorate_host_slow')]).toEqual(['slow,ok,ok', 1])
    const back = watch(leader()!.transferLeadership('a'))
    writeMs[0] = 1
    await load(5)
    expect([back.state, verdicts()]).toEqual(['CONFLICT', 'slow,ok,ok'])
    await load(15)
    expect(verdicts()).toBe('ok,ok,ok')
  })

  test.for([
    [300, 200, 100],
    [300, 300, 1],
  ])('the leader stays with disks of %i, %i and %i ms', async (latencies) => {
    const { writeMs, leader, load, verdicts } = await group(consensus)
    const { epoch } = leader()!.consensus()
    Object.assign(writeMs, latencies)
    await load(12)
    expect([verdicts(), leader()?.consensus().epoch]).toEqual(['ok,ok,ok', epoch])
  })
})

test.for([
  [20, 20_000],
  [120, undefined],
] as const)(
  'a hung write stalls the host, and then stops all of its replicas after %i s',
  async ([seconds, diskTimeoutMs]) => {
    const a = await world().member('a', { diskTimeoutMs })
    const idle = await a.open({ group: 'idle' })
    a.storage.auto = false
    a.emit({ persist: a.batch() })
    await a.clock.advance(7_000)
    expect(a.host.health()).toMatchObject({ status: 'degraded', progress: { verdict: 'stalled' } })
    expect([a.warnings, a.replica.canLead()]).toEqual([['this host is stalled'], 'avoids'])
    await a.clock.advance((seconds - 8) * 1_000)
    expect(a.replica.failure).toBeUndefined()
    await a.clock.advance(2_000)
    expect([a.replica.failure?.code, idle.replica.failure?.code]).toEqual([
      'STORAGE_FAILED',
      'STORAGE_FAILED',
    ])
    await expect(a.open({ group: 'new' })).rejects.toThrow(`has not completed in ${seconds} s`)
  },
)

test('a write that waits for space or descriptors is not taken for a hung disk', async () => {
  const a = await world().member('a')
  Object.assign(a.storage, { auto: false, awaitsResources: true })
  a.emit({ persist: a.batch() })
  await a.clock.advance(60_000)
  expect(a.host.health()).toEqual({ status: 'ok', reasons: [] })
})

test('a restore that does not advance is reported', async () => {
  const a = await world().member('a')
  a.machine.restore = never
  a.emit({ persist: a.batch(), install: { id: 's', index: 9 } as never })
  await a.clock.advance(25_000)
  expect(a.host.health().progress).toBeUndefined()
  await a.clock.advance(7_000)
  expect(a.host.health().progress?.reason).toBe('a snapshot of group g hangs')
})

test('a pause of the process is not taken for a hung disk', async () => {
  const { clock, member } = world()
  let pausedMs = 0
  const a = await member('a', { clock: { ...clock, now: () => clock.now() + pausedMs } })
  a.storage.auto = false
  a.emit({ persist: a.batch() })
  pausedMs = 600_000
  await clock.advance(1_000)
  expect(a.host.health()).toEqual({ status: 'ok', reasons: [] })
})

test.for([0, Number.NaN])('diskTimeoutMs of %d is refused', (diskTimeoutMs) =>
  expect(world().start('a', { diskTimeoutMs })).rejects.toMatchObject({ code: 'INVALID_OPTIONS' }),
)

test('an idle host finds a hung disk by writing its host record again', async () => {
  const { clock, start } = world()
  const [a] = [await start('a', { diskTimeoutMs: 20_000 }), await start('b')]
  const hardState = Uint8Array.of(7)
  a.storage.groups = () => [{ id: 'kv-host' }] as never
  a.storage.recovered = { ...a.storage.recovered, hardState }
  await a.host.guard({ name: 'kv', obstacle: () => undefined } as never).read()
  a.storage.auto = false
  await clock.advance(17_000)
  expect(a.storage.written).toMatchObject([{ hardState }])
  expect(a.host.health().progress?.verdict).toBe('stalled')
  // It has no replica to stop, and recovers with its disk.
  await clock.advance(30_000)
  a.storage.auto = true
  a.storage.writes[0]!.resolve()
  await clock.advance(1_000)
  expect(a.host.health().status).toBe('ok')
})

test('an apply that does not return stalls the host', async () => {
  const a = await world().member('a')
  a.machine.apply = never
  a.emit({ persist: a.batch() })
  a.commit('x')
  await a.clock.advance(16_000)
  expect(a.host.health().progress).toEqual({
    verdict: 'stalled',
    group: 'g',
    reason: 'applies or reads of group g are overdue',
  })
  const other = await a.open({ group: 'h' })
  other.machine.apply = never
  other.commit('x')
  await a.clock.advance(16_000)
  expect(a.host.health().progress).toMatchObject({ verdict: 'stalled', group: undefined })
})

test.for([
  ['hangs', never],
  ['has failed', () => Promise.reject(new Error('EIO'))],
] as const)('a leader whose snapshot %s looks for a successor', async ([problem, next]) => {
  const { member } = world()
  const [a] = [await member('a'), await member('b')]
  a.machine.snapshot = () => ({ [Symbol.asyncIterator]: () => ({ next }) })
  a.emit({ persist: a.batch() })
  a.commit('x')
  watch(a.replica.takeSnapshot())
  await a.clock.advance(32_000)
  expect(a.host.health().progress).toEqual({
    verdict: 'slow',
    group: 'g',
    reason: `a snapshot of group g ${problem}`,
  })
  expect(a.inputs('transferLeadership')[0]).toMatchObject({ to: 'b' })
})

test('slow requests are logged with their stage, once in ten seconds', async () => {
  const lines: object[] = []
  const warn = (fields: object, message: string): void =>
    void (message === 'slow request' && lines.push(fields))
  const a = await world().member('a', { logger: { ...silentLogger, warn } })
  const write = async (): Promise<void> => {
    for (const text of 'xyz') watch(a.replica.propose(encodeUtf8(text), { timeoutMs: 2_000 }))
    await a.clock.advance(11_000)
  }
  await write()
  watch(a.replica.readBarrier('quorum', { timeoutMs: 1_000 }))
  await a.clock.advance(11_000)
  a.storage.auto = false
  a.emit({ persist: a.batch() })
  await write()
  a.storage.writes[0]!.resolve()
  a.machine.apply = never
  a.commit('x')
  await write()
  expect(lines).toMatchObject([
    { group: 'g', request: 'write', stage: 'quorum', suppressed: 0 },
    { request: 'read', stage: 'quorum', suppressed: 2 },
    { stage: 'disk' },
    { stage: 'apply' },
  ])
})

// A machine that was suspended: the wall clock has gone on without the monotonic clock. A leader's time goes
// on with it, what a follower has promised lasts, and reads do not take an old state for a fresh one.
import { createHost } from '@quorate/runtime'
import { listMachine } from '@quorate/test-support/runtime/list-machine'
import { settlingClock } from '@quorate/test-support/time/settling-clock'
import { scriptedConsensus } from '@quorate/test-support/runtime/scripted-core'
import { scriptedStorage } from '@quorate/test-support/runtime/scripted-storage'
import { createWires } from '@quorate/test-support/runtime/wires'
import { expect, test } from 'vitest'
import type { HostedReplica } from '../../src/replica/hosted-replica.ts'

async function setUp() {
  const clock = settlingClock()
  let offsetMs = 0
  const wallNow = (): number => clock.wallNow() + offsetMs
  const consensus = scriptedConsensus()
  const host = await createHost({
    id: 'a',
    clock: { ...clock, wallNow },
    storage: scriptedStorage(),
    transport: createWires(clock).transport('a'),
  })
  const replica = (await host.createReplica({
    group: 'g',
    consensus,
    stateMachine: listMachine(),
    members: { voters: ['a', 'b'] },
    isNew: true,
  })) as HostedReplica
  const core = consensus.cores.get('a')
  if (core === undefined) throw new Error('no core was made')
  await clock.settle()
  const suspend = (ms: number): void => void (offsetMs += ms)
  return { clock, replica, core, suspend }
}

test('a leader finds itself as much later, and is woken in time', async () => {
  const { clock, replica, core, suspend } = await setUp()
  replica.receive('b', 'x')
  expect(core.now).toBe(clock.now())
  suspend(4_200)
  replica.receive('b', 'x')
  const aheadMs = core.now - clock.now()
  expect(aheadMs).toBeGreaterThanOrEqual(4_200)
  core.wakeAt = core.now + 100
  replica.receive('b', 'x')
  await clock.advance(120)
  expect(core.inputs.at(-1)).toEqual({ type: 'tick' })
  expect(core.now - clock.now()).toBeGreaterThanOrEqual(aheadMs - 20)
})

test('a follower keeps its promises for as long as its clock says', async () => {
  const { clock, replica, core, suspend } = await setUp()
  core.state = { ...core.state, role: 'follower', leader: 'b' }
  suspend(4_200)
  replica.receive('b', 'x')
  expect(core.now).toBe(clock.now())
  // Nor does that time count once it leads.
  core.state = { ...core.state, role: 'leader', leader: 'a' }
  replica.receive('b', 'x')
  expect(core.now).toBe(clock.now())
})

test('a read of a fresh state asks a quorum until no state from before would do', async () => {
  const { clock, replica, core, suspend } = await setUp()
  core.on('read', ({ id }: { id: number }) => ({ reads: [{ id, index: 0 }] }))
  const modes = async (maxStalenessMs = 500): Promise<unknown> => {
    const mode = { maxStalenessMs }
    const reading = replica.readBarrier(mode)
    await clock.settle()
    await reading
    const last = core.inputs.findLast((input) => input.type === 'read')
    return last?.mode
  }
  expect(await modes()).toEqual({ maxStalenessMs: 500 })
  const any = { maxStalenessMs: Number.POSITIVE_INFINITY }
  expect(await modes(any.maxStalenessMs)).toEqual(any)
  suspend(1_000)
  expect(await modes()).toBe('quorum')
  expect(await modes(any.maxStalenessMs)).toEqual(any)
  await clock.advance(450)
  expect(await modes()).toBe('quorum')
  await clock.advance(100)
  expect(await modes()).toEqual({ maxStalenessMs: 500 })
})

test('clocks that drift, and a wall clock that is set back, are no suspension', async () => {
  const { clock, replica, core, suspend } = await setUp()
  for (let second = 0; second < 100; second++) {
    await clock.advance(1_000)
    suspend(0.5)
    replica.receive('b', 'x')
  }
  suspend(-3_600_000)
  replica.receive('b', 'x')
  expect(core.now).toBe(clock.now())
  suspend(100)
  replica.receive('b', 'x')
  expect(core.now).toBeGreaterThanOrEqual(clock.now() + 100)
})

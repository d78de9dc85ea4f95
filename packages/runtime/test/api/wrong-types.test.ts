// Handlers and callers in JavaScript that break their types: other calls in the same frame go on.
import { encodeUtf8 } from '@quorate/core'
import { watch, world } from '@quorate/test-support/runtime/world'
import { expect, test } from 'vitest'

test.each([undefined, 'text'])('a handler that returns %s fails only its call', async (result) => {
  const { clock, start } = world()
  const [a, b] = [await start('a'), await start('b')]
  b.host.serve('wrong', () => result as never)
  b.host.serve('echo', (request) => request)
  const calls = ['wrong', 'echo'].map((name) => watch(a.host.call('b', name, encodeUtf8('x'))))
  await clock.settle()
  expect(calls).toMatchObject([{ state: 'OUTCOME_UNKNOWN' }, { value: encodeUtf8('x') }])
})

test.each([undefined, 'text'])('a request of %s fails only its call', async (request) => {
  const { clock, start } = world()
  const [a, b] = [await start('a'), await start('b')]
  b.host.serve('echo', (body) => body)
  const requests = [request as never, encodeUtf8('x')]
  const calls = requests.map((each) => watch(a.host.call('b', 'echo', each)))
  await clock.settle()
  expect(calls).toMatchObject([{ state: 'TypeError' }, { value: encodeUtf8('x') }])
})

test.each([false, true])('a text is refused as a command (forward: %s)', async (forward) => {
  const { clock, replica, inputs } = await world().member('a')
  const proposal = watch(replica.propose('text' as never, { forward }))
  await clock.settle()
  expect([proposal.state, inputs('propose')]).toEqual(['TypeError', []])
})

test('a call without a service leaves no part of a record in its frame', async () => {
  const { clock, start } = world()
  const [a, b] = [await start('a'), await start('b')]
  b.host.serve('echo', (body) => body)
  const services = ['echo', undefined as never, 'echo']
  const calls = services.map((name) => watch(a.host.call('b', name, encodeUtf8('x'))))
  await clock.settle()
  expect(calls.map(({ state }) => state)).toEqual(['done', 'TypeError', 'done'])
})

test('a read of an unknown mode is confirmed by a quorum', async () => {
  const { clock, replica, inputs } = await world().member('a')
  watch(replica.readBarrier('linearizable' as never))
  await clock.settle()
  expect(inputs('read')).toMatchObject([{ mode: 'quorum' }])
})

test('a read of the mode null is confirmed by a quorum, and leaves no timer', async () => {
  const { clock, host, replica, inputs } = await world().member('a', { drainTimeoutMs: 0 })
  watch(replica.readBarrier(null as never))
  await clock.settle()
  await host.close()
  expect(clock.timers).toBe(0)
  expect(inputs('read')).toMatchObject([{ mode: 'quorum' }])
})

test.each([NaN, '10s', '', null])(
  'a timeout that is not a number means the default: %s',
  async (given) => {
    const { clock, member } = world()
    const [a, b] = [await member('a'), await member('b')]
    b.become({ role: 'follower', leader: 'a' })
    const options = { timeoutMs: given as number }
    const calls = [
      a.replica.propose(encodeUtf8('x'), options),
      b.replica.propose(encodeUtf8('x'), { ...options, forward: true }),
      a.replica.query(encodeUtf8('x'), options),
      a.replica.transferLeadership('b', options),
    ].map(watch)
    await clock.settle()
    expect(calls.map(({ state }) => state)).toEqual(calls.map(() => 'pending'))
    await clock.advance(9_900)
    expect(calls.map(({ state }) => state)).toEqual(calls.map(() => 'pending'))
    await clock.advance(200)
    expect(calls.map(({ state }) => state)).toEqual([
      'OUTCOME_UNKNOWN',
      'OUTCOME_UNKNOWN',
      'TIMEOUT',
      'TIMEOUT',
    ])
  },
)

test('a timeout that is given as text ends a proposal in time', async () => {
  const { clock, replica } = await world().member('a')
  await clock.advance(1_000)
  const proposal = watch(replica.propose(encodeUtf8('x'), { timeoutMs: '500' as never }))
  await clock.advance(400)
  expect(proposal.state).toBe('pending')
  await clock.advance(200)
  expect(proposal.state).toBe('OUTCOME_UNKNOWN')
})

const NO_SIGNAL = { signal: null as never }

test.each(['host', 'replica'] as const)('a %s closes with the signal null', async (which) => {
  const member = await world().member('a')
  const closing = watch(member[which].close(NO_SIGNAL))
  await member.clock.advance(1_000)
  expect([closing.state, member[which].status]).toEqual(['done', 'closed'])
})

test('calls with the signal null are made like those without one', async () => {
  const { clock, host, replica, commit, inputs } = await world().member('a')
  host.serve('echo', (body) => body)
  commit('x')
  const calls = [
    host.call('a', 'echo', encodeUtf8('x'), NO_SIGNAL),
    replica.takeSnapshot(NO_SIGNAL),
    replica.propose(encodeUtf8('x'), NO_SIGNAL),
    replica.readBarrier('quorum', NO_SIGNAL),
  ].map(watch)
  await clock.settle()
  expect(calls.map(({ state }) => state)).toEqual(['done', 'done', 'pending', 'pending'])
  expect([inputs('propose').length, inputs('read').length]).toEqual([1, 1])
})

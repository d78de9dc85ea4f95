// A watch of a client whose other calls use up `callsMax`.
import { createRandom } from '@quorate/core'
import { outcomeOf, pass } from '@quorate/test-support/time/outcome'
import { StillHosts } from '@quorate/test-support/kv/still-hosts'
import { expect, test } from 'vitest'
import { connect, serveKv } from '../../src/index.ts'
import { withoutStreams } from '../support/watch-streams.ts'

/** A client with room for one call, and its watch between two polls. */
async function betweenPolls(hasStreams = false) {
  const hosts = new StillHosts('a')
  const { clock, network } = hosts
  const kv = await hosts.store('a')
  if (!hasStreams) withoutStreams(kv)
  await hosts.run(serveKv({ kv, listener: network.listener('a'), advertise: 'a' }))
  const options = { addresses: ['a'], dialer: network.dialer(), clock, random: createRandom(1) }
  const client = await hosts.run(connect({ ...options, callsMax: 1 }))
  const events = client.watch()[Symbol.asyncIterator]()
  const first = events.next()
  await pass(clock, 1_000, 25)
  await hosts.run(kv.put('first', 'v'))
  const after: string | undefined = (await hosts.run(first)).value?.token
  return { hosts, clock, client, events, after }
}

test('a watch goes on after a burst of calls between two polls', async () => {
  const { hosts, clock, client, events } = await betweenPolls()
  const burst = client.put('k', 'v')
  const second = outcomeOf(events.next())
  await hosts.run(burst)
  await pass(clock, 1_000, 25)
  expect(second.state).toBe('done')
  expect(second.value?.value?.keyText()).toBe('k')
})

test('pushed watches do not count towards callsMax', async () => {
  const { hosts, client, after } = await betweenPolls(true)
  const events = [1, 2, 3].map(() => client.watch({ after })[Symbol.asyncIterator]().next())
  await pass(hosts.clock, 100, 25)
  await hosts.run(client.put('k', 'v'))
  expect((await hosts.run(Promise.all(events))).map(({ value }) => value?.keyText())).toEqual([
    'k',
    'k',
    'k',
  ])
})

test('a polling watch ends if other watches use up callsMax, and a new one is refused', async () => {
  const { clock, client, events, after } = await betweenPolls()
  const begin = () => outcomeOf(client.watch({ after })[Symbol.asyncIterator]().next())
  const [other, refused] = [begin(), begin()]
  await pass(clock, 0)
  const displaced = outcomeOf(events.next())
  await pass(clock, 1_000, 50)
  expect([other.state, refused.state, displaced.state]).toEqual([
    'waits',
    'LIMIT_EXCEEDED',
    'waits',
  ])
  await pass(clock, 20_000, 50)
  expect(displaced.state).toBe('LIMIT_EXCEEDED')
})

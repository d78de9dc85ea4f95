// A watch of a client whose other calls use up `callsMax`.
import { createRandom } from '@quorate/core'
import { outcomeOf, pass } from '@quorate/test-support/time/outcome'
import { StillHosts } from '@quorate/test-support/kv/still-hosts'
import { expect, test } from 'vitest'
import { connect, serveKv } from '../../src/index.ts'
import { WatchPolls } from '../../src/operations/watch-polls.ts'
import { encodeWatchPage } from '../../src/protocol/watch-page.ts'
import { AskedRouter, ok } from '../support/asked-router.ts'

/** A client with room for one call, and the token of an event. */
async function busyClient() {
  const hosts = new StillHosts('a')
  const { clock, network } = hosts
  const kv = await hosts.store('a')
  await hosts.run(serveKv({ kv, listener: network.listener('a'), advertise: 'a' }))
  const options = { addresses: ['a'], dialer: network.dialer(), clock, random: createRandom(1) }
  const client = await hosts.run(connect({ ...options, callsMax: 1 }))
  const events = client.watch()[Symbol.asyncIterator]()
  const first = events.next()
  await pass(clock, 1_000, 25)
  await hosts.run(kv.put('first', 'v'))
  const after: string | undefined = (await hosts.run(first)).value?.token
  return { hosts, client, after }
}

test('pushed watches do not count towards callsMax', async () => {
  const { hosts, client, after } = await busyClient()
  const events = [1, 2, 3].map(() => client.watch({ after })[Symbol.asyncIterator]().next())
  await pass(hosts.clock, 100, 25)
  await hosts.run(client.put('k', 'v'))
  expect((await hosts.run(Promise.all(events))).map(({ value }) => value?.keyText())).toEqual([
    'k',
    'k',
    'k',
  ])
})

/** Requests a page from a router whose only call is taken. */
async function pollWhileBusy(isFetch: boolean) {
  const asked = new AskedRouter()
  const router = asked.routerOf(asked.routes, { callsMax: 1 })
  const other = new AbortController()
  outcomeOf(router.query(0, { type: 'info' }, { timeoutMs: 60_000, signal: other.signal }, 'info'))
  const polls = new WatchPolls(router, { prefix: new Uint8Array(0) }, new AbortController().signal)
  const poll = outcomeOf(polls.poll(0, 3, { isFetch }))
  await pass(asked.clock, 1_000, 50)
  return { asked, other, poll }
}

test('a watch fetches its large page after a burst of calls', async () => {
  const { asked, other, poll } = await pollWhileBusy(true)
  other.abort()
  await pass(asked.clock, 100, 50)
  asked.sent.find(({ request }) => request.kind === 'watch')?.reply(ok(encodeWatchPage(4, [])))
  await pass(asked.clock, 0)
  expect(poll.value).toEqual({ revision: 4, changes: [] })
})

test('a running watch ends if other calls keep using up callsMax', async () => {
  const { asked, poll } = await pollWhileBusy(true)
  expect(poll.state).toBe('waits')
  await pass(asked.clock, 20_000, 50)
  expect(poll.state).toBe('LIMIT_EXCEEDED')
})

test('the first poll of a watch is refused like any other call', async () => {
  const { poll } = await pollWhileBusy(false)
  expect(poll.state).toBe('LIMIT_EXCEEDED')
})

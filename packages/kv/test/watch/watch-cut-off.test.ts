// A watch of a client whose nearest replica still answers it, but is cut off from the others.
import { createRandom } from '@quorate/core'
import { raft } from '@quorate/raft'
import { outcomeOf, pass } from '@quorate/test-support/time/outcome'
import { StillHosts } from '@quorate/test-support/kv/still-hosts'
import { expect, test } from 'vitest'
import { connect, serveKv } from '../../src/index.ts'
import type { HostedKv } from '../../src/index.ts'
import { encodeWatchPage } from '../../src/protocol/watch-page.ts'
import { AskedRouter, ok, refusal } from '../support/asked-router.ts'
import { Hosts } from '../support/played-hosts.ts'

const IDS = ['a', 'b', 'c'] as const

test.each([
  { role: 'follower', hibernateAfterMs: 0 },
  { role: 'follower', hibernateAfterMs: 500 },
  { role: 'leader', hibernateAfterMs: 0 },
  { role: 'leader', hibernateAfterMs: 500 },
])(
  'a watch leaves a $role that is cut off, with hibernateAfterMs $hibernateAfterMs',
  async ({ role, hibernateAfterMs }) => {
    const hosts = new StillHosts(...IDS)
    const { clock, network } = hosts
    const consensus = raft({ electionTimeoutMs: 150, heartbeatIntervalMs: 25, hibernateAfterMs })
    const stores = new Map<string, HostedKv>()
    for (const id of IDS) {
      const kv = await hosts.store(id, { consensus })
      stores.set(id, kv)
      await hosts.run(serveKv({ kv, listener: network.listener(id), advertise: id }))
    }
    const options = { addresses: IDS, dialer: network.dialer(), clock, random: createRandom(1) }
    const client = await hosts.run(connect(options))
    await hosts.run(client.put('first', 'v'))
    // The client subscribes at the first of the replicas.
    const [nearest, other] = (await hosts.run(client.status())).shards[0]?.owners ?? []
    const writer = stores.get(other as string) as HostedKv
    const leader = (role === 'leader' ? nearest : other) as string
    await hosts.run(writer.admin.transferLeader(0, leader))
    const events = client.watch()[Symbol.asyncIterator]()
    const first = outcomeOf(events.next())
    await pass(clock, 1_500, 25)

    network.cut(nearest as string)
    await hosts.run(writer.put('k', 'v'))
    await pass(clock, 12_000, 50)
    expect(first.value?.value?.keyText()).toBe('k')

    // Later subscriptions do not wait there again.
    const second = outcomeOf(events.next())
    await hosts.run(writer.put('later', 'v'))
    await pass(clock, 200, 10)
    expect(second.value?.value?.keyText()).toBe('later')
  },
)

test('a watch that reaches only a restarted replica waits for one with the changes', async () => {
  const hosts = new StillHosts(...IDS)
  const { clock, network } = hosts
  const consensus = raft({ electionTimeoutMs: 2_000, heartbeatIntervalMs: 400 })
  const options = { consensus, snapshots: { everyEntries: 2 } }
  const a = await hosts.store('a', { consensus })
  const b = await hosts.store('b', options)
  const c = await hosts.store('c', { consensus })
  await hosts.run(c.put('first', 'v'))
  await hosts.run(c.admin.transferLeader(0, 'c'))
  const first = outcomeOf(a.watch()[Symbol.asyncIterator]().next())
  await pass(clock, 100, 25)

  network.cut('a', 'b')
  network.cut('a', 'c')
  for (const key of ['k', 'l', 'm', 'n']) await hosts.run(c.put(key, 'v'))
  await pass(clock, 100, 25)
  await hosts.run(b.close())
  await hosts.store('b', options)
  await pass(clock, 6_000, 200)
  network.heal('a', 'b')
  await pass(clock, 10_000, 200)
  network.heal()
  await pass(clock, 2_000, 200)
  expect(first.value?.value?.keyText()).toBe('k')
})

test.each(['COMPACTED', 'CLOSED'])(
  'the wait for a replica that stays cut off ends with %s',
  async (code) => {
    const { router, clock, sent } = new AskedRouter()
    const poll = outcomeOf(router.watch(0, 3, new Uint8Array(0), { timeoutMs: 2_000 }))
    for (let turn = 0; turn < 100 && poll.state === 'waits'; turn++) {
      for (const one of sent.splice(0))
        one.reply(refusal(one.to === 'a' ? 'UNAVAILABLE' : 'COMPACTED'))
      if (turn === 10 && code === 'CLOSED') router.close()
      await pass(clock, 50)
    }
    expect(poll.state).toBe(code)
  },
)

test.each([
  ['after 2.1 s', 2_100, 'done'],
  ['after 3 s', 3_000, 'done'],
  ['after 15 s', 15_000, 'done'],
  ['never', 30_000, 'COMPACTED'],
])('the only replica with the changes sends its page %s', async (_, afterMs, state) => {
  const hosts = new Hosts()
  const client = await hosts.connect({ addresses: ['a', 'b'] })
  const next = outcomeOf(client.watch()[Symbol.asyncIterator]().next())
  ;(await hosts.next(1)).reply(ok(encodeWatchPage(3, [])))
  ;(await hosts.next(1)).reply(refusal('COMPACTED'))
  ;(await hosts.next(1)).reply(refusal('COMPACTED'))
  const slow = await hosts.next(1)
  const refuseFor = async (ms: number): Promise<void> => {
    for (let left = ms; left > 0; left -= 100) {
      await pass(hosts.clock, 100)
      for (const { at, reply } of hosts.requests.splice(0)) {
        if (at !== slow.at) reply(refusal('COMPACTED'))
      }
    }
  }
  await refuseFor(afterMs)
  slow.reply(ok(encodeWatchPage(4, [{ revision: 4, key: 'k', value: undefined }])))
  await refuseFor(500)
  expect(next.state).toBe(state)
})

test('a replica whose page is late has more time when it is asked again', async () => {
  const { router, clock, sent } = new AskedRouter()
  const poll = outcomeOf(router.watch(0, 3, new Uint8Array(0), {}))
  for (let turn = 0; turn < 40 && poll.state === 'waits'; turn++) {
    for (const one of sent.splice(0)) {
      if (one.to !== 'a') one.reply(refusal('COMPACTED'))
      else
        one.reply(
          one.request.timeoutMs > 3_000 ? ok(Uint8Array.of(7, 0)) : refusal('OUTCOME_UNKNOWN'),
        )
    }
    await pass(clock, 50)
  }
  expect(poll.state).toBe('done')
})

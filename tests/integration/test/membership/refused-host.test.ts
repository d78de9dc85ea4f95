// A host that its peers refuse gives their reason in `health()` and in timeouts.
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { createHost, replicate } from '@quorate/runtime'
import { memoryStorage } from '@quorate/storage-memory'
import { webSockets } from '@quorate/transport-ws'
import { describe, expect, onTestFinished, test } from 'vitest'
import { ManualHosts, VOTERS, counter } from '../support/manual-hosts.ts'

async function expectReasonOnC(world: ManualHosts, reason: string): Promise<void> {
  await world.clock.advance(3_000)
  const [host, group, options] = [world.hosts['c']!, world.counters['c']!, { timeoutMs: 500 }]
  expect(host.health().reasons).toEqual([
    { code: 'NO_LEADER', group: 'g', message: expect.stringContaining(reason) },
  ])
  const calls: (() => Promise<unknown>)[] = [
    () => group.with(options).add(1),
    () => group.read(({ total }) => total, options),
    () => group.replica.readBarrier('quorum', options),
    () => group.replica.propose(Uint8Array.of(1), options),
    () => host.ready(options),
  ]
  for (const call of calls) {
    const message = String(await world.run(call()).catch(String))
    expect(message).toContain(reason)
    expect(message).not.toContain('majority')
  }
}

describe.each([
  { consensus: raft(), other: paxos() },
  { consensus: paxos(), other: raft() },
])('$consensus.name', ({ consensus, other }) => {
  test.each(['empty', 'restarted'])(
    'a refused, %s host gives the reason until it connects',
    async (disk) => {
      const world = new ManualHosts(consensus)
      await world.start(VOTERS)
      await world.elect('a')
      await world.stop(['c'])
      if (disk === 'empty') world.wipe(['c'])
      for (const id of ['a', 'b']) world.hosts[id]!.setPeer('c', undefined)
      await world.start(['c'])
      await expectReasonOnC(world, 'a refused c: c is no peer of a')
      const removing = world.counters['c']!.removeMember('a', { timeoutMs: 500 })
      await expect(world.run(removing)).rejects.toThrow('a refused c')

      for (const id of ['a', 'b']) world.hosts[id]!.setPeer('c', 'at:c')
      await world.run(world.counters['c']!.add(1))
      await world.run(world.hosts['c']!.ready())
      await world.stop(['a', 'b'])
      await expect(world.run(world.counters['c']!.add(1))).rejects.toThrow('check that a majority')
    },
  )

  test('a host with another algorithm says so, and its peers stay healthy', async () => {
    const world = new ManualHosts(consensus)
    await world.host('c')
    await world.start(['a', 'b'])
    await world.elect('a')
    await world.clock.advance(20_000)
    const options = { group: 'g', consensus: other, voters: VOTERS, ...counter }
    world.counters['c'] = await world.run(replicate(world.hosts['c']!, options))
    await expectReasonOnC(world, `host a runs group "g" with another algorithm than ${other.name}`)
    expect(world.hosts['a']!.health()).toEqual({ status: 'ok', reasons: [] })
  })
})

test.each([
  { reason: 'no secret in common', secret: 'y'.repeat(32) },
  { reason: 'cluster other, not quorate', cluster: 'other' },
])('over WebSockets, both hosts report $reason', async ({ reason, ...mistake }) => {
  async function open(
    id: string,
    peers: Record<string, string>,
    options: { secret?: string | undefined; cluster?: string | undefined },
  ) {
    const { cluster, secret = 'x'.repeat(32) } = options
    const transport = webSockets({ listen: { host: '127.0.0.1', port: 0 }, peers, secret })
    const host = await createHost({ id, cluster, storage: memoryStorage(), transport })
    onTestFinished(() => host.close())
    await replicate(host, { group: 'g', consensus: raft(), voters: ['a', 'b'], ...counter })
    return { host, url: `ws://127.0.0.1:${transport.port}` }
  }
  const b = await open('b', { a: '' }, {})
  const a = await open('a', { b: b.url }, mistake)
  for (const { host } of [a, b])
    await expect
      .poll(() => host.health().reasons[0]?.message, { timeout: 10_000 })
      .toContain(`b refused a: ${reason}`)
})

// `addMember` and `removeMember` of `replicate`, and the addresses that they store.
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { createHost, replicate } from '@quorate/runtime'
import { memoryStorage } from '@quorate/storage-memory'
import { webSockets } from '@quorate/transport-ws'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { ManualHosts, VOTERS, counter } from '../support/manual-hosts.ts'

const FOUR = [...VOTERS, 'd']

async function votersOf(world: ManualHosts): Promise<readonly string[]> {
  return world.counters[await world.leader()]!.replica.consensus().membership.voters
}

describe.each([raft(), paxos()])('$name', (consensus) => {
  async function started(ids: readonly string[]): Promise<ManualHosts> {
    const world = new ManualHosts(consensus)
    await world.start(ids)
    await world.elect('a')
    return world
  }

  test('a sole voter that has added a member reaches it after a snapshot and a restart', async () => {
    const world = new ManualHosts(consensus)
    await world.start(['a', 'b'], ['a'])
    await world.run(world.counters['a']!.add(1))
    await world.stop(['a'])
    world.options = { bootstrap: false }
    await world.start(['a'], ['a'])
    await world.run(world.counters['a']!.addMember('b', 'at:b'))
    await world.run(world.counters['a']!.replica.takeSnapshot())
    await world.stop(['a', 'b'])
    await world.start(['a', 'b'], ['a'])
    expect(await world.run(world.counters['b']!.add(1))).toBe(2)
    expect(await votersOf(world)).toEqual(['a', 'b'])
  })

  test('a member that was down follows a leader that was added meanwhile', async () => {
    const world = await started(FOUR)
    await world.stop(['c'])
    await world.run(world.counters['b']!.addMember('d', 'at:d'))
    await world.elect('d')
    await world.start(['c'])
    expect(await world.run(world.counters['c']!.add(1))).toBe(1)
    expect(world.counters['c']!.replica.consensus().leader).toBe('d')
  })

  test('concurrent and repeated calls add two hosts that then reach each other', async () => {
    const world = await started([...FOUR, 'e'])
    const { a, b, c } = world.counters
    await world.run(
      Promise.all([
        a!.addMember('d', 'at:d'),
        b!.addMember('e', 'at:e'),
        c!.addMember('d', 'at:d'),
      ]),
    )
    expect(await votersOf(world)).toEqual([...FOUR, 'e'])
    expect(world.hosts['d']!.reachable('e')).toBe(true)
  })

  test('a silent leader is replaced by a new host', async () => {
    const world = await started(FOUR)
    world.silent.add('a')
    await world.run(world.counters['b']!.addMember('d', 'at:d'))
    await world.run(world.counters['b']!.removeMember('a'))
    expect(await votersOf(world)).toEqual(['b', 'c', 'd'])
  })

  describe.each(['stopped', 'frozen'])('while voter c is %s', (how) => {
    async function withoutC(): Promise<ManualHosts> {
      const world = await started(VOTERS)
      if (how === 'stopped') await world.stop(['c'])
      else world.silent.add('c')
      return world
    }

    test.each(['a', 'b'])('the removal of %s names c, and c can be removed next', async (id) => {
      const world = await withoutC()
      const group = world.counters['b']!
      await expect(world.run(group.removeMember(id, { timeoutMs: 3_000 }))).rejects.toMatchObject({
        code: 'OUTCOME_UNKNOWN',
        message: expect.stringContaining('c cannot vote now; first start or remove c'),
      })
      await world.run(group.removeMember('c', { timeoutMs: 500 }))
      await world.clock.advance(3_000)
      expect(await votersOf(world)).toEqual(['a', 'b'])
    })

    test('the removal of b succeeds if c returns before the timeout', async () => {
      const world = await withoutC()
      const removing = world.counters['a']!.removeMember('b')
      await world.clock.advance(3_000)
      if (how === 'stopped') await world.start(['c'])
      else world.silent.clear()
      expect(await world.run(removing)).toBe(true)
      expect(await votersOf(world)).toEqual(['a', 'c'])
    })
  })

  test.each(['a', 'b'])('%s removes itself twice while a leads', async (id) => {
    const world = await started(VOTERS)
    expect(await world.run(world.counters[id]!.removeMember('typo'))).toBe(false)
    for (const wasMember of [true, false])
      expect(await world.run(world.counters[id]!.removeMember(id))).toBe(wasMember)
    expect(await votersOf(world)).toEqual(VOTERS.filter((each) => each !== id))
  })

  test('a removed host is forgotten, also after a restart, and can be added again', async () => {
    const world = await started(FOUR)
    await world.run(world.counters['a']!.addMember('d', 'at:d'))
    await world.run(world.counters['b']!.removeMember('d'))
    await world.stop(['c', 'd'])
    await world.start(['c', 'd'])
    await world.clock.advance(500)
    expect(VOTERS.filter((id) => world.peers[id]!.has('d'))).toEqual([])
    await world.run(world.counters['c']!.addMember('d', 'at:d'))
    expect(await world.run(world.counters['d']!.add(1))).toBe(1)
  })

  test('changeMembership waits for an address that setPeer supplies later', async () => {
    const world = await started(FOUR)
    world.clock.setTimer(200, () => world.hosts['a']!.setPeer('d', 'at:d'))
    const change = world.counters['a']!.replica.changeMembership({ voters: FOUR })
    expect((await world.run(change)).voters).toEqual(FOUR)
  })

  test('a change that has waited for an address does not undo a later change', async () => {
    const world = await started(FOUR)
    const { replica } = world.counters['a']!
    const waiting = replica.changeMembership({ voters: FOUR })
    await world.run(replica.changeMembership({ voters: ['a', 'b'] }))
    world.hosts['a']!.setPeer('d', 'at:d')
    await expect(world.run(waiting)).rejects.toMatchObject({ code: 'CONFLICT' })
  })

  test('a voter without an address is refused, or reported until addMember supplies it', async () => {
    const world = await started(FOUR)
    const change = (): Promise<unknown> =>
      world.run(world.counters['a']!.replica.changeMembership({ voters: FOUR }))
    await expect(change()).rejects.toThrow('no address of d')
    world.hosts['a']!.setPeer('d', 'at:d')
    await change()
    await world.clock.advance(500)
    expect(world.hosts['b']!.health()).toMatchObject({
      status: 'degraded',
      missingAddresses: ['d'],
    })
    await world.run(world.counters['c']!.addMember('d', 'at:d'))
    expect(world.hosts['b']!.health()).toEqual({ status: 'ok', reasons: [] })
  })
})

test.each([
  { code: 'TIMEOUT', problem: 'is not reachable', peers: [] },
  { code: 'TIMEOUT', problem: 'does not run group', group: 'other' },
  { code: 'INVALID_MEMBERSHIP', problem: 'has no address of b, c', peers: ['a'] },
  { code: 'INVALID_MEMBERSHIP', problem: 'has started a group', voters: ['d'] },
])('a host that $problem is not added', async ({ code, problem, peers, voters, group = 'g' }) => {
  const world = new ManualHosts(raft())
  await world.start(VOTERS)
  await world.elect('a')
  const host = await world.host('d', peers)
  await world.run(replicate(host, { group, consensus: raft(), voters, ...counter }))
  const adding = world.run(world.counters['a']!.addMember('d', 'at:d', { timeoutMs: 1_000 }))
  await expect(adding).rejects.toThrow(`host d ${problem}`)
  await expect(adding).rejects.toMatchObject({ code })
  expect(world.counters['a']!.replica.consensus().membership.version).toBe(1)
  await world.stop(['d'])
  expect(VOTERS.filter((id) => world.peers[id]!.has('d'))).toEqual([])
})

test('with commitSlack, a removal needs only the smaller commit quorum', async () => {
  const world = new ManualHosts(raft({ commitSlack: 1 }))
  await world.start(VOTERS)
  await world.elect('a')
  await world.stop(['c'])
  expect(await world.run(world.counters['a']!.removeMember('b'))).toBe(true)
})

describe('an address that the operator has set', () => {
  async function added(): Promise<ManualHosts> {
    const world = new ManualHosts(raft())
    await world.start(FOUR)
    await world.run(world.counters['a']!.addMember('d', 'at:d'))
    return world
  }

  test('stays on a new host that receives the stored address', async () => {
    const world = await added()
    await world.start(['e'], FOUR)
    await world.run(world.counters['a']!.addMember('e', 'at:e'))
    expect(world.peers['e']!.get('d')).toBe('configured')
  })

  test.each(['at:d', 'moved:d'])('is replaced by addMember with %s', async (address) => {
    const world = await added()
    await world.stop(['a', 'b'])
    await world.start(['a', 'b'], FOUR)
    await world.run(world.counters['a']!.addMember('d', address))
    expect(VOTERS.map((id) => world.peers[id]!.get('d'))).toEqual([address, address, address])
  })

  test('stays after an addMember that finds no quorum', async () => {
    const world = await added()
    await world.stop(FOUR)
    await world.start(['a'], FOUR)
    const adding = world.counters['a']!.addMember('d', 'moved:d', { timeoutMs: 100 })
    await expect(world.run(adding)).rejects.toMatchObject({ code: 'TIMEOUT' })
    expect(world.peers['a']!.get('d')).toBe('configured')
  })

  test('with setPeer stays after removeMember', async () => {
    const world = await added()
    world.hosts['b']!.setPeer('d', 'own:d')
    await world.run(world.counters['a']!.removeMember('d'))
    await world.stop(['d'])
    await world.clock.advance(500)
    expect(VOTERS.map((id) => world.peers[id]!.get('d'))).toEqual([undefined, 'own:d', undefined])
  })
})

test.each([raft(), paxos()])(
  '$name over WebSockets never uses a wrong address',
  async (consensus) => {
    async function open(id: string, peers: Record<string, string>) {
      const transport = webSockets({ listen: { host: '127.0.0.1', port: 0 }, peers })
      const host = await createHost({ id, storage: memoryStorage(), transport, bootstrap: false })
      onTestFinished(() => host.close({ signal: AbortSignal.abort() }))
      const voters = id === 'b' ? ['b'] : undefined
      const group = await replicate(host, {
        group: 'g',
        consensus,
        voters,
        isNew: id === 'b',
        ...counter,
      })
      const setPeer = vi.spyOn(transport, 'setPeer')
      return { host, group, setPeer, url: `ws://127.0.0.1:${transport.port}` }
    }
    const b = await open('b', { a: '' })
    const [a, gone] = [await open('a', { b: b.url }), await open('gone', {})]
    await gone.host.close()
    await b.group.add(1)
    const expectRefused = (id: string, url: string): Promise<void> =>
      expect(b.group.addMember(id, url, { timeoutMs: 200 })).rejects.toMatchObject({
        code: 'TIMEOUT',
      })
    await Promise.all([expectRefused('a', gone.url), expectRefused('a', b.url)])
    await b.group.addMember('a', a.url)
    await b.group.addMember('b', b.url)
    await Promise.all([expectRefused('a', gone.url), expectRefused('b', gone.url)])
    const used = [...a.setPeer.mock.calls, ...b.setPeer.mock.calls].map((call) => call.join())
    expect(new Set(used)).toEqual(new Set([`a,${a.url}`, `b,${b.url}`]))
  },
)

test('over WebSockets, a missing or invalid address and the removal of the last voter are refused', async () => {
  const transport = webSockets({ listen: { host: '127.0.0.1', port: 0 }, peers: {} })
  await using host = await createHost({
    id: 'a',
    storage: memoryStorage(),
    transport,
    bootstrap: false,
  })
  const group = await replicate(host, {
    group: 'g',
    consensus: raft(),
    voters: ['a'],
    isNew: true,
    ...counter,
  })
  await group.add(1)
  await expect(
    group.replica.changeMembership({ voters: ['a', 'b'] }, { timeoutMs: 100 }),
  ).rejects.toThrow('no address')
  await expect(group.addMember('b', undefined as never)).rejects.toThrow('must be a string')
  await expect(group.addMember('b', 'no URL')).rejects.toThrow('must be a ws:// URL')
  await expect(group.removeMember('a')).rejects.toMatchObject({ code: 'INVALID_MEMBERSHIP' })
  expect(host.stored()).toEqual(['g'])
})

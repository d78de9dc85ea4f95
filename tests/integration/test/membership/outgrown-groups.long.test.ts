// A host with an empty disk never starts a second group after its group has changed its members or algorithm (ADR 103).
import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import type { AddressInfo } from 'node:net'
import { pipeline } from 'node:stream'
import { silentLogger } from '@quorate/core'
import type { ConsensusFactory } from '@quorate/core'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { createHost, replicate, switchable } from '@quorate/runtime'
import { memoryStorage } from '@quorate/storage-memory'
import { webSockets } from '@quorate/transport-ws'
import { afterEach, beforeEach, describe, expect, onTestFinished, test } from 'vitest'
import { ManualHosts, VOTERS, counter } from '../support/manual-hosts.ts'

const ALL: readonly string[] = [...VOTERS, 'd', 'e']

let world: ManualHosts
const add = (id: string) => world.run(world.counters[id]!.add(1))
const pending = (id: string) => world.hosts[id]!.health().pendingGroups?.[0]
const addMember = (via: string, id: string) =>
  world.run(world.counters[via]!.addMember(id, `memory:${id}`))
const removeMember = (via: string, id: string) => world.run(world.counters[via]!.removeMember(id))

async function open(id: string, voters: readonly string[] | undefined): Promise<void> {
  const options = { group: 'g', consensus: world.consensus, voters, ...counter }
  world.counters[id] = await world.run(replicate(world.hosts[id]!, options))
}

/** Starts hosts that all list each other as peers. */
async function start(ids: readonly string[], voters?: readonly string[]): Promise<void> {
  for (const id of ids) await world.host(id, ALL)
  for (const id of ids) await open(id, voters)
}

async function restartEmpty(ids: readonly string[], voters?: readonly string[]): Promise<void> {
  await world.stop(ids)
  world.wipe(ids)
  await start(ids, voters)
}

describe.each([raft(), paxos()])('$name', (consensus) => {
  afterEach(() => world.stop(Object.keys(world.hosts)))

  describe('a group that has grown from host a to three hosts', () => {
    beforeEach(async () => {
      world = new ManualHosts(consensus)
      await start(['a'], ['a'])
      await add('a')
      await start(['b', 'c'])
      // Later starts of host a pass its initial voters again, to show what protects the group without the option.
      await world.run(world.counters['a']!.close())
      await open('a', undefined)
      for (const id of ['b', 'c']) await addMember('a', id)
    })

    test('a removed initial voter that restarts empty names a peer and waits for addMember', async () => {
      await removeMember('b', 'a')
      await restartEmpty(['a'], ['a'])
      await expect(add('a')).rejects.toThrow(/not a member.*according to host [bc].*addMember\('a'/)
      await addMember('b', 'a')
      expect(await add('a')).toBe(2)
    })

    test('a host that was added after the removal reports it, also after a restart', async () => {
      await removeMember('b', 'a')
      await world.run(world.counters[await world.leader()]!.replica.takeSnapshot())
      await start(['d'])
      await addMember('b', 'd')
      await world.stop(['a', 'b', 'c', 'd'])
      await start(['d'])
      await restartEmpty(['a'], ['a'])
      await expect(add('a')).rejects.toThrow('according to host d')
      expect(world.hosts['d']!.stored()).not.toContain('quorate-members-host')
    })

    test('a wiped initial voter joins although its peers open their replicas late', async () => {
      await world.stop(VOTERS)
      for (const id of ['b', 'c']) await world.host(id, ALL)
      await restartEmpty(['a'], ['a'])
      await expect(add('a')).rejects.toThrow(/host [bc] knows that group/)
      for (const id of ['b', 'c']) await open(id, undefined)
      expect(await add('a')).toBe(2)
    })

    test('a wiped member joins although the only initial voter in its options has left', async () => {
      await removeMember('b', 'a')
      await start(['d'], ['a'])
      await addMember('b', 'd')
      await world.stop(['a'])
      await restartEmpty(['d'], ['a'])
      expect(await add('d')).toBe(2)
    })

    test.each([0, 3_000])(
      'a second group stops once it connects to a peer that opens the real group after %i ms',
      async (delayMs) => {
        await removeMember('b', 'a')
        await world.stop(VOTERS)
        await restartEmpty(['a'], ['a'])
        expect(await add('a')).toBe(1)
        await world.host('b', ALL)
        await world.clock.advance(delayMs)
        await open('b', undefined)
        await world.until(() => world.hosts['a']!.health().status === 'failed')
        await expect(add('a')).rejects.toThrow('host b has a separate group')
      },
    )

    test('a group that all hosts have dropped is new', async () => {
      await removeMember('b', 'a')
      for (const id of VOTERS) await world.run(world.hosts[id]!.dropReplica('g'))
      for (const id of ['b', 'c']) await open(id, undefined)
      await open('a', ['a'])
      expect(await add('a')).toBe(1)
    })

    test('a closed group is new once its hosts have dropped and opened it one by one', async () => {
      for (const id of VOTERS) await world.run(world.counters[id]!.close())
      for (const id of VOTERS) {
        await world.run(world.hosts[id]!.dropReplica('g'))
        await open(id, VOTERS)
        await world.clock.advance(500)
      }
      expect(await add('a')).toBe(1)
    })

    test.each(['running', 'closed'])(
      'other hosts create a separate group of the same name while it is %s',
      async (state) => {
        await removeMember('b', 'a')
        if (state === 'closed')
          for (const id of VOTERS) await world.run(world.counters[id]!.close())
        await start(['d', 'e'], ['d', 'e'])
        expect(await add('d')).toBe(1)
      },
    )
  })

  test('each connected host runs its own group of one name, beside a closed one', async () => {
    world = new ManualHosts(consensus)
    for (const id of VOTERS) {
      await start([id], [id])
      expect(await add(id)).toBe(1)
      if (id === 'a') await world.run(world.counters[id]!.close())
    }
    expect(VOTERS.map((id) => world.hosts[id]!.health().status)).toEqual(['ok', 'ok', 'ok'])
  })

  test('empty initial voters learn of their group from one that has heard of it', async () => {
    world = new ManualHosts(consensus)
    await start(VOTERS, VOTERS)
    await start(['d', 'e'])
    for (const id of ['d', 'e']) await addMember('c', id)
    for (const id of VOTERS) await removeMember('d', id)
    await world.stop(VOTERS)
    await restartEmpty(['c'], VOTERS)
    await world.until(() => pending('c')?.state === 'not-member')
    await world.stop(['c', 'd', 'e'])
    await start(['c'], VOTERS)
    await restartEmpty(['a', 'b'], VOTERS)
    await expect(add('a')).rejects.toThrow(/host [bc]\b.*addMember\('a'/)
  })

  test('a second group of all initial voters stops once a later member connects', async () => {
    world = new ManualHosts(consensus)
    await start(VOTERS, VOTERS)
    await start(['d', 'e'])
    for (const id of ['d', 'e']) await addMember('c', id)
    for (const id of VOTERS) await removeMember('d', id)
    await world.stop(['d', 'e'])
    await restartEmpty(VOTERS, VOTERS)
    expect(await add('a')).toBe(1)
    await start(['d', 'e'])
    await world.until(() => VOTERS.every((id) => world.hosts[id]!.health().status !== 'ok'))
    const failures = VOTERS.map((id) => world.hosts[id]!.health().reasons[0]?.message)
    expect(failures.join()).toMatch(/CLUSTER_MISMATCH.*has a separate group/)
  })

  test('an initial voter that has missed the changes is no second group', async () => {
    world = new ManualHosts(consensus)
    await start(VOTERS, VOTERS)
    await world.elect('a')
    world.silent.add('c')
    await start(['d', 'e'])
    for (const id of ['d', 'e']) await addMember('a', id)
    world.hosts['c']!.setPeer('d', undefined)
    world.silent.clear()
    world.hosts['c']!.setPeer('d', 'memory:d')
    expect(await add('c')).toBe(1)
    await world.clock.advance(5_000)
    expect(world.hosts['c']!.health().status).toBe('ok')
  })

  test('an empty initial voter passes on that a peer stores their changed group', async () => {
    world = new ManualHosts(consensus)
    await start(VOTERS, VOTERS)
    await start(['d'])
    await addMember('c', 'd')
    await world.stop([...VOTERS, 'd'])
    await world.host('d', ['c'])
    await restartEmpty(['c'], VOTERS)
    await world.until(() => pending('c')?.message.includes('host d knows') === true)
    await restartEmpty(['a', 'b'], VOTERS)
    await expect(add('a')).rejects.toThrow('host c knows that group')
  })

  test('a voter that has taken part is not advised to use isNew', async () => {
    world = new ManualHosts(consensus)
    await start(VOTERS, VOTERS)
    await world.elect('a')
    await add('c')
    await world.stop(['b'])
    await restartEmpty(['c'], VOTERS)
    for (const id of ['a', 'c']) {
      const failure = await add(id).catch((error: Error) => error.message)
      expect(failure).toContain('did not finish')
      expect(failure).not.toContain('isNew')
    }
  })
})

describe('a group that has changed its algorithm', () => {
  async function changed(...algorithms: readonly string[]): Promise<void> {
    world = new ManualHosts(switchable(raft(), paxos()))
    onTestFinished(() => world.stop(Object.keys(world.hosts)))
    await start(VOTERS, VOTERS)
    for (const name of algorithms) await world.run(world.counters['a']!.changeConsensus(name))
  }

  test.each<[string[], ConsensusFactory, readonly string[] | undefined, string]>([
    [['paxos'], raft(), VOTERS, 'switchable(raft(), paxos())'],
    [['paxos'], raft(), undefined, 'switchable(raft(), paxos())'],
    [['paxos'], switchable(paxos(), raft()), VOTERS, 'switchable(raft(), paxos())'],
    [['paxos', 'raft'], raft(), VOTERS, 'switchable(raft(), …)'],
  ])('to %j refuses an empty host that cannot follow (%#)', async (names, own, voters, remedy) => {
    await changed(...names)
    const { consensus } = world
    world.consensus = own
    await restartEmpty(['c'], voters)
    await expect(world.run(world.hosts['c']!.ready())).rejects.toMatchObject({
      code: 'NOT_SUPPORTED',
      message: expect.stringContaining(remedy),
    })
    world.consensus = consensus
    await world.stop(['c'])
    await start(['c'], voters)
    expect(await add('c')).toBe(1)
  })

  test('does not add a host without switchable', async () => {
    await changed('paxos')
    world.consensus = raft()
    await start(['d'])
    await expect(addMember('a', 'd')).rejects.toThrow('switchable(raft(), paxos())')
  })

  test('never, although it could, accepts an empty host without switchable', async () => {
    await changed()
    await add('a')
    world.consensus = raft()
    await restartEmpty(['c'], VOTERS)
    expect(await add('c')).toBe(2)
  })
})

test.each([VOTERS, undefined].map((voters) => ({ voters })))(
  'a wiped member with the voters $voters accepts the dials of a member that it does not list',
  async ({ voters }) => {
    const run = async (id: string, initial?: readonly string[], isNew = false) => {
      const transport = webSockets({ listen: 0, secret: 'the secret of this test cluster 1' })
      const host = await createHost({ id, storage: memoryStorage(), transport, bootstrap: !isNew })
      onTestFinished(() => host.close({ signal: AbortSignal.abort() }))
      const options = { group: 'g', consensus: raft(), voters: initial, isNew, ...counter }
      const group = await replicate(host, options)
      return { host, group, address: `ws://127.0.0.1:${transport.port}` }
    }
    const [d, e, c] = [await run('d', ['d'], true), await run('e'), await run('c')]
    for (const { host, address } of [e, c]) {
      host.setPeer('d', d.address)
      await d.group.addMember(host.id, address, { timeoutMs: 20_000 })
    }
    await c.group.add(1)
    await c.host.close()
    const wiped = await run('c', voters)
    for (const { host } of [d, e]) host.setPeer('c', wiped.address)
    await wiped.host.ready({ timeoutMs: 20_000 })
    expect(await wiped.group.add(1)).toBe(2)
  },
)

describe('over WebSockets, removed initial voters on new disks that list only each other', () => {
  const consensus = raft()
  const patient = { timeout: 20_000 }
  let disks = 0

  async function run(id: string) {
    const transport = webSockets({ listen: 0, backoff: { maxMs: 200 } })
    const store = `disk-${disks++}`
    const storage = Object.assign(memoryStorage(), { identity: () => ({ store, epoch: 1 }) })
    const host = await createHost({ id, storage, transport, logger: silentLogger })
    onTestFinished(() => host.close({ signal: AbortSignal.abort() }))
    const open = (voters?: readonly string[]) =>
      replicate(host, { group: 'g', consensus, voters, ...counter })
    return { host, open, address: `ws://127.0.0.1:${transport.port}` }
  }

  async function pair() {
    const [a, b] = [await run('a'), await run('b')]
    a.host.setPeer('b', b.address)
    b.host.setPeer('a', a.address)
    return { a, b, open: () => Promise.all([a.open(['a', 'b']), b.open(['a', 'b'])]) }
  }

  /** Returns the only member, which remembers the first disks of a and b, and a function that redirects its dials. */
  async function replaced() {
    const [first, d] = [await pair(), await run('d')]
    const created = await first.open()
    await created[0].add(1)
    for (const each of created) await each.close()
    const [group, , real] = await Promise.all([first.a.open(), first.b.open(), d.open()])
    const proxies = { a: await forwarder(first.a.address), b: await forwarder(first.b.address) }
    for (const id of ['a', 'b'] as const) d.host.setPeer(id, proxies[id].address)
    await group.addMember('d', d.address, { timeoutMs: 20_000 })
    for (const id of ['a', 'b']) await real.removeMember(id, { timeoutMs: 20_000 })
    await Promise.all([first.a.host.close(), first.b.host.close()])
    return { d, proxies }
  }

  /** A fixed address, so that a host can move without a `setPeer`, which would forget its disk. */
  async function forwarder(target: string) {
    const server = createServer((socket) => {
      const upstream = connect(Number(new URL(proxy.target).port), '127.0.0.1')
      pipeline(socket, upstream, socket, () => upstream.destroy())
    })
    await once(server.listen(0, '127.0.0.1'), 'listening')
    onTestFinished(() => void server.close())
    const proxy = { target, address: `ws://127.0.0.1:${(server.address() as AddressInfo).port}` }
    return proxy
  }

  test('remember a dial from before their replicas opened', async () => {
    const { d, proxies } = await replaced()
    const wiped = await pair()
    proxies.a.target = wiped.a.address
    const causes = () => JSON.stringify(d.host.health().unreachablePeers)
    await expect.poll(causes, patient).toContain('d is no peer of a')
    await d.host.close()
    const [group] = await wiped.open()
    await expect(group.with({ timeoutMs: 3_000 }).add(1)).rejects.toThrow('host d knows that group')
  })

  test('stop their second group at the next dial', async () => {
    const { proxies } = await replaced()
    const wiped = await pair()
    const [group] = await wiped.open()
    await group.add(1)
    proxies.a.target = wiped.a.address
    await expect.poll(() => wiped.a.host.health().status, patient).toBe('failed')
    await expect(group.add(1)).rejects.toThrow('host d has a separate group')
  })
})

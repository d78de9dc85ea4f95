// The same options are right at a first start, at a restart and on an empty disk (ADR 103).
import { createRandom } from '@quorate/core'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { createHost, replicate } from '@quorate/runtime'
import { memoryDisk, memoryStorage } from '@quorate/storage-memory'
import { memoryNetwork } from '@quorate/transport-memory'
import { webSockets } from '@quorate/transport-ws'
import { listMachine } from '@quorate/test-support/runtime/list-machine'
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import { ManualHosts, VOTERS, counter } from '../support/manual-hosts.ts'

describe.each([raft(), paxos()])('$name', (consensus) => {
  let world: ManualHosts
  beforeEach(() => void (world = new ManualHosts(consensus)))
  afterEach(() => world.stop(Object.keys(world.hosts)))

  const add = (id: string) => world.run(world.counters[id]!.add(1))
  const ready = (id: string) => world.run(world.hosts[id]!.ready())
  const pending = (id: string) => world.hosts[id]!.health().pendingGroups?.[0]
  const open = async (id: string, group = 'g'): Promise<void> => {
    const options = { group, consensus, voters: VOTERS, ...counter }
    world.counters[id] = await world.run(replicate(world.hosts[id]!, options))
  }
  /** Leaves all hosts stopped, and one acknowledged write on the disks that are not wiped. */
  const writeAndWipe = async (wiped: readonly string[]): Promise<void> => {
    await world.start(VOTERS)
    await add('a')
    await world.stop(VOTERS)
    world.wipe(wiped)
  }

  test('hosts that start one after another vote at once, and store nothing while they wait', async () => {
    await world.start(['a'])
    const barrier = world.counters['a']!.replica.readBarrier('quorum')
    await expect(world.run(world.hosts['a']!.ready({ timeoutMs: 100 }))).rejects.toThrow(
      'waiting for initial members b, c',
    )
    expect(world.hosts['a']!.stores('g')).toBe(false)
    await world.start(['b', 'c'])
    expect(VOTERS.map(pending)).toEqual([undefined, undefined, undefined])
    await world.run(barrier)
    expect(await add('c')).toBe(1)
  })

  test('two hosts of three wait for the third, however long it takes', async () => {
    await world.start(['a', 'b'])
    await world.clock.advance(60_000)
    await expect(add('a')).rejects.toThrow('waiting for initial members c')
    await world.start(['c'])
    expect(await add('c')).toBe(1)
  })

  test('a sole voter waits for its initial learner', async () => {
    const stateMachine = listMachine()
    const members = { voters: ['a'], learners: ['b'] }
    await world.run(
      (await world.host('a')).createReplica({ group: 'g', consensus, stateMachine, members }),
    )
    await world.clock.advance(10_000)
    expect(pending('a')?.message).toContain('waiting for initial members b')
    await world.host('b')
    await ready('a')
  })

  test.each(['a', 'b'])(
    'a host that restarts before it opens the group needs isNew while member %s is down',
    async (down) => {
      await world.host('c')
      await world.start(['a', 'b'])
      await add('a')
      await world.stop([down, 'c'])
      world.wipe(['c'])
      world.options = { random: createRandom(2) }
      await world.start(['c'])
      await expect(add('c')).rejects.toThrow('isNew: true')
      await world.stop(['c'])
      world.wipe(['c'])
      const options = { group: 'g', consensus, voters: VOTERS, isNew: true, ...counter }
      world.counters['c'] = await world.run(replicate(await world.host('c'), options))
      expect(await add('c')).toBe(2)
    },
  )

  test('only a disk that may be a replacement asks transports to accept a new storage ID', async () => {
    const network = memoryNetwork({ clock: world.clock })
    const start = async (id: string) => {
      const transport = network.transport()
      const spy = vi.spyOn(transport, 'start')
      world.options = { transport }
      await world.start([id])
      return spy.mock.calls[0]![0]
    }
    const founders = [await start('a'), await start('b'), await start('c')]
    await add('c')
    expect(founders.map(({ rejoin }) => rejoin)).toEqual([false, false, false])
    await world.stop(['c'])
    expect((await start('c')).rejoin).toBe(false)
    await world.stop(['c'])
    world.wipe(['c'])
    const replacement = await start('c')
    await ready('c')
    for (const id of VOTERS) await open(id, 'new')
    await ready('c')
    expect(replacement.rejoin).toBe(true)
  })

  test('a connected host that never responds only delays the first start, unless it is a voter', async () => {
    world.silent.add('c')
    await world.host('c')
    await world.start(['a', 'b'])
    await world.clock.advance(10_000)
    expect(pending('a')?.message).toContain('waiting for initial members c')
    for (const id of ['a', 'b']) {
      const options = { group: 'pair', consensus, voters: ['a', 'b'], ...counter }
      world.counters[id] = await world.run(replicate(world.hosts[id]!, options))
    }
    expect(await add('a')).toBe(1)
  })

  test('a host that was counted as empty votes although the group has begun', async () => {
    await world.host('c')
    await world.start(['a', 'b'])
    await add('a')
    await world.stop(['a'])
    await open('c')
    expect(await add('c')).toBe(2)
  })

  test('a restart between the decision and the first write does not block the group', async () => {
    const startOnSameDisk = (epoch: number): Promise<void> => {
      const identity = () => ({ store: 'disk-b', epoch })
      world.options = { storage: Object.assign(memoryStorage(), { identity }) }
      return world.start(['b'])
    }
    await world.host('c')
    await world.start(['a'])
    await startOnSameDisk(1)
    await world.until(() => pending('a') === undefined && pending('b') === undefined)
    expect(world.hosts['b']!.stores('g')).toBe(false)
    await world.stop(['b'])
    await startOnSameDisk(2)
    expect(await add('b')).toBe(1)
  })

  test.each([0, 1])(
    'a wiped host elects no peer that has stopped after %i writes',
    async (writes) => {
      await world.start(VOTERS)
      if (writes > 0) await add('c')
      world.silent.add('c')
      await add('a')
      await world.stop(['a', 'b'])
      world.wipe(['b'])
      world.silent.clear()
      await world.start(['b'])
      await world.clock.advance(6_000)
      expect(pending('b')?.state).toBe(writes > 0 ? 'joining' : 'waiting')
      expect(pending('b')?.message).toContain(
        writes > 0 ? 'start the other voters' : 'initial members a',
      )
      await world.start(['a'])
      expect(await add('b')).toBe(writes + 2)
    },
  )

  test('an empty majority waits for a host that has not opened its stored replica', async () => {
    await writeAndWipe(['b', 'c'])
    await world.host('a')
    await world.start(['b', 'c'])
    await world.clock.advance(3_000)
    expect(pending('b')?.message).toContain('host a to open or drop')
    await open('a')
    await world.until(() => pending('b')?.state === 'joining')
  })

  test.each([{ bootstrap: false }, {}, { rejoin: true }] as const)(
    'an empty majority with %o does not create the group',
    async (options) => {
      world.options = options
      await world.start(['b', 'c'])
      await world.clock.advance(3_000)
      expect(pending('b')?.state).toBe('waiting')
    },
  )

  test.each([false, true])(
    'disks are replaced in turn with rejoin: %s, and new groups work',
    async (rejoin) => {
      await world.start(VOTERS)
      await add('a')
      world.options = { rejoin }
      world.delayMs = 30
      for (const id of VOTERS) {
        await world.stop([id])
        world.wipe([id])
        await world.start([id])
        const { replica } = world.counters[id]!
        await world.until(() => replica.consensus().leader !== undefined)
        expect(world.hosts[id]!.health()).toMatchObject({
          status: 'degraded',
          pendingGroups: [{ state: 'joining' }],
        })
        await ready(id)
        expect(replica.consensus().isJoining).toBeUndefined()
      }
      expect(await add('a')).toBe(2)
      for (const id of VOTERS) await open(id, 'new')
      expect(await add('a')).toBe(1)
    },
  )

  describe('a host with two disks', () => {
    let startOn: (store: 'old' | 'new') => Promise<void>
    beforeEach(async () => {
      const disks = { old: memoryDisk(), new: memoryDisk() }
      let starts = 0
      startOn = async (store) => {
        const epoch = ++starts
        if (epoch > 1) await world.stop(['b'])
        const identity = () => ({ store, epoch })
        world.options = {
          storage: Object.assign(memoryStorage({ disk: disks[store] }), { identity }),
        }
        await world.start(['b'])
        world.options = {}
      }
      await world.start(['a', 'c'])
      await startOn('old')
      await add('a')
      await world.elect('a')
    })

    test('elects no lagging peer with the replaced disk', async () => {
      await startOn('new')
      await ready('b')
      await world.clock.advance(500)
      world.hosts['c']!.setPeer('b', 'memory:b')
      world.silent.add('c')
      await add('a')
      await world.stop(['a', 'b'])
      world.silent.clear()
      await startOn('old')
      await expect(add('b')).rejects.toThrow('its disk was replaced')
      await startOn('new')
      expect(await add('c')).toBe(3)
    })

    test('is refused on the replaced disk by a peer that has seen only the new one', async () => {
      await startOn('new')
      await ready('b')
      await world.stop(['a', 'c'])
      world.wipe(['c'])
      await world.start(['c'])
      await startOn('old')
      await expect(add('b')).rejects.toThrow('another storage than before')
    })

    test('is refused on the replaced disk by a restarted peer, until setPeer responds to that', async () => {
      await startOn('new')
      await ready('b')
      await world.stop(VOTERS)
      await world.start(['c'])
      world.hosts['c']!.setPeer('b', 'memory:b')
      await startOn('old')
      await expect(add('b')).rejects.toThrow('its disk was replaced')
      world.hosts['c']!.setPeer('b', 'memory:b')
      await world.stop(['c'])
      await world.start(['c'])
      expect(await add('b')).toBe(2)
    })

    test('is refused on the replaced disk by a peer that was down during the replacement', async () => {
      await world.stop(['c'])
      await startOn('new')
      await world.start(['c'])
      await ready('b')
      await world.stop(VOTERS)
      await world.start(['c'])
      await startOn('old')
      await expect(add('b')).rejects.toThrow('its disk was replaced')
      expect(world.hosts['c']!.stored()).toEqual(['g'])
    })

    test('returns to the replaced disk after setPeer', async () => {
      world.silent.add('b')
      await startOn('new')
      await startOn('old')
      world.silent.clear()
      for (const id of ['a', 'c']) world.hosts[id]!.setPeer('b', 'memory:b')
      expect(await add('b')).toBe(2)
    })
  })

  test.each([20, 150])('two voters %i ms apart replace their disks in turn', async (delayMs) => {
    const voters = ['a', 'b']
    await world.start(voters, voters)
    await add('a')
    world.delayMs = delayMs
    for (const id of [...voters, ...voters]) {
      await world.stop([id])
      world.wipe([id])
      await world.start([id], voters)
      await ready(id)
    }
    expect(await add('a')).toBe(2)
  })

  test('hosts that an edited list adds are no members until addMember', async () => {
    await world.start(['a'], ['a'])
    await add('a')
    await world.stop(['a'])
    await world.start(VOTERS)
    expect(pending('b')).toMatchObject({
      state: 'not-member',
      message: expect.stringContaining("addMember('b'"),
    })
    await world.run(world.counters['a']!.addMember('b', 'memory:b'))
    await ready('b')
    expect(await add('b')).toBe(2)
  })

  test('a sole voter that has begun a second log does not merge it with the real group', async () => {
    await writeAndWipe(['a'])
    await world.start(['a'], ['a'])
    await world.stop(['a'])
    await world.start(VOTERS)
    expect(await add('b')).toBe(2)
    await world.clock.advance(500)
    expect(world.counters['a']!.replica.consensus()).toMatchObject({
      leader: 'a',
      membership: { voters: ['a'] },
    })
    expect(pending('a')?.message).toContain('has a separate group')
    await expect(world.run(world.counters['a']!.addMember('b', 'memory:b'))).rejects.toMatchObject({
      code: 'INVALID_MEMBERSHIP',
      message: expect.stringContaining('cannot be merged'),
    })
    expect(await add('b')).toBe(3)
  })

  test('a former member that keeps a dropped group from being created is named', async () => {
    await world.start(VOTERS)
    await world.run(world.counters['b']!.removeMember('a'))
    await world.clock.advance(500)
    await world.run(world.counters['a']!.close())
    for (const id of ['b', 'c']) await world.run(world.hosts[id]!.dropReplica('g'))
    for (const id of ['b', 'c']) {
      const options = { group: 'g', consensus, voters: ['b', 'c'], ...counter }
      world.counters[id] = await world.run(replicate(world.hosts[id]!, options))
    }
    await expect(add('b')).rejects.toThrow('call dropReplica on host a')
    await world.run(world.hosts['a']!.dropReplica('g'))
    expect(await add('b')).toBe(1)
  })

  test('a former member that still runs a dropped group is named', async () => {
    await world.start(VOTERS)
    await world.run(world.counters['b']!.removeMember('a'))
    await world.clock.advance(500)
    const createAgain = async (): Promise<void> => {
      for (const id of ['b', 'c']) await world.run(world.hosts[id]!.dropReplica('g'))
      for (const id of ['b', 'c']) {
        const options = { group: 'g', consensus, voters: ['b', 'c'], ...counter }
        world.counters[id] = await world.run(replicate(world.hosts[id]!, options))
      }
    }
    await createAgain()
    await expect(add('b')).rejects.toThrow('call dropReplica on its former member a')
    await world.run(world.hosts['a']!.dropReplica('g'))
    await createAgain()
    expect(await add('b')).toBe(1)
  })

  test('a dropped replica joins again, and a group that all hosts have dropped is new', async () => {
    await world.start(VOTERS)
    await add('c')
    await world.run(world.hosts['c']!.dropReplica('g'))
    await open('c')
    await ready('c')
    expect(world.counters['c']!.replica).toHaveProperty('pendingCore.decision.action', 'join')
    for (const id of VOTERS) await world.run(world.hosts[id]!.dropReplica('g'))
    for (const id of VOTERS) await open(id)
    expect(await add('c')).toBe(1)
  })

  test('ready ends when its signal is aborted or its host closes', async () => {
    await world.start(['a'])
    const host = world.hosts['a']!
    await expect(host.ready({ signal: AbortSignal.abort() })).rejects.toMatchObject({
      code: 'ABORTED',
    })
    await expect(world.run(Promise.all([host.ready(), host.close()]))).rejects.toMatchObject({
      code: 'CLOSED',
    })
  })
})

test('empty voters wait for a voter that does not list them as a peer', async () => {
  const start = async (id: string, voters: readonly string[]) => {
    const transport = webSockets({ listen: 0, secret: 'the secret of this test cluster 1' })
    const host = await createHost({
      id,
      storage: memoryStorage(),
      transport,
      bootstrap: id !== 'a',
    })
    onTestFinished(() => host.close())
    const group = await replicate(host, {
      group: 'g',
      consensus: raft(),
      voters,
      isNew: id === 'a',
      ...counter,
    })
    return { host, group, address: `ws://127.0.0.1:${transport.port}` }
  }
  const a = await start('a', ['a'])
  await a.group.add(1)
  const [b, c] = [await start('b', VOTERS), await start('c', VOTERS)]
  const pending = () => [b, c].map(({ host }) => host.health().pendingGroups?.[0])
  const patient = { timeout: 10_000 }
  const waiting = { message: expect.stringContaining('host a to list it as a peer') }
  for (const { host } of [b, c]) host.setPeer('a', a.address)
  await expect.poll(pending, patient).toMatchObject([waiting, waiting])

  b.host.setPeer('c', c.address)
  c.host.setPeer('b', b.address)
  await expect(b.group.with({ timeoutMs: 3_500 }).add(1)).rejects.toThrow('did not finish')
  await a.group.addMember('b', b.address)
  expect(await b.group.add(1)).toBe(2)
}, 30_000)

test('a replaced disk is refused over WebSockets, and a storage without an ID is not', async () => {
  const secret = 'the secret of this test cluster 1'
  const listener = webSockets({ listen: 0, secret, peers: { b: '' } })
  const a = await createHost({ id: 'a', storage: memoryStorage(), transport: listener })
  onTestFinished(() => a.close())
  const start = async (store: string | undefined, epoch: number) => {
    const identity = () => (store === undefined ? undefined : { store, epoch })
    const storage = Object.assign(memoryStorage(), { identity })
    const transport = webSockets({ secret, peers: { a: `ws://127.0.0.1:${listener.port}` } })
    const host = await createHost({ id: 'b', storage, transport })
    onTestFinished(() => host.close())
    return host
  }
  const patient = { timeout: 10_000 }
  for (const store of [undefined, 'old', undefined, 'new']) {
    const host = await start(store, 2)
    await expect.poll(() => a.reachable('b') && host.reachable('a'), patient).toBe(true)
    await host.close()
  }
  const b = await start('old', 3)
  await replicate(b, { group: 'g', consensus: raft(), voters: ['a', 'b'], ...counter })
  await expect
    .poll(() => b.health().reasons[0]?.message, patient)
    .toMatch(/its disk was replaced.*on its peers/)
}, 30_000)

test('a wiped sole initial voter that may bootstrap again stops when a member dials it', async () => {
  const start = async (id: string, voters?: readonly string[], isNew = false) => {
    const transport = webSockets({ listen: 0, secret: 'the secret of this test cluster 1' })
    const host = await createHost({ id, storage: memoryStorage(), transport, bootstrap: !isNew })
    onTestFinished(() => host.close())
    const group = await replicate(host, {
      group: 'g',
      consensus: raft(),
      voters,
      isNew,
      ...counter,
    })
    return { host, group, address: `ws://127.0.0.1:${transport.port}` }
  }
  const [a, b] = [await start('a', ['a'], true), await start('b')]
  b.host.setPeer('a', a.address)
  await a.group.addMember('b', b.address)
  await b.group.add(1)
  await a.host.close()
  const wiped = await start('a', ['a'])
  b.host.setPeer('a', wiped.address)
  await expect.poll(() => wiped.host.health().status, { timeout: 10_000 }).toBe('failed')
  await expect(wiped.group.add(1)).rejects.toThrow('host b has a separate group')
}, 30_000)

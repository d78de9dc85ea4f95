// Changes the algorithm of whole stores on a manual clock: under calls, with failures, and with either option afterwards.
import { defineStore, hostStore } from '@quorate/cluster'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { hashRing, rangeTable } from '@quorate/ring'
import { expect, it } from 'vitest'
import { withBothAlgorithms } from '../../src/host/consensus.ts'
import type { StoreOptions } from '../../src/index.ts'
import { manualStores } from './manual-stores.ts'

const members = ['a', 'b', 'c']

async function started(options?: StoreOptions, others: readonly string[] = []) {
  const world = manualStores(members)
  const { run, on, clock } = world
  for (const id of others) await world.start(id, options)
  await world.startAll(options)
  const progress = async () => (await run(on('a').kv.status())).consensus
  const running = (ids = members) => [
    ...new Set(
      ids.flatMap((id) =>
        on(id)
          .host.replicas()
          .map((replica) => replica.consensus().algorithm),
      ),
    ),
  ]
  const set = (name: string) => run(on('a').kv.admin.setConsensus(name))
  async function until(check: () => boolean | Promise<boolean>): Promise<void> {
    for (let step = 0; !(await check()); step++) {
      if (step === 400) throw new Error(`not reached: ${JSON.stringify(await progress())}`)
      await clock.advance(100)
    }
  }
  async function settled(name: string, ids = members): Promise<void> {
    await until(async () => {
      const now = await progress()
      return now?.algorithm === name && now.pending === 0
    })
    expect(running(ids)).toEqual([name])
  }
  const change = (name: string) => set(name).then(() => settled(name))
  return { ...world, progress, running, set, until, settled, change }
}

it('versions and fencing tokens rise, and locks, leases, watches and transactions continue', async () => {
  const { run, on, clock, change } = await started()
  const { kv } = on('b')
  const held = await run(kv.lock('held', { ttlMs: 3_000 }))
  const lease = await run(Promise.resolve(kv.lease({ ttlMs: 3_000 })))
  await run(lease.put('leased', 'alive'))
  const watch = kv.watch({ prefix: 'watched' })[Symbol.asyncIterator]()
  const keys = ['k0', 'k1', 'k2', 'k3', 'k4', 'k5']
  let last = { version: 0, token: 0 }
  for (const name of ['paxos', 'raft', 'paxos']) {
    const event = watch.next()
    let resume!: () => void
    const changed = new Promise<void>((resolve) => (resume = resolve))
    const transaction = kv.atomically(async (tx) => {
      for (const key of keys) await tx.get(key)
      await changed
      for (const key of keys) tx.put(key, name)
    })
    await change(name)
    resume()
    await run(transaction)
    for (const key of keys) expect((await run(kv.get(key)))?.text()).toBe(name)
    const { version } = await run(kv.put('watched', name))
    expect((await run(event)).value).toMatchObject({ version })
    const lock = await run(kv.lock('fenced'))
    await run(lock.release())
    expect(version).toBeGreaterThan(last.version)
    expect(lock.fence).toBeGreaterThan(last.token)
    last = { version, token: lock.fence }
    await clock.advance(4_000)
  }
  expect(held.signal.aborted).toBe(false)
  expect((await run(kv.get('leased')))?.text()).toBe('alive')
  await run(Promise.all([held.release(), lease.release(), watch.return?.()]))
})

it('an idle custom store changes too, and its timer fires once', async () => {
  const alarms = defineStore({
    name: 'alarms',
    initial: { rung: 0 },
    commands: {
      set() {
        this.schedule('alarm', 25_000, 'ring')
      },
      ring: (state) => ++state.rung,
    },
    queries: { rung: (state) => state.rung },
  })
  const { run, on, clock, change } = await started()
  const hosted = await run(
    Promise.all(members.map(async (id) => hostStore(on(id).kv.cluster!, alarms))),
  )
  const shard = hosted[0]!.shard(0)
  await run(shard.set())
  await clock.advance(15_000)
  await change('paxos')
  expect((await run(on('c').kv.cluster!.status())).consensus).toEqual({
    algorithm: 'paxos',
    groups: 4,
    pending: 0,
  })
  expect(await run(shard.rung())).toBe(0)
  await clock.advance(15_000)
  expect(await run(shard.rung())).toBe(1)
  await run(Promise.all(hosted.map((store) => store.close())))
})

it('is refused with the name of a host that is down or lacks the algorithm, and records nothing', async () => {
  const { run, on, start, set, clock, running } = await started()
  await expect(set('zab')).rejects.toThrow(
    /host . cannot change to "zab": its algorithms are raft, paxos/,
  )
  await expect(set(paxos() as never)).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' })
  await run(on('c').close())
  await clock.advance(3_000)
  await expect(set('paxos')).rejects.toThrow('host c cannot change to "paxos": it does not respond')
  await expect(start('c', { consensus: paxos() })).rejects.toThrow('admin.setConsensus')
  await run((await start('c', { consensus: raft({ commitZones: 2 }) })).ready())
  await expect(set('paxos')).rejects.toMatchObject({
    code: 'NOT_SUPPORTED',
    message: expect.stringMatching(/host c .* allow only raft/) as string,
  })
  await set('raft')
  expect(await run(on('a').kv.admin.placement())).not.toHaveProperty('consensus')
  expect(on('a').kv.identity.status()).not.toHaveProperty('algorithms')
  expect(running(['a', 'b'])).toEqual(['raft'])
})

it.each(['paxos', 'raft'])(
  'a change to paxos that stops half-way ends with %s after all hosts restart',
  async (last) => {
    const options = {
      partitioner: hashRing({ members: [...members, 'd'], shards: 12, replicas: 3 }),
    }
    const { run, on, start, startAll, set, clock, running, progress, settled } = await started(
      options,
      ['d'],
    )
    const all = [...members, 'd']
    await set('paxos')
    await settled('paxos', all)
    await set('raft')
    await settled('raft', all)
    await run(on('d').close())
    await set('paxos')
    await clock.advance(10_000)
    expect(new Set(running())).toEqual(new Set(['paxos', 'raft']))
    expect((await progress())?.waitingFor).toMatch(/^shard \d+: host d is unreachable$/)
    await set(last)
    await run(Promise.all(members.map((id) => on(id).close())))
    await start('d', options)
    await startAll(options)
    await settled(last, all)
  },
)

it.each([
  [raft(), paxos()],
  [paxos(), raft()],
])(
  'hosts of a store that began with $name restart and rejoin with either option',
  async (first, second) => {
    const { run, on, start, disks, change, settled } = await started({ consensus: first })
    await run(on('a').kv.put('key', 'kept'))
    await change(second.name)
    await expect(start('c', { consensus: raft({ commitZones: 2 }) })).rejects.toThrow(
      `start it with consensus: switchable(${first.name}(), ${second.name}())`,
    )
    for (const consensus of [second, first]) {
      for (const isWiped of [false, true]) {
        if (isWiped) disks.delete('c')
        await run((await start('c', { consensus })).ready())
        await settled(second.name)
      }
    }
    // With `rejoin`, the host would otherwise start before it knows the initial algorithm.
    await run(Promise.all(members.map((id) => on(id).close())))
    disks.delete('c')
    await start('c', { consensus: second, rejoin: true })
    for (const id of ['a', 'b']) await start(id, { consensus: second })
    await run(on('c').ready())
    await settled(second.name)
    await run(on('b').close())
    expect((await run(on('c').kv.get('key')))?.text()).toBe('kept')
  },
)

it('a host without the algorithm stops when it learns of the change only after its start', async () => {
  const { run, on, start, disks, change } = await started()
  await change('paxos')
  await run(Promise.all(members.map((id) => on(id).close())))
  disks.delete('c')
  const { kv } = await start('c', { consensus: raft({ commitZones: 2 }), rejoin: true })
  for (const id of ['a', 'b']) await start(id)
  expect((await run(kv.identity.refused)).message).toContain('switchable(raft(), paxos())')
})

it('a host with rejoin does not count as empty, so its empty peers create no store', async () => {
  const { clock, on, start } = manualStores(members)
  await start('c', { rejoin: true })
  for (const id of ['a', 'b']) await start(id)
  await clock.advance(30_000)
  expect(members.flatMap((id) => on(id).host.replicas())).toEqual([])
})

it('a host with rejoin records that without a peer, and keeps it after a restart', async () => {
  const { run, start } = manualStores(members)
  expect(await run((await start('c', { rejoin: true })).kv.identity.decided)).toBe('rejoin')
  expect((await start('c')).kv.identity.status().state).toBe('joining')
})

it('a host that rejoins with the new algorithm waits for its peers, also after a restart', async () => {
  const { run, on, start, disks, change, settled } = await started()
  const options = { consensus: paxos(), rejoin: true }
  await change('paxos')
  await run(Promise.all(members.map((id) => on(id).close())))
  disks.delete('c')
  await run((await start('c', options)).kv.identity.decided)
  await run((await start('c', options)).kv.identity.decided)
  for (const id of ['a', 'b']) await start(id)
  await run(on('c').ready())
  expect(await on('c').kv.identity.decided).toBe('rejoin')
  await settled('paxos')
})

it('shards that split or move after a change run the new algorithm', async () => {
  const options = { partitioner: rangeTable({ members, replicas: 3 }) }
  const { run, on, start, change, settled, until } = await started(options)
  const { kv } = on('a')
  for (const key of ['a', 'z']) await run(kv.put(key, key))
  await change('paxos')
  await run(kv.admin.split('m'))
  await until(async () => (await run(kv.status())).shards.length === 2)
  await settled('paxos')
  await run((await start('b', options)).ready())
  await start('d', { ...options, consensus: paxos() })
  await run(kv.admin.join('d'))
  await run(kv.admin.drain('c'))
  await until(() => on('c').host.replicas().length === 0)
  await settled('paxos', ['a', 'b', 'd'])
  expect((await run(on('d').kv.get('z')))?.text()).toBe('z')
})

it('the other algorithm gets the same timeouts, unless it could not honour the options', () => {
  const shared = { electionTimeoutMs: 3_000, priority: 0 }
  for (const given of [
    raft({ ...shared, preVote: false }),
    paxos({ ...shared, quorumReads: true }),
  ]) {
    const [first, second] = withBothAlgorithms(given, undefined).algorithms ?? []
    expect(first).toBe(given)
    expect(second?.sharedOptions).toEqual(shared)
  }
  for (const given of [
    paxos({ quorums: { prepare: 3, accept: 1 } }),
    raft({ commitSlack: 1 }),
    raft({ electionTimeoutMs: 86_400_000 }),
    { ...raft(), name: 'custom' },
  ])
    expect(withBothAlgorithms(given, given.name)).toBe(given)
})

it('a change that waits for the kept shards of a removed store names a shard and its hosts', async () => {
  const kept = defineStore({
    name: 'kept',
    shards: 1,
    initial: { n: 0 },
    commands: { add: (state) => ++state.n },
  })
  const { run, on, start, set, clock, progress } = await started({ stores: [kept] })
  await run(on('a').use(kept).shard(0).add())
  for (const id of members) await start(id)
  await set('paxos')
  await clock.advance(10_000)
  expect(await progress()).toMatchObject({
    pending: 1,
    waitingFor: expect.stringMatching(
      /kept.*not yet running with paxos on a, b, c.*members forget/,
    ),
  })
})

// Recovery from quorum loss in each assembly, on real directories: what survives, what is refused, and that the cluster grows again.
import { cp, mkdtemp, rename, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { defineStore } from '@quorate/cluster'
import type { ConsensusFactory, ConsensusRecovery } from '@quorate/core'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { describe, expect, onTestFinished, test } from 'vitest'
import { sampledCases } from '../simulation/sample.ts'
import { freePorts } from '../support/processes.ts'
import { RECOVERABLE, openHost, recover, reportOf } from './recoverable.ts'
import type { Decisions, HostSetup, OpenHost, Recoverable } from './recoverable.ts'

const CALL = { timeoutMs: 120_000 }
const POLL = { timeout: 180_000, interval: 200 }
const KEYS = Array.from({ length: 24 }, (_, at) => `key-${at}`)
const TIMING = { electionTimeoutMs: 400 }
/** Stands in for the keys under `createCluster`. */
const texts = defineStore({
  name: 'texts',
  shards: 4,
  perKey: { text: '' },
  commands: { put: (record, text: string) => (record.text = text) },
  queries: { get: (record) => record.text },
})

async function startCluster(
  assembly: Recoverable,
  consensus: ConsensusFactory,
  ids: readonly string[],
  { replicas = 3, onDisk = false } = {},
) {
  const root = await mkdtemp(join(tmpdir(), 'quorate-recover-'))
  const ports = await freePorts(ids.length)
  const peers = Object.fromEntries(ids.map((id, at) => [id, `ws://127.0.0.1:${ports[at]}`]))
  const stores = new Map<string, OpenHost>()
  const data = (id: string): string => join(root, id)
  const setup = (id: string): HostSetup => ({
    assembly,
    id,
    peers,
    consensus,
    replicas,
    onDisk,
    data: data(id),
    shards: 4,
    intervalMs: 100,
    stores: assembly === 'createCluster' ? [texts] : [],
  })
  async function startOne(id: string): Promise<void> {
    stores.set(id, await openHost(setup(id)))
  }
  async function stopOne(id: string): Promise<void> {
    await stores.get(id)?.close()
  }
  const cluster = {
    data,
    host: (id: string) => stores.get(id) as OpenHost,
    report: (id: string) => reportOf(setup(id)),
    recover: (id: string, decisions: Decisions, used = consensus) =>
      recover({ ...setup(id), consensus: used }, decisions),
    /** Starts lost hosts on empty disks. Only `openStore` adds itself to the shard map. */
    async replace(via: string, ...lost: string[]): Promise<void> {
      for (const id of lost) await cluster.wipe(id)
      await cluster.start(...lost)
      if (assembly === 'openStore') return
      for (const id of lost) await cluster.host(via).cluster.admin.join(id, CALL)
    },
    start: (...some: string[]) => Promise.all(some.map(startOne)),
    stop: (...some: string[]) => Promise.all(some.map(stopOne)),
    wipe: (id: string) => rm(data(id), { recursive: true }),
    /** Starts a host; resolves with the error that it refuses to start or to serve with. */
    async refusal(id: string): Promise<unknown> {
      const error = await startOne(id).then(
        () => cluster.host(id).identity.refused,
        (thrown: unknown) => thrown,
      )
      await stopOne(id)
      return error
    },
    /** Writes all keys, and waits until these hosts have applied them. */
    async write(value: string, ...hosts: [string, ...string[]]): Promise<number[]> {
      const versions = await putAll(cluster.host(hosts[0]), value)
      for (const id of hosts) {
        const replicas = () => cluster.host(id).cluster.host.replicas()
        const barriers = () =>
          Promise.all(replicas().map((replica) => replica.readBarrier('quorum')))
        await expect.poll(barriers, POLL).toBeDefined()
      }
      return versions
    },
  }
  onTestFinished(async () => {
    await cluster.stop(...ids)
    await rm(root, { recursive: true, force: true })
  })
  await cluster.start(...ids)
  await untilReplicated(cluster.host('a'), replicas)
  return cluster
}

/** Resolves with the versions of the keys; records have none. */
async function putAll(host: OpenHost, text: string): Promise<number[]> {
  const { kv } = host
  if (kv) return Promise.all(KEYS.map(async (key) => (await kv.put(key, text, CALL)).version))
  await Promise.all(KEYS.map((key) => host.use(texts).key(key, CALL).put(text)))
  return []
}

function valuesOf(host: OpenHost): Promise<(string | undefined)[]> {
  const { kv } = host
  return Promise.all(
    KEYS.map(async (key) =>
      kv ? (await kv.get(key, CALL))?.text() : host.use(texts).key(key, CALL).get(),
    ),
  )
}

async function untilReplicated(host: OpenHost, copies: number): Promise<void> {
  const { cluster, kv } = host
  // The first call creates the shards of the store.
  if (!kv) await host.use(texts).key('first', CALL).get()
  async function voters(): Promise<number[] | undefined> {
    const { shards, sets } = await cluster.admin.placement()
    return (kv ? shards : sets?.[0]?.shards)?.map((shard) => shard.voters.length)
  }
  await expect.poll(voters, POLL).toEqual([copies, copies, copies, copies])
  await expect
    .poll(async () => (await (kv ?? cluster).status()).failuresTolerated, POLL)
    .toBe((copies - 1) >> 1)
}

/** An algorithm that interrupts the recovery after it has rewritten some groups. */
function interruptedAfter(groups: number, consensus: ConsensusFactory): ConsensusFactory {
  const recovery = consensus.recovery as ConsensusRecovery
  let left = groups
  const forceCommit: ConsensusRecovery['forceCommit'] = (...given) => {
    if (left-- === 0) throw new Error('interrupted')
    return recovery.forceCommit(...given)
  }
  return { ...consensus, recovery: { ...recovery, forceCommit } }
}

describe.each(
  RECOVERABLE.flatMap((assembly) =>
    [raft(TIMING), paxos(TIMING)].map((consensus) => ({
      assembly,
      consensus,
      name: consensus.name,
    })),
  ),
)('recovery of $assembly with $name', ({ assembly, consensus }) => {
  // CI runs each scenario with one algorithm, and in some assemblies.
  const inCiWith = (name: string, ...assemblies: Recoverable[]) => ({
    tags: consensus.name === name && assemblies.includes(assembly) ? [] : ['soak'],
  })

  test.each([consensus.name === 'paxos'])(
    'recovers from one lagging host, fences old disks and grows again (keys on disk: %s)',
    inCiWith('paxos', 'openStore'),
    async (onDisk) => {
      const cluster = await startCluster(assembly, consensus, ['a', 'b', 'c'], { onDisk })
      const options = { lost: ['a', 'b'] }
      await cluster.write('kept', 'c')
      await expect(cluster.recover('c', options)).rejects.toMatchObject({ code: 'STORAGE_LOCKED' })
      await cluster.stop('c')
      await cluster.write('lost', 'a')
      const lostVersions = await cluster.write('lost', 'a')
      // Only a data directory has the addresses to probe.
      const probed = await cluster
        .recover('c', { ...options, dryRun: true })
        .then(({ outcome }) => outcome, String)
      expect(probed).toContain(assembly === 'openStore' ? 'host a is still running' : 'planned')
      await cluster.stop('a', 'b')

      const before = await cluster.report('c')
      const planned = await cluster.recover('c', { ...options, dryRun: true })
      expect(planned.groups.map(({ loss }) => loss)).toEqual(Array(5).fill('possible'))
      expect(await cluster.report('c')).toBe(before)
      for (const groups of [0, 2, 4]) {
        await expect(
          cluster.recover('c', options, interruptedAfter(groups, consensus)),
        ).rejects.toThrow('interrupted')
        expect(String(await cluster.refusal('c'))).toContain('recover')
      }
      expect(await cluster.recover('c', options)).toEqual({ ...planned, outcome: 'recovered' })
      expect((await cluster.recover('c', options)).outcome).toBe('unchanged')

      // The lost hosts return first, and have a quorum of the old cluster.
      await cluster.start('a', 'b')
      await cluster.start('c')
      for (const id of options.lost)
        expect((await cluster.host(id).identity.refused).code).toBe('CLUSTER_MISMATCH')
      expect(await valuesOf(cluster.host('c'))).toEqual(KEYS.map(() => 'kept'))
      expect(Math.min(...(await cluster.write('new', 'c')))).toBeGreaterThan(
        Math.max(...lostVersions),
      )

      await cluster.stop('a', 'b', 'c')
      expect(await cluster.refusal('a')).toMatchObject({ code: 'CLUSTER_MISMATCH' })
      for (const id of options.lost) await cluster.wipe(id)
      // Started before the survivor, the empty hosts wait for it instead of creating another cluster.
      await cluster.start('a', 'b')
      await cluster.start('c')
      for (const id of options.lost) expect(await cluster.host(id).identity.decided).toBe('rejoin')
      if (assembly !== 'openStore')
        for (const id of options.lost) await cluster.host('c').cluster.admin.join(id, CALL)
      await untilReplicated(cluster.host('c'), 3)
      await cluster.stop('c')
      expect(await valuesOf(cluster.host('a'))).toEqual(KEYS.map(() => 'new'))
    },
  )

  test(
    'keeps the most up-to-date of two survivors, also if they are recovered and started one by one',
    inCiWith('raft', 'openStore', 'createCluster'),
    async () => {
      const cluster = await startCluster(assembly, consensus, ['a', 'b', 'c', 'd', 'e'], {
        replicas: 5,
        onDisk: true,
      })
      await cluster.write('old', 'a', 'b')
      await cluster.stop('a', 'b')
      const outdated = await Promise.all(['a', 'b'].map(cluster.report))
      await cluster.start('b')
      await cluster.write('new', 'b')
      await cluster.stop('b', 'c', 'd', 'e')
      const lost = ['c', 'd', 'e']
      const recoverOn = (id: string, reports?: string[]) => cluster.recover(id, { lost, reports })
      await expect(recoverOn('a')).rejects.toThrow('not accounted for: b')
      await expect(recoverOn('b', outdated)).rejects.toThrow('outdated')

      const reports = await Promise.all(['a', 'b'].map(cluster.report))
      expect(await recoverOn('b', reports)).toMatchObject({
        outcome: 'recovered',
        elsewhere: ['a'],
      })
      await cluster.start('b')
      expect(await cluster.refusal('a')).toMatchObject({ code: 'CLUSTER_MISMATCH' })
      expect((await recoverOn('a', reports.toReversed())).outcome).toBe('recovered')
      expect((await recoverOn('a', reports)).outcome).toBe('unchanged')
      await cluster.start('a')
      await cluster.replace('a', 'c')
      await untilReplicated(cluster.host('a'), 3)
      await cluster.stop('b')
      expect(await valuesOf(cluster.host('a'))).toEqual(KEYS.map(() => 'new'))
    },
  )

  // Custom stores do not survive without the map.
  test.runIf(assembly !== 'createCluster')(
    'recreates a lost shard map and lost shards only with allowEmpty, and keeps authentication on',
    inCiWith('raft', 'openStore'),
    async () => {
      const cluster = await startCluster(assembly, consensus, ['a', 'b', 'c', 'd'], { replicas: 2 })
      await cluster.write('kept', 'd')
      const old = cluster.host('d').kv!
      const held = KEYS.map((key) => old.replica(old.shardOf(key)) && 'kept')
      expect(new Set(held).size).toBe(2)
      await old.admin.changeUsers(
        { type: 'add', name: 'root', admin: true, password: { id: 'p', hash: 'h' } },
        CALL,
      )
      await cluster.stop('a', 'b', 'c', 'd')
      const options = { lost: ['a', 'b', 'c'] }
      await expect(cluster.recover('d', options)).rejects.toThrow(
        /no replica survives of shard map, shard \d/,
      )
      const { groups, usersLost } = await cluster.recover('d', { ...options, allowEmpty: true })
      expect(new Set(groups.map(({ loss }) => loss))).toEqual(new Set(['none', 'total']))
      expect(usersLost).toBe(true)

      await cluster.start('d')
      expect(await valuesOf(cluster.host('d'))).toEqual(held)
      await cluster.write('new', 'd')
      await cluster.replace('d', 'a')
      await untilReplicated(cluster.host('d'), 2)
      await expect(cluster.host('a').kv!.forCaller(undefined).get('key-0')).rejects.toMatchObject({
        code: 'UNAUTHORIZED',
      })
    },
  )
})

// CI runs the first assembly.
describe.each(sampledCases(RECOVERABLE))('%s', (assembly) => {
  test.each([
    { consensus: raft(TIMING), kept: ['b'], lost: ['a', 'c'], value: 'acknowledged' },
    { consensus: paxos(TIMING), kept: ['a', 'c'], lost: ['b'], value: 'later' },
  ])(
    'after a history conflict, the cluster is recovered from $kept with their data',
    async ({ consensus, kept, lost, value }) => {
      const cluster = await startCluster(assembly, consensus, ['a', 'b', 'c'])
      const { data, host, start, stop, wipe } = cluster
      const write = (id: string, text: string) => putAll(host(id), text)
      await write('a', 'old')
      await stop('a', 'b', 'c')
      await cp(data('a'), data('copy'), { recursive: true })
      await start('a', 'b')
      await write('b', 'acknowledged')
      await stop('a', 'b')
      await wipe('a')
      await rename(data('copy'), data('a'))
      await start('a', 'c')
      await write('c', 'later')
      expect(String(await cluster.refusal('b'))).toMatch(/history conflict/)
      await Promise.all(['a', 'c'].map((id) => host(id).identity.refused))
      await stop('a', 'b', 'c')
      for (const [id, other] of [
        ['a', 'c'],
        ['c', 'a'],
      ] as const) {
        const both = await Promise.all([id, 'b'].map(cluster.report))
        await expect(cluster.recover('b', { lost: [other], reports: both })).rejects.toThrow(
          'conflicting histories',
        )
      }
      const reports = await Promise.all(kept.map(cluster.report))
      for (const id of kept) await cluster.recover(id, { lost, reports })
      await start(...kept)
      await cluster.replace(kept[0]!, ...lost)
      expect(await valuesOf(host('c'))).toEqual(KEYS.map(() => value))
    },
    240_000,
  )
})

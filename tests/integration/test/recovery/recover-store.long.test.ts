// `recoverStore` on the directories of real stores: what survives, what is refused, and that the cluster grows again.
import { cp, mkdtemp, rename, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { ConsensusFactory, ConsensusRecovery } from '@quorate/core'
import { decodeUtf8, silentLogger } from '@quorate/core'
import type { HostedKv, Kv } from '@quorate/kv'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import type { Store } from 'quorate'
import { openStore, recoverStore, recoveryReport } from 'quorate'
import { describe, expect, onTestFinished, test } from 'vitest'
import { freePorts } from '../support/processes.ts'

const CALL = { timeoutMs: 120_000 }
const POLL = { timeout: 180_000, interval: 200 }
const KEYS = Array.from({ length: 24 }, (_, at) => `key-${at}`)
const TIMING = { electionTimeoutMs: 400 }

async function startCluster(
  consensus: ConsensusFactory,
  ids: readonly string[],
  { replicas = 3, onDisk = false } = {},
) {
  const root = await mkdtemp(join(tmpdir(), 'quorate-recover-'))
  const ports = await freePorts(ids.length)
  const peers = Object.fromEntries(ids.map((id, at) => [id, `ws://127.0.0.1:${ports[at]}`]))
  const stores = new Map<string, Store>()
  const data = (id: string): string => join(root, id)
  async function startOne(id: string): Promise<void> {
    const snapshots = onDisk ? { everyEntries: 4, keepEntries: 1 } : undefined
    const kv = { snapshots, managed: { intervalMs: 100 } }
    stores.set(
      id,
      await openStore({
        id,
        peers,
        data: data(id),
        consensus,
        shards: 4,
        state: onDisk ? 'disk' : 'memory',
        replicas,
        kv,
        host: { logger: silentLogger },
      }),
    )
  }
  async function stopOne(id: string): Promise<void> {
    await stores.get(id)?.close()
  }
  const cluster = {
    data,
    kv: (id: string) => (stores.get(id) as Store).kv as HostedKv,
    start: (...some: string[]) => Promise.all(some.map(startOne)),
    stop: (...some: string[]) => Promise.all(some.map(stopOne)),
    wipe: (id: string) => rm(data(id), { recursive: true }),
    /** Starts a host; resolves with the error that it refuses to start or to serve with. */
    async refusal(id: string): Promise<unknown> {
      const error = await startOne(id).then(
        () => cluster.kv(id).identity.refused,
        (thrown: unknown) => thrown,
      )
      await stopOne(id)
      return error
    },
    /** Writes all keys, and waits until these hosts have applied them. */
    async write(value: string, ...hosts: [string, ...string[]]): Promise<number[]> {
      const versions = await Promise.all(
        KEYS.map(async (key) => (await cluster.kv(hosts[0]).put(key, value, CALL)).version),
      )
      for (const id of hosts) {
        for (const shard of [0, 1, 2, 3]) {
          await expect
            .poll(
              async () => void (await cluster.kv(id).replica(shard)?.readBarrier('quorum')),
              POLL,
            )
            .toBeUndefined()
        }
      }
      return versions
    },
  }
  onTestFinished(async () => {
    await cluster.stop(...ids)
    await rm(root, { recursive: true, force: true })
  })
  await cluster.start(...ids)
  await untilReplicated(cluster.kv('a'), replicas)
  return cluster
}

async function valuesOf(kv: Kv): Promise<(string | undefined)[]> {
  const entries = await Promise.all(KEYS.map((key) => kv.get(key, CALL)))
  return entries.map((entry) => entry && decodeUtf8(entry.value))
}

async function untilReplicated(kv: Kv, copies: number): Promise<void> {
  await expect
    .poll(async () => (await kv.admin.placement()).shards.map(({ voters }) => voters.length), POLL)
    .toEqual([copies, copies, copies, copies])
  await expect.poll(async () => (await kv.status()).failuresTolerated, POLL).toBe((copies - 1) >> 1)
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

describe.each<ConsensusFactory>([raft(TIMING), paxos(TIMING)])(
  'recoverStore with $name',
  (consensus) => {
    // CI runs each scenario with one algorithm.
    const inCiWith = (name: string) => ({ tags: consensus.name === name ? [] : ['soak'] })

    test.each([consensus.name === 'paxos'])(
      'recovers from one lagging host, fences old disks and grows again (keys on disk: %s)',
      inCiWith('paxos'),
      async (onDisk) => {
        const cluster = await startCluster(consensus, ['a', 'b', 'c'], { onDisk })
        const options = { data: cluster.data('c'), lost: ['a', 'b'] }
        await cluster.write('kept', 'c')
        await expect(recoverStore(options)).rejects.toMatchObject({ code: 'STORAGE_LOCKED' })
        await cluster.stop('c')
        await cluster.write('lost', 'a')
        const lostVersions = await cluster.write('lost', 'a')
        await expect(recoverStore(options)).rejects.toThrow('host a is still running')
        await cluster.stop('a', 'b')

        const before = await recoveryReport(options)
        const planned = await recoverStore({ ...options, dryRun: true })
        expect(planned.groups.map(({ loss }) => loss)).toEqual(Array(5).fill('possible'))
        expect(await recoveryReport(options)).toBe(before)
        for (const groups of [0, 2, 4]) {
          await expect(
            recoverStore({ ...options, consensus: interruptedAfter(groups, consensus) }),
          ).rejects.toThrow('interrupted')
          expect(String(await cluster.refusal('c'))).toContain('recover')
        }
        expect(await recoverStore(options)).toEqual({ ...planned, outcome: 'recovered' })
        expect((await recoverStore(options)).outcome).toBe('unchanged')

        // The lost hosts return first, and have a quorum of the old cluster.
        await cluster.start('a', 'b')
        await cluster.start('c')
        for (const id of options.lost)
          expect((await cluster.kv(id).identity.refused).code).toBe('CLUSTER_MISMATCH')
        expect(await valuesOf(cluster.kv('c'))).toEqual(KEYS.map(() => 'kept'))
        expect(Math.min(...(await cluster.write('new', 'c')))).toBeGreaterThan(
          Math.max(...lostVersions),
        )

        await cluster.stop('a', 'b', 'c')
        expect(await cluster.refusal('a')).toMatchObject({ code: 'CLUSTER_MISMATCH' })
        for (const id of options.lost) await cluster.wipe(id)
        // Started before the survivor, the empty hosts bootstrap another cluster, which must give way.
        await cluster.start('a', 'b')
        await Promise.all(options.lost.map((id) => cluster.kv(id).identity.decided))
        await cluster.start('c')
        await Promise.all(options.lost.map((id) => cluster.kv(id).identity.refused))
        await cluster.stop('a', 'b')
        for (const id of options.lost) await cluster.wipe(id)
        await cluster.start('a', 'b')
        await untilReplicated(cluster.kv('c'), 3)
        await cluster.stop('c')
        expect(await valuesOf(cluster.kv('a'))).toEqual(KEYS.map(() => 'new'))
      },
    )

    test(
      'keeps the most up-to-date of two survivors, also if they are recovered and started one by one',
      inCiWith('raft'),
      async () => {
        const cluster = await startCluster(consensus, ['a', 'b', 'c', 'd', 'e'], {
          replicas: 5,
          onDisk: true,
        })
        await cluster.write('old', 'a', 'b')
        await cluster.stop('a', 'b')
        const reportOf = (id: string): Promise<string> => recoveryReport({ data: cluster.data(id) })
        const outdated = await Promise.all(['a', 'b'].map(reportOf))
        await cluster.start('b')
        await cluster.write('new', 'b')
        await cluster.stop('b', 'c', 'd', 'e')
        const lost = ['c', 'd', 'e']
        const recover = (id: string, reports?: string[]) =>
          recoverStore({ data: cluster.data(id), lost, reports })
        await expect(recover('a')).rejects.toThrow('not accounted for: b')
        await expect(recover('b', outdated)).rejects.toThrow('outdated')

        const reports = await Promise.all(['a', 'b'].map(reportOf))
        expect(await recover('b', reports)).toMatchObject({
          outcome: 'recovered',
          elsewhere: ['a'],
        })
        await cluster.start('b')
        expect(await cluster.refusal('a')).toMatchObject({ code: 'CLUSTER_MISMATCH' })
        expect((await recover('a', reports.toReversed())).outcome).toBe('recovered')
        expect((await recover('a', reports)).outcome).toBe('unchanged')
        await cluster.start('a')
        await cluster.wipe('c')
        await cluster.start('c')
        await untilReplicated(cluster.kv('a'), 3)
        await cluster.stop('b')
        expect(await valuesOf(cluster.kv('a'))).toEqual(KEYS.map(() => 'new'))
      },
    )

    test(
      'recreates a lost shard map and lost shards only with allowEmpty, and keeps authentication on',
      inCiWith('raft'),
      async () => {
        const cluster = await startCluster(consensus, ['a', 'b', 'c', 'd'], { replicas: 2 })
        await cluster.write('kept', 'd')
        const old = cluster.kv('d')
        const held = KEYS.map((key) => old.replica(old.shardOf(key)) && 'kept')
        expect(new Set(held).size).toBe(2)
        await old.admin.changeUsers(
          { type: 'add', name: 'root', admin: true, password: { id: 'p', hash: 'h' } },
          CALL,
        )
        await cluster.stop('a', 'b', 'c', 'd')
        const options = { data: cluster.data('d'), lost: ['a', 'b', 'c'] }
        await expect(recoverStore(options)).rejects.toThrow(
          /no replica survives of shard map, shard \d/,
        )
        const { groups, usersLost } = await recoverStore({ ...options, allowEmpty: true })
        expect(new Set(groups.map(({ loss }) => loss))).toEqual(new Set(['none', 'total']))
        expect(usersLost).toBe(true)

        await cluster.start('d')
        expect(await valuesOf(cluster.kv('d'))).toEqual(held)
        await cluster.write('new', 'd')
        await cluster.wipe('a')
        await cluster.start('a')
        await untilReplicated(cluster.kv('d'), 2)
        await expect(cluster.kv('a').forCaller(undefined).get('key-0')).rejects.toMatchObject({
          code: 'UNAUTHORIZED',
        })
      },
    )
  },
)

test.each([
  { consensus: raft(TIMING), kept: ['b'], lost: ['a', 'c'], value: 'acknowledged' },
  { consensus: paxos(TIMING), kept: ['a', 'c'], lost: ['b'], value: 'later' },
])(
  'after a history conflict, the cluster is recovered from $kept with their data',
  async ({ consensus, kept, lost, value }) => {
    const cluster = await startCluster(consensus, ['a', 'b', 'c'])
    const { data, kv, start, stop, wipe } = cluster
    const write = (id: string, text: string) =>
      Promise.all(KEYS.map((key) => kv(id).put(key, text, CALL)))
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
    await Promise.all(['a', 'c'].map((id) => kv(id).identity.refused))
    await stop('a', 'b', 'c')
    for (const [id, other] of [
      ['a', 'c'],
      ['c', 'a'],
    ] as const) {
      const both = await Promise.all([id, 'b'].map((one) => recoveryReport({ data: data(one) })))
      await expect(recoverStore({ data: data('b'), lost: [other], reports: both })).rejects.toThrow(
        'conflicting histories',
      )
    }
    const reports = await Promise.all(kept.map((id) => recoveryReport({ data: data(id) })))
    for (const id of kept) await recoverStore({ data: data(id), lost, reports })
    await Promise.all(lost.map(wipe))
    await start(...kept)
    await start(...lost)
    for (const key of KEYS) expect((await kv('c').get(key, CALL))?.text()).toBe(value)
  },
  240_000,
)

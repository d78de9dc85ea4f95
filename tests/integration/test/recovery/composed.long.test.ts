// What only the recovery of a composed host has: its journal in the storage, and the mistakes that its options allow.
import { createReadStream } from 'node:fs'
import { cp, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import {
  clusterRecoveryReport,
  createCluster,
  defineStore,
  hostStore,
  recoverCluster,
  untilCaughtUp,
} from '@quorate/cluster'
import type { Cluster, RecoverClusterOptions, StandaloneCluster } from '@quorate/cluster'
import { silentLogger } from '@quorate/core'
import type { ConsensusFactory, HostStorage, LogStorage } from '@quorate/core'
import { createKv, recoverKv } from '@quorate/kv'
import type { KvOptions } from '@quorate/kv'
import { createLog } from '@quorate/log'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { hashRing, rangeTable } from '@quorate/ring'
import { createHost, replicate, switchable } from '@quorate/runtime'
import { fsStorage } from '@quorate/storage-fs'
import { memoryDisk, memoryStorage } from '@quorate/storage-memory'
import { memoryNetwork } from '@quorate/transport-memory'
import { openStore, recoverStore } from 'quorate'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { freePorts } from '../support/processes.ts'
import { openHost, recover, reportOf } from './recoverable.ts'
import type { HostSetup, Recoverable } from './recoverable.ts'

const CALL = { timeoutMs: 120_000 }
const POLL = { timeout: 120_000, interval: 20 }
const TIMING = { electionTimeoutMs: 300, heartbeatIntervalMs: 50 }
const KEYS = ['one', 'two', 'three', 'four', 'five', 'six']
const tally = defineStore({
  name: 'tally',
  shards: 2,
  perKey: { count: 0 },
  commands: { add: (state) => ++state.count },
})

async function temporary(): Promise<string> {
  const root = await mkdtemp(join(tmpdir(), 'quorate-composed-'))
  onTestFinished(() => rm(root, { recursive: true, force: true }))
  return root
}

/** Hosts of `createCluster` on memory disks. */
function memoryCluster(members: readonly string[], consensus: ConsensusFactory = raft(TIMING)) {
  const network = memoryNetwork()
  const disks = new Map(members.map((id) => [id, memoryDisk()]))
  const storage = (id: string) => memoryStorage({ disk: disks.get(id) })
  async function startOne(id: string) {
    const own = storage(id)
    const options = { id, storage: own, logger: silentLogger, drainTimeoutMs: 0 }
    const host = await createHost({ ...options, transport: network.transport() })
    const cluster = await createCluster({ host, consensus, members, intervalMs: 30 })
    const store = hostStore(cluster, tally)
    async function close(): Promise<void> {
      for (const part of [store, cluster, host]) await part.close()
    }
    onTestFinished(close)
    const addToAll = async () => [
      ...new Set(await Promise.all(KEYS.map((key) => store.key(key, CALL).add()))),
    ]
    return { host, cluster, storage: own, addToAll, close }
  }
  return {
    startOne,
    /** Starts all members, and leaves the count 1 in every record. */
    async bootstrap() {
      const hosts = await Promise.all(members.map(startOne))
      await hosts[0]!.addToAll()
      await settled(hosts.map(({ cluster }) => cluster))
      return hosts
    },
    report: (id: string) => clusterRecoveryReport({ id, storage: storage(id), consensus }),
    recover: (id: string, options: Partial<RecoverClusterOptions>) =>
      recoverCluster({ id, storage: storage(id), consensus, lost: [], ...options }),
  }
}

/** Waits until every replica has all committed entries. */
async function settled(clusters: readonly Cluster[]): Promise<void> {
  for (const cluster of clusters) {
    await untilCaughtUp(cluster, CALL)
    // Whatever its timeout, a barrier fails if an election outlasts `readTimeoutMs`.
    const barriers = (): Promise<number[]> =>
      Promise.all(cluster.host.replicas().map((replica) => replica.readBarrier('quorum', CALL)))
    await expect.poll(barriers, POLL).toBeDefined()
  }
}

const closeAll = (hosts: readonly { close(): Promise<void> }[]) =>
  Promise.all(hosts.map((host) => host.close()))
const refusal = (code: string, text: string) => ({
  code,
  message: expect.stringContaining(text) as string,
})

test('recoverCluster refuses ordinary mistakes with a remedy, and changes nothing', async () => {
  const { bootstrap, startOne, recover: recoverOn, report } = memoryCluster(['a', 'b', 'c'])
  const hosts = await bootstrap()
  const lost = ['b', 'c']
  await expect(recoverOn('a', { lost })).rejects.toMatchObject(
    refusal('STORAGE_LOCKED', 'stop the host'),
  )
  await expect(recoverOn('a', { lost, storage: hosts[0]!.storage })).rejects.toMatchObject(
    refusal('CLOSED', 'a new storage'),
  )
  const outdated = await hosts[1]!.close().then(() => report('b'))
  hosts[1] = await startOne('b')
  expect(await hosts[0]!.addToAll()).toEqual([2])
  await settled(hosts.map(({ cluster }) => cluster))
  await closeAll(hosts)

  const before = await Promise.all([report('a'), report('b')])
  const mistakes: [Partial<RecoverClusterOptions>, string, string][] = [
    [{ consensus: paxos() }, 'STORAGE_ALGORITHM_MISMATCH', 'written with raft, not paxos'],
    [{ id: 'b' }, 'CLUSTER_MISMATCH', 'the options id and cluster'],
    [{ name: 'other' }, 'INVALID_OPTIONS', "use recoverCluster with name: 'cluster'"],
    [{ storage: memoryStorage() }, 'INVALID_OPTIONS', 'check its path'],
    [{ lost: ['c'] }, 'INVALID_ARGUMENT', 'not accounted for: b'],
    [{ lost: ['b', 'c', 'x'] }, 'INVALID_ARGUMENT', 'has no host "x"'],
    [{ lost: ['a', 'b', 'c'] }, 'INVALID_ARGUMENT', 'a is named twice'],
    [{ lost: 'b,c' as never }, 'INVALID_OPTIONS', 'lost must be an array'],
    [{ dryrun: true } as never, 'INVALID_OPTIONS', 'dryRun'],
    [{ reports: ['a.json'] }, 'INVALID_ARGUMENT', 'not a recovery report'],
    [{ reports: [before[1]], lost: ['a', 'c'] }, 'CONFLICT', 'report of host a is missing'],
  ]
  for (const [options, code, text] of mistakes)
    await expect(recoverOn('a', { lost, ...options })).rejects.toMatchObject(refusal(code, text))
  await expect(recoverOn('b', { lost: ['a', 'c'], reports: [outdated] })).rejects.toMatchObject(
    refusal('CONFLICT', 'outdated'),
  )
  expect((await recoverOn('a', { lost: ['c'], reports: before })).outcome).toBe('unchanged')
  const planned = await recoverOn('a', { lost, dryRun: true })
  expect(planned.outcome).toBe('planned')
  expect(await Promise.all([report('a'), report('b')])).toEqual(before)

  expect(await recoverOn('a', { lost })).toEqual({ ...planned, outcome: 'recovered' })
  const survivor = await startOne('a')
  expect(await survivor.addToAll()).toEqual([3])
  await survivor.close()
  expect((await recoverOn('a', { lost })).outcome).toBe('unchanged')
})

test('a survivor without the shard map must account for all hosts, and empties nothing unasked', async () => {
  const { bootstrap, recover: recoverOn } = memoryCluster(['a', 'b', 'c', 'd'])
  await closeAll(await bootstrap())
  await expect(recoverOn('d', { lost: ['a', 'b'] })).rejects.toThrow('not accounted for: c')
  const lost = ['a', 'b', 'c']
  await expect(recoverOn('d', { lost })).rejects.toThrow(
    /no replica survives of shard map, group cluster-s/,
  )
  await expect(recoverOn('d', { lost, allowEmpty: true, consensus: paxos() })).rejects.toThrow(
    'not paxos',
  )
})

test('a cluster that has changed its algorithm is recovered only with both', async () => {
  const both = switchable(raft(TIMING), paxos(TIMING))
  const { bootstrap, startOne, recover: recoverOn } = memoryCluster(['a', 'b', 'c'], both)
  const hosts = await bootstrap()
  await hosts[0]!.cluster.admin.setConsensus('paxos', CALL)
  await expect
    .poll(() => hosts[0]!.host.replicas().map((replica) => replica.consensus().algorithm), POLL)
    .toEqual(['paxos', 'paxos', 'paxos'])
  await closeAll(hosts)
  const lost = ['b', 'c']
  for (const consensus of [raft(), paxos()])
    await expect(recoverOn('a', { lost, consensus })).rejects.toMatchObject(
      refusal('STORAGE_ALGORITHM_MISMATCH', 'switchable(raft(), paxos())'),
    )
  await recoverOn('a', { lost, consensus: switchable(paxos(), raft()) })
  expect(await (await startOne('a')).addToAll()).toEqual([2])
})

test('recoverCluster recovers the topics that the cluster places, and warns of a group of the application', async () => {
  const members = ['a', 'b', 'c']
  const { bootstrap, startOne, recover: recoverOn } = memoryCluster(members)
  const [directory, hosts] = [await temporary(), await bootstrap()]
  const logs = await Promise.all(
    hosts.map(({ host, cluster }) =>
      createLog({ host, cluster, consensus: raft(TIMING), directory }),
    ),
  )
  const own = { group: 'own', consensus: raft(TIMING), voters: members, initial: {}, commands: {} }
  await Promise.all(hosts.map(({ host }) => replicate(host, own)))
  await logs[0]!.createTopic('orders')
  await logs[0]!.append('orders', [{ value: 'before' }])
  await settled(hosts.map(({ cluster }) => cluster))
  await closeAll(logs).then(() => closeAll(hosts))

  const { warnings } = await recoverOn('a', { lost: ['b', 'c'] })
  expect(warnings).toEqual([expect.stringContaining('stay as they are: own;')])
  const { host, cluster } = await startOne('a')
  await using log = await createLog({ host, cluster, consensus: raft(TIMING), directory })
  await log.append('orders', [{ value: 'after' }])
  const values: string[] = []
  for await (const { value } of log.read('orders', 0)) values.push(Buffer.from(value!).toString())
  expect(values).toEqual(['before', 'after'])
})

test('recoverCluster refuses a host with topics on fixed hosts', async () => {
  const members = ['a', 'b', 'c']
  const { bootstrap, recover: recoverOn } = memoryCluster(members)
  const [directory, hosts] = [await temporary(), await bootstrap()]
  const logs = await Promise.all(
    hosts.map(({ host }) => createLog({ host, consensus: raft(TIMING), members, directory })),
  )
  await logs[0]!.createTopic('orders')
  await closeAll(logs).then(() => closeAll(hosts))
  await expect(recoverOn('a', { lost: ['b', 'c'] })).rejects.toMatchObject(
    refusal('NOT_SUPPORTED', 'offlineLog'),
  )
})

describe('recoverKv', () => {
  const members = ['a', 'b']
  const ring = (shards: number) => hashRing({ members, shards, replicas: 2 })
  const managed = { intervalMs: 30 }

  function memoryKv() {
    const [network, disks] = [memoryNetwork(), { a: memoryDisk(), b: memoryDisk() }]
    const parts = (id: 'a' | 'b') => ({ id, storage: memoryStorage({ disk: disks[id] }) })
    const consensus = raft(TIMING)
    return {
      async start(id: 'a' | 'b', options: Pick<KvOptions, 'partitioner' | 'managed'>) {
        const quiet = { logger: silentLogger, drainTimeoutMs: 0 }
        const host = await createHost({ ...parts(id), ...quiet, transport: network.transport() })
        const kv = await createKv({ host, consensus, ...options })
        const close = () => kv.close().then(() => host.close())
        onTestFinished(close)
        return { kv, close }
      },
      recoverA: (partitioner: KvOptions['partitioner']) =>
        recoverKv({ ...parts('a'), consensus, partitioner, lost: ['b'] }),
    }
  }

  test.each([
    ['sorted ranges', rangeTable({ members, replicas: 2 }), undefined],
    ['resharded keys whose options name the new number of shards', ring(2), 4],
  ])('recovers %s', async (_, initial, shards) => {
    const { start, recoverA } = memoryKv()
    const options = { partitioner: initial, managed }
    const hosts = await Promise.all([start('a', options), start('b', options)])
    const [{ kv }] = hosts
    for (const key of KEYS) await kv.put(key, 'kept', CALL)
    if (shards !== undefined) {
      await kv.admin.reshard(shards, CALL)
      const steps = async () => (await kv.admin.placement()).reshards?.[0]?.floors.length
      await vi.waitUntil(async () => (await steps()) === 2, POLL)
    }
    await settled([kv.cluster!])
    await closeAll(hosts)
    const partitioner = shards === undefined ? initial : ring(shards)
    expect(await recoverA(partitioner)).toMatchObject({ outcome: 'recovered', usersLost: false })
    const survivor = await start('a', { partitioner, managed })
    for (const key of KEYS) expect((await survivor.kv.get(key, CALL))?.text()).toBe('kept')
  })

  test('refuses a store that is not managed', async () => {
    const { start, recoverA } = memoryKv()
    const options = { partitioner: ring(2) }
    const hosts = await Promise.all([start('a', options), start('b', options)])
    await hosts[0].kv.put('key', 'kept', CALL)
    await closeAll(hosts)
    await expect(recoverA(ring(2))).rejects.toMatchObject(
      refusal('NOT_SUPPORTED', 'recover-a-group.md'),
    )
  })
})

/** Stops the initial members of a new cluster after it has stored the count 1 in every record. */
async function stoppedCluster(
  assembly: Recoverable,
  ids: readonly string[],
): Promise<(id: string, data?: string) => HostSetup> {
  const [root, ports] = [await temporary(), await freePorts(ids.length)]
  const peers = Object.fromEntries(ids.map((id, at) => [id, `ws://127.0.0.1:${ports[at]}`]))
  const shared = {
    assembly,
    peers,
    consensus: raft(TIMING),
    shards: 2,
    intervalMs: 30,
    stores: [tally],
  }
  const setup = (id: string, data = 'data'): HostSetup => ({
    ...shared,
    id,
    data: join(root, data),
    replicas: ids.length,
  })
  const hosts = await Promise.all(ids.map((id) => openHost(setup(id))))
  try {
    for (const key of KEYS) {
      await hosts[0]!.use(tally).key(key, CALL).add()
      await hosts[0]!.kv?.put(key, 'kept', CALL)
    }
    await settled(hosts.map(({ cluster }) => cluster))
  } finally {
    await closeAll(hosts)
  }
  return setup
}

/** A storage whose process ends after some changes. */
function interruptedAfter(changes: number, storage: HostStorage): HostStorage {
  let left = changes
  function guarded<Part extends HostStorage | LogStorage>(part: Part): Part {
    return new Proxy(part, {
      get(target, name) {
        const value: unknown = Reflect.get(target, name)
        if (typeof value !== 'function') return value
        return (...given: unknown[]): unknown => {
          if ((name === 'write' || name === 'drop') && left-- <= 0) throw new Error('interrupted')
          const result: unknown = value.apply(target, given)
          return name === 'group' ? guarded(result as LogStorage) : result
        }
      },
    })
  }
  return guarded(storage)
}

describe.each<[Recoverable, string[], string[]]>([
  ['createCluster', ['a'], ['b']],
  ['createCluster', ['a', 'b'], ['c', 'd']],
  ['createKv', ['a'], ['b']],
  ['createKv', ['a', 'b'], ['c', 'd']],
])('%s with the survivors %j', (assembly, survivors, lost) => {
  const tags = assembly === 'createCluster' && survivors.length === 1 ? [] : ['soak']
  test(
    'a recovery that is interrupted before any write resumes with the same plan',
    { tags },
    async () => {
      const setup = await stoppedCluster(assembly, [...survivors, ...lost])
      const reports = await Promise.all(survivors.map((id) => reportOf(setup(id))))
      // A single survivor has only the journal.
      const decisions = { lost, reports: survivors.length > 1 ? reports : undefined }
      const { groups } = await recover(setup('a'), { ...decisions, dryRun: true })
      const [seen, plans] = [new Set<string>(), [] as unknown[]]
      for (let changes = 0, isDone = false; !isDone; changes++) {
        const copy = (id: string) => setup(id, `copy-${changes}`)
        await cp(setup('a').data, copy('a').data, { recursive: true })
        const failures = new Set<unknown>()
        for (const id of survivors) {
          const storage = interruptedAfter(changes, fsStorage(join(copy(id).data, id)))
          await recover(copy(id), { ...decisions, storage }).catch((error: Error) =>
            failures.add(error.message),
          )
          if (!(await reportOf(copy(id))).includes('"isRecovering":true')) continue
          await expect(openHost(copy(id))).rejects.toThrow(
            assembly === 'createKv' ? 'recoverKv' : 'run recoverCluster again',
          )
          seen.add('refused')
        }
        isDone = failures.size === 0
        expect([...failures]).toEqual(isDone ? [] : ['interrupted'])
        for (const id of survivors) {
          const result = await recover(copy(id), decisions)
          seen.add(result.outcome)
          if (result.outcome === 'recovered') plans.push(result.groups)
        }
        const hosts = await Promise.all(survivors.map((id) => openHost(copy(id))))
        try {
          for (const key of KEYS) {
            expect(await hosts.at(-1)!.use(tally).key(key, CALL).add()).toBe(2)
            const entry = await hosts[0]!.kv?.get(key, CALL)
            expect(entry?.text()).toBe(assembly === 'createKv' ? 'kept' : undefined)
          }
          const ids = hosts.map(({ identity }) => identity.status().recoveryId)
          for (const id of ids) seen.add(`recovery ${id}`)
        } finally {
          await closeAll(hosts)
        }
      }
      expect(plans).toEqual(plans.map(() => groups))
      expect([...seen].toSorted()).toEqual([
        'recovered',
        expect.stringMatching(/^recovery [\da-f]{32}$/),
        'refused',
        'unchanged',
      ])
    },
  )
})

test('each recovery call refuses the data of another assembly, and names the right call', async () => {
  const [ofStore, ofCluster] = await Promise.all([
    stoppedCluster('openStore', ['a', 'b']),
    stoppedCluster('createCluster', ['a', 'b']),
  ])
  const options = (directory: string) => ({
    id: 'a',
    consensus: raft(),
    lost: ['b'],
    storage: fsStorage(directory),
  })
  const [{ data }, composed] = [ofStore('a'), ofCluster('a').data]
  const before = await reportOf(ofStore('a'))
  for (const name of [undefined, 'kv'])
    await expect(recoverCluster({ ...options(join(data, 'a')), name })).rejects.toMatchObject(
      refusal(
        'INVALID_OPTIONS',
        'recoverStore for a data directory of openStore or quorate serve, and recoverKv',
      ),
    )
  await expect(recoverCluster(options(data))).rejects.toMatchObject({ code: 'INVALID_OPTIONS' })
  const partitioner = hashRing({ members: ['a', 'b'], shards: 3, replicas: 2 })
  await expect(recoverKv({ ...options(join(data, 'a')), partitioner })).rejects.toThrow(
    'has another partitioner',
  )
  await expect(recoverKv({ ...options(join(composed, 'a')), partitioner })).rejects.toThrow(
    'use recoverCluster',
  )
  for (const directory of [composed, join(composed, 'a')])
    await expect(recoverStore({ data: directory, lost: ['b'] })).rejects.toThrow('recoverCluster')
  expect(await reportOf(ofStore('a'))).toBe(before)
})

test.each(['cluster', 'kv'])(
  'openStore refuses the data of the cluster "%s", and its advice moves the stores',
  async (name) => {
    const root = await temporary()
    const [data, backup] = [join(root, 'old'), join(root, 'cluster.qbk')]
    async function composed(
      work: (cluster: StandaloneCluster, count: number) => unknown,
    ): Promise<void> {
      const parts = { storage: fsStorage(join(data, 'a')), transport: memoryNetwork().transport() }
      await using host = await createHost({ id: 'a', logger: silentLogger, ...parts })
      await using cluster = await createCluster({
        host,
        name,
        consensus: raft(TIMING),
        members: ['a'],
      })
      await using store = hostStore(cluster, tally)
      await work(cluster, await store.key('key', CALL).add())
    }
    await composed(() => {})
    const options = { id: 'a', stores: [tally], host: { logger: silentLogger } }
    await expect(openStore({ ...options, data })).rejects.toMatchObject(
      refusal('INVALID_OPTIONS', 'cluster.backup()'),
    )
    await composed(async (cluster, count) => {
      expect(count).toBe(2)
      await writeFile(backup, cluster.backup(), { mode: 0o600, flush: true })
    })
    await using target = await openStore({ ...options, data: join(root, 'new') })
    await target.kv.restore(() => createReadStream(backup))
    expect(await target.use(tally).key('key', CALL).add()).toBe(3)
  },
)

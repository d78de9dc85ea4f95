// Only a `lease` read delays the failover of a store's shard (ADR 110). Hosts have default timeouts, and all times are simulated.
import { decodeUtf8 } from '@quorate/core'
import type { KvClient } from '@quorate/kv'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import type { SimCluster } from '@quorate/sim'
import { describe, expect, onTestFailed, onTestFinished, test } from 'vitest'
import { serveRedis } from '../../../../packages/resp/src/index.ts'
import { rawClient, sendLines } from '@quorate/test-support/resp/raw-client'
import { dial } from '../simulation/store/clients.ts'
import { simKv } from '../simulation/store/store.ts'
import type { Algorithm, SimKv } from '../simulation/store/store.ts'

const SEED = Number(process.env.SOAK_SEED ?? 1)
const HOSTS = ['a', 'b', 'c']
const ELECTION_TIMEOUT_MS = 1_000
const FAST_MS = 0.4 * ELECTION_TIMEOUT_MS

/** A store whose two shards host a leads, and a client that has written one key of each. */
class Scene {
  readonly store: SimKv
  readonly cluster: SimCluster
  kv!: KvClient
  x = ''
  y = ''

  constructor(store: SimKv) {
    this.store = store
    this.cluster = store.cluster
  }

  static async open(algorithm: Algorithm, isOnDisk = false): Promise<Scene> {
    const scene = new Scene(
      await simKv({
        seed: SEED,
        algorithm,
        members: HOSTS,
        spares: [],
        shards: 2,
        replicas: 3,
        snapshots: { everyEntries: 1_000, keepEntries: 100 },
        intervalMs: 1_000,
        replaceAfterMs: 60_000,
        lagEntriesMax: 64,
        balanceLeaders: false,
        reportsGonePeers: true,
        databases: isOnDisk ? new Map(HOSTS.map((id) => [id, 65_536])) : undefined,
      }),
    )
    onTestFailed(() => console.error(`SOAK_SEED=${SEED}`))
    onTestFinished(() => scene.cluster.close())
    for (const id of HOSTS) scene.cluster.start(id)
    await scene.pass(4_000)
    const kv = (scene.kv = await scene.client('client'))
    const keys = Array.from({ length: 50 }, (_, at) => `key/${at}`)
    ;[scene.x = '', scene.y = ''] = [0, 1].map((n) => keys.find((key) => kv.shardOf(key) === n))
    for (const shard of [0, 1]) await scene.run(kv.admin.transferLeader(shard, 'a'))
    await scene.pass(2_000)
    await scene.putBoth('0')
    return scene
  }

  client(name: string): Promise<KvClient> {
    return this.run(dial(this.cluster.client(name), HOSTS))
  }

  async pass(ms: number): Promise<void> {
    await this.run(new Promise<void>((resolve) => this.cluster.after(ms, resolve)))
  }

  async run<T>(work: Promise<T>): Promise<T> {
    let isOver = false
    work.finally(() => (isOver = true)).catch(() => {})
    await this.cluster.run(this.cluster.nowMs + 30_000, () => isOver)
    if (!isOver) throw new Error('the call has not ended', { cause: this.cluster.failure?.error })
    return work
  }

  async putBoth(value: string): Promise<void> {
    await this.run(Promise.all([this.x, this.y].map((key) => this.kv.put(key, value))))
  }

  /** Adds 1 to both keys, and returns the values that each attempt has read. */
  async increment(kv = this.kv): Promise<string[]> {
    const attempts: string[] = []
    const keys = [this.x, this.y]
    await this.run(
      kv.atomically(async (tx) => {
        const values = await Promise.all(keys.map(async (key) => decodeUtf8((await tx.get(key))!)))
        attempts.push(values.join())
        for (const [at, key] of keys.entries()) tx.put(key, `${Number(values[at]) + 1}`)
      }),
    )
    return attempts
  }

  /** Sends commands in one write to a Redis server on the simulated clock, and returns its replies. */
  async redis(...commands: string[]): Promise<unknown[]> {
    const { clock } = this.cluster.client('redis')
    const server = await serveRedis(this.kv, { port: 0, clock })
    const client = await rawClient(server.port)
    let isOver = false
    const ask = async (): Promise<unknown[]> => {
      const all = await sendLines(client, ...commands)
      client.socket.destroy()
      await server.close()
      return all
    }
    const replies = ask().finally(() => (isOver = true))
    // Sockets need turns of the real event loop.
    const step = async (): Promise<boolean> => {
      await this.pass(1)
      await new Promise((resolve) => setImmediate(resolve))
      return isOver
    }
    while (!(await step()));
    return replies
  }

  /** Kills the leader once its followers know of any lease, and returns the time until `call` succeeds. */
  async failoverMs(call: () => Promise<unknown> = () => this.putBoth('1')): Promise<number> {
    await this.pass(300)
    const killedMs = this.cluster.nowMs
    this.cluster.crash('a')
    await call()
    return this.cluster.nowMs - killedMs
  }
}

describe.each<Algorithm>([
  { name: 'raft', consensus: raft() },
  { name: 'paxos', consensus: paxos(), promises: { leaderPerEpoch: false } },
])('$name', (algorithm) => {
  test('failover takes an election timeout after a lease read', async () => {
    const scene = await Scene.open(algorithm)
    await scene.run(scene.kv.get(scene.x, { consistency: 'lease' }))
    expect(await scene.failoverMs()).toBeGreaterThan(0.9 * ELECTION_TIMEOUT_MS)
  })

  test('a follower sends a pending read to the new leader at once', async () => {
    const scene = await Scene.open(algorithm)
    const read = (id: string): Promise<unknown> =>
      scene.store.kv(id)!.replica(0)!.readBarrier('quorum')
    const reads = (): Promise<unknown> => scene.run(Promise.all(['b', 'c'].map(read)))
    expect(await scene.failoverMs(reads)).toBeLessThan(0.25 * ELECTION_TIMEOUT_MS)
  })

  test.each(['memory', 'disk'])(
    'failover is fast between transactions, with state: %s',
    async (state) => {
      const scene = await Scene.open(algorithm, state === 'disk')
      expect(await scene.increment()).toEqual(['0,0'])
      expect(await scene.increment()).toEqual(['1,1'])
      const next = async (): Promise<void> => expect(await scene.increment()).toEqual(['2,2'])
      expect(await scene.failoverMs(next)).toBeLessThan(FAST_MS)
    },
  )

  test('failover is fast after a scan in a transaction and a lock', async () => {
    const scene = await Scene.open(algorithm)
    const { kv } = scene
    await scene.run(
      kv.atomically(async (tx) => {
        for await (const entry of tx.scan({ prefix: 'key/' })) tx.put(entry.keyText(), '1')
      }),
    )
    await scene.run(kv.lock('lock').then((lock) => lock.release()))
    expect(await scene.failoverMs()).toBeLessThan(FAST_MS)
  })

  test('failover is fast after a read has waited for an abandoned transaction', async () => {
    const scene = await Scene.open(algorithm)
    const { kv, x, y } = scene
    const onPhase = (phase: string): Promise<void> =>
      phase === 'resolve' ? new Promise(() => {}) : Promise.resolve()
    await scene.run(kv.atomically((tx) => [x, y].forEach((key) => tx.put(key, '1')), { onPhase }))
    expect((await scene.run(kv.get(y)))?.text()).toBe('1')
    expect(await scene.failoverMs()).toBeLessThan(FAST_MS)
  })

  test.each([
    { commands: ['SET KEY 1 NX'], replies: ['$-1'] },
    { commands: ['DEL KEY'], replies: [':1'] },
    { commands: ['GET KEY', 'SET KEY 1', 'GET KEY'], replies: ['$0', '+OK', '$1'] },
  ])('failover is fast after the Redis commands $commands', async ({ commands, replies }) => {
    const scene = await Scene.open(algorithm)
    const sent = commands.map((text) => text.replace('KEY', scene.x))
    expect(await scene.redis(...sent)).toEqual(replies)
    expect(await scene.failoverMs()).toBeLessThan(FAST_MS)
  })

  test('a transaction that reads at a replaced leader runs again, and commits current values', async () => {
    const scene = await Scene.open(algorithm)
    const { cluster, x, y } = scene
    cluster.plan([
      { atMs: 0, kind: 'refuse', host: 'a', peers: HOSTS, isTrue: false, forMs: 20_000 },
    ])
    await scene.pass(200)
    await scene.run(Promise.all([x, y].map((key) => scene.store.kv('b')!.put(key, '10'))))
    const attempts = await scene.increment()
    expect([attempts[0], attempts.at(-1)]).toEqual(['0,0', '10,10'])
    const entries = await scene.run(scene.kv.getMany([x, y]))
    expect(entries.map((entry) => entry?.text())).toEqual(['11', '11'])
  })
})

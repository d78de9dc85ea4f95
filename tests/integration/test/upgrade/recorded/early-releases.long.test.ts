// The data that releases 0.0.0 to 0.4.0 have stored opens with all of its contents.
import { createHash } from 'node:crypto'
import { readdirSync } from 'node:fs'
import { text } from 'node:stream/consumers'
import { createBlobs } from '@quorate/blobs'
import { paxos } from '@quorate/paxos'
import { hashRing } from '@quorate/ring'
import { sqliteStorage } from '@quorate/storage-sqlite'
import { values } from '@quorate/test-support/log/records'
import { hasSqlite } from '@quorate/test-support/storage/sqlite-driver'
import { eventually } from '@quorate/test-support/time/eventually'
import { PATIENT } from '@quorate/test-support/time/patience'
import { ClassicLevel } from 'classic-level'
import { connectStore, defineStore, jsonCodec, keyParts, textCodec, withTasks } from 'quorate'
import { describe, expect, test } from 'vitest'
import { RELEASES } from '../../../../../scripts/release/releases.mjs'
import { freePorts, runCommand, startCommand } from '../../support/processes.ts'
import { IDS, Recording, allReady, closeAll, countOf, counterOn } from './recording.ts'
import { hasXz, times, valueOf } from './recording.ts'
import type { RunningStore } from './recording.ts'

const FILM = 'frame '.repeat(1_000_000)
/** After the last of these recordings, which used the date of their machine. */
const WRITTEN_AT_MS = Date.UTC(2027, 0, 8)

const unpack = (name: string, ...paths: string[]): Promise<Recording> =>
  Recording.unpack(name, paths, WRITTEN_AT_MS)

async function expectKeys({ kv }: RunningStore): Promise<void> {
  await times(1_000, async (n) =>
    expect((await kv.get(`key/${n}`, PATIENT))?.text()).toBe(valueOf(n, 40)),
  )
}

/** Starts `quorate serve` for three hosts. Resolves with a function that runs a command line against them. */
async function serve(recording: Recording, data: string, ...flags: string[]) {
  const clients = await freePorts(IDS.length)
  for (const [at, id] of IDS.entries()) {
    const peers = IDS.filter((peer) => peer !== id).map((one) => `${one}=${recording.address(one)}`)
    const { port } = new URL(recording.address(id))
    const ports = ['--client-port', `${clients[at]}`, '--peer-port', port, '--peers', peers.join()]
    const host = recording.own(
      startCommand('serve', '--id', id, '--data', data, ...ports, ...flags),
    )
    for (const output of [host.stdout, host.stderr]) output.resume()
  }
  const isReady = (): Promise<boolean> =>
    fetch(`http://127.0.0.1:${clients[0]}/readyz`).then(
      ({ ok }) => ok,
      () => false,
    )
  await eventually(isReady, Boolean, 100)
  const connect = ['--connect', `ws://127.0.0.1:${clients[0]}`, '--timeout', `${PATIENT.timeoutMs}`]
  return (line: string, ...more: string[]) => runCommand(...line.split(' '), ...more, ...connect)
}

describe.skipIf(!hasXz)('data of 0.0.0', () => {
  test.each(['raft', 'paxos'])('a demo cluster under %s keeps its keys', async (algorithm) => {
    const recording = await unpack(`0.0.0-${algorithm}`)
    const run = await serve(recording, recording.path())
    const lines = (await run('scan')).out.split('\n').slice(0, -1)
    const sorted = lines.map((line) => Buffer.from(`${line}\n`)).sort((a, b) => a.compare(b))
    // The digest of `quorate scan | sort` when the data was written.
    expect([
      lines.length,
      createHash('sha256').update(Buffer.concat(sorted)).digest('hex'),
    ]).toEqual([3_003, '8054c191b25e15bf087e5c95ac9c945ba2f14d586e48ab3a2f8a90c04707ea12'])
  })
})

describe.skipIf(!hasXz)('data of 0.1.0', () => {
  test('three Paxos hosts keep keys in databases, a TTL and a blob', async () => {
    const paths = IDS.flatMap((id) => [`state-${id}`, `blocks-${id}`])
    const recording = await unpack('0.1.0', 'embedded', ...paths)
    const stores = await recording.openThree('embedded', (id) => ({
      consensus: paxos(),
      kv: {
        database: recording.own(new ClassicLevel(recording.path(`state-${id}`))),
        snapshots: { everyEntries: 20, keepEntries: 5 },
      },
    }))
    const [blobs] = await Promise.all(
      stores.map(async ({ host, kv }) =>
        recording.own(
          await createBlobs({ host, kv, directory: recording.path(`blocks-${host.id}`) }),
        ),
      ),
    )
    await expectKeys(stores[0])
    expect((await stores[0].kv.get('expiring', PATIENT))?.text()).toBe('in thirty years')
    expect((await text((await blobs!.get('film'))!.body)) === FILM).toBe(true)
  })

  test('three killed servers keep users, a token, a topic, its consumer group and a backup', async () => {
    const recording = await unpack('0.1.0', 'served', 'test-token', 'keys.backup')
    const run = await serve(recording, recording.path('served'), '--topics')
    expect(await run('get greeting')).toMatchObject({ code: 7 })
    async function asRoot(line: string, ...more: string[]): Promise<string> {
      const { code, out, err } = await run(
        line,
        ...more,
        '--token-file',
        recording.path('test-token'),
      )
      if (code !== 0) throw new Error(err)
      return out.trim()
    }
    expect(await asRoot('get greeting')).toBe('hello')
    expect(await asRoot('topic read orders --partition 0 --from 0 --values')).toBe(
      'tea\nmilk\nbread',
    )
    expect(await asRoot('topic groups orders --json')).toContain('"lag":2')
    await asRoot('del greeting')
    await asRoot('restore', recording.path('keys.backup'))
    expect(await asRoot('get greeting')).toBe('hello')
  })
})

describe.skipIf(!hasXz)('data of 0.2.0', () => {
  // The log has commands instead of their effects, so `book` must stay as it was.
  const seats = defineStore({
    name: 'seats',
    partitioner: hashRing({ members: [], shards: 2 }),
    initial: {} as Record<string, string>,
    commands: {
      book(owners, seat: string, user: string) {
        owners[seat] = user
      },
    },
    queries: { owner: (owners, seat: string) => owners[seat] },
  })
  const services = { topics: true, blobs: true, stores: [seats] }

  /** The hosts were killed during transfers between the accounts. */
  async function expectKeysAndAccounts(store: RunningStore): Promise<void> {
    await expectKeys(store)
    const accounts = store.kv.at('accounts/', jsonCodec<number>())
    const balances = await accounts.atomically((tx) => times(10, (n) => tx.get(`${n}`)), PATIENT)
    expect(balances.reduce((sum, balance) => sum! + balance!)).toBe(1_000)
  }

  async function expectAll(store: RunningStore): Promise<void> {
    await expectKeysAndAccounts(store)
    await times(20, async (n) =>
      expect(await store.use(seats).key(`${n}A`, PATIENT).owner(`${n}A`)).toBe(`guest ${n}`),
    )
    expect((await text((await store.blobs!.get('film'))!.body)) === FILM).toBe(true)
    expect(await values(store.topics!.read('orders', 0, PATIENT))).toEqual(['tea', 'milk'])
  }

  test('three killed hosts keep ranges on disk, a topic, a blob, a custom store and a group', async () => {
    const recording = await unpack('0.2.0', 'cluster')
    const options = { shards: 'auto', state: 'disk', ...services } as const
    const stores = await recording.openThree('cluster', () => options)
    const [counter] = await Promise.all(stores.map(({ host }) => counterOn(host, IDS)))
    await expectAll(stores[0])
    expect(await countOf(counter!)).toBe(42)
  })

  test('a killed host keeps its 16 hash shards, and a new store takes the backup', async () => {
    const recording = await unpack('0.2.0', 'single', 'cluster.qbk')
    await expectKeysAndAccounts(await recording.open({ data: recording.path('single') }))
    const restored = await recording.restore('cluster.qbk', services)
    await expectAll(restored)
    const puts = ['a{t}', 'z{t}'].map((key) => ({ type: 'put', key, value: '1' }) as const)
    expect((await restored.kv.transact({ do: puts }, { singleShard: true })).succeeded).toBe(true)
  })
})

describe.skipIf(!hasXz)('data of 0.3.0', () => {
  const bank = defineStore({
    name: 'bank',
    shards: 2,
    version: 2,
    initial: { accounts: {} as Record<string, { balance: number }>, notes: [''].slice(1), rung: 0 },
    migrations: {
      2() {
        throw new Error('the release has stored the result of this migration')
      },
    },
    commands: {
      forget(_, id: string): boolean {
        return this.cancel(id)
      },
      ring: (state) => ++state.rung,
    },
    queries: {
      total: ({ accounts }) => Object.values(accounts).reduce((sum, one) => sum + one.balance, 0),
      note: (state, n: number) => state.notes[n],
      rung: (state) => state.rung,
    },
  })

  async function expectAll(store: RunningStore): Promise<void> {
    const scores = store.kv.at(['scores'], jsonCodec<string>())
    await times(300, async (n) =>
      expect((await scores.get([n - 150.5, 'a/b'], PATIENT))?.value).toBe(valueOf(n, 40)),
    )
    const { entries } = await scores.page({ limit: 2 })
    expect(entries.map(({ key }) => keyParts(key))).toEqual([
      [-150.5, 'a/b'],
      [-149.5, 'a/b'],
    ])
    await using client = await connectStore(bank, store.clientAddress!, PATIENT)
    expect(await client.all(PATIENT).total()).toEqual([1_000, 1_000])
    expect(await client.shard(1, PATIENT).note(7_999)).toBe(valueOf(7_999, 40))
    expect(await eventually(() => client.shard(0, PATIENT).rung())).toBe(1)
    expect(await client.shard(0, PATIENT).forget('distant')).toBe(true)
  }

  test('three killed hosts in zones, and their backup, keep tuple keys and a migrated store with timers', async () => {
    const recording = await unpack('0.3.0')
    const options = { stores: [bank], clients: 0 }
    const stores = await recording.openThree('cluster', (id) => ({
      ...options,
      zone: `zone-${id}`,
      shards: 'auto',
      state: 'disk',
    }))
    await expectAll(stores[0])
    await closeAll(stores)
    await expectAll(await recording.restore('cluster.qbk', options))
  })
})

describe.skipIf(!hasXz)('data of 0.4.0', () => {
  const RECORDS = 1_000
  const ordersOf = (shards: number) =>
    defineStore({
      name: 'orders',
      shards,
      version: 2,
      snapshots: { everyEntries: 25 },
      perKey: { price: 0, note: '', task: '', receipts: [] as unknown[], rung: 0 },
      migrations: {
        2(order: { price: number }) {
          Object.assign(order, { price: order.price * 100, isEarly: false })
        },
      },
      commands: {
        paid: (order, receipt: string, n: number) => void order.receipts.push([receipt, n]),
        ring: (order, by: number) => void (order.rung += by),
        forget(): boolean {
          return this.cancel('distant')
        },
      },
      queries: { get: (order) => order },
    })
  const served = (orders: ReturnType<typeof ordersOf>) => [
    withTasks(orders, {
      charge() {
        return this.idempotencyKey
      },
    }),
  ]

  /** Every 50th record has two timers, and a task that has not run. */
  async function expectOrders(store: RunningStore, orders: ReturnType<typeof ordersOf>) {
    const client = store.use(orders)
    const early = await times(RECORDS, async (n) => {
      const [key, hasWork] = [client.key(`订单/${n}`, PATIENT), n % 50 === 0]
      const order = await eventually(
        () => key.get(),
        ({ rung, receipts }) => !hasWork || (rung > 0 && receipts.length > 0),
        50,
      )
      expect([order.price, order.note]).toEqual([n * 100, valueOf(n)])
      expect([order.rung, order.receipts, await key.forget()]).toEqual(
        hasWork ? [7, [[order.task, n]], true] : [0, [], false],
      )
      return 'isEarly' in order && order.isEarly
    })
    expect((await client.keys({ prefix: 'gone' })).keys).toEqual([])
    // The release has migrated some of the records, and today's code the others.
    expect(new Set(early)).toEqual(new Set([true, false]))
  }

  test('three hosts that were killed during a migration, and their backup, keep records, timers and tasks', async () => {
    const recording = await unpack('0.4.0', 'cluster', 'cluster.qbk')
    const [orders, resharded] = [ordersOf(2), ordersOf(3)]
    const stores = await recording.openThree('cluster', () => ({
      shards: 1,
      stores: served(orders),
    }))
    await expectOrders(stores[0], orders)
    await allReady(stores)
    await closeAll(stores)
    const restored = await recording.restore('cluster.qbk', { stores: served(resharded) })
    await expectOrders(restored, resharded)
  })

  test('a group keeps the address of an added member', async () => {
    const recording = await unpack('0.4.0', 'group')
    // No option names d, and without b there is no quorum unless a has stored it.
    const [a, d] = await Promise.all(
      ['a', 'd'].map(async (id) => {
        const host = await recording.host(id, recording.path('group', id))
        return counterOn(host, id === 'a' ? IDS : undefined, paxos())
      }),
    )
    expect(await d!.with(PATIENT).add(1)).toBe(42)
    expect(a!.replica.consensus().membership.voters.toSorted()).toEqual(['a', 'b', 'd'])
  })

  // Node 20 has no SQLite driver of its own.
  test.skipIf(!hasSqlite)(
    'SQLite storage keeps its snapshots and its write-ahead log',
    async () => {
      const recording = await unpack('0.4.0', 'sqlite')
      const { kv } = await recording.open({
        storage: sqliteStorage(recording.path('sqlite')),
        shards: 2,
        kv: { snapshots: { everyEntries: 20 } },
      })
      const texts = kv.at('texts/', textCodec())
      await times(100, async (n) =>
        expect((await texts.get(`${n}`, PATIENT))?.value).toBe(valueOf(n)),
      )
    },
  )
})

test('every release has recorded data', () => {
  const archives = readdirSync(new URL('testdata', import.meta.url))
  const isRecorded = (version: string) => archives.some((name) => name.startsWith(version))
  expect(Object.keys(RELEASES).filter((version) => !isRecorded(version))).toEqual([])
})

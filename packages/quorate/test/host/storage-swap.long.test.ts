// A cluster swaps its storage host by host, and an operator's mistakes on the way lose nothing.
import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
// Paces the load, so that the hosts have processor time to catch up.
import { setTimeout as sleep } from 'node:timers/promises'
import { runInThisContext } from 'node:vm'
import { Command } from 'commander'
import { hasSqlite } from '@quorate/test-support/storage/sqlite-driver'
import { freePorts } from '@quorate/test-support/system/free-port'
import { afterEach, beforeEach, expect, it } from 'vitest'
import type { QuorateError } from '@quorate/core'
import { silentLogger, systemClock } from '@quorate/core'
import { memoryDisk, memoryStorage } from '@quorate/storage-memory'
import { sqliteStorage } from '@quorate/storage-sqlite'
import { memoryNetwork } from '@quorate/transport-memory'
import { withHostCommands } from '../../src/cli/host/conversion-commands.ts'
import type { RunningHost } from '../../src/cli/host/run-host.ts'
import { runHost } from '../../src/cli/host/run-host.ts'
import { servedHost, withServe } from '../../src/cli/host/serve.ts'
import type { NodeOptions } from '../../src/config/host-options.ts'
import { needsConversion } from '../../src/host/conversion.ts'
import { namesToSetAside, setAsidePath } from '../../src/host/storage-swap.ts'
import type { RunningStore, StoreOptions } from '../../src/index.ts'
import { defineStore, openStore } from '../../src/index.ts'
import { untilReady } from '../../src/server/monitor/readiness.ts'
import { gated, manualStores } from './manual-stores.ts'

const IDS = ['a', 'b', 'c']
const PATIENT = { timeoutMs: 120_000 }
const counter = defineStore({
  name: 'counter',
  shards: 1,
  initial: { count: 0 },
  commands: { add: (state) => ++state.count },
})
const stores = new Map<string, RunningStore>()
const hosts = new Map<string, RunningHost>()
let network: ReturnType<typeof memoryNetwork>
let data: string

beforeEach(() => {
  network = memoryNetwork()
  data = mkdtempSync(join(tmpdir(), "quorate-swap's-"))
})
afterEach(async () => {
  await closeAll()
  rmSync(data, { recursive: true })
})

async function closeAll(): Promise<void> {
  await Promise.all([...stores.values(), ...hosts.values()].map((host) => host.close()))
  stores.clear()
  hosts.clear()
}

async function open(id: string, options: StoreOptions): Promise<RunningStore> {
  const peers = Object.fromEntries(IDS.map((peer) => [peer, `memory:${peer}`]))
  const store = await openStore({
    id,
    peers,
    transport: network.transport(),
    shards: 2,
    ...options,
  })
  stores.set(id, store)
  return store
}

async function openAll(options: StoreOptions): Promise<RunningStore> {
  await Promise.all(IDS.map(async (id) => (await open(id, options)).ready(PATIENT)))
  return stores.get('a')!
}

function setAside(id: string, names = namesToSetAside(data, id)): void {
  mkdirSync(setAsidePath(data, id), { recursive: true })
  for (const name of names) renameSync(join(data, name), join(setAsidePath(data, id), name))
}

function moveBack(id: string): void {
  const old = setAsidePath(data, id)
  for (const name of readdirSync(old)) renameSync(join(old, name), join(data, name))
  rmSync(old, { recursive: true })
}

const refusalOf = (start: Promise<unknown>): Promise<QuorateError> =>
  start.then(
    () => expect.unreachable('the start must be refused'),
    (error: QuorateError) => error,
  )

// Needs a SQLite driver.
it.skipIf(!hasSqlite)(
  'openStore swaps fs, SQLite, memory and fs under load without a failed call',
  async () => {
    const services = { topics: true, blobs: true, stores: [counter] }
    await (await openAll({ data, ...services })).topics!.createTopic('events', { partitions: 1 })
    const written: string[] = []
    const write = async (store: RunningStore): Promise<void> => {
      const value = String(written.length)
      const [count] = await Promise.all([
        store.use(counter).key('k').add(),
        store.kv.put(`key/${value}`, value),
        store.topics!.append('events', [{ value }]),
        written.length % 10 === 0 && store.blobs!.put(value, Buffer.alloc(70_000, value)),
      ])
      expect(count).toBe(written.push(value))
    }
    const toSqlite = async (id: string): Promise<void> => {
      const options = () => ({ data, ...services, storage: sqliteStorage(join(data, id)) })
      const { message } = await refusalOf(open(id, options()))
      expect(message).toContain('without an outage')
      // Runs the printed code, apart from its import.
      const code = `(async (fs, options, openStore) => {${message.split('\n').slice(2).join('\n')}})`
      await runInThisContext(code)({ mkdirSync, renameSync }, options, open.bind(undefined, id))
      rmSync(setAsidePath(data, id), { recursive: true })
    }
    const toMemory = async (id: string): Promise<void> => {
      const [topics, blobs] = ['topics', 'blobs'].map((name) => ({
        directory: join(data, 'scratch', id, name),
      }))
      setAside(id)
      await open(id, { ...services, storage: memoryStorage(), rejoin: true, topics, blobs })
    }
    const toFs = (id: string) => open(id, { data, ...services })
    for (const start of [toSqlite, toMemory, toFs]) {
      for (const [at, id] of IDS.entries()) {
        const done = new AbortController()
        const load = async (): Promise<void> => {
          while (!done.signal.aborted)
            await Promise.all([write(stores.get(IDS.at(at - 1)!)!), sleep(50)])
        }
        const swap = async (): Promise<void> => {
          await stores.get(id)!.close()
          await start(id)
          await stores.get(id)!.ready(PATIENT)
        }
        await Promise.all([load(), swap().finally(() => done.abort())])
      }
    }
    await closeAll()
    const store = await openAll({ data, ...services })
    await write(store)
    const entries = await Promise.all(written.map((value) => store.kv.get(`key/${value}`)))
    expect(entries.map((entry) => entry?.text())).toEqual(written)
    const records: string[] = []
    for await (const { value } of store.topics!.read('events', 0))
      records.push(Buffer.from(value!).toString())
    expect(records).toEqual(written)
    for (const value of written.filter((_, at) => at % 10 === 0)) {
      const blob = await store.blobs!.get(value)
      expect(Buffer.alloc(70_000, value).equals(await buffer(blob!.body))).toBe(true)
    }
  },
)

it('serve prints a rolling swap, and survives hosts swapped at once and a stale directory', async () => {
  const ports = await freePorts(IDS.length)
  const peers = IDS.map((id, at) => `${id}=ws://127.0.0.1:${ports[at]}`).join(',')
  const serve = async (id: string, storage: string): Promise<RunningHost> => {
    const own = `--id ${id} --peers ${peers} --peer-port ${ports[IDS.indexOf(id)]} --client-port 0 --shards 1 --storage ${storage}`
    const command = withServe(new Command('serve')).exitOverride()
    command.parse([...own.split(' '), '--data', data], { from: 'user' })
    const flags = servedHost(command.opts<NodeOptions>())
    await hosts.get(id)?.close()
    const host = await runHost(flags, silentLogger).catch(async (error: QuorateError) => {
      throw needsConversion(error)
        ? await withHostCommands(error, flags, (name) => name === 'shards')
        : error
    })
    hosts.set(id, host)
    return host
  }
  const serveAll = (storage: string) => Promise.all(IDS.map((id) => serve(id, storage)))
  const ready = ({ kv }: RunningHost) => untilReady(kv, systemClock(), PATIENT)
  await Promise.all((await serveAll('fs')).map(ready))
  await hosts.get('a')!.kv.put('key', 'value')
  await closeAll()

  for (const id of IDS) setAside(id)
  const [empty] = await serveAll('memory')
  await expect(untilReady(empty!.kv, systemClock(), { timeoutMs: 1 })).rejects.toThrow(
    'bootstrap is disabled',
  )
  await closeAll()
  for (const id of IDS) moveBack(id)
  await Promise.all((await serveAll('fs')).map(ready))

  const [move] = Reflect.get(await refusalOf(serve('a', 'memory')), 'commands') as [string]
  execFileSync('sh', ['-ec', move])
  await ready(await serve('a', 'memory'))
  expect((await hosts.get('a')!.kv.get('key'))?.text()).toBe('value')
  moveBack('a')
  const stale = serve('a', 'fs').then(({ failed, kv }) =>
    Promise.race([failed, kv.get('key').catch(() => failed)]),
  )
  expect(await stale.then(String, String)).toContain('was replaced')
})

it.each([
  ['a single host', { peers: undefined, transport: undefined }],
  ['one replica per shard', { replicas: 1 }],
])('refuses a swap with %s, and keeps the data', async (_, layout) => {
  const options = { data, ...layout }
  const start = () => ('replicas' in layout ? openAll(options) : open('a', options))
  await (await start()).kv.put('key', 'value')
  await closeAll()
  const swap = () => open('a', { ...options, storage: memoryStorage({ disk: memoryDisk() }) })
  await expect(swap()).rejects.toThrow('kv.backup()')
  setAside('a')
  await expect(swap()).rejects.toThrow('no other host has a replica')
  moveBack('a')
  expect((await (await start()).kv.get('key'))?.text()).toBe('value')
})

it('refuses a swap while the host has the only replica of a topic or custom store', async () => {
  const single = defineStore({
    name: 'single',
    shards: 3,
    replicas: 1,
    initial: {},
    commands: { touch: () => 1 },
  })
  const options = { data, topics: true, stores: [single] }
  const store = await openAll(options)
  await store.use(single).key('k').touch()
  await store.topics!.createTopic('events', { partitions: 3, replicas: 1 })
  await store.kv.cluster!.refresh()
  await store.close()
  const swap = () => open('a', { ...options, storage: memoryStorage({ disk: memoryDisk() }) })
  await expect(swap()).rejects.toThrow('kv.backup()')
  setAside('a')
  await expect(swap()).rejects.toThrow('no other host has a replica of single, events;')
  moveBack('a')
  const again = await open('a', options)
  await again.topics!.deleteTopic('events')
  await again.kv.cluster!.refresh()
  await again.close()
  setAside('a')
  await expect(swap()).rejects.toThrow('no other host has a replica of single;')
})

it('refuses a swap that leaves topics, blobs or the address table behind', async () => {
  const store = await openAll({ data, topics: true, blobs: true })
  await store.topics!.createTopic('events', { partitions: 1 })
  await store.blobs!.put('file', new Uint8Array(70_000))
  await store.ready(PATIENT)
  await closeAll()
  setAside('a', ['a'])
  await expect(open('a', { data, topics: true })).rejects.toThrow('belongs to the old storage')
  setAside('a')
  await expect(open('a', { data, blobs: true })).rejects.toThrow('topics would not be copied')
  await expect(open('a', { data, topics: true })).rejects.toThrow('blobs would not be copied')
  setAside('a', ['a.hosts.json'])
  await expect(open('a', { data })).rejects.toThrow('could create a new store')
})

it('a second host that is swapped too early stays unready, until its old data is back', async () => {
  const { disks, run, start, startAll, on } = manualStores(IDS)
  await startAll()
  await run(on('a').kv.put('key', 'value'))
  const old = disks.get('b')!
  await run(on('b').close())
  for (const id of ['a', 'b']) {
    disks.delete(id)
    await start(id)
  }
  await expect(run(on('b').ready({ timeoutMs: 10_000 }))).rejects.toThrow(
    'do not stop another host',
  )
  disks.set('b', old)
  await start('b')
  await run(on('a').ready())
  expect((await run(on('a').kv.get('key')))?.text()).toBe('value')
})

it('a swapped host is not ready until its peers have stored that the old disk is stale', async () => {
  const { disks, run, start, startAll, on } = manualStores(IDS)
  await startAll()
  let recordWrite = Promise.resolve()
  let resume!: () => void
  const storage = gated(memoryStorage({ disk: disks.get('b')! }), (group) =>
    /-(\d+|map)$/.test(group) ? undefined : recordWrite,
  )
  await run((await start('b', { storage })).ready())
  recordWrite = new Promise((resolve) => (resume = resolve))
  disks.delete('a')
  await start('a')
  await expect(run(on('a').ready({ timeoutMs: 5_000 })).finally(resume)).rejects.toThrow(
    'not all peers have recorded',
  )
  await run(on('a').ready())
})

it('a peer refuses the old disk of a swapped host after all hosts have stopped', async () => {
  const { disks, network: links, run, start, startAll, on } = manualStores(IDS)
  await startAll()
  const old = disks.get('a')!
  disks.delete('a')
  await run((await start('a')).ready().then(() => links.cut('a')))
  await run(Promise.all(IDS.map((id) => on(id).close())))
  links.heal()
  disks.set('a', old)
  await start('a')
  await start('b')
  expect((await run(on('a').failed)).message).toContain('was replaced')
})

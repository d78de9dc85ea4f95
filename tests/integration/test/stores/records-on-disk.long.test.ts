// Records in a real LevelDB: the option `records` of openStore, the option `database` of hostStore, and operators' mistakes.
import { execFile } from 'node:child_process'
import {
  cpSync,
  createReadStream,
  existsSync,
  readFileSync,
  readdirSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { createCluster, defineStore, hostStore } from '@quorate/cluster'
import type { HostStoreOptions } from '@quorate/cluster'
import type { Metrics, QuorateError } from '@quorate/core'
import { raft } from '@quorate/raft'
import { createHost, prometheusMetrics } from '@quorate/runtime'
import { fsStorage } from '@quorate/storage-fs'
import { freePorts } from '@quorate/test-support/system/free-port'
import { temporaryDirectory } from '@quorate/test-support/system/temporary-directory'
import type { TemporaryDirectory } from '@quorate/test-support/system/temporary-directory'
import { mountVolume, resizeVolume, usedMebibytes } from '@quorate/test-support/system/volumes'
import { eventually, eventuallyPasses } from '@quorate/test-support/time/eventually'
import { PATIENT } from '@quorate/test-support/time/patience'
import { memoryNetwork } from '@quorate/transport-memory'
import { ClassicLevel } from 'classic-level'
import * as current from 'quorate'
import type { StoreOptions } from 'quorate'
import { describe, expect, test } from 'vitest'
import { SHORT_LIVED } from '../support/processes.ts'
import { notesOf } from './notes.mjs'

const MIB = 1_048_576
const LONG = { timeout: 600_000 }
/** CI kills a conversion at every third step, and the soak run at each. */
const KILL_STRIDE = process.env.SIM_SAMPLE === '1' ? 3 : 1
const notes = notesOf(current)
const KEYS = Array.from({ length: 20 }, (_, at) => `key ${at}`).sort()

type Notes = ReturnType<typeof hostNotes>

const hostNotes = (cluster: Parameters<typeof hostStore>[0], options: HostStoreOptions) =>
  hostStore(cluster, notes, options)

async function start(directory: TemporaryDirectory, options: StoreOptions = {}) {
  const given = { data: directory.path, shards: 1, stores: [notes], ...options }
  const store = directory.own(await current.openStore(given))
  return {
    store,
    close: () => store.close(),
    get notes() {
      return store.use(notes) as Notes
    },
  }
}

async function startComposed(directory: TemporaryDirectory, id = 'a', metrics?: Metrics) {
  const storage = fsStorage(join(directory.path, 'log'))
  const transport = memoryNetwork().transport()
  const host = directory.own(await createHost({ id, storage, transport, metrics }))
  const cluster = directory.own(await createCluster({ host, consensus: raft(), members: [id] }))
  return { cluster, close: () => cluster.close().then(() => host.close()) }
}

/** One after the other, so that the logs are truncated. */
async function write(client: Notes, keys: readonly string[] = KEYS, length = 0): Promise<void> {
  for (const key of keys) await client.key(key, PATIENT).write(key, length)
}

async function expectNotes(client: Notes, keys: readonly string[] = KEYS): Promise<void> {
  const found = []
  for await (const entry of client.each(PATIENT).read()) found.push(entry)
  expect(found).toEqual(keys.toSorted().map((key) => [key, key]))
}

/** A stopped host with the notes of `KEYS`. */
async function filled(records: 'memory' | 'disk', length = 0): Promise<TemporaryDirectory> {
  const directory = temporaryDirectory()
  const host = await start(directory, { records })
  await write(host.notes, KEYS, length)
  await host.close()
  return directory
}

function filesIn(directory: string): string[] {
  return readdirSync(directory, { recursive: true, encoding: 'utf8' }).map((name) =>
    join(directory, name),
  )
}

function bytesIn(directory: string): number {
  return filesIn(directory).reduce(
    (sum, path) => sum + (statSync(path, { throwIfNoEntry: false })?.size ?? 0),
    0,
  )
}

test('a host exports the free space of its database, for the alert on a full disk', async () => {
  const [directory, metrics] = [temporaryDirectory(), prometheusMetrics()]
  const database = directory.own(new ClassicLevel(join(directory.path, 'records')))
  await write(hostNotes((await startComposed(directory, 'a', metrics)).cluster, { database }))
  await eventuallyPasses(() =>
    expect(metrics.text()).toMatch(/^quorate_store_disk_free_bytes\{.*store="notes".*\} [1-9]/m),
  )
})

describe('conversions', () => {
  test(
    'a cluster switches to disk and back host by host, and accepts writes throughout',
    LONG,
    async () => {
      const directory = temporaryDirectory()
      const ids = ['a', 'b', 'c']
      const ports = await freePorts(3)
      const peers = Object.fromEntries(ids.map((id, at) => [id, `ws://127.0.0.1:${ports[at]}`]))
      const hosts = await Promise.all(ids.map((id) => start(directory, { id, peers })))
      const written: string[] = []
      const writeSome = (client: Notes): Promise<void> => {
        const keys = KEYS.map((key) => `${key} ${written.length}`)
        written.push(...keys)
        return write(client, keys)
      }
      await writeSome(hosts[0]!.notes)
      for (const records of ['disk', 'memory'] as const) {
        for (const [at, id] of ids.entries()) {
          const other = hosts.at(at - 1)!.notes
          await hosts[at]!.close()
          await writeSome(other)
          const [host] = await Promise.all([
            start(directory, { id, peers, records }),
            writeSome(other),
          ])
          hosts[at] = host
          await host.store.ready(PATIENT)
          expect(existsSync(join(directory.path, id, 'records'))).toBe(records === 'disk')
          await eventuallyPasses(async () => {
            const verified = await host.store.kv.cluster!.admin.verify({
              restore: false,
              ...PATIENT,
            })
            expect(verified.map(({ problems }) => problems)).toEqual([[]])
          })
        }
      }
      await expectNotes(hosts[0]!.notes, written)
    },
  )

  test.each([
    ['memory', 'disk'],
    ['disk', 'memory'],
  ] as const)(
    'kill -9 at each step from %s to %s loses nothing, whichever mode follows',
    LONG,
    async (from, to) => {
      const original = await filled(from)
      const program = fileURLToPath(new URL('killed-conversion.mjs', import.meta.url))
      let step = 0
      for (let isKilled = true; isKilled; step += KILL_STRIDE) {
        const [killed, copy] = [temporaryDirectory(), temporaryDirectory()]
        cpSync(original.path, killed.path, { recursive: true })
        const error = await new Promise<{ signal?: unknown } | null>((resolve) => {
          killed.own(
            execFile(
              process.execPath,
              [...SHORT_LIVED, program, killed.path, to, String(step)],
              resolve,
            ),
          )
        })
        isKilled = error?.signal === 'SIGKILL'
        expect(isKilled ? null : error).toBeNull()
        cpSync(killed.path, copy.path, {
          recursive: true,
          filter: (path) => !statSync(path).isSocket(),
        })
        for (const [directory, records] of [
          [killed, to],
          [copy, from],
        ] as const) {
          await expectNotes((await start(directory, { records })).notes)
          await directory.remove()
        }
      }
      expect(step).toBeGreaterThan(10)
    },
  )

  test(
    'a switch to memory is refused unless all stores fit, and changes nothing',
    LONG,
    async () => {
      const directory = temporaryDirectory()
      const others = notesOf(current, 'others')
      const options = { stores: [notes, others], quotaBytes: MIB }
      const first = await start(directory, { ...options, records: 'disk' })
      // Each store fits the quota, which does not count records on disk.
      for (const client of [first.notes, first.store.use(others) as Notes])
        await write(client, KEYS, 35_000)
      await first.close()
      await expect(start(directory, { ...options, records: 'memory' })).rejects.toMatchObject({
        code: 'INVALID_OPTIONS',
        message: expect.stringContaining(
          'cannot move its records into memory: they need at least 1.',
        ),
      })
      const second = await start(directory, options)
      expect((await second.store.kv.status(PATIENT)).hosts[0]!.stores).toMatchObject({
        bytes: 0,
        disk: { stores: ['notes', 'others'], spaceLow: false },
      })
      await second.close()
      // A store is converted even if its definition is missing at that start.
      await (await start(directory, { records: 'memory' })).close()
      await expectNotes((await start(directory, { stores: [others] })).store.use(others) as Notes)
    },
  )
})

describe('mistakes', () => {
  test(
    'a missing or foreign database is refused in every mode, and the right one still works',
    LONG,
    async () => {
      const [directory, other] = [await filled('disk'), await filled('disk')]
      const [own, away] = [join(directory.path, 'a', 'records'), join(directory.path, 'away')]
      const expectRefusal = async (message: string): Promise<void> => {
        for (const records of [undefined, 'disk', 'memory'] as const)
          await expect(start(directory, { records })).rejects.toThrow(message)
      }
      renameSync(own, away)
      await expectRefusal(`${own} is missing or empty: put it back`)
      expect(existsSync(own)).toBe(false)
      renameSync(join(other.path, 'a', 'records'), own)
      await expectRefusal('was given the database of another store or of an earlier log')
      rmSync(own, { recursive: true })
      renameSync(away, own)
      await expectNotes((await start(directory)).notes)
    },
  )

  test('a recovery is refused for a survivor whose database is missing', LONG, async () => {
    const directory = await filled('disk')
    rmSync(join(directory.path, 'a', 'records'), { recursive: true })
    await expect(current.recoverStore({ data: directory.path, dryRun: true })).rejects.toThrow(
      'records is missing or empty',
    )
  })

  test('a host without peers stops if its database is older than its log', LONG, async () => {
    const directory = await filled('disk')
    const [own, old] = [join(directory.path, 'a', 'records'), join(directory.path, 'old')]
    cpSync(own, old, { recursive: true })
    const host = await start(directory)
    await write(host.notes)
    // Until a checkpoint has truncated the log, a replay brings the older database up to date.
    const shard = host.store.host.replicas().find(({ group }) => /-s\d+-0$/.test(group))!
    const written = await shard.readBarrier('quorum', PATIENT)
    const checkpoints: number[] = []
    shard.on('snapshot', ({ index }) => void checkpoints.push(index))
    while (!checkpoints.some((index) => index >= written)) await write(host.notes)
    await host.close()
    rmSync(own, { recursive: true })
    renameSync(old, own)
    const reading = start(directory).then((restarted) => expectNotes(restarted.notes))
    await expect(reading).rejects.toThrow('a database that is older than its log')
  })

  test('a damaged record gives an error with the remedy, and no wrong result', LONG, async () => {
    const directory = await filled('disk')
    // A start moves the write buffer into a table file, whose contents LevelDB does not verify.
    await (await start(directory)).close()
    for (const path of filesIn(join(directory.path, 'a', 'records')).filter((name) =>
      name.endsWith('.ldb'),
    ))
      writeFileSync(
        path,
        readFileSync(path, 'latin1').replaceAll('"text":"key 3"', '"text":"key 4"'),
        'latin1',
      )
    const host = await start(directory)
    const failures: QuorateError[] = []
    host.store.host.on('replicaFailed', ({ error }) => void failures.push(error))
    await expect(host.notes.key('key 3', { timeoutMs: 3_000 }).read()).rejects.toHaveProperty(
      'code',
    )
    await eventually(() => failures.length)
    expect(`${failures[0]?.message} ${String(failures[0]?.cause)}`).toContain(
      'restart it to recover from its peers',
    )
  })

  test.each([
    [{ records: 'ssd' }, /must be 'memory' or 'disk', got "ssd"/],
    [{ records: 'disk', data: undefined, storage: fsStorage('unused') }, /needs a data directory/],
  ])('invalid options are refused before anything is written: %#', async (options, message) => {
    const directory = temporaryDirectory()
    await expect(start(directory, options as StoreOptions)).rejects.toThrow(message)
    expect(readdirSync(directory.path)).toEqual([])
  })
})

describe('a composed store', () => {
  test('needs its database at every start, until it has left it', LONG, async () => {
    const directory = temporaryDirectory()
    const database = directory.own(new ClassicLevel(join(directory.path, 'records')))
    const first = await startComposed(directory)
    const counter = defineStore({ name: 'counter', initial: { count: 0 }, commands: {} })
    expect(() => hostStore(first.cluster, counter, { database })).toThrow(
      'define the store with perKey',
    )
    expect(() => hostNotes(first.cluster, { database: 'records' as never })).toThrow(
      'new ClassicLevel',
    )
    await write(hostNotes(first.cluster, { database }))
    await first.close()

    const second = await startComposed(directory)
    expect(() => hostNotes(second.cluster, {})).toThrow('has its records in a database: pass that')
    const empty = directory.own(new ClassicLevel(join(directory.path, 'empty')))
    const conflicts: QuorateError[] = []
    const refused = hostNotes(second.cluster, {
      database: empty,
      onConflict: (error) => void conflicts.push(error),
    })
    await eventually(() => conflicts.length)
    await expect(refused.key('key 1', PATIENT).read()).rejects.toThrow(
      'another database than this empty one',
    )
    expect(second.cluster.hasCaughtUp()).toBe(false)
    await refused.close()
    await expectNotes(hostNotes(second.cluster, { database, leaveDatabase: true }))
    await second.close()

    expect(
      (await database.keys().all()).filter((key) => !/\/(owner|next\/\d+)$/.test(key)),
    ).toEqual([])
    await expectNotes(hostNotes((await startComposed(directory)).cluster, {}))
  })

  test('refuses the second of two hosts that are given one database at once', LONG, async () => {
    const directory = temporaryDirectory()
    const database = directory.own(new ClassicLevel(directory.path))
    const hosts = await Promise.all(['a', 'b'].map((id) => startComposed(temporaryDirectory(), id)))
    const error = await new Promise((onConflict) => {
      for (const { cluster } of hosts) hostNotes(cluster, { database, onConflict })
    })
    expect(String(error)).toContain('was given the database of host a')
  })

  test('keeps a database whose log is missing', LONG, async () => {
    const directory = temporaryDirectory()
    const database = directory.own(new ClassicLevel(join(directory.path, 'records')))
    const first = await startComposed(directory)
    await write(hostNotes(first.cluster, { database }))
    await first.close()
    const keys = await database.keys().all()
    rmSync(join(directory.path, 'log'), { recursive: true })
    const { cluster } = await startComposed(directory)
    const error = await new Promise(
      (onConflict) => void hostNotes(cluster, { database, onConflict }),
    )
    expect(String(error)).toContain('has records in its database that are not those of its log')
    expect(await database.keys().all()).toEqual(keys)
  })
})

describe('disk space', () => {
  test('forgetting a store that the host no longer runs deletes its records', LONG, async () => {
    const directory = await filled('disk', 400_000)
    const { store } = await start(directory, { stores: [] })
    await store.kv.cluster!.admin.forget('store-notes', PATIENT)
    await eventuallyPasses(() =>
      expect(bytesIn(join(directory.path, 'a', 'records'))).toBeLessThan(MIB),
    )
  })

  test(
    'a restore that has no room for its copy of the records is refused, and the replicas keep running',
    LONG,
    async (context) => {
      const volume = mountVolume(context, 400)
      const directory = temporaryDirectory()
      const database = directory.own(new ClassicLevel(volume, { compression: false }))
      const { cluster } = await startComposed(directory)
      const client = hostNotes(cluster, { database })
      await write(client, KEYS, 900_000)
      const file = join(directory.path, 'backup')
      await writeFile(file, cluster.backup(PATIENT))
      resizeVolume(volume, Math.ceil(usedMebibytes(volume)) + 78)
      await expect(
        cluster.restore(() => createReadStream(file), { overwrite: true, ...PATIENT }),
      ).rejects.toThrow(/has no room for.*--abandon/)
      expect(await cluster.admin.abandonRestore(PATIENT)).toBe(true)
      await expectNotes(client)
    },
  )

  /** Writes records of 200 kB until one is refused, and returns the keys of the others. */
  async function fill(client: Notes): Promise<string[]> {
    for (const keys: string[] = []; ;) {
      const next = Array.from({ length: 4 }, (_, at) => `large ${keys.length + at}`)
      const outcomes = await Promise.allSettled(next.map((key) => write(client, [key], 200_000)))
      keys.push(...next.filter((_, at) => outcomes[at]!.status === 'fulfilled'))
      const refusal = outcomes.find(({ status }) => status === 'rejected')
      if (refusal === undefined) continue
      expect(refusal).toMatchObject({
        reason: { code: 'NO_SPACE', message: expect.stringContaining('disk') },
      })
      return keys
    }
  }

  test.for(['openStore', 'hostStore'])(
    '%s: a full volume refuses growth, allows deletes, and recovers',
    LONG,
    async (form, context) => {
      const volume = mountVolume(context, 300)
      const directory = temporaryDirectory()
      const compose = async (): Promise<Notes> => {
        const database = directory.own(new ClassicLevel(volume, { compression: false }))
        return hostNotes((await startComposed(directory)).cluster, { database })
      }
      const client =
        form === 'hostStore'
          ? await compose()
          : (await start(directory, { data: volume, records: 'disk' })).notes
      const keys = await fill(client)
      expect(keys.length).toBeGreaterThan(100)
      // Together these changes are larger than the free space.
      for (let count = 0; count < 800; count++)
        await client.key(keys.at(-1)!, PATIENT).write(String(count), 200_000)
      for (const key of keys.splice(20)) await client.key(key, PATIENT).remove()
      await eventuallyPasses(() => write(client, ['again'], 200_000))
      await eventuallyPasses(() =>
        expect(bytesIn(form === 'hostStore' ? volume : join(volume, 'a', 'records'))).toBeLessThan(
          20 * MIB,
        ),
      )
      await expectNotes(client, [...keys, 'again'])
    },
  )

  test(
    'replicas that a completely full volume has stopped restart once it has space',
    LONG,
    async (context) => {
      const volume = mountVolume(context, 300)
      const directory = temporaryDirectory()
      const database = directory.own(new ClassicLevel(volume))
      const { cluster } = await startComposed(directory)
      const client = hostNotes(cluster, { database })
      await write(client, KEYS, 5_000)
      let hasFailed = false
      cluster.host.on('replicaFailed', () => void (hasFailed = true))
      expect(() => writeFileSync(join(volume, 'filler'), new Uint8Array(300 * MIB))).toThrow(
        'ENOSPC',
      )
      // These commands shrink their records, so they are accepted.
      let length = 5_000
      await eventually(async () => {
        await Promise.allSettled(
          KEYS.map((key) => client.key(key, { timeoutMs: 1_000 }).write(key, --length)),
        )
        return hasFailed
      })
      resizeVolume(volume, 600)
      await eventuallyPasses(() => write(client, ['again']))
      await expectNotes(client, [...KEYS, 'again'])
    },
  )
})

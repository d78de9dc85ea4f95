// A start or a recovery refuses a database that is incomplete, damaged or of another age than its log, and keeps its data.
import {
  cpSync,
  mkdirSync,
  readFileSync,
  readdirSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { createCluster, defineStore, hostStore, operate, recoverCluster } from '@quorate/cluster'
import { silentLogger } from '@quorate/core'
import { createKv, recoverKv } from '@quorate/kv'
import { raft } from '@quorate/raft'
import { hashRing } from '@quorate/ring'
import { createHost } from '@quorate/runtime'
import type { Host } from '@quorate/runtime'
import { fsStorage } from '@quorate/storage-fs'
import { temporaryDirectory } from '@quorate/test-support/system/temporary-directory'
import { PATIENT } from '@quorate/test-support/time/patience'
import { memoryNetwork } from '@quorate/transport-memory'
import { ClassicLevel } from 'classic-level'
import { openStore, recoverStore } from 'quorate'
import { describe, expect, test } from 'vitest'

const snapshots = { everyEntries: 4, keepEntries: 1 }
const notes = defineStore({
  name: 'notes',
  shards: 1,
  snapshots,
  perKey: { text: '' },
  commands: { write: (note, text: string) => void (note.text = text) },
})
const partitioner = hashRing({ members: ['a'], shards: 1, replicas: 1 })
const quiet = { logger: silentLogger, drainTimeoutMs: 0 }

/** One host, which keeps its log and its LevelDB files below `data`. */
interface Assembly {
  /** The directory of LevelDB, relative to `data`. */
  readonly level: string
  /** Starts the host, writes enough to truncate its log, and stops it. */
  write(data: string): Promise<void>
  recover(data: string): Promise<unknown>
}

/** Writes until the shard's log no longer has the first of these writes. A busy machine can delay the truncation. */
async function repeat(host: Host, write: () => Promise<unknown>): Promise<void> {
  await write()
  const shards = host.replicas().filter(({ group }) => !group.endsWith('-map'))
  const starts = shards.map((replica) => replica.consensus().lastIndex)
  const isTruncated = (): boolean =>
    shards.some((replica, at) => replica.consensus().firstIndex > starts[at]! + 1)
  for (let count = 1; count < 20 || !isTruncated(); count++) await write()
}

function ofOpenStore(option: 'state' | 'records'): Assembly {
  return {
    level: `a/${option}/keys`,
    async write(data) {
      const options = { data, shards: 1, stores: [notes], kv: { snapshots }, host: quiet }
      await using store = await openStore({ ...options, [option]: 'disk' })
      await repeat(store.host, () =>
        option === 'state'
          ? store.kv.put('key', 'value', PATIENT)
          : store.use(notes).key('key', PATIENT).write('value'),
      )
    },
    recover: (data) => recoverStore({ data, dryRun: true, probe: false }),
  }
}

/** Opens a database as docs/operate/on-disk-state.md does. */
function levelIn(data: string): ClassicLevel {
  const directory = join(data, 'level')
  mkdirSync(directory, { recursive: true })
  const createIfMissing = !readdirSync(directory).some((file) => /\.(ldb|log)$/.test(file))
  return new ClassicLevel(directory, { createIfMissing })
}

const stopped = (data: string) => ({
  id: 'a',
  storage: fsStorage(join(data, 'a')),
  consensus: raft(),
  lost: [],
  dryRun: true,
})
const hostIn = (data: string) =>
  createHost({
    id: 'a',
    storage: fsStorage(join(data, 'a')),
    transport: memoryNetwork().transport(),
    ...quiet,
  })

const ASSEMBLIES: Readonly<Record<string, Assembly>> = {
  'keys of openStore': ofOpenStore('state'),
  'records of openStore': ofOpenStore('records'),
  createKv: {
    level: 'level',
    async write(data) {
      await using database = levelIn(data)
      await using host = await hostIn(data)
      const options = { host, consensus: raft(), partitioner, managed: {}, snapshots, database }
      await using kv = await createKv(options)
      await repeat(host, () => kv.put('key', 'value', PATIENT))
    },
    async recover(data) {
      await using database = levelIn(data)
      return await recoverKv({ ...stopped(data), partitioner, database })
    },
  },
  hostStore: {
    level: 'level',
    async write(data) {
      await using database = levelIn(data)
      const host = await hostIn(data)
      const cluster = await createCluster({ host, consensus: raft(), members: ['a'] })
      const store = hostStore(cluster, notes, { database })
      const ops = operate({ cluster })
      try {
        await repeat(host, () => store.key('key', PATIENT).write('value'))
      } finally {
        await ops.close().catch(() => {})
      }
    },
    async recover(data) {
      await using database = levelIn(data)
      return await recoverCluster({ ...stopped(data), database })
    },
  },
}

/** The contents of a directory, except LevelDB's own diagnostics. */
function contentsOf(directory: string): Record<string, string> {
  const names = readdirSync(directory).filter((name) => !name.startsWith('LOG'))
  return Object.fromEntries(names.map((name) => [name, readFileSync(join(directory, name), 'hex')]))
}

function replace(directory: string, source: string): void {
  rmSync(directory, { recursive: true })
  cpSync(source, directory, { recursive: true })
}

describe.each(Object.entries(ASSEMBLIES))('%s', (_, assembly) => {
  /** A stopped host, and a copy of it from before its last writes. */
  async function prepared() {
    const { path } = temporaryDirectory()
    const [data, old] = [join(path, 'data'), join(path, 'old')]
    mkdirSync(data)
    await assembly.write(data)
    cpSync(data, old, { recursive: true })
    await assembly.write(data)
    return { path, data, old, level: join(data, assembly.level) }
  }

  async function expectRefusals(data: string, text: string): Promise<void> {
    const error = { code: 'STORAGE_CORRUPT', message: expect.stringContaining(text) }
    await expect(assembly.recover(data)).rejects.toMatchObject(error)
    await expect(assembly.write(data)).rejects.toMatchObject(error)
  }

  test('a database without CURRENT is refused unchanged, and works once the file is back', async () => {
    const { path, data, level } = await prepared()
    renameSync(join(level, 'CURRENT'), join(path, 'CURRENT'))
    const before = contentsOf(level)
    await expectRefusals(data, 'lacks its CURRENT file')
    expect(contentsOf(level)).toEqual(before)
    renameSync(join(path, 'CURRENT'), join(level, 'CURRENT'))
    await expect(assembly.recover(data)).resolves.toMatchObject({ outcome: 'unchanged' })
    await assembly.write(data)
  })

  test('a damaged manifest is reported as corruption', async () => {
    const { data, level } = await prepared()
    const manifest = join(level, readFileSync(join(level, 'CURRENT'), 'utf8').trim())
    const bytes = readFileSync(manifest)
    bytes[bytes.length - 2]! ^= 4
    writeFileSync(manifest, bytes)
    await expectRefusals(data, 'lost-disk.md')
  })

  test('a database that is older than its log, missing or foreign is refused', async () => {
    const { data, old, level } = await prepared()
    replace(level, join(old, assembly.level))
    await expect(assembly.recover(data)).rejects.toThrow('the database is older than the log')
    await expect(assembly.write(data)).rejects.toMatchObject({ code: 'STORAGE_CORRUPT' })
    const other = temporaryDirectory().path
    await assembly.write(other)
    replace(level, join(other, assembly.level))
    await expect(assembly.recover(data)).rejects.toThrow('in a database that was not found')
    rmSync(level, { recursive: true })
    await expect(assembly.recover(data)).rejects.toThrow('in a database that was not found')
  })

  test('a log that is older than its database is refused', async () => {
    const { old, level } = await prepared()
    replace(join(old, assembly.level), level)
    await expect(assembly.recover(old)).rejects.toThrow('the log is older than the database')
    await expect(assembly.write(old)).rejects.toMatchObject({
      code: 'STORAGE_CORRUPT',
      message: expect.stringContaining('put the current'),
    })
  })
})

test('recoverCluster requires the database of a host that has records on disk', async () => {
  const data = temporaryDirectory().path
  await ASSEMBLIES['hostStore']!.write(data)
  await expect(recoverCluster(stopped(data))).rejects.toThrow('pass it as the option "database"')
})

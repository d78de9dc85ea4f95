// Version 0.1.0, built from git history, writes every kind of stored data. The current build must read all of it.
import { execFile } from 'node:child_process'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { text } from 'node:stream/consumers'
import { promisify } from 'node:util'
import type { HostedKv } from '@quorate/kv'
import { ClassicLevel } from 'classic-level'
import { describe, expect, it, onTestFinished } from 'vitest'
import { hasReleases } from '../../../../scripts/release/releases.mjs'
import { CLI, processCluster } from '../support/processes.ts'
import { buildRelease } from './released-build.ts'

interface Blobs {
  put(name: string, body: string): Promise<unknown>
  get(name: string): Promise<{ body: AsyncIterable<Uint8Array> }>
  close(): Promise<void>
}

/** The exports of either build that this test uses. */
interface Library {
  openStore(options: object): Promise<{ host: unknown; kv: HostedKv; close(): Promise<void> }>
  paxos(): unknown
  createBlobs(options: object): Promise<Blobs>
}

const IDS = ['a', 'b', 'c']
/** Elections, password hashing and the topic migration can outlast the default on a loaded machine. */
const TIMEOUT = ['--timeout', '60000']
const DAY_MS = 86_400_000
const BLOB = Array.from({ length: 2_000 }, (_, line) => `line ${line}\n`).join('')

async function currentLibrary(): Promise<Library> {
  const files = ['index.js', 'parts/paxos.js', 'parts/blobs.js']
  const modules: object[] = await Promise.all(files.map((file) => import(join(dirname(CLI), file))))
  return Object.assign({}, ...modules) as Library
}

/** Opens a Paxos store with blobs for the duration of `use`. Frequent snapshots truncate its log. */
async function withStore<T>(
  library: Library,
  directory: string,
  state: string,
  use: (kv: HostedKv, blobs: Blobs) => Promise<T>,
): Promise<T> {
  const database = state === 'disk' ? new ClassicLevel(join(directory, 'level')) : undefined
  const open: { close(): Promise<void> }[] = database ? [database] : []
  try {
    const store = await library.openStore({
      data: join(directory, 'data'),
      consensus: library.paxos(),
      shards: 2,
      kv: { database, snapshots: { everyEntries: 16, keepEntries: 1 } },
    })
    open.push(store)
    const { host, kv } = store
    const blocks = { directory: join(directory, 'blocks'), blockBytes: 4_096, reserveBytes: 0 }
    const blobs = await library.createBlobs({ host, kv, replicas: 1, ...blocks })
    open.push(blobs)
    return await use(kv, blobs)
  } finally {
    for (const part of open.toReversed()) await part.close()
  }
}

async function items(kv: HostedKv): Promise<unknown[]> {
  const found = []
  for await (const entry of kv.scan({ prefix: 'item/' }))
    found.push([entry.keyText(), entry.text(), entry.version])
  return found
}

// A shallow clone has no release to build.
describe.skipIf(!hasReleases())('data written by 0.1.0', () => {
  it.each(['memory', 'disk'])(
    'keeps keys, versions, TTLs and blobs with %s state',
    async (state) => {
      const directory = await mkdtemp(join(tmpdir(), 'quorate-upgrade-'))
      onTestFinished(() => rm(directory, { recursive: true, force: true }))
      const old = (await import((await buildRelease('0.1.0')).library)) as Library
      const written = await withStore(old, directory, state, async (kv, blobs) => {
        await kv.put('session', 'open', { ttlMs: DAY_MS })
        await blobs.put('report', BLOB)
        // Values from empty to 40 kB, so that both small and large records are stored.
        for (let item = 0; item < 100; item++) await kv.put(`item/${item}`, 'é✓'.repeat(item * 80))
        await kv.delete('item/7')
        return items(kv)
      })
      expect(written).toHaveLength(99)

      const current = await currentLibrary()
      // The second start reads what the first has migrated and written.
      for (const start of [1, 2]) {
        await withStore(current, directory, state, async (kv, blobs) => {
          expect(await items(kv)).toEqual(written)
          const session = await kv.get('session', { lifetimes: true })
          expect(session?.ttlMs).toBeGreaterThan(DAY_MS / 2)
          expect(await text((await blobs.get('report')).body)).toBe(BLOB)
          expect(Number(await kv.increment('starts', 1))).toBe(start)
        })
      }
    },
  )

  it('keeps keys, users, topics and backups after SIGKILL of a Raft cluster', async () => {
    let { cli } = await buildRelease('0.1.0')
    const cluster = await processCluster({
      ids: IDS,
      consensus: 'raft',
      shards: 2,
      options: ['--topics'],
      build: () => cli,
    })
    onTestFinished(() => cluster.remove())
    const quorate = async (line: string): Promise<string> => {
      const args = [cli, ...line.split(' '), '--connect', cluster.addresses.join(), ...TIMEOUT]
      const { stdout } = await promisify(execFile)(process.execPath, args, { cwd: cluster.data })
      return stdout.trim()
    }
    const password = '--user admin --password-file password'
    const token = '--token-file token'

    await Promise.all(IDS.map((id) => cluster.start(id)))
    await quorate('put colour red')
    await quorate('backup store.qbk')
    await quorate('put colour blue')
    await quorate('topic create events --partitions 1')
    await quorate('topic append events first')
    await quorate('topic read events --group audit --count 1')
    await quorate('topic append events second')
    await writeFile(join(cluster.data, 'password'), 'correct horse battery')
    await quorate('user add admin --admin --new-password-file password')
    await writeFile(join(cluster.data, 'token'), await quorate(`token create admin ${password}`))
    await Promise.all(IDS.map((id) => cluster.kill(id)))

    cli = CLI
    await Promise.all(IDS.map((id) => cluster.start(id)))
    expect(await quorate(`get colour ${password}`)).toBe('blue')
    await expect(quorate('get colour')).rejects.toThrow(/UNAUTHORIZED/)
    expect(await quorate(`topic read events --partition 0 --from 0 --values ${token}`)).toBe(
      'first\nsecond',
    )
    expect(await quorate(`topic read events --group audit --count 1 --values ${token}`)).toBe(
      'second',
    )
    await quorate(`restore store.qbk --overwrite ${token}`)
    expect(await quorate(`get colour ${token}`)).toBe('red')
  })
})

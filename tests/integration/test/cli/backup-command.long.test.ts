// quorate backup and restore with every kind of data, between embedded stores of different algorithms and shard counts.
import { createHash } from 'node:crypto'
import { mkdtemp, rm, stat, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { paxos } from '@quorate/paxos'
import { expect, it, onTestFinished } from 'vitest'
import { openCounters } from '../../../../examples/sharded-counters/store.ts'
import { openStore } from '../../../../packages/quorate/src/index.ts'
import type { Store } from '../../../../packages/quorate/src/index.ts'
import { runWithInput } from '../support/processes.ts'

const PASSWORD = 'correct horse battery'
const content = createHash('shake128', { outputLength: 3_000_000 }).digest()

async function quorate({ clientAddress = '' }: Store, ...args: string[]): Promise<string> {
  const { code, out, err } = await runWithInput('', ...args, '--connect', clientAddress)
  if (code !== 0) throw new Error(err)
  return out.trim()
}

it('restores keys, users, topics with offsets, blobs and a custom store from one private file', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'quorate-backup-'))
  onTestFinished(() => rm(directory, { recursive: true, force: true }))
  const [file, password] = [join(directory, 'all.qbk'), join(directory, 'password')]
  const asRoot = ['--user', 'root', '--password-file', password]
  const readNext = ['topic', 'read', 'orders', '--group', 'billing', '--count', '1', '--values']
  const services = { clients: 0, topics: true, blobs: true, http: true } as const
  await writeFile(password, PASSWORD)

  await using old = await openStore({ ...services, data: join(directory, 'old'), shards: 2 })
  await old.kv.put('colour', 'red')
  await old.topics.createTopic('orders', { partitions: 1 })
  await old.topics.append('orders', [{ value: 'tea' }, { value: 'milk' }])
  await old.blobs.put('video', content)
  await openCounters(old.kv.cluster).key('visits').add('visits', 7)
  expect(await quorate(old, ...readNext)).toBe('tea')
  await quorate(old, 'user', 'add', 'root', '--admin', '--new-password-file', password)
  const [headline, ...listing] = (await quorate(old, 'backup', file, ...asRoot)).split('\n')
  expect(headline).toMatch(/^1 key, /)
  expect(listing.toSorted()).toEqual([
    '  blobs: 1 blob, 3000000 bytes',
    expect.stringContaining('store-counters: 5 shards'),
    expect.stringMatching(/topics: 1 topic, .*2 records/),
    '  users: 1 user',
  ])
  expect((await stat(file)).mode & 0o777).toBe(0o600)

  await using fresh = await openStore({
    ...services,
    data: join(directory, 'new'),
    shards: 3,
    consensus: paxos(),
  })
  const url = `${fresh.httpAddress}/v1/kv/colour`
  await expect(quorate(fresh, 'restore', file)).rejects.toThrow('contains store-counters,')
  expect((await fetch(url)).status).toBe(404)
  const counters = openCounters(fresh.kv.cluster)
  expect((await quorate(fresh, 'restore', file)).split('\n')).toEqual([
    '1 key, 0.0 MB restored',
    ...listing,
  ])
  expect((await fetch(url)).status).toBe(401)

  await fresh.blobs.put('video', 'replaced')
  await quorate(fresh, 'restore', file, '--overwrite', ...asRoot)
  await fresh.blobs.maintain()
  const restored = await new Response((await fresh.blobs.get('video'))?.body).arrayBuffer()
  expect(content.equals(new Uint8Array(restored))).toBe(true)
  expect(await counters.key('visits').get('visits')).toBe(7)
  expect(await quorate(fresh, ...readNext, ...asRoot)).toBe('milk')
  const authorization = `Basic ${btoa(`root:${PASSWORD}`)}`
  const read = await fetch(url, { headers: { authorization } })
  expect(await read.text()).toBe('red')
  const headers = { authorization, 'if-match': read.headers.get('etag') ?? '' }
  expect((await fetch(url, { method: 'PUT', body: 'blue', headers })).ok).toBe(true)
})

it('reports the time of a backup only once its file is written, and after a restart', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'quorate-backup-'))
  onTestFinished(() => rm(directory, { recursive: true, force: true }))
  const options = { clients: 0, http: true, data: join(directory, 'data'), shards: 1 } as const
  async function timeOf({ httpAddress }: Store): Promise<number> {
    const text = await (await fetch(`${httpAddress}/metrics`)).text()
    return Number(/^kv_backup_timestamp_seconds\S* (\S+)/m.exec(text)?.[1])
  }
  await using store = await openStore(options)
  // Only the last step fails: the file cannot replace a directory.
  await expect(quorate(store, 'backup', options.data)).rejects.toThrow('EISDIR')
  expect(await timeOf(store)).toBe(0)
  await quorate(store, 'backup', join(directory, 'all.qbk'))
  const time = await timeOf(store)
  expect(time).toBeGreaterThan(0)
  await store.close()
  await using restarted = await openStore(options)
  expect(await timeOf(restarted)).toBe(time)
})

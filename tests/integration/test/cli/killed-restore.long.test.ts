// quorate restore is killed with SIGKILL. Every kind of data stays closed until the command is repeated or abandoned.
import { once } from 'node:events'
import { join } from 'node:path'
import { defineStore, registerBackupSection } from '@quorate/cluster'
import { temporaryDirectory } from '@quorate/test-support/system/temporary-directory'
import { expect, it } from 'vitest'
import { connectStore, openStore } from '../../../../packages/quorate/src/index.ts'
import { runCommand, startCommand } from '../support/processes.ts'

const CLOSED = { code: 'UNAVAILABLE', details: { reason: 'restoring' } }

const counters = defineStore({
  name: 'counters',
  shards: 2,
  perKey: { count: 0 },
  commands: { add: (record) => ++record.count },
  queries: { get: (record) => record.count },
})

it('keeps keys, records, topics and blobs closed after a killed restore', async () => {
  const directory = temporaryDirectory()
  const file = join(directory.path, 'all.qbk')
  let onImport = (): Promise<unknown> => Promise.resolve()
  async function open(name: string) {
    const options = { clients: 0, topics: true, blobs: true, http: true, shards: 2 } as const
    const data = join(directory.path, name)
    const store = directory.own(await openStore({ ...options, data, stores: [counters] }))
    // This section is written after the keys and records.
    registerBackupSection(store.kv.cluster!.host, {
      name: 'last',
      async *export() {
        yield Uint8Array.of(1)
        return { counts: { items: 1 } }
      },
      check: () => Promise.resolve(),
      import: async () => void (await onImport()),
    })
    return store
  }
  const [old, fresh] = [await open('old'), await open('new')]
  const connect = ['--connect', fresh.clientAddress!]
  async function quorate(...args: string[]): Promise<string> {
    const { code, out, err } = await runCommand(...args, ...connect)
    if (code !== 0) throw new Error(err)
    return out.trim()
  }
  async function killRestore(...flags: string[]): Promise<void> {
    const child = startCommand('restore', file, ...flags, ...connect)
    const exited = once(child, 'exit')
    onImport = () => Promise.resolve(child.kill('SIGKILL')).then(() => exited)
    expect(await exited).toEqual([null, 'SIGKILL'])
    onImport = () => Promise.resolve()
  }
  const statusOf = async (path: string): Promise<number> =>
    (await fetch(`${fresh.httpAddress}${path}`)).status
  await old.kv.put('colour', 'red')
  await old.topics.createTopic('orders', { partitions: 1 })
  await old.topics.append('orders', [{ value: 'tea' }])
  await old.blobs.put('video', 'frames')
  for (const key of ['a/1', 'b/1']) await old.use(counters).key(key).add()
  expect(await runCommand('backup', file, '--connect', old.clientAddress!)).toMatchObject({
    code: 0,
  })

  await killRestore()
  const counter = fresh.use(counters).key('a/1')
  const calls = [
    () => fresh.kv.get('colour'),
    () => counter.get(),
    () => fresh.blobs.stat('video'),
    () => fresh.blobs.put('other', ''),
  ]
  for (const call of calls) await expect(call()).rejects.toMatchObject(CLOSED)
  const topics = fresh.topics.topics({ timeoutMs: 1_000 })
  await expect(topics).rejects.toThrow('a restore has closed')
  const paths = ['/v1/kv/colour', '/readyz?strict', '/readyz', '/livez']
  expect(await Promise.all(paths.map(statusOf))).toEqual([503, 503, 200, 200])
  await expect(quorate('status')).rejects.toThrow('quorate restore --abandon')
  const remote = directory.own(await connectStore(counters, fresh.clientAddress!))
  await expect(remote.key('a/1').get()).rejects.toMatchObject(CLOSED)
  const unfinished = async (): Promise<string | undefined> => {
    const metrics = await (await fetch(`${fresh.httpAddress}/metrics`)).text()
    return /^kv_restore_unfinished\S* (\S+)/m.exec(metrics)?.[1]
  }
  expect(await unfinished()).toBe('1')
  await expect(quorate('backup', `${file}.2`)).rejects.toThrow('a restore has closed')
  const results = fresh.use(counters).watch.key('a/1').get()[Symbol.asyncIterator]()
  const first = results.next()

  await quorate('restore', file)
  expect([(await first).value, (await fresh.kv.get('colour'))?.text()]).toEqual([1, 'red'])
  await results.return?.()
  expect(await fresh.blobs.stat('video')).toMatchObject({ sizeBytes: 6 })

  await counter.add()
  await quorate('restore', file, '--stores', 'counters', '--prefix', 'a/', '--overwrite')
  expect([await counter.get(), await counter.add()]).toEqual([1, 2])

  await killRestore('--overwrite', '--yes')
  expect(await quorate('restore', '--abandon')).toContain('the store is open')
  expect(await statusOf('/v1/kv/colour')).toBe(200)
  expect(await unfinished()).toBe('0')
})

// `quorate` contains its parts, so a program that also installs single packages has two copies of them.
import { mkdtempSync, rmSync } from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { build } from 'esbuild'
import { freePorts } from '@quorate/test-support/system/free-port'
import { afterAll, beforeAll, expect, it } from 'vitest'
import type { createBlobs } from '@quorate/blobs'
import { QuorateError } from '@quorate/core'
import type { connect, serveKv } from '@quorate/kv'
import type { connectLog, serveLog } from '@quorate/log'
import type { paxos } from '@quorate/paxos'
import type { hashRing } from '@quorate/ring'
import { leaveObjections } from '@quorate/runtime/internal'
import type { guardLeave } from '@quorate/runtime/internal'
import type { memoryStorage } from '@quorate/storage-memory'
import { webSocketDialer, webSocketListener } from '@quorate/transport-ws'
import { openStore } from '../../src/index.ts'

const PACKAGES = ['blobs', 'kv', 'log', 'paxos', 'ring', 'runtime', 'storage-memory']
let directory: string
let copy: {
  readonly connect: typeof connect
  readonly connectLog: typeof connectLog
  readonly createBlobs: typeof createBlobs
  readonly guardLeave: typeof guardLeave
  readonly hashRing: typeof hashRing
  readonly memoryStorage: typeof memoryStorage
  readonly paxos: typeof paxos
  readonly serveKv: typeof serveKv
  readonly serveLog: typeof serveLog
}
beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), 'quorate-copies-'))
  const outfile = join(directory, 'copy.cjs')
  const contents = [
    ...PACKAGES.map((name) => `export * from '@quorate/${name}'`),
    "export { guardLeave } from '@quorate/runtime/internal'",
  ].join('\n')
  const stdin = { contents, resolveDir: import.meta.dirname }
  await build({
    stdin,
    outfile,
    bundle: true,
    platform: 'node',
    target: 'node20',
    conditions: ['@quorate/source'],
  })
  copy = createRequire(import.meta.url)(outfile) as typeof copy
})
afterAll(() => rmSync(directory, { recursive: true }))

it('a store runs on the parts of another copy, which serves it to clients', async () => {
  const partitioner = copy.hashRing({ members: ['a'], shards: 2, replicas: 1 })
  await using store = await openStore({
    storage: copy.memoryStorage(),
    consensus: copy.paxos(),
    partitioner,
  })
  const [port = 0] = await freePorts(1)
  await using _server = await copy.serveKv({ kv: store.kv, listener: webSocketListener({ port }) })
  await using client = await copy.connect({
    addresses: [`ws://127.0.0.1:${port}`],
    dialer: webSocketDialer(),
  })
  await client.put('key', 'text')
  expect((await store.kv.get('key'))?.text()).toBe('text')
  const error = await client.increment('key').catch((thrown: unknown) => thrown)
  class Subclass extends QuorateError {}
  expect([error instanceof QuorateError, error instanceof Subclass]).toEqual([true, false])
})

it('blobs, topic servers and leave guards of another copy work on a store', async () => {
  await using store = await openStore({ data: join(directory, 'data'), shards: 1, topics: true })
  const { host, kv, topics } = store
  copy.guardLeave(host, () => Promise.resolve('still needed'))
  expect(await leaveObjections(host, 'b')).toContain('still needed')
  await using blobs = await copy.createBlobs({ host, kv, directory: join(directory, 'blocks') })
  expect(await blobs.put('file', new Uint8Array(3))).toMatchObject({ sizeBytes: 3 })
  const [port = 0] = await freePorts(1)
  await using _server = await copy.serveLog({ log: topics, listener: webSocketListener({ port }) })
  await using client = await copy.connectLog({
    addresses: [`ws://127.0.0.1:${port}`],
    dialer: webSocketDialer(),
  })
  await client.createTopic('orders')
  expect(await topics.append('orders', [{ value: 'tea' }])).toMatchObject([{ offset: 0 }])
})

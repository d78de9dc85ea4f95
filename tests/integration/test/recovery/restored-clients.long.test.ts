// Clients of keys, custom stores and topics refuse another cluster at their address, and follow a restore of their own.
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { connectStore, defineStore, hostStore, serveEndUsers, serveStores } from '@quorate/cluster'
import { silentLogger } from '@quorate/core'
import type { Logger } from '@quorate/core'
import { connect, createKv, serveKv } from '@quorate/kv'
import { connectLog, createLog, serveLog } from '@quorate/log'
import { raft } from '@quorate/raft'
import { hashRing } from '@quorate/ring'
import { createHost } from '@quorate/runtime'
import { fsStorage } from '@quorate/storage-fs'
import { memoryStorage } from '@quorate/storage-memory'
import { temporaryDirectory } from '@quorate/test-support/system/temporary-directory'
import { eventuallyPasses } from '@quorate/test-support/time/eventually'
import { PATIENT } from '@quorate/test-support/time/patience'
import { memoryNetwork } from '@quorate/transport-memory'
import { expect, test } from 'vitest'

const CLIENTS = ['keys', 'stores', 'topics', 'users']
const notes = defineStore({
  name: 'notes',
  shards: 1,
  perKey: { text: '' },
  commands: { set: (note, text: string) => void (note.text = text) },
  queries: { text: (note) => note.text },
})

/** Clusters of one host that replace each other at the same addresses, and clients of the first. */
async function world(storage: 'files' | 'memory') {
  const directory = temporaryDirectory()
  const network = memoryNetwork()
  const open: { close(): unknown }[] = []
  const stop = async (): Promise<void> => {
    for (const part of open.splice(0).reverse()) await part.close()
  }
  directory.own({ close: stop })
  const own = <T extends { close(): unknown }>(part: T): T => (open.push(part), part)
  let count = 0
  async function replace({ isServed = true } = {}) {
    await stop()
    const path = join(directory.path, `${++count}`)
    const host = own(
      await createHost({
        id: 'a',
        storage: storage === 'files' ? fsStorage(join(path, 'log')) : memoryStorage(),
        transport: memoryNetwork().transport(),
        logger: silentLogger,
      }),
    )
    const partitioner = hashRing({ members: ['a'], shards: 1, replicas: 1 })
    const kv = own(await createKv({ host, consensus: raft(), partitioner, managed: {} }))
    const cluster = kv.cluster!
    const store = own(hostStore(cluster, notes))
    const log = own(
      await createLog({ host, cluster, consensus: raft(), directory: join(path, 'topics') }),
    )
    if (!isServed) return { kv, store, log }
    const parts = { cluster, stores: [store] }
    own(await serveKv({ kv, listener: network.listener('keys') }))
    own(await serveStores({ ...parts, listener: network.listener('stores') }))
    own(await serveLog({ log, listener: network.listener('topics') }))
    own(
      await serveEndUsers({
        ...parts,
        listener: network.listener('users'),
        authenticate: (user) => ({ user }),
      }),
    )
    return { kv, store, log }
  }
  const first = await replace()
  await first.kv.put('k', 'key', PATIENT)
  await first.store.key('k', PATIENT).set('note')
  await first.log.createTopic('orders')

  const refusing = new Set<string>()
  const logger: Logger = {
    ...silentLogger,
    warn({ address }: { address?: string }, message?: string) {
      if (message === 'this client refused another cluster') refusing.add(address!)
    },
  }
  const options = { dialer: network.dialer(), logger, ...PATIENT }
  const keys = directory.own(await connect({ addresses: ['keys'], ...options }))
  const topics = directory.own(await connectLog({ addresses: ['topics'], ...options }))
  const stores = directory.own(await connectStore(notes, 'stores', options))
  const users = directory.own(await connectStore(notes, 'users', { ...options, token: 'ada' }))
  const read = (): Promise<unknown[]> =>
    Promise.all([
      keys.get('k', PATIENT).then((entry) => entry?.text()),
      stores.key('k', PATIENT).text(),
      users.key('k', PATIENT).text(),
      topics.topics(PATIENT).then((all) => all.length),
    ])
  expect(await read()).toEqual(['key', 'note', 'note', 1])
  return { first, replace, refusing, keys, read }
}

test('clients wait at an empty cluster, and continue once it is restored, also through a cluster that they never saw', async () => {
  const { first, replace, refusing, keys, read } = await world('files')
  const backup = await buffer(first.kv.backup(PATIENT))
  const between = await replace({ isServed: false })
  await between.kv.restore(() => Readable.from([backup]), PATIENT)
  const later = await buffer(between.kv.backup(PATIENT))
  const { kv } = await replace()
  const reads = read()
  await eventuallyPasses(() => expect([...refusing].sort()).toEqual(CLIENTS))
  await expect(keys.put('k', 'lost', { timeoutMs: 200 })).rejects.toMatchObject({
    message: expect.stringContaining('connect a new client'),
    cause: { code: 'UNAVAILABLE', details: { reason: 'other-cluster' } },
  })
  await kv.restore(() => Readable.from([later]), PATIENT)
  expect(await reads).toEqual(['key', 'note', 'note', 1])
})

test('clients follow a second restore of the same backup', async () => {
  const { first, replace, read } = await world('files')
  const backup = await buffer(first.kv.backup(PATIENT))
  for (const _ of ['first', 'second']) {
    const { kv } = await replace()
    await kv.restore(() => Readable.from([backup]), PATIENT)
    expect(await read()).toEqual(['key', 'note', 'note', 1])
  }
})

test('clients of a cluster in memory adopt the cluster that replaces it', async () => {
  const { replace, refusing, read } = await world('memory')
  await replace()
  expect(await read()).toEqual([undefined, '', '', 0])
  expect([...refusing]).toEqual([])
})

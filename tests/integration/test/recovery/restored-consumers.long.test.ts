// After a restore, a consumer receives every message whose effect the backup lacks.
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { silentLogger } from '@quorate/core'
import { connect, createKv, serveKv } from '@quorate/kv'
import { createLog } from '@quorate/log'
import { raft } from '@quorate/raft'
import { hashRing } from '@quorate/ring'
import { createHost } from '@quorate/runtime'
import { fsStorage } from '@quorate/storage-fs'
import { temporaryDirectory } from '@quorate/test-support/system/temporary-directory'
import { eventuallyPasses } from '@quorate/test-support/time/eventually'
import { PATIENT } from '@quorate/test-support/time/patience'
import { memoryNetwork } from '@quorate/transport-memory'
import { expect, test } from 'vitest'

test.for(['the host', 'a client'])(
  'a backup by %s has the offsets from before its keys, and the records from after them',
  async (taker) => {
    const directory = temporaryDirectory()
    const open: { close(): unknown }[] = []
    const own = <T extends { close(): unknown }>(part: T): T => (open.push(part), part)
    directory.own({
      async close() {
        for (const part of open.toReversed()) await part.close()
      },
    })
    const network = memoryNetwork()
    const host = own(
      await createHost({
        id: 'a',
        storage: fsStorage(join(directory.path, 'log')),
        transport: network.transport(),
        logger: silentLogger,
      }),
    )
    const consensus = raft()
    const partitioner = hashRing({ members: ['a'], shards: 1, replicas: 1 })
    const kv = own(await createKv({ host, consensus, partitioner, managed: {} }))
    const topics = join(directory.path, 'topics')
    const log = own(await createLog({ host, cluster: kv.cluster!, consensus, directory: topics }))
    own(await serveKv({ kv, listener: network.listener('keys') }))
    const client = own(await connect({ addresses: ['keys'], dialer: network.dialer(), ...PATIENT }))
    await log.createTopic('orders', { partitions: 1 })

    /** Appends messages, and has each group write a key for every message that it has not committed. */
    async function handle(groups: readonly string[], ...values: string[]): Promise<void> {
      for (const value of values) await log.append('orders', [{ value }], PATIENT)
      for (const group of groups) {
        const consumer = log.consume('orders', group, async (batch) => {
          for (const { offset } of batch) await kv.put(`${group}/${offset}`, '', PATIENT)
        })
        await eventuallyPasses(async () => {
          const found = (await log.groups('orders')).find(({ name }) => name === group)
          expect(found?.partitions).toMatchObject([{ behind: 0 }])
        })
        await consumer.close()
      }
    }

    await handle(['old'], 'before')
    const chunks: Uint8Array[] = []
    // The second block is the first one of the keys.
    for await (const chunk of (taker === 'a client' ? client : kv).backup(PATIENT))
      if (chunks.push(chunk.slice()) === 2) await handle(['old', 'new'], 'after')
    const keys = ['old/0', 'old/1', 'new/0', 'new/1']
    for (const key of keys) await kv.delete(key, PATIENT)
    await kv.restore(() => Readable.from(chunks), { overwrite: true, ...PATIENT })
    const missing = async (): Promise<string[]> => {
      const entries = await Promise.all(keys.map((key) => kv.get(key, PATIENT)))
      return keys.filter((_, at) => entries[at] === undefined)
    }
    expect(await missing()).toEqual(['old/1', 'new/0', 'new/1'])
    const restored = await log.groups('orders')
    await handle(['old', 'new'])
    expect(await missing()).toEqual([])
    expect(restored).toMatchObject([{ name: 'old', partitions: [{ committed: 1, behind: 1 }] }])
  },
)

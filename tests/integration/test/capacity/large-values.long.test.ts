// With plenty of free space, the files of a host still shrink to its live data.
import { mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createKv } from '@quorate/kv'
import { raft } from '@quorate/raft'
import { hashRing } from '@quorate/ring'
import { createHost } from '@quorate/runtime'
import { fsStorage } from '@quorate/storage-fs'
import { memoryNetwork } from '@quorate/transport-memory'
import { eventuallyPasses } from '@quorate/test-support/time/eventually'
import { expect, onTestFinished, test } from 'vitest'

const MIB = 2 ** 20
const CALL = { timeoutMs: 60_000 }

test.each([
  ['one large value is overwritten', 1],
  ['many large values are written', 100],
])('disk space returns after %s and deleted', async (_, keys) => {
  const directory = mkdtempSync(join(tmpdir(), 'quorate-large-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const storage = fsStorage(directory, { segmentBytes: 4 * MIB, ballastBytes: 0 })
  const host = await createHost({ id: 'a', storage, transport: memoryNetwork().transport() })
  onTestFinished(() => host.close())
  const partitioner = hashRing({ members: ['a'], shards: 1, replicas: 1 })
  const kv = await createKv({ host, consensus: raft(), partitioner })
  onTestFinished(() => kv.close())
  for (let at = 0; at < 100; at++) await kv.put(`k${at % keys}`, new Uint8Array(1_000_000), CALL)
  for (let at = 0; at < keys; at++) await kv.delete(`k${at}`, CALL)
  const size = (): number =>
    readdirSync(directory, { recursive: true, encoding: 'utf8' }).reduce(
      (sum, name) => sum + statSync(join(directory, name)).size,
      0,
    )
  // The garbage that a host tolerates, and four segments.
  await eventuallyPasses(() => expect(size()).toBeLessThan((64 + 16) * MIB))
})

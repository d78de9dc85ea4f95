// The store on one host, in this process.
import assert from 'node:assert/strict'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { openStore } from 'quorate'
import { memoryStorage } from 'quorate/storage-memory'
import { seats } from '../src/seats.ts'

void test('only one of two guests gets a seat', async () => {
  await using store = await openStore({ storage: memoryStorage(), stores: [seats] })
  const shard = store.use(seats).key('1A')
  const holds = await Promise.allSettled([shard.hold('1A', 'Ada'), shard.hold('1A', 'Bob')])
  assert.equal(holds.filter(({ status }) => status === 'fulfilled').length, 1)
})

void test('after a restart, a booking stays and a hold expires', async (context) => {
  const data = await mkdtemp(join(tmpdir(), 'seats-'))
  context.after(() => rm(data, { recursive: true }))
  await using first = await openStore({ data, stores: [seats] })
  await first.use(seats).key('1A').hold('1A', 'Ada')
  await first.use(seats).key('1A').book('1A', 'Ada')
  await first.use(seats).key('1B').hold('1B', 'Bob', 1_000)
  await first.close()

  await using second = await openStore({ data, stores: [seats] })
  const client = second.use(seats)
  assert.deepEqual(await client.key('1A').claim('1A'), { guest: 'Ada', isBooked: true })
  const signal = AbortSignal.timeout(30_000)
  for await (const claim of client.watch.key('1B', { signal }).claim('1B')) if (!claim) break
  assert.equal(await client.key('1B').claim('1B'), undefined)
})

// The store in memory with a test clock, and on one real host.
import assert from 'node:assert/strict'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { openStore } from 'quorate'
import { testStore } from 'quorate/cluster/testing'
import { seats } from '../src/seats.ts'

void test('only one of two guests gets a seat', async () => {
  const seat = testStore(seats).key('1A')
  const holds = await Promise.allSettled([seat.hold('Ada'), seat.hold('Bob')])
  assert.equal(holds.filter(({ status }) => status === 'fulfilled').length, 1)
})

void test('after 30 seconds, a hold expires and a booking stays', async () => {
  const store = testStore(seats)
  await store.key('1A').hold('Ada')
  await store.key('1A').book('Ada')
  await store.key('1B').hold('Bob')
  await store.advance(29_999)
  assert.deepEqual(await store.key('1B').claim(), { guest: 'Bob', isBooked: false })
  await store.advance(1)
  assert.equal(await store.key('1B').claim(), undefined)
  assert.deepEqual(await store.key('1A').claim(), { guest: 'Ada', isBooked: true })
})

void test('a booking survives a restart', async (context) => {
  const data = await mkdtemp(join(tmpdir(), 'seats-'))
  context.after(() => rm(data, { recursive: true }))
  await using first = await openStore({ data, stores: [seats] })
  await first.use(seats).key('1A').hold('Ada')
  await first.use(seats).key('1A').book('Ada')
  await first.close()

  await using second = await openStore({ data, stores: [seats] })
  assert.deepEqual(await second.use(seats).key('1A').claim(), { guest: 'Ada', isBooked: true })
})

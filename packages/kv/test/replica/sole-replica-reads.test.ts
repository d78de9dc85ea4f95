// Gets on a single host complete without a turn of the event loop, and keep the guarantees of all other reads.
import { QuorateError } from '@quorate/core'
import { Fleet, placed } from '@quorate/test-support/kv/fleet'
import { expect, test, vi } from 'vitest'
import type { HostedKv } from '../../src/index.ts'
import { openBank, stopBefore, transfer } from '../support/bank.ts'

/** Reads a key repeatedly, so that the next get can reuse the read barrier. */
async function readTwice(kv: HostedKv, key: string): Promise<(string | undefined)[]> {
  return [(await kv.get(key))?.text(), (await kv.get(key))?.text()]
}

test('consecutive gets share timers and turns', async () => {
  const { fleet, kv } = await openBank()
  const spies = [vi.spyOn(fleet.clock, 'setTimer'), vi.spyOn(fleet.clock, 'defer')]
  await fleet.run(
    (async () => {
      for (let count = 0; count < 100; count++) await readTwice(kv, 'a')
    })(),
  )
  for (const spy of spies) expect(spy.mock.calls.length).toBeLessThan(20)
})

test('a repeated get needs no query, and returns a copy of the value', async () => {
  const { fleet, kv } = await openBank()
  await fleet.run(kv.put('a', 'x'))
  const read = readTwice(kv, 'a').then(async () => {
    const query = vi.spyOn(kv.replica(kv.shardOf('a'))!, 'query')
    const entry = await kv.get('a')
    entry?.value.fill(0)
    return [...(await readTwice(kv, 'a')), query.mock.calls.length]
  })
  expect(await fleet.run(read)).toEqual(['x', 'x', 0])
})

test('a get with no time left times out, whether or not it follows another get', async () => {
  const fleet = new Fleet(placed('a', 1, 1))
  await fleet.start('a')
  const kv = fleet.kv('a')
  const get = (): Promise<unknown> => kv.get('a', { timeoutMs: 0 })
  await fleet.run(kv.put('a', 'x'))
  await expect(fleet.run(get())).rejects.toMatchObject({ code: 'TIMEOUT' })
  await expect(fleet.run(readTwice(kv, 'a').then(get))).rejects.toMatchObject({ code: 'TIMEOUT' })
})

test('a get sees a transaction that is committed but not yet applied on its shard', async () => {
  const { fleet, kv, accounts } = await openBank()
  const { options, reached, resume } = stopBefore('resolve')
  const moved = transfer(accounts, 'a', 'z', options)
  await fleet.run(reached)
  // The keys `y` and `z` share a shard.
  const read = readTwice(kv, 'y').then(() => accounts.get('z'))
  await fleet.pass(50)
  resume()
  await fleet.run(moved)
  expect((await fleet.run(read))?.value).toBe(101)
})

test('a get misses a key that has expired since the last get, before any timer has run', async () => {
  const { fleet, kv } = await openBank()
  await fleet.run(kv.put('a', 'x', { ttlMs: 1_000 }))
  const read = readTwice(kv, 'a').then(async (before) => {
    for (const name of ['now', 'wallNow'] as const) {
      const time = fleet.clock[name].bind(fleet.clock)
      vi.spyOn(fleet.clock, name).mockImplementation(() => time() + 2_000)
    }
    return [...before, await kv.get('a')]
  })
  expect(await fleet.run(read)).toEqual(['x', 'x', undefined])
})

test('a get is rejected once its replica has failed', async () => {
  const { fleet, kv } = await openBank()
  const replica = kv.replica(kv.shardOf('a')) as unknown as { fail(error: Error): void }
  const read = readTwice(kv, 'a').then(() => {
    replica.fail(new QuorateError('STORAGE_FAILED', 'the disk fails in this test'))
    return kv.get('a', { timeoutMs: 100 })
  })
  await expect(fleet.run(read)).rejects.toBeInstanceOf(QuorateError)
})

test('gets see the writes of a host that is being added, and then need its vote', async () => {
  const fleet = new Fleet({ ...placed('a', 2, 1), managed: { intervalMs: 200 } })
  await fleet.start('ab')
  const [a, b] = [fleet.kv('a'), fleet.kv('b')]
  await fleet.run(a.put('k', 'first'))
  fleet.withoutBootstrap.add('a')
  const joined = a.admin.join('b')
  for (let round = 0, roundsWithTwo = 0; roundsWithTwo < 5; round++) {
    expect(round).toBeLessThan(500)
    const read = b.put('k', `${round}`).then(() => readTwice(a, 'k'))
    expect(await fleet.run(read)).toEqual([`${round}`, `${round}`])
    await fleet.pass(25)
    if (a.replica(0)?.consensus().membership.voters.length === 2) roundsWithTwo++
  }
  await fleet.run(joined)
  await fleet.stop('b')
  expect(await fleet.read('a')).toBe('TIMEOUT')
})

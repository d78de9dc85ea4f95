// Waiters of a lock in a long queue, beside older clients, and during an outage.
import { rangeTable } from '@quorate/ring'
import { outcomeOf, pass } from '@quorate/test-support/time/outcome'
import { expect, test } from 'vitest'
import { meteredClient } from '../support/metered-client.ts'

const ttlMs = 3_600_000

test.each([
  ['hash slots', {}],
  ['sorted ranges', { partitioner: rangeTable({ members: ['a'], splits: [], replicas: 1 }) }],
])('the bytes per acquisition do not grow with the queue, in %s', async (_, options) => {
  const { hosts, client, link } = await meteredClient(['a'], options)
  const bytesPerTurn = async (length: number): Promise<number> => {
    link.bytes = 0
    const turn = async (): Promise<void> => (await client.lock('l', { ttlMs })).release()
    await hosts.run(Promise.all(Array.from({ length }, turn)))
    return link.bytes / length
  }
  expect(await bytesPerTurn(60)).toBeLessThan(2 * (await bytesPerTurn(10)))
})

test('waiters with and without tickets are served in order of arrival', async () => {
  const { hosts, kv } = await meteredClient()
  const holder = await hosts.run(kv.lock('l'))
  const older = 'quorate.lock/{l}/waiting/older'
  const served: number[] = []
  for (let at = 0; at < 8; at++) {
    if (at === 4) await hosts.run(kv.put(older, '{"owner":"older"}'))
    outcomeOf(
      kv.lock('l').then((lock) => {
        served.push(at)
        return lock.release()
      }),
    )
    await pass(hosts.clock, 10, 1)
  }
  await hosts.run(holder.release())
  await pass(hosts.clock, 50, 1)
  expect(served).toEqual([0, 1, 2, 3])
  await hosts.run(kv.delete(older))
  await pass(hosts.clock, 50, 1)
  expect(served).toEqual([0, 1, 2, 3, 4, 5, 6, 7])
})

test('an unlimited wait survives an outage, and a limited wait reports it', async () => {
  const { hosts, kv, client, link } = await meteredClient()
  const holder = await hosts.run(kv.lock('l'))
  const waits = [undefined, 30_000].map((waitMs) => outcomeOf(client.lock('l', { waitMs })))
  await pass(hosts.clock, 100, 10)
  link.frozen.add('a')
  await pass(hosts.clock, 60_000, 500)
  expect(waits.map(({ state }) => state)).toEqual(['waits', 'TIMEOUT'])
  link.frozen.clear()
  await hosts.run(holder.release())
  await pass(hosts.clock, 30_000, 250)
  expect(waits[0]?.value?.fence).toBeGreaterThan(holder.fence)
})

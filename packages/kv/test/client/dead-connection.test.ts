// The connection of a client to a sound leader delivers nothing and stays open, as it can in a browser.
import { createRandom } from '@quorate/core'
import type { ClientDialer } from '@quorate/core'
import { hashRing } from '@quorate/ring'
import { expect, test } from 'vitest'
import { connect, serveKv } from '../../src/index.ts'
import type { Kv } from '../../src/index.ts'
import { pass } from '../support/outcome.ts'
import { StillHosts } from '../support/still-hosts.ts'

test('writes go through another host until the connection answers again', async () => {
  const members = ['a', 'b', 'c']
  const hosts = new StillHosts(...members)
  const { clock, network } = hosts
  const partitioner = hashRing({ members, shards: 1, replicas: 3 })
  const stores: Kv[] = []
  for (const id of members) stores.push(await hosts.store(id, { partitioner }))
  for (const [at, kv] of stores.entries())
    await hosts.run(serveKv({ kv, listener: network.listener(`clients-${members[at]}`) }))
  let dead: string | undefined
  const held: (() => void)[] = []
  const used = new Set<string>()
  const dialer: ClientDialer = {
    async dial(address, handlers, options) {
      const connection = await network.dialer().dial(address, handlers, options)
      return {
        close: (reason) => connection.close(reason),
        send(frame) {
          used.add(address)
          if (address !== dead) return connection.send(frame)
          held.push(() => connection.send(frame))
          return 'queued'
        },
      }
    },
  }
  const addresses = members.map((id) => `clients-${id}`)
  await using client = await hosts.run(
    connect({ addresses, dialer, clock, random: createRandom(5) }),
  )
  const put = (): Promise<string> =>
    hosts.run(client.put('k', 'v', { timeoutMs: 10_000 })).then(
      () => 'done',
      () => 'failed',
    )
  expect(await put()).toBe('done')
  await pass(clock, 500, 10)
  const leader = `clients-${stores[0]?.replica(0)?.consensus().leader}`
  dead = leader
  const outcomes: string[] = []
  while (outcomes.length < 6) outcomes.push(await put())
  expect(outcomes).toEqual(['failed', 'failed', 'failed', 'done', 'done', 'done'])

  dead = undefined
  for (const send of held) send()
  await pass(clock, 5_000, 50)
  used.clear()
  expect([await put(), [...used]]).toEqual(['done', [leader]])
})

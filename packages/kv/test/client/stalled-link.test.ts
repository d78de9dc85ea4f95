// A client's link to the leader stops delivering without a reset, while the leader still reaches its peers.
import { createRandom } from '@quorate/core'
import type { ClientDialer } from '@quorate/core'
import { StillHosts } from '@quorate/test-support/kv/still-hosts'
import { outcomeOf, pass } from '@quorate/test-support/time/outcome'
import { expect, test } from 'vitest'
import { connect, serveKv } from '../../src/index.ts'

test.each([10_000, 60_000])(
  'a put with a timeout of %i ms is forwarded soon if the link to the leader stalls',
  async (timeoutMs) => {
    const ids = ['a', 'b', 'c']
    const hosts = new StillHosts(...ids)
    const { clock, network } = hosts
    for (const id of ids) await hosts.host(id)
    const stores = await Promise.all(ids.map((id) => hosts.store(id)))
    const addresses = ids.map((id) => `clients:${id}`)
    for (const [at, kv] of stores.entries())
      await hosts.run(serveKv({ kv, listener: network.listener(addresses[at]!) }))
    const stalled = new Set<string>()
    const dialer: ClientDialer = {
      async dial(address, handlers, options) {
        const connection = await network.dialer().dial(address, handlers, options)
        return {
          close: (reason) => connection.close(reason),
          send: (frame) => (stalled.has(address) ? 'queued' : connection.send(frame)),
        }
      },
    }
    const client = await hosts.run(connect({ addresses, dialer, clock, random: createRandom(5) }))
    await hosts.run(client.put('key', 'before'))
    await pass(clock, 2_000, 10)
    await hosts.run(client.put('key', 'directly'))
    const leader = `clients:${stores[0]!.replica(0)!.consensus().leader}`
    expect(addresses).toContain(leader)
    stalled.add(leader)
    const put = outcomeOf(client.put('key', 'forwarded', { timeoutMs }))
    await pass(clock, 4_000, 10)
    expect(put.state).toBe('done')
  },
)

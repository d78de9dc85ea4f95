// How a command reaches its executor, on three simulated hosts.
import { expect, onTestFinished, test, vi } from 'vitest'
import { connectStore, defineStore, hostStore, serveStores } from '../../src/index.ts'
import type { Cluster } from '../../src/index.ts'
import { listenerOf, shardOf, simulated } from '../support/world.ts'

const HOSTS = ['a', 'b', 'c']
const counter = defineStore({
  name: 'counter',
  shards: 1,
  initial: { count: 0 },
  commands: { add: (state, _note: string) => ++state.count },
  queries: { get: (state) => state.count },
})

async function open(cluster: Cluster) {
  const store = hostStore(cluster, counter)
  await serveStores({ cluster, stores: [store], listener: listenerOf(cluster) })
  return store
}

test.for([
  ['the leader', 0],
  ['a follower', 1],
] as const)(
  'a command that enters at %s takes %i calls between hosts, and one parse per host',
  ([, hops]) =>
    simulated(open, async ({ on, sim, pass }) => {
      await on('a').part.shard(0).add('')
      await pass(5_000)
      const leader = HOSTS.find((id) => shardOf(on(id).part).program.isLeader)
      const entry = HOSTS.find((id) => (id === leader) === (hops === 0))!
      const { clock, random, dialer } = sim.client('client')
      const remote = await connectStore(counter, entry, { clock, random, dialer })
      for (const client of [remote, on(entry).part]) await client.shard(0).add('')
      const encoded = vi.spyOn(shardOf(on(leader!).part), 'answer')
      const parse = vi.spyOn(JSON, 'parse')
      onTestFinished(() => parse.mockRestore())
      const parses = (note: string) =>
        parse.mock.calls.filter(([text]) => text.includes(note)).length

      await remote.shard(0).add('remote note')
      await on(entry).part.shard(0).add('embedded note')
      expect(await on(entry).part.shard(0).get()).toBe(5)
      expect([parses('remote note'), parses('embedded note')]).toEqual([1 + hops, 1])
      expect(encoded).toHaveBeenCalledTimes(3 * hops)
      await remote.close()
    }),
)

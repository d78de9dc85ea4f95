// A watch of a client whose nearest replica still answers it, but is cut off from the others.
import { createRandom } from '@quorate/core'
import { raft } from '@quorate/raft'
import { expect, test } from 'vitest'
import { connect, serveKv } from '../src/index.ts'
import type { Kv } from '../src/index.ts'
import { outcomeOf, pass } from './support/outcome.ts'
import { StillHosts } from './support/still-hosts.ts'

const IDS = ['a', 'b', 'c'] as const

test.each([
  { role: 'follower', hibernateAfterMs: 0 },
  { role: 'follower', hibernateAfterMs: 500 },
  { role: 'leader', hibernateAfterMs: 0 },
  { role: 'leader', hibernateAfterMs: 500 },
])(
  'a watch leaves a $role that is cut off, with hibernateAfterMs $hibernateAfterMs',
  async ({ role, hibernateAfterMs }) => {
    const hosts = new StillHosts(...IDS)
    const { clock, network } = hosts
    const consensus = raft({ electionTimeoutMs: 150, heartbeatIntervalMs: 25, hibernateAfterMs })
    const stores = new Map<string, Kv>()
    for (const id of IDS) {
      const kv = await hosts.store(id, { consensus })
      stores.set(id, kv)
      await hosts.run(serveKv({ kv, listener: network.listener(id), advertise: id }))
    }
    const options = { addresses: IDS, dialer: network.dialer(), clock, random: createRandom(1) }
    const client = await hosts.run(connect(options))
    await hosts.run(client.put('first', 'v'))
    // The client polls the first of the replicas.
    const [nearest, other] = (await hosts.run(client.status())).shards[0]?.owners ?? []
    const writer = stores.get(other as string) as Kv
    const leader = (role === 'leader' ? nearest : other) as string
    await hosts.run(writer.admin.transferLeader(0, leader))
    const events = client.watch()[Symbol.asyncIterator]()
    const first = outcomeOf(events.next())
    await pass(clock, 1_500, 25)

    network.cut(nearest as string)
    await hosts.run(writer.put('k', 'v'))
    await pass(clock, 12_000, 50)
    expect(first.value?.value?.keyText()).toBe('k')

    // Later polls do not wait there again.
    const second = outcomeOf(events.next())
    await hosts.run(writer.put('later', 'v'))
    await pass(clock, 200, 10)
    expect(second.value?.value?.keyText()).toBe('later')
  },
)

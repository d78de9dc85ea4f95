// The main job on real processes, small enough for `npm test`. `load-and-kill.soak.test.ts` does it with the bundled cities.
import { expect, it, onTestFinished } from 'vitest'
import { processCluster } from '../support/processes.ts'

const ids = ['a', 'b', 'c']
const options = { timeoutMs: 120_000 }

it.each(['raft', 'paxos'])(
  'acknowledged writes survive SIGKILL of a leader, then of all hosts (%s)',
  async (consensus) => {
    const cluster = await processCluster({ ids, consensus })
    onTestFinished(() => cluster.remove())
    await Promise.all(ids.map((id) => cluster.start(id)))
    const client = await cluster.client()
    onTestFinished(() => client.close())
    const keys = Array.from({ length: 400 }, (_, index) => `key/${1_000 + index}`)
    const write = (some: string[]) => Promise.all(some.map((key) => client.put(key, key, options)))

    await write(keys.slice(0, 200))
    const { hosts } = await client.status(options)
    const leader = hosts.reduce((most, host) => (host.leads > most.leads ? host : most))
    await cluster.kill(leader.id)
    await write(keys.slice(200))
    await cluster.start(leader.id)
    await Promise.all(ids.map((id) => cluster.kill(id)))
    await Promise.all(ids.map((id) => cluster.start(id)))

    const entries = await Promise.all(keys.map((key) => client.get(key, options)))
    expect(entries.map((entry) => entry?.text())).toEqual(keys)
    expect(await cluster.run('get', 'key/1399')).toMatchObject({
      code: 0,
      out: expect.stringContaining('key/1399'),
    })
  },
)

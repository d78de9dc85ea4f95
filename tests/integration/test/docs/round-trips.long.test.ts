// The round trips in the sizing guide, and the latency beside a distant host, in simulated time.
import { readFileSync } from 'node:fs'
import { connectStore, defineStore, hostStore, serveStores } from '@quorate/cluster'
import { connect } from '@quorate/kv'
import { serveLog } from '@quorate/log'
import { simFiles } from '@quorate/test-support/log/sim-files'
import { describe, expect, test } from 'vitest'
import {
  countTrips,
  keyTrips,
  prepare,
  withFarHost,
} from '../../../../apps/bench/src/round-trips/measure.ts'
import type { Trips } from '../../../../apps/bench/src/round-trips/measure.ts'
import { Regions } from '../../../../apps/bench/src/round-trips/regions.ts'
import { connectLogOn } from '../../../../packages/log/src/client/connect-log.ts'
import { createLogOn } from '../../../../packages/log/src/host/create-log.ts'

const seed = Number(process.env.SOAK_SEED ?? 1)
const guide = readFileSync(new URL('../../../../docs/operate/sizing.md', import.meta.url), 'utf8')
const managed = (zone: string) => ({ zone, leaderZone: 'a' })
const counter = defineStore({
  name: 'counter',
  shards: 1,
  initial: { count: 0 },
  commands: { add: (state) => ++state.count },
  queries: { get: (state) => state.count },
})

/** The guide's table, with one end of each range. */
function documented(end: 'least' | 'most'): Record<string, Trips> {
  const rows = [...guide.matchAll(/^\| (.+?) +\| +(\d) \| +(\d)(?: to (\d))? \|$/gm)]
  return Object.fromEntries(
    rows.flatMap(([, calls = '', client, least, most = least]) =>
      calls.split(', ').map((call) => [call, [Number(client), Number({ least, most }[end])]]),
    ),
  )
}

function storeTrips(algorithm: string, via: string): Promise<Record<string, Trips>> {
  return Regions.run(
    {
      algorithm,
      seed,
      managed,
      serve: ({ kv: { cluster }, listener, advertise }) =>
        serveStores({ cluster, stores: [hostStore(cluster, counter)], listener, advertise }),
    },
    async (regions) => {
      const { clock, random, dialer } = regions.client()
      const shard = (await connectStore(counter, via, { clock, random, dialer })).key('k')
      await shard.add()
      await regions.pass(5_000)
      return {
        'custom command': await countTrips(regions, () => shard.add()),
        'custom query': await countTrips(regions, () => shard.get()),
      }
    },
  )
}

function topicTrips(algorithm: string): Promise<Record<string, Trips>> {
  let ids = 0
  const newId = (): string => `id${++ids}`
  return Regions.run(
    {
      algorithm,
      seed,
      managed,
      async serve({ kv, consensus, files, listener, advertise }) {
        const cluster = kv.cluster!
        const options = { host: cluster.host, cluster, consensus, directory: '/records' }
        const log = await createLogOn(simFiles(files), newId, options)
        await serveLog({ log, listener, advertise })
      },
    },
    async (regions) => {
      const { addresses, dialer, ...platform } = regions.client()
      const log = await connectLogOn({ ...platform, newId }, { addresses, dialer })
      await log.createTopic('t', { partitions: 1 })
      await regions.pass(5_000)
      return {
        'topic `append`': await countTrips(regions, () => log.append('t', [{ value: 'v' }])),
      }
    },
  )
}

describe.each(['raft', 'paxos'])(`%s, SOAK_SEED=${seed}`, (algorithm) => {
  test('calls take the round trips that the sizing guide states', async () => {
    const topics = await topicTrips(algorithm)
    expect({
      ...topics,
      ...(await storeTrips(algorithm, 'a')),
      ...(await keyTrips(algorithm, seed, 'aaaaaa')),
    }).toEqual(documented('least'))
    expect({
      ...topics,
      ...(await storeTrips(algorithm, 'b')),
      ...(await keyTrips(algorithm, seed, 'abcabc')),
    }).toEqual(documented('most'))
  })

  test.each([
    ['it leads only a shard that they do not use', 'cbabab', undefined],
    ['leaderZone excludes it', 'cccccc', 'near'],
  ] as const)('a distant host does not slow calls if %s', async (_, leaders, zone) => {
    const { putMs, transactionMs } = await withFarHost(algorithm, seed, leaders, zone)
    expect(putMs).toBe(4)
    expect(transactionMs).toBeLessThanOrEqual(12)
  })
})

test(`a client returns to the shared coordinator after a slow handshake, SOAK_SEED=${seed}`, async () => {
  const setup = { algorithm: 'raft', seed, managed: () => ({ balanceLeaders: false }) }
  const responders = await Regions.run(setup, async (regions) => {
    regions.roundTripMs = (from, to) => (from === 'client' && to === 'c' ? 60 : 1)
    const kv = await connect(regions.client())
    const [, x = '', y = ''] = await prepare(kv, 'cbabab')
    const heard = new Set<string>()
    regions.roundTripMs = (from, to) => {
      if (from === 'client') heard.add(to)
      return 1
    }
    for (let count = 0; count < 3; count++) {
      await regions.pass(200)
      heard.clear()
      await kv.transact({ do: [x, y].map((key) => ({ type: 'increment', key })) })
    }
    return [...heard]
  })
  expect(responders).toEqual(['c'])
})

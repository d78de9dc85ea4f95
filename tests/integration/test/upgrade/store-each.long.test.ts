// A query over many records while a host still runs release 0.6.0.
import { memoryStorage } from '@quorate/storage-memory'
import * as current from 'quorate'
import { expect, onTestFinished, test } from 'vitest'
import { hasReleases, V0_6_0 } from '../../../../scripts/release/releases.mjs'
import { freePorts } from '../support/processes.ts'
import { buildRelease } from './released-build.ts'

const SLOW = { timeoutMs: 60_000 }

const countersOf = (library: typeof current) =>
  library.defineStore({
    name: 'counters',
    shards: 1,
    perKey: { count: 0 },
    commands: { add: (counter) => ++counter.count },
    queries: { count: (counter) => counter.count },
  })

async function start(library: typeof current, id: string, ports: readonly number[]) {
  const peers = { a: `ws://127.0.0.1:${ports[0]}`, b: `ws://127.0.0.1:${ports[1]}` }
  const options = { id, peers, shards: 1, clients: 0 }
  const store = await library.openStore({
    ...options,
    storage: memoryStorage(),
    stores: [countersOf(library)],
  })
  onTestFinished(() => store.close())
  return store
}

test.skipIf(!hasReleases())(
  'each says to upgrade if an old host leads a shard or serves the client, and otherwise works',
  { timeout: 300_000 },
  async () => {
    const release = (await import((await buildRelease(V0_6_0)).library)) as typeof current
    const ports = await freePorts(2)
    const [upgraded, old] = await Promise.all([
      start(current, 'a', ports),
      start(release, 'b', ports),
    ])
    const counters = upgraded.use(countersOf(current))
    await counters.key('k', SLOW).add()
    const firstUnder = async (leader: string): Promise<unknown> => {
      for (const { host } of [upgraded, old])
        for (const replica of host.replicas())
          if (host.id !== leader && replica.consensus().leader === host.id)
            await replica.transferLeadership(leader).catch(() => {})
      return counters
        .each(SLOW)
        .count()
        .next()
        .catch((error: unknown) => error)
    }
    const refusal = { code: 'NOT_SUPPORTED', message: expect.stringContaining('upgrade') }
    await expect.poll(() => firstUnder('b'), { timeout: 30_000 }).toMatchObject(refusal)
    await expect.poll(() => firstUnder('a'), { timeout: 30_000 }).toMatchObject({ value: ['k', 1] })

    const remote = await current.connectStore(countersOf(current), old.clientAddress!)
    onTestFinished(() => remote.close())
    await expect(remote.each(SLOW).count().next()).rejects.toMatchObject(refusal)
  },
)

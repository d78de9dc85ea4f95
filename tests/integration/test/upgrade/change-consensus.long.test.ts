// A change of algorithm waits for the last host of release 0.4.0, and then keeps that release off its data.
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { silentLogger } from '@quorate/core'
import { openStore } from 'quorate'
import { expect, onTestFinished, test } from 'vitest'
import { hasReleases, V0_4_0 } from '../../../../scripts/release/releases.mjs'
import { freePorts } from '../support/processes.ts'
import { buildRelease } from './released-build.ts'

const CALL = { timeoutMs: 60_000 }
const POLL = { timeout: 60_000 }

// Without git history, the release cannot be built. Of two hosts, only a has the shard map.
test.skipIf(!hasReleases()).each([
  ['a', 'b', 'host a runs 0.4.0'],
  ['b', 'a', 'host b cannot change to "paxos": it runs release 0.4.0 or earlier'],
])(
  'the change is refused until host %s is upgraded',
  { timeout: 300_000 },
  async (oldId, newId, refusal) => {
    const released = (await import((await buildRelease(V0_4_0)).library)) as {
      openStore: typeof openStore
    }
    const data = await mkdtemp(join(tmpdir(), 'quorate-change-consensus-'))
    const ports = await freePorts(2)
    const peers = { a: `ws://127.0.0.1:${ports[0]}`, b: `ws://127.0.0.1:${ports[1]}` }
    const options = (id: string) => ({ id, data, peers, shards: 1, host: { logger: silentLogger } })
    const stores = await Promise.all([
      openStore(options(newId)),
      released.openStore(options(oldId)),
    ])
    onTestFinished(async () => {
      await Promise.all(stores.map((store) => store.close()))
      await rm(data, { recursive: true, force: true })
    })
    const [{ kv }] = stores
    const change = () => kv.admin.setConsensus!('paxos', CALL)
    await kv.put('key', 'kept', CALL)
    await expect.poll(() => change().catch(String), POLL).toContain(refusal)

    await stores[1].close()
    stores[1] = await openStore(options(oldId))
    await stores[1].ready(CALL)
    await change()
    await expect
      .poll(async () => (await kv.status()).consensus, POLL)
      .toEqual({ algorithm: 'paxos', groups: 2, pending: 0 })
    expect((await kv.get('key', CALL))?.text()).toBe('kept')

    await stores[1].close()
    const downgrade = async (): Promise<void> => {
      stores[1] = await released.openStore(options(oldId))
      await stores[1].ready({ timeoutMs: 2_000 })
    }
    await expect(downgrade()).rejects.toMatchObject({ name: 'QuorateError' })
  },
)

test.skipIf(!hasReleases())(
  'a host of 0.4.0 can join after a change only once it is upgraded',
  { timeout: 300_000 },
  async () => {
    const released = (await import((await buildRelease(V0_4_0)).library)) as {
      openStore: typeof openStore
    }
    const data = await mkdtemp(join(tmpdir(), 'quorate-change-consensus-'))
    const [a, b, clients] = await freePorts(3)
    const shared = { data, shards: 1, replicas: 2, host: { logger: silentLogger } }
    const first = await openStore({
      ...shared,
      id: 'a',
      peers: { a: `ws://127.0.0.1:${a}` },
      clients,
    })
    const stores = [first]
    onTestFinished(async () => {
      await Promise.all(stores.map((store) => store.close()))
      await rm(data, { recursive: true, force: true })
    })
    const { kv } = first
    await kv.admin.setConsensus!('paxos', CALL)
    const joinWith = async (open: typeof openStore): Promise<void> => {
      const peers = { b: `ws://127.0.0.1:${b}` }
      stores.push(await open({ ...shared, id: 'b', peers, join: `ws://127.0.0.1:${clients}` }))
    }

    await expect(joinWith(released.openStore)).rejects.toThrow('it runs release 0.4.0 or earlier')
    expect((await kv.admin.placement(CALL)).hosts).toEqual({ a: 'active' })
    await joinWith(openStore)
    await expect.poll(async () => (await kv.status()).shards[0]?.voters, POLL).toEqual(['a', 'b'])
  },
)

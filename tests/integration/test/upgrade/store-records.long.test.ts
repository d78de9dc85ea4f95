// Access to records while one host still runs release 0.4.0, as gateway, follower and leader.
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { gatewayOf } from '@quorate/cluster/internal'
import { silentLogger } from '@quorate/core'
import { defineStore, openStore } from 'quorate'
import { expect, onTestFinished, test } from 'vitest'
import { hasReleases, V0_4_0 } from '../../../../scripts/release/releases.mjs'
import { freePorts, runCommand } from '../support/processes.ts'
import { buildRelease } from './released-build.ts'
import { moveLeader } from './store-leader.ts'

const TIMEOUT_MS = 60_000
const current = { defineStore, openStore }

async function openHost(library: typeof current, options: object) {
  const counters = library.defineStore({
    name: 'counters',
    shards: 1,
    perKey: { count: 0 },
    commands: { add: (counter) => ++counter.count },
  })
  const host = { logger: silentLogger }
  const store = await library.openStore({
    ...options,
    shards: 1,
    clients: 0,
    stores: [counters],
    host,
  })
  return { store, client: store.use(counters) }
}

test.skipIf(!hasReleases())(
  'a host of 0.4.0 replicates a written record, and refuses the operation with NOT_SUPPORTED',
  { timeout: 300_000 },
  async () => {
    const released = (await import((await buildRelease(V0_4_0)).library)) as typeof current
    const data = await mkdtemp(join(tmpdir(), 'quorate-store-records-'))
    const ports = await freePorts(2)
    const peers = { a: `ws://127.0.0.1:${ports[0]}`, b: `ws://127.0.0.1:${ports[1]}` }
    const [upgraded, old] = await Promise.all([
      openHost(current, { id: 'a', data, peers }),
      openHost(released, { id: 'b', data, peers }),
    ])
    const stores = [upgraded.store, old.store]
    onTestFinished(async () => {
      await Promise.all(stores.map((store) => store.close()))
      await rm(data, { recursive: true, force: true })
    })
    const counter = old.client.key('k', { timeoutMs: TIMEOUT_MS })
    const write = (count: number) =>
      gatewayOf(upgraded.client).records(
        { op: 'write', documents: [{ key: 'k', state: { count } }], overwrite: true },
        TIMEOUT_MS,
      )

    await counter.add()
    await expect.poll(() => moveLeader(stores, 'a'), { timeout: TIMEOUT_MS }).toBe(true)
    expect(await write(10)).toMatchObject({ outcomes: ['replaced'] })
    const address = old.store.clientAddress!
    const { err } = await runCommand('stores', 'delete', 'counters', 'k', '--connect', address)
    expect(err).toContain('NOT_SUPPORTED')
    await expect.poll(() => moveLeader(stores, 'b'), { timeout: TIMEOUT_MS }).toBe(true)
    await expect(write(20)).rejects.toMatchObject({ code: 'NOT_SUPPORTED' })
    expect(await counter.add()).toBe(11)
  },
)

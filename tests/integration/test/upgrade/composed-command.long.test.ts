// The command line and a composed store, when one of them or one host still runs release 0.5.0.
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { createCluster, defineStore, hostStore, serveStores } from '@quorate/cluster'
import { silentLogger } from '@quorate/core'
import { raft } from '@quorate/raft'
import { createHost } from '@quorate/runtime'
import { memoryStorage } from '@quorate/storage-memory'
import { webSocketListener, webSockets } from '@quorate/transport-ws'
import { expect, onTestFinished, test } from 'vitest'
import { hasReleases, V0_5_0 } from '../../../../scripts/release/releases.mjs'
import { freePort, freePorts, runCommand } from '../support/processes.ts'
import { buildRelease } from './released-build.ts'

const current = {
  createCluster,
  createHost,
  defineStore,
  hostStore,
  serveStores,
  memoryStorage,
  raft,
  webSocketListener,
  webSockets,
}

async function start(library: typeof current, id: 'a' | 'b', ports: readonly number[]) {
  const peers = { a: `ws://127.0.0.1:${ports[0]}`, b: `ws://127.0.0.1:${ports[1]}` }
  const transport = library.webSockets({ listen: Number(new URL(peers[id]).port), peers })
  const storage = library.memoryStorage()
  const host = await library.createHost({ id, transport, storage, logger: silentLogger })
  const consensus = library.raft()
  const cluster = await library.createCluster({ host, members: ['a', 'b'], consensus })
  const counters = library.defineStore({
    name: 'counters',
    shards: 1,
    perKey: { count: 0 },
    commands: { add: (counter) => ++counter.count },
  })
  const store = library.hostStore(cluster, counters)
  const listener = library.webSocketListener({ port: await freePort(), path: '/stores' })
  const policy = library === current ? { allowCluster: () => true } : {}
  const server = await library.serveStores({ cluster, stores: [store], listener, ...policy })
  onTestFinished(async () => {
    for (const part of [server, store, cluster, host]) await part.close()
  })
  return { store, address: `ws://127.0.0.1:${listener.port}` }
}

test.skipIf(!hasReleases())(
  'an upgraded host takes cluster commands for all, an old host says to upgrade, and the old command still calls stores',
  { timeout: 300_000 },
  async () => {
    const release = await buildRelease(V0_5_0)
    const ports = await freePorts(2)
    const upgraded = await start(current, 'a', ports)
    const old = await start((await import(release.library)) as typeof current, 'b', ports)
    await old.store.key('k', { timeoutMs: 60_000 }).add()

    expect(await runCommand('status', '--connect', old.address)).toMatchObject({
      code: 8,
      err: expect.stringContaining('upgrade the host'),
    })
    const members = await runCommand('members', '--connect', `${old.address},${upgraded.address}`)
    expect(members.out).toMatch(/^a +active +yes +1 .*\nb +active +yes +1 /m)
    const call = ['stores', 'call', 'counters', 'add', '--key', 'k', '--connect', upgraded.address]
    const { stdout } = await promisify(execFile)(process.execPath, [release.cli, ...call])
    expect(stdout).toBe('2\n')
  },
)

// A composed store whose program calls `with()` at each start. Releases 0.3.0 and 0.4.0 compute different tables for it.
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { silentLogger } from '@quorate/core'
import { connect, createKv, serveKv } from '@quorate/kv'
import type { HostedKv, KvView } from '@quorate/kv'
import { raft } from '@quorate/raft'
import { hashRing } from '@quorate/ring'
import { createHost } from '@quorate/runtime'
import type { Host } from '@quorate/runtime'
import { fsStorage } from '@quorate/storage-fs'
import { memoryNetwork } from '@quorate/transport-memory'
import { expect, onTestFinished, test } from 'vitest'
import { hasReleases } from '../../../../scripts/release/releases.mjs'
import { buildRelease } from './released-build.ts'

const IDS = ['a', 'b', 'c', 'd']
const SHARDS = Array.from({ length: 16 }, (_, shard) => shard)
const KEYS = Array.from({ length: 64 }, (_, at) => `key-${at}`)
const CALL = { timeoutMs: 30_000 }
const current = { createHost, createKv, hashRing, raft }

const tableOf = (library: typeof current) =>
  library
    .hashRing({ members: ['a', 'b', 'c'], shards: SHARDS.length, replicas: 3 })
    .with({ add: ['d'] })

// A shallow clone has no release to build.
test.skipIf(!hasReleases()).each(['0.3.0', '0.4.0'] as const)(
  'a store keeps the table of %s through an upgrade and lost disks',
  async (version) => {
    const released = (await import((await buildRelease(version)).library)) as typeof current
    const data = await mkdtemp(join(tmpdir(), 'quorate-grown-table-'))
    const network = memoryNetwork()
    const hosts = new Map<string, { host: Host; kv: HostedKv }>()
    async function stop(id: string): Promise<void> {
      await hosts.get(id)?.kv.close()
      await hosts.get(id)?.host.close()
    }
    onTestFinished(async () => {
      await Promise.all(IDS.map(stop))
      await rm(data, { recursive: true, force: true })
    })
    async function restart(
      id: string,
      library: typeof current,
      disk = id,
      rejoin = false,
    ): Promise<HostedKv> {
      await stop(id)
      // With `rejoin`, the host starts before it reaches a peer.
      if (rejoin) network.cut(id)
      const parts = { storage: fsStorage(join(data, disk)), transport: network.transport() }
      const host = await library.createHost({
        id,
        ...parts,
        logger: silentLogger,
        drainTimeoutMs: 0,
      })
      const kv = await library.createKv({
        host,
        consensus: library.raft(),
        partitioner: tableOf(library),
        rejoin,
      })
      hosts.set(id, { host, kv })
      network.heal()
      await kv.identity.decided
      expect(SHARDS.filter((shard) => kv.replica(shard))).toEqual(
        tableOf(released).shardsOf(id).holds,
      )
      return kv
    }
    let rounds = 0
    async function incrementAll(kv: KvView): Promise<void> {
      const entries = await Promise.all(KEYS.map((key) => kv.get(key, CALL)))
      expect(entries.map((entry) => Number(entry?.text() ?? 0))).toEqual(KEYS.map(() => rounds))
      rounds++
      await Promise.all(KEYS.map((key) => kv.put(key, `${rounds}`, CALL)))
    }

    await Promise.all(IDS.map((id) => restart(id, released)))
    await incrementAll(hosts.get('a')!.kv)
    await Promise.all(IDS.map(stop))
    await Promise.all(IDS.map((id) => restart(id, current)))
    await incrementAll(hosts.get('b')!.kv)
    await incrementAll(await restart('d', current, 'second-disk'))
    const kv = await restart('d', current, 'third-disk', true)
    await using _server = await serveKv({ kv, listener: network.listener('clients') })
    await using client = await connect({
      addresses: ['clients'],
      dialer: network.dialer(),
      partitioner: tableOf(current),
    })
    await incrementAll(client)
  },
)

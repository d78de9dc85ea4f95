// Commands that hosts of the first release do not know, while a cluster is upgraded host by host: none is
// proposed before the last host is upgraded, whichever host leads.
import { hashRing } from '@quorate/ring'
import { testCluster } from '@quorate/test-support/kv/cluster'
import type { TestCluster } from '@quorate/test-support/kv/cluster'
import { eventually } from '@quorate/test-support/time/eventually'
import { afterEach, describe, expect, test } from 'vitest'
import type { HostedKv } from '../../src/index.ts'
import { decodeResult } from '../../src/machine/result.ts'
import type { ReplicaMachine } from '../../src/machine/shard-machine.ts'
import { storeOf } from '../../src/create-kv.ts'
import { Log, put, touch } from '../support/machine.ts'

const HOUR = 3_600_000
const machineOf = (kv: HostedKv): ReplicaMachine | undefined => storeOf(kv).replica(0)?.machine

/** Has a host lead the shard. */
async function lead(cluster: TestCluster, host: string): Promise<void> {
  await eventually(async () => {
    const leader = await cluster.leader(0)
    if (leader === host) return true
    // It may have lost its leadership meanwhile.
    const replica = cluster.kv(leader).replica(0)
    await replica?.transferLeadership(host).catch(() => undefined)
    return false
  })
}

describe('while a host runs the first release', () => {
  const older = new Set<string>()
  let cluster: TestCluster
  const open = async (firstRelease: readonly string[], hosts = ['a', 'b', 'c']): Promise<void> => {
    older.clear()
    for (const host of firstRelease) older.add(host)
    const partitioner = hashRing({ members: ['a', 'b', 'c'], shards: 1, replicas: 3 })
    const isFirstRelease = (host: string): boolean => older.has(host)
    cluster = await testCluster({ hosts, isFirstRelease, kv: { partitioner } })
  }
  afterEach(() => cluster.close())

  test.each([
    ['another host leads', 'b'],
    ['it leads', 'c'],
  ])('new commands are refused and reach no log: %s', async (_name, leader) => {
    await open(['c'])
    await lead(cluster, leader)
    const kv = cluster.kv('a')
    await kv.put('k', 'v', { ttlMs: HOUR })
    const calls = [
      () => kv.touch('k', { ttlMs: HOUR }),
      () => kv.put('k', 'w', { ttlMs: 'keep' }),
      () => kv.batch([{ type: 'touch', key: 'k', ttlMs: HOUR }]),
      () => kv.transact({ else: [{ type: 'touch', key: 'k', ttlMs: HOUR }] }),
    ]
    for (const call of calls) await expect(call()).rejects.toMatchObject({ code: 'NOT_SUPPORTED' })
    // What the first release knows goes on.
    expect(await kv.increment('n', 1, { ttlMs: HOUR })).toBe(1)
    expect((await kv.get('k'))?.text()).toBe('v')
    for (const id of cluster.ids) {
      expect(machineOf(cluster.kv(id))?.hasNewerCommands).toBe(false)
    }
    older.clear()
    expect(await kv.touch('k', { ttlMs: HOUR })).toBe(true)
  })

  test('a watch shows a single key, and says that it cannot show what the key held', async () => {
    await open(['a', 'b', 'c'], ['a', 'b', 'c', 'd'])
    // A host with no replica reads all changes from the others.
    const kv = cluster.kv('d')
    const started = await new Promise<string>((resolve) => {
      void kv
        .watch({ onStart: resolve })
        [Symbol.asyncIterator]()
        .next()
        .catch(() => {})
    })
    await kv.put('key/other', 'v')
    await kv.put('key', 'v')
    const watch = async (previous: boolean): Promise<string | undefined> => {
      for await (const event of kv.watch({ key: 'key', after: started, previous })) {
        return event.keyText()
      }
      return undefined
    }
    expect(await watch(false)).toBe('key')
    await expect(watch(true)).rejects.toMatchObject({ code: 'NOT_SUPPORTED' })
  })

  test('the error names the host', async () => {
    await open(['c'])
    await lead(cluster, 'a')
    await expect(cluster.kv('a').touch('k', { ttlMs: HOUR })).rejects.toThrow(
      /host c runs an older/,
    )
  })
})

describe('while a host is down', () => {
  const partitioner = hashRing({ members: ['a', 'b', 'c'], shards: 2, replicas: 3 })
  const later = { ttlMs: HOUR }

  test('new commands go on where it has said so before, also to another host', async () => {
    const cluster = await testCluster({ shards: 1 })
    try {
      const knowsAll = (id: string): boolean =>
        storeOf(cluster.kv(id)).features.allHave('lifetimes', ['a', 'b', 'c'])
      await eventually(() => cluster.ids.every(knowsAll))
      await cluster.kill('c')
      // It has never asked c.
      await cluster.kill('a')
      await cluster.start('a')
      await lead(cluster, 'a')
      expect(machineOf(cluster.kv('a'))?.hasNewerCommands).toBe(false)
      expect(await cluster.kv('a').touch('k', later)).toBe(false)
    } finally {
      await cluster.close()
    }
  })

  test('new commands work, and its version is shown, after all other hosts have restarted', async () => {
    const cluster = await testCluster({ kv: { partitioner } })
    try {
      await eventually(() => cluster.ids.every((id) => storeOf(cluster.kv(id)).level.features))
      await cluster.kv('a').put('k', 'v')
      for (const id of ['a', 'b', 'c']) await cluster.kill(id)
      await Promise.all([cluster.start('a'), cluster.start('b')])
      expect(await cluster.kv('a').touch('k', later)).toBe(true)
      const [, , c] = (await cluster.kv('a').status()).hosts
      expect(c).toMatchObject({ reachable: false, version: expect.stringMatching(/^\d/) })
    } finally {
      await cluster.close()
    }
  })

  test('new commands go on in all shards once one of them has used them', async () => {
    const cluster = await testCluster({ kv: { partitioner } })
    try {
      const key = (shard: number): string => {
        const keys = Array.from({ length: 100 }, (_, n) => `k${n}`)
        return keys.find((one) => cluster.kv('b').shardOf(one) === shard) as string
      }
      await cluster.kv('b').touch(key(0), later)
      // A host that starts finds in a snapshot that all others knew the command.
      for (const id of ['a', 'b', 'c']) {
        await eventually(() => machineOf(cluster.kv(id))?.hasNewerCommands)
        await cluster.kv(id).replica(0)?.takeSnapshot()
        await cluster.kill(id)
      }
      await Promise.all([cluster.start('a'), cluster.start('b')])
      expect(await cluster.kv('b').touch(key(0), later)).toBe(false)
      expect(await cluster.kv('b').touch(key(1), later)).toBe(false)
    } finally {
      await cluster.close()
    }
  })
})

test('a new operation in the first version of commands is refused, as the first release does it', () => {
  const log = new Log()
  const session = log.open()
  log.run(session, 1, [put('k', 'v')])
  const command = log.command(session, 2, [touch('k', 5)])
  command[0] = 1
  expect(decodeResult(log.raw(command))).toMatchObject({ ok: false, code: 'MALFORMED' })
  expect(log.machine.nextExpiryMs).toBe(Number.POSITIVE_INFINITY)
})

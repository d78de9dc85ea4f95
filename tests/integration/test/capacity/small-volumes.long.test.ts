// Three processes with default settings, each on a small volume of its own.
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { isQuorateError } from '@quorate/core'
import { connectLog } from '@quorate/log'
import { webSocketDialer } from '@quorate/transport-ws'
import { mountVolume, resizeVolume, usedMebibytes } from '@quorate/test-support/system/volumes'
import { eventually, eventuallyPasses } from '@quorate/test-support/time/eventually'
import { expect, test } from 'vitest'
import { fillCycles } from '../support/fill-cycles.ts'
import { processCluster } from '../support/processes.ts'
import { directoryBytes, residentBytes, sizing } from '../support/sizing.ts'

const MIB = 2 ** 20
const VOLUME_MIB = 336
/** The minimum volume allows for uncollected log and a copy of a shard, and writes in flight pass the low-water mark. */
const MARGIN_MIB = 160
const CALL = { timeoutMs: 60_000 }
const PATIENCE = { timeout: 90_000, interval: 250 }
const ids = ['a', 'b', 'c']

test.for([
  { state: 'memory', shards: 16, valueBytes: 200_000 },
  // Each shard keeps 4 MiB of watch history on disk. Larger values would bypass the database.
  { state: 'disk', shards: 2, valueBytes: 30_000 },
])(
  'a cluster with state in $state recovers three times from full volumes and SIGKILL',
  { tags: 'soak' },
  async ({ state, shards, valueBytes }, context) => {
    const volumes = ids.map(() => mountVolume(context, VOLUME_MIB))
    const cluster = await processCluster({ ids, consensus: 'raft', shards })
    context.onTestFinished(() => cluster.remove())
    const used = (): number => Math.max(...volumes.map(usedMebibytes))
    const minimumMebibytes = (liveBytes: number): number => {
      const terms = { keys: liveBytes / valueBytes, keyBytes: 6, valueBytes, shards }
      const data = sizing(state === 'disk' ? 'data on disk' : 'data in memory', terms)
      return sizing('minimum volume', { data, largestShard: data / shards }) / MIB
    }
    let peakBytes = 0
    await fillCycles(cluster, {
      ids,
      start: (id) =>
        cluster.start(id, ['--state', state, '--data', volumes[ids.indexOf(id)] as string]),
      valueBytes,
      writers: Math.round((2 * MIB) / valueBytes),
      async isFull(client, liveBytes) {
        const { hosts } = await client.status()
        // Earlier refusals end by themselves, with a compaction: the volume must hold what the guide promises.
        if (minimumMebibytes(liveBytes) < VOLUME_MIB) return false
        // One host that is low on space stops the puts, so the others may never fill up.
        if (liveBytes < 32 * MIB || !hosts.some(({ spaceLow }) => spaceLow)) return false
        const { code, out, err } = await cluster.run('status')
        if (code === 0) return false
        expect(out).toContain('up, disk space low')
        peakBytes = Math.max(peakBytes, liveBytes)
        const resident = await residentBytes(cluster)
        await context.annotate(
          `${Math.round(liveBytes / MIB)} MiB of values, resident ${Math.round(resident / MIB)} MiB`,
        )
        expect(resident).toBeLessThan(
          state === 'disk'
            ? sizing('memory with disk state', { cache: 128 * MIB, shards, writeBuffer: 0 })
            : sizing('memory to provide', { quota: peakBytes }),
        )
        return code === 6 && err.includes('delete data or enlarge the volumes')
      },
      async emptied() {
        await eventuallyPasses(() => expect(used()).toBeLessThan(VOLUME_MIB - 128))
      },
    })
    expect(minimumMebibytes(peakBytes)).toBeLessThan(VOLUME_MIB + MARGIN_MIB)
  },
)

test(
  'small keys on disk take the space that the sizing guide gives',
  { tags: 'soak' },
  async (context) => {
    const options = ['--replicas', '1', '--state', 'disk']
    const cluster = await processCluster({ ids: ['a'], consensus: 'raft', shards: 1, options })
    context.onTestFinished(() => cluster.remove())
    await cluster.start('a')
    await using kv = await cluster.client()
    const terms = { keys: 100_000, keyBytes: 16, valueBytes: 100, shards: 1 }
    const value = new Uint8Array(terms.valueBytes)
    // Scattered keys share short prefixes, which the database stores once.
    const keyOf = (at: number): string =>
      (Math.imul(at, 0x9e3779b1) >>> 0).toString(16).padEnd(terms.keyBytes, '-')
    for (let first = 0; first < terms.keys; first += 2_000)
      await kv.batch(
        Array.from({ length: 2_000 }, (_, at) => ({ type: 'put', key: keyOf(first + at), value })),
        CALL,
      )
    // A start converts the database's own log into a table.
    await cluster.stop('a')
    await cluster.start('a')
    await cluster.stop('a')
    const ratio = directoryBytes(join(cluster.data, 'a', 'state')) / sizing('data on disk', terms)
    await context.annotate(`the database takes ${ratio.toFixed(2)} times the estimate`)
    expect(ratio).toBeLessThan(1)
    expect(ratio).toBeGreaterThan(0.6)
  },
)

test('a host fills its small volume only for a quorum, and catches up without a restart once it is enlarged', async (context) => {
  const volume = mountVolume(context, VOLUME_MIB)
  const cluster = await processCluster({ ids, consensus: 'raft', shards: 2 })
  context.onTestFinished(() => cluster.remove())
  await Promise.all(
    ids.map((id) => cluster.start(id, id === 'c' ? ['--state', 'disk', '--data', volume] : [])),
  )
  await using kv = await cluster.client()
  let keys = 0
  const put = async (): Promise<void> => {
    const at = keys++
    // Puts are refused until the small host has transferred its leadership.
    await eventuallyPasses(() => kv.put(`k${at}`, new Uint8Array(30_000).fill(at), CALL), 250)
  }
  await put()
  // Leaders stop writing to a host that reports low space, so the volume must fill while it has a backlog.
  await cluster.stop('c')
  while (keys < 1_600) await Promise.all(Array.from({ length: 32 }, put))
  resizeVolume(volume, 128)
  await cluster.start('c', ['--state', 'disk', '--data', volume])
  await eventuallyPasses(() => expect(kv.put('more', '')).rejects.toThrow('host c is full'), 250)
  await kv.delete('more', CALL)
  expect(cluster.log('c')).not.toContain('the volume of the database is full')
  // Once the log has released its ballast, the backlog may just fit. Leave less than one batch of the database, 8 MiB.
  // The log's segments are preallocated, so the database is the first to fail.
  await eventually(() => !existsSync(join(volume, 'c', 'ballast')))
  resizeVolume(volume, Math.ceil(usedMebibytes(volume)) + 4)
  await cluster.stop('b')
  await eventually(
    () => cluster.log('c').includes('the volume of the database is full'),
    Boolean,
    250,
  )
  resizeVolume(volume, 1_024)
  await cluster.start('b')
  for (const shard of [0, 1]) await eventuallyPasses(() => kv.admin.transferLeader(shard, 'c'), 250)
  await cluster.kill('a')
  await Promise.all(Array.from({ length: 32 }, put))
  const entries = await Promise.all(Array.from({ length: keys }, (_, at) => kv.get(`k${at}`, CALL)))
  expect(entries.findIndex((entry, at) => entry?.value.at(-1) !== at % 256)).toBe(-1)
})

test(
  'a host with less free space than its only shard can be drained',
  { tags: 'soak' },
  async (context) => {
    const volume = mountVolume(context, VOLUME_MIB)
    const options = ['--replicas', '1', '--state', 'disk']
    const cluster = await processCluster({ ids, consensus: 'raft', shards: 1, options })
    context.onTestFinished(() => cluster.remove())
    await Promise.all(ids.map((id) => cluster.start(id, id === 'c' ? ['--data', volume] : [])))
    await using kv = await cluster.client()
    const holder = async (): Promise<string> =>
      (await kv.admin.placement(CALL)).shards[0]?.voters.join() ?? ''
    if ((await holder()) !== 'c') await kv.admin.move(0, await holder(), 'c')
    await expect.poll(holder, PATIENCE).toBe('c')
    const keys = 200
    for (let at = 0; at < keys; at++)
      await eventuallyPasses(() => kv.put(`k${at}`, new Uint8Array(200_000).fill(at), CALL), 250)
    resizeVolume(volume, Math.ceil(usedMebibytes(volume)) + 16)
    await eventuallyPasses(() => expect(kv.put('more', '')).rejects.toThrow('host c is full'), 250)
    await kv.admin.drain('c')
    await expect.poll(holder, PATIENCE).not.toBe('c')
    await kv.put('more', '', CALL)
    for (let at = 0; at < keys; at++) expect((await kv.get(`k${at}`, CALL))?.value.at(-1)).toBe(at)
  },
)

test('topic retention frees a full volume after SIGKILL, and appends resume', async (context) => {
  const volume = mountVolume(context, VOLUME_MIB)
  const options = ['--replicas', '1', '--topics', '--data', volume]
  const cluster = await processCluster({ ids: ['a'], consensus: 'raft', shards: 1, options })
  context.onTestFinished(() => cluster.remove())
  await cluster.start('a')
  const addresses = cluster.addresses.map((address) => new URL('/topics', address).href)
  await using log = await connectLog({ addresses, dialer: webSocketDialer() })
  await log.createTopic('events', CALL)
  let count = 0
  const append = async (): Promise<boolean> => {
    try {
      await log.append('events', [{ value: new Uint8Array(MIB / 2).fill(count) }], CALL)
      return ++count > 0
    } catch (error) {
      if (isQuorateError(error, 'NO_SPACE')) return false
      throw error
    }
  }
  await eventually(
    async () => {
      while (await append());
      return count >= 128
    },
    Boolean,
    250,
  )
  // Beside the records, the ballast and two log segments, this leaves less than the low-water mark.
  resizeVolume(volume, Math.ceil(count / 2) + 192)
  await cluster.kill('a')
  await cluster.start('a')
  while (await append());
  const fullMebibytes = usedMebibytes(volume)
  await log.changeTopic('events', { retention: { bytes: MIB }, ...CALL })
  await expect.poll(() => usedMebibytes(volume), PATIENCE).toBeLessThan(fullMebibytes - 40)
  await eventually(append, Boolean, 250)
  const { first = 0 } = (await log.offsets('events', CALL))[0] ?? {}
  expect(first).toBeGreaterThan(0)
  let next = first
  for await (const { value } of log.read('events', 0, { from: first }))
    expect(value?.at(-1)).toBe(next++ % 256)
  expect(next).toBe(count)
})

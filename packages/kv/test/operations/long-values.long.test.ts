// Values above 1 MB, on hosts with a higher limit for commands: through every call, in memory and on disk.
import { crc32c } from '@quorate/core'
import { raft } from '@quorate/raft'
import { rangeTable } from '@quorate/ring'
import { testCluster } from '@quorate/test-support/kv/cluster'
import type { ClusterOptions, TestCluster } from '@quorate/test-support/kv/cluster'
import { eventually } from '@quorate/test-support/time/eventually'
import { expect, onTestFinished, test } from 'vitest'
import { kvLimits } from '../../src/index.ts'
import type { KvEntry } from '../../src/index.ts'
import { decodeCommand } from '../../src/machine/command.ts'
import { decodeResult } from '../../src/machine/result.ts'
import { storeOf } from '../../src/create-kv.ts'
import { checkCommandLimits } from '../../src/replica/shard/command-limits.ts'
import { received } from '../support/disk-shard.ts'
import { FakeDatabase } from '@quorate/test-support/storage/fake-database'
import { Log, bytes, read } from '../support/machine.ts'

const patient = { timeoutMs: 200_000 }
const limits = { commandBytesMax: 4_194_304 }
const KEY = 'k'.repeat(kvLimits.keyBytesMax)

/** Bytes that do not compress. */
function longValue(seed: number, length = kvLimits.longValueBytesMax): Uint8Array {
  const words = new Uint32Array(Math.ceil(length / 4))
  let state = seed
  for (let at = 0; at < words.length; at++) {
    state ^= state << 13
    state ^= state >>> 17
    words[at] = state ^= state << 5
  }
  return new Uint8Array(words.buffer, 0, length)
}

const [FIRST, SECOND] = [longValue(1), longValue(2)]
const sum = (entry: Pick<KvEntry, 'value'> | null | undefined): unknown =>
  entry && crc32c(entry.value)

async function open(options: ClusterOptions): Promise<TestCluster> {
  const consensus = raft({ electionTimeoutMs: 1_000, heartbeatIntervalMs: 100 })
  const cluster = await testCluster({ shards: 1, ...options, kv: { consensus, ...options.kv } })
  onTestFinished(() => cluster.close())
  return cluster
}

test('the longest value is written, read, compared, scanned, watched, backed up and restored', async () => {
  const cluster = await open({
    limits,
    hosts: ['a'],
    replicas: 1,
    kv: { database: new FakeDatabase() },
  })
  const kv = await cluster.client()
  await kv.put('key', FIRST, patient)
  expect(sum(await kv.get('key', patient))).toBe(crc32c(FIRST))
  const refused = await kv.compareAndSet('key', { absent: true }, 'short', patient)
  expect(refused.swapped || sum(refused.current)).toBe(crc32c(FIRST))
  let after: string | undefined
  const stop = new AbortController()
  const onStart = (token: string): void => void (after = token)
  const first = kv
    .watch({ onStart, signal: stop.signal })
    [Symbol.asyncIterator]()
    .next()
    .catch(() => {})
  await eventually(() => after)
  stop.abort()
  await first
  const { previous } = await kv.put('key', SECOND, { previous: true, ttlMs: 'keep', ...patient })
  expect(sum(previous)).toBe(crc32c(FIRST))
  for await (const event of kv.watch({ after })) {
    expect(event.value && crc32c(event.value)).toBe(crc32c(SECOND))
    break
  }
  const scanned: unknown[] = []
  for await (const entry of kv.scan(patient)) scanned.push(sum(entry))
  expect(scanned).toEqual([crc32c(SECOND)])
  const backup: Uint8Array[] = []
  for await (const chunk of kv.backup(patient)) backup.push(chunk)
  await kv.delete('key', patient)
  await kv.restore(() => received(backup), patient)
  expect(sum(await cluster.kv('a').get('key', patient))).toBe(crc32c(SECOND))
})

test('it moves to another range, and reaches an empty host in a snapshot', async () => {
  const members = ['a', 'b', 'c']
  const partitioner = rangeTable({ members, splits: [], replicas: 3 })
  const managed = { intervalMs: 50, balanceLeaders: false, ranges: false } as const
  const cluster = await open({
    limits,
    kv: { partitioner, managed, snapshots: { keepEntries: 0 } },
  })
  const kv = cluster.kv('a')
  // Its block in the snapshot is almost full before it.
  await kv.put('c', new Uint8Array(65_000), patient)
  await kv.put(KEY, FIRST, patient)
  await kv.admin.split('b', patient)
  const keysOf = (id: string): unknown =>
    storeOf(cluster.kv(id)).replica(1)?.machine.range &&
    storeOf(cluster.kv(id)).replica(1)?.machine.info().keys
  await eventually(() => members.every((id) => keysOf(id) === 2))
  await cluster.kill('c')
  for (const id of ['a', 'b']) await cluster.kv(id).replica(1)?.takeSnapshot()
  cluster.replaceDisk('c')
  const rejoined = await cluster.start('c', { rejoin: true, database: new FakeDatabase() })
  await eventually(() => keysOf('c') === 2 || storeOf(rejoined.kv).hasFailed(1))
  expect(keysOf('c')).toBe(2)
  expect(sum(await rejoined.kv.get(KEY, { consistency: 'local', ...patient }))).toBe(crc32c(FIRST))
})

test.each([
  [1_048_576, kvLimits.valueBytesMax],
  [2_000_000, 1_991_808],
  [8_388_608, kvLimits.longValueBytesMax],
])('with commands of %i bytes a value has at most %i', async (commandBytesMax, limit) => {
  const cluster = await open({ limits: { commandBytesMax }, hosts: ['a'], replicas: 1 })
  const refusal = { code: 'LIMIT_EXCEEDED', details: { limit, size: limit + 1 } }
  for (const kv of [cluster.kv('a'), await cluster.client()]) {
    await kv.put(KEY, new Uint8Array(limit), patient)
    await expect(kv.put('k', new Uint8Array(limit + 1))).rejects.toMatchObject(refusal)
  }
})

test('only command version 3 can have one, and a leader checks its own limit', () => {
  const value = new Uint8Array(kvLimits.valueBytesMax + 1)
  const command = new Log().command(1, 1, [{ type: 'put', key: bytes('k'), value, ttlMs: 0 }])
  expect(() => checkCommandLimits(command, 2_000_000)).not.toThrow()
  expect(() => checkCommandLimits(command, 1_047_552)).toThrow(/at most 1040384 bytes on this host/)
  expect(() => decodeCommand(command.with(0, 4))).toThrow(/malformed/)
  for (const version of [1, 2, 5]) {
    expect(() => decodeCommand(command.with(0, version))).toThrow(/version/)
  }
})

test('a transaction answers with one such value, and not with two', () => {
  const log = new Log()
  const session = log.open()
  log.run(session, 1, [{ type: 'put', key: bytes('k'), value: FIRST, ttlMs: 0 }])
  expect(log.run(session, 2, [read('k')]).ok).toBe(true)
  const twice = decodeResult(log.raw(log.command(session, 3, [read('k'), read('k')])))
  expect(twice).toMatchObject({ ok: false, code: 'LIMIT_EXCEEDED' })
})

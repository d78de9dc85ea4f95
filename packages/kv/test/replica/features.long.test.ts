// No command waits for the features of a host, and hosts still report them to peers that ask.
import { QuorateError, decodeUtf8 } from '@quorate/core'
import { hashRing } from '@quorate/ring'
import { testCluster } from '@quorate/test-support/kv/cluster'
import { StillHosts } from '@quorate/test-support/kv/still-hosts'
import { eventually } from '@quorate/test-support/time/eventually'
import { pass } from '@quorate/test-support/time/outcome'
import { expect, test, vi } from 'vitest'
import { storeOf } from '../../src/create-kv.ts'
import { decodeResult } from '../../src/machine/result.ts'
import { encodeAdmin } from '../../src/protocol/admin.ts'
import { Log, put, touch } from '../support/machine.ts'

const partitioner = hashRing({ members: ['a', 'b', 'c'], shards: 2, replicas: 3 })
const later = { ttlMs: 3_600_000 }

test('all commands work while a host that has never reported its features is down', async () => {
  const hosts = new StillHosts('a', 'b', 'c')
  const absent = await hosts.store('c', { partitioner })
  vi.spyOn(storeOf(absent).features, 'report').mockImplementation(() => {
    throw new QuorateError('UNAVAILABLE', 'no report')
  })
  const kv = await hosts.store('a', { partitioner })
  await hosts.store('b', { partitioner })
  await pass(hosts.clock, 5_000, 50)
  hosts.network.cut('c')
  await pass(hosts.clock, 5_000, 50)
  const keys = Array.from({ length: 16 }, (_, at) => `key-${at}`)
  expect(new Set(keys.map((key) => kv.shardOf(key))).size).toBe(2)
  await hosts.run(kv.atomically((tx) => keys.forEach((key) => tx.put(key, 'v'))))
  expect(await hosts.run(kv.count())).toBe(keys.length)
  expect(await hosts.run(kv.touch('key-0', later))).toBe(true)
  await hosts.run(kv.lease(later).then((lease) => lease.release()))
})

test('a host reports the features that its peers of release 0.8.0 wait for', async () => {
  await using cluster = await testCluster({ kv: { partitioner } })
  const payload = encodeAdmin({ op: 'features' })
  const reply = await storeOf(cluster.kv('a')).ask('b', {
    kind: 'admin',
    timeoutMs: 5_000,
    payload,
  })
  expect(reply.ok && JSON.parse(decodeUtf8(reply.body))).toEqual(
    expect.arrayContaining([
      'outdated-yields',
      'lifetimes',
      'revision-floor',
      'histories',
      'transactions',
      'batches',
      'long-values',
      'abandoned-splits',
    ]),
  )
})

test('the version of a host that is down is shown after all other hosts have restarted', async () => {
  await using cluster = await testCluster({ kv: { partitioner } })
  await eventually(() => cluster.ids.every((id) => storeOf(cluster.kv(id)).level.features))
  await cluster.kv('a').put('k', 'v')
  for (const id of ['a', 'b', 'c']) await cluster.kill(id)
  await Promise.all([cluster.start('a'), cluster.start('b')])
  expect(await cluster.kv('a').touch('k', later)).toBe(true)
  const [, , c] = (await cluster.kv('a').status()).hosts
  expect(c).toMatchObject({ reachable: false, version: expect.stringMatching(/^\d/) })
})

test('a command whose version does not match its operations is refused', () => {
  const log = new Log()
  const session = log.open()
  log.run(session, 1, [put('k', 'v')])
  const command = log.command(session, 2, [touch('k', 5)])
  command[0] = 1
  expect(decodeResult(log.raw(command))).toMatchObject({ ok: false, code: 'MALFORMED' })
  expect(log.machine.nextExpiryMs).toBe(Number.POSITIVE_INFINITY)
})

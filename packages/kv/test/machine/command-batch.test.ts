// A log entry with several commands has the effect of as many entries, in memory and on disk.
import { eventuallyPasses } from '@quorate/test-support/time/eventually'
import { expect, test, vi } from 'vitest'
import { checkKeyHash } from '../../src/stored-formats/key-hash-check.ts'
import { decodeBatchResults, encodeBatch } from '../../src/machine/command-batch.ts'
import { encodeCommand, outlineOf, phaseBody } from '../../src/machine/command.ts'
import { decodeResult } from '../../src/machine/result.ts'
import { Twins } from '../support/disk-shard.ts'
import { Log, add, bytes, put, read, remove, rewrite, touch } from '../support/machine.ts'

const HEADER = { shard: 0, epoch: 1, timeMs: 0 }
const PHASE = {
  type: 'transaction',
  ...HEADER,
  session: 1,
  seq: 1,
  floor: 1,
  ...phaseBody({ type: 'reject' }),
} as const
const UNBATCHABLE = [
  encodeCommand({ type: 'fence', ...HEADER, next: 9 }),
  encodeCommand({
    ...PHASE,
    ranges: [{ start: bytes('a'), end: bytes('b'), revision: 1, count: 0 }],
  }),
  encodeCommand(PHASE).subarray(0, 14),
]
const OPS = [
  put('a', '1', 15),
  add('a', 2),
  read('b'),
  rewrite('b', 'x'.repeat(600)),
  add('b', 1),
  touch('b', 5),
  remove('c'),
]

test('a batch gives the results and keys of separate entries, also after a crash', async () => {
  const twins = await Twins.open()
  const single = new Log()
  const session = single.open()
  let seq = 0
  for (let round = 0; round < 6; round++) {
    single.timeMs += 2 * round
    const commands = OPS.map((op) => single.command(session, ++seq, [op], { floor: 1 }))
    const payloads = [...commands, ...commands.slice(0, 2)]
    const results = await twins.apply(encodeBatch({ timeMs: single.timeMs, payloads }))
    expect(decodeBatchResults(results)).toEqual(payloads.map((payload) => single.raw(payload)))
    expect(twins.log.all()).toEqual(single.all())
    if (round % 2 === 0) await twins.flush()
    await twins.crash()
    await twins.expectEqual()
  }
})

test('commands that need their own entry have no effect in a batch', () => {
  const log = new Log()
  log.open()
  const results = decodeBatchResults(log.raw(encodeBatch({ timeMs: 0, payloads: UNBATCHABLE })))
  expect(results.map(decodeResult)).toMatchObject(UNBATCHABLE.map(() => ({ code: 'MALFORMED' })))
  expect(log.machine.epoch).toBe(1)
  expect(UNBATCHABLE.some((payload) => outlineOf(payload).isBatchable)).toBe(false)
})

test('an outline has the TTLs of both branches', () => {
  const absolute = { ttlMs: 70_000, expiresAtMs: 71_000 }
  const compared = { key: bytes('k'), relation: '=' } as const
  const comparisons = [
    { ...compared, on: 'version', version: 300 },
    { ...compared, on: 'value', value: bytes('v') },
  ] as const
  const payload = encodeCommand({
    ...PHASE,
    comparisons,
    success: OPS,
    failure: [{ ...put('k', 'v'), ...absolute }],
  })
  expect(outlineOf(payload)).toEqual({
    ttls: [{ ttlMs: 15 }, { ttlMs: 5 }, absolute],
    isBatchable: true,
  })
})

test('a malformed command after too many results is refused, not left for another entry', () => {
  const log = new Log()
  const session = log.open()
  log.raw(log.command(session, 1, [put('a', 'x'.repeat(900_000))]))
  const ops = [...Array.from({ length: 6 }, () => read('a')), read('')]
  const payloads = ops.map((op, at) => log.command(session, at + 2, [op]))
  const results = decodeBatchResults(log.raw(encodeBatch({ timeMs: 0, payloads })))
  expect(results.slice(-2).map(decodeResult)).toMatchObject([
    { code: 'UNAVAILABLE' },
    { code: 'MALFORMED' },
  ])
})

test('the key hash is checked until the last stored entry, although revisions are ahead', async () => {
  const log = new Log()
  const session = log.open()
  const refuse = vi.fn<(reason: string) => void>()
  await checkKeyHash(log.machine, 3, { shards: 2, shardOf: () => 1 }, refuse)
  const payloads = [1, 2].map((seq) => log.command(session, seq, [remove('a')]))
  log.raw(encodeBatch({ timeMs: 0, payloads }))
  log.raw(log.command(session, 3, [put('a', '')]))
  await eventuallyPasses(() => expect(refuse).toHaveBeenCalledOnce())
})

test('each command of a batch counts towards the next commit of a shard on disk', async () => {
  const twins = await Twins.open({ cacheBytes: 67_108_864 })
  const command = twins.log.command(1, 1, [put('a', '')])
  const batch = encodeBatch({ timeMs: 0, payloads: Array.from({ length: 256 }, () => command) })
  for (let entry = 0; entry < 17; entry++) await twins.apply(batch)
  await eventuallyPasses(() => expect(twins.records()).not.toEqual([]))
})

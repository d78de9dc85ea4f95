// What a replica asks of its core for each request, what it waits for, and the bounds of its answers.
import { QuorateError } from '@quorate/core'
import { pass, settled } from '@quorate/test-support/time/outcome'
import { describe, expect, test, vi } from 'vitest'
import { encodeCommand } from '../../src/machine/command.ts'
import { ALL_KEYS } from '../../src/machine/key-range.ts'
import { encodeQuery } from '../../src/machine/query.ts'
import type { KvReply, KvRequest, ReadLevel } from '../../src/protocol/wire.ts'
import { decodeWatchPage, sendable } from '../../src/protocol/watch-page.ts'
import { ok, refusal } from '../support/asked-router.ts'
import { bytes, put, remove } from '../support/machine.ts'
import { ServedShard } from '../support/served-shards.ts'

const target = { shard: 0, epoch: 1, timeoutMs: 700 }
const get = (mode: ReadLevel['mode'], revisionMin = 0, rest = {}, key = 'k'): KvRequest => {
  const payload = encodeQuery({ type: 'get', keys: [bytes(key)] })
  return { kind: 'query', ...target, level: { mode, revisionMin }, payload, ...rest }
}
const poll = (after: number | undefined, rest = {}): KvRequest => ({
  kind: 'watch',
  ...target,
  after,
  prefix: bytes(''),
  ...rest,
})
const open = (): KvRequest => {
  const payload = encodeCommand({ type: 'open', shard: 0, epoch: 1, timeMs: 0 })
  return { kind: 'command', timeoutMs: 700, payload }
}
const barrier: KvRequest = { kind: 'barrier', ...target }
const codes = (replies: readonly KvReply[]): string[] =>
  replies.map((reply) => (reply.ok ? 'ok' : reply.error.code))
const pageOf = ([reply]: readonly KvReply[]) =>
  decodeWatchPage((reply as { body: Uint8Array }).body)
const fence = ({ log }: ServedShard): void =>
  void log.raw(encodeCommand({ type: 'fence', shard: 0, epoch: 1, timeMs: 0, next: 2 }))

describe.each<[string, () => KvRequest, string]>([
  ['a command', open, 'propose'],
  ['a linearizable read', () => get('quorum'), 'query "quorum"'],
  ['a lease read', () => get('lease'), 'query "lease"'],
  ['a local read', () => get('local'), 'query "local"'],
  ['a stale read', () => get({ maxStalenessMs: 9 }), 'query {"maxStalenessMs":9}'],
  ['a follower read at the leader', () => get('follower'), 'query "quorum"'],
  ['a barrier', () => barrier, 'barrier quorum'],
  ['the start of a watch', () => poll(undefined), 'barrier quorum'],
])('%s', (_, request, call) => {
  test('passes its timeout to the core, and returns the error of the core', async () => {
    const shard = new ServedShard()
    const done = shard.ask(request())
    await settled()
    expect([shard.asked, codes(done)]).toEqual([[`${call} 700`], ['ok']])
    shard.before = () => {
      throw new QuorateError('NOT_LEADER', 'no', { details: { leader: 'c' } })
    }
    const refused = shard.ask(request())
    await settled()
    expect(refused).toMatchObject([{ mapVersion: 1, error: { code: 'NOT_LEADER', leader: 'c' } }])
  })

  test('with an older epoch is refused with the current epoch', () => {
    const shard = new ServedShard()
    fence(shard)
    expect(shard.ask(request())).toMatchObject([{ error: { code: 'EPOCH_MISMATCH', epoch: 2 } }])
    expect(shard.asked).toEqual([])
  })
})

test.each([get('quorum'), poll(undefined)])(
  'a $kind is refused where the shard moves while the core confirms it',
  async (request) => {
    const shard = new ServedShard()
    shard.before = () => fence(shard)
    const replies = shard.ask(request)
    await settled()
    expect(codes(replies)).toEqual(['EPOCH_MISMATCH'])
  },
)

test('a barrier and the start of a watch have the revision after the confirmation', async () => {
  const shard = new ServedShard()
  shard.before = () => void shard.log.open()
  const first = shard.ask(barrier)
  await settled()
  const second = shard.ask(poll(undefined))
  await settled()
  expect(first).toEqual([ok(Uint8Array.of(1))])
  expect(pageOf(second)).toEqual({ revision: 2, changes: [] })
})

test('a command gets the cluster time', async () => {
  const shard = new ServedShard()
  shard.clock.advance(234)
  shard.ask(open())
  await settled()
  expect(shard.log.machine.timeMs).toBe(1_234)
})

describe('a follower read', () => {
  const follower = (): ServedShard => {
    const shard = new ServedShard()
    Object.assign(shard.status, { role: 'follower', leader: 'b' })
    return shard
  }

  test.each([
    [2, 0],
    [1, 2],
  ])('waits for revision %i of the leader and %i of its caller', async (leader, seen) => {
    const shard = follower()
    const replies = shard.ask(get('follower', seen))
    expect(shard.sent).toMatchObject([{ to: 'b', request: barrier }])
    shard.sent[0]?.reply(ok(Uint8Array.of(leader)))
    shard.log.open()
    await settled()
    expect(replies).toEqual([])
    shard.log.open()
    await settled()
    expect([codes(replies), shard.asked]).toEqual([['ok'], ['query "local" 700']])
  })

  test.each([
    [refusal('UNAVAILABLE'), 'ok', ['query "quorum" 500']],
    [refusal('NOT_LEADER'), 'ok', ['query "quorum" 500']],
    [refusal('EPOCH_MISMATCH'), 'EPOCH_MISMATCH', []],
    [refusal('LIMIT_EXCEEDED'), 'LIMIT_EXCEEDED', []],
    [ok(Uint8Array.of(0, 0)), 'MALFORMED', []],
  ])('is never answered without a barrier, case %#', async (reply, code, asked) => {
    const shard = follower()
    const replies = shard.ask(get('follower'))
    shard.clock.advance(200)
    shard.sent[0]?.reply(reply)
    await settled()
    expect([codes(replies), shard.asked]).toEqual([[code], asked])
  })

  test('uses a read barrier if no leader is known', () => {
    const shard = follower()
    shard.status.leader = undefined
    shard.ask(get('follower'))
    expect([shard.sent, shard.asked]).toEqual([[], ['query "quorum" 700']])
  })
})

describe('a session read', () => {
  test('waits for its revision and epoch', async () => {
    const shard = new ServedShard()
    const [plain, moved] = [shard.ask(get('local', 2)), shard.ask(get('local', 1, { epoch: 2 }))]
    const counts: number[][] = []
    for (const step of [() => shard.log.open(), () => shard.log.open(), () => fence(shard)]) {
      step()
      await settled()
      counts.push([plain.length, moved.length])
    }
    expect(counts).toEqual([
      [0, 0],
      [1, 0],
      [1, 1],
    ])
    expect(shard.clock.pending).toBe(0)
  })

  test.each([
    [700, 700],
    [60_000, 5_000],
  ])('with %i ms is sent elsewhere after %i', (timeoutMs, afterMs) => {
    const shard = new ServedShard()
    const replies = shard.ask(get('local', 1, { timeoutMs }))
    shard.clock.advance(afterMs - 1)
    expect(replies).toEqual([])
    shard.clock.advance(1)
    shard.log.open()
    expect([codes(replies), shard.asked]).toEqual([['UNAVAILABLE'], []])
  })
})

test('8,192 reads and as many polls may wait, and free their slots afterwards', async () => {
  const shard = new ServedShard()
  const session = shard.log.open()
  const ends = [() => shard.clock.advance(700), () => shard.log.run(session, 1, [put('k', '')])]
  for (const end of [...ends, () => shard.served.close()]) {
    const { revision } = shard.log.machine
    const replies: KvReply[] = []
    for (const request of [get('local', revision + 1), poll(revision)]) {
      for (let count = 0; count <= 8_192; count++) shard.ask(request, (one) => replies.push(one))
    }
    const full = { error: { code: 'LIMIT_EXCEEDED', retryable: true } }
    expect(replies).toMatchObject([full, full])
    end()
    await settled()
    expect([replies.length, shard.clock.pending]).toEqual([2 * 8_193, 0])
  }
  expect(codes(shard.ask(poll(9)))).toEqual(['CLOSED'])
})

test('a wait for a revision ends when the revision is applied or the timeout passes', async () => {
  const { served, log, clock } = new ServedShard()
  await served.reached(0, 100)
  const [early, late] = [served.reached(1, 100), served.reached(2, 100)]
  log.open()
  await early
  clock.advance(100)
  await expect(late).rejects.toMatchObject({ code: 'UNAVAILABLE', retryable: true })
})

describe('a poll', () => {
  test.each([
    [700, 350],
    [60_000, 5_000],
  ])('with %i ms says after %i how far there was no change', (timeoutMs, afterMs) => {
    const shard = new ServedShard()
    const replies = shard.ask(poll(0, { timeoutMs, prefix: bytes('w') }))
    shard.log.run(shard.log.open(), 1, [put('other/w', '')])
    shard.clock.advance(afterMs - 1)
    expect(replies).toEqual([])
    shard.clock.advance(1)
    expect(pageOf(replies)).toEqual({ revision: 2, changes: [] })
  })

  test('of a lagging replica does not lower the revision of the watch', () => {
    const shard = new ServedShard()
    const replies = shard.ask(poll(9))
    shard.log.run(shard.log.open(), 1, [put('k', '')])
    shard.clock.advance(350)
    expect(pageOf(replies)).toEqual({ revision: 9, changes: [] })
  })

  test('for one key omits longer keys with that prefix', () => {
    const shard = new ServedShard()
    shard.log.run(shard.log.open(), 1, [put('k', ''), put('kk', '')])
    const count = (exact: boolean): number =>
      pageOf(shard.ask(poll(0, { prefix: bytes('k'), exact }))).changes.length
    expect([count(true), count(false)]).toEqual([1, 2])
  })

  test.each([
    { keys: 1_024, valueBytes: 0, before: false, pages: [2_048, 1_024] },
    { keys: 2_049, valueBytes: 0, before: false, pages: [2_049, 2_049, 2_049] },
    { keys: 1, valueBytes: 200_000, before: false, pages: [2, 1] },
    { keys: 1, valueBytes: 200_000, before: true, pages: [1, 1, 1] },
    { keys: 1, valueBytes: 600_000, before: false, pages: [1, 1, 1] },
  ])('has whole commands, in pages of $pages', ({ keys, valueBytes, before, pages }) => {
    const shard = new ServedShard()
    const session = shard.log.open()
    const ops = Array.from({ length: keys }, (_, at) => put(`${at}`, 'v'.repeat(valueBytes)))
    for (const seq of [1, 2, 3]) shard.log.run(session, seq, ops)
    const sizes: number[] = []
    for (let after = 0; after < 4 && sizes.length < 4;) {
      const { revision, changes } = pageOf(shard.ask(poll(after, { before })))
      sizes.push(changes.length)
      after = revision
    }
    expect(sizes).toEqual(pages)
  })

  test('is COMPACTED before the history, and with previous values before those', () => {
    const shard = new ServedShard({ history: { bytesMax: 1_000 } })
    const session = shard.log.open()
    shard.log.run(session, 1, [put('k', 'v'.repeat(2_000))])
    shard.log.run(session, 2, [remove('k')])
    const polls = [poll(1), poll(2), poll(2, { before: true })]
    expect(codes(polls.flatMap((one) => shard.ask(one)))).toEqual(['COMPACTED', 'ok', 'COMPACTED'])
  })

  test('above the frame limit is COMPACTED, and other responses are LIMIT_EXCEEDED', () => {
    const reply = ok(new Uint8Array(1_000))
    const sent = [sendable(poll(0), reply, 2_024), sendable(poll(0), reply, 2_023)]
    expect(codes([...sent, sendable(barrier, reply, 1)])).toEqual([
      'ok',
      'COMPACTED',
      'LIMIT_EXCEEDED',
    ])
  })
})

describe('a key that expires while no client writes', () => {
  const mortal = (...lifetimes: number[]): ServedShard => {
    const shard = new ServedShard()
    const session = shard.log.open()
    for (const [at, ttlMs] of lifetimes.entries()) {
      shard.log.run(session, at + 1, [put(`k${at}`, '', ttlMs)])
    }
    return shard
  }
  const keysAfter = async (shard: ServedShard, ms: number): Promise<number> => {
    await pass(shard.clock, ms)
    return shard.log.machine.info().keys
  }

  test('is removed on time, even after a key with a longer TTL', async () => {
    const shard = mortal(200_000, 100)
    const keys: number[] = []
    for (const ms of [99, 1, 199_899, 1]) keys.push(await keysAfter(shard, ms))
    expect([keys, shard.asked.length, shard.clock.pending]).toEqual([[2, 1, 1, 0], 2, 0])
  })

  test('is removed by a follower once it leads', async () => {
    const shard = mortal(100)
    shard.status.role = 'follower'
    expect([await keysAfter(shard, 1_000), shard.asked]).toEqual([1, []])
    shard.status.role = 'leader'
    expect(await keysAfter(shard, 500)).toBe(0)
  })

  test('is removed after a proposal has failed, and hidden from reads until then', async () => {
    const shard = mortal(100)
    shard.before = () => {
      if (shard.asked.at(-1)?.startsWith('propose') === true) throw new QuorateError('NO_SPACE', '')
    }
    expect(await keysAfter(shard, 100)).toBe(1)
    const replies = shard.ask(get('quorum', 0, {}, 'k0'))
    await pass(shard.clock, 350)
    expect(replies).toEqual([ok(Uint8Array.of(1, 0, 2, 1, 0))])
    shard.before = () => {}
    expect(await keysAfter(shard, 500)).toBe(0)
  })

  test('delays a command during an expiry backlog, up to its timeout', async () => {
    const shard = mortal(...Array.from({ length: 257 }, () => 100))
    shard.before = () => {
      throw new QuorateError('NO_SPACE', '')
    }
    await pass(shard.clock, 100)
    const replies = shard.ask(open())
    await pass(shard.clock, 700)
    expect(replies).toMatchObject([{ error: { code: 'UNAVAILABLE', retryable: true } }])
    expect(shard.asked).not.toContain('propose 700')
  })

  test('leaves no timer once the replica is closed', () => {
    const { served, log, clock } = mortal(100)
    log.machine.marks.keep(clock)
    served.close()
    log.run(1, 2, [put('later', '', 1)])
    expect(clock.pending).toBe(0)
  })
})

test('requests are counted, and a bounded sample of their keys is kept for ranges', () => {
  const [slots, ranges] = [new ServedShard(), new ServedShard({ range: ALL_KEYS })]
  for (const shard of [slots, ranges]) {
    shard.ask({ kind: 'command', timeoutMs: 1, payload: shard.log.command(1, 1, [put('w', '')]) })
    for (let count = 0; count < 64; count++) shard.ask(get('local'))
  }
  expect([slots.served.requests, slots.served.sampledKeys()]).toEqual([65, []])
  expect(ranges.served.sampledKeys()).toEqual(['77', '6b'])
  for (let count = 0; count < 4_096; count++) ranges.ask(get('local', 0, { epoch: 0 }, 'z'))
  expect(ranges.served.sampledKeys()).toEqual(Array.from({ length: 64 }, () => '7a'))
})

test('a command that a split has delayed gets its refusal, and later commands still run', async () => {
  const shard = new ServedShard()
  vi.spyOn(shard.served.feed, 'isBehind', 'get').mockReturnValue(true)
  vi.spyOn(shard.log.machine, 'epoch', 'get').mockImplementationOnce(() => {
    throw new QuorateError('STORAGE_FAILED', 'unreadable')
  })
  const replies = [shard.ask(open()), shard.ask(open())]
  expect(replies).toEqual([[], []])
  await pass(shard.clock, 1_000)
  expect(replies.map(codes)).toEqual([['STORAGE_FAILED'], ['ok']])
})

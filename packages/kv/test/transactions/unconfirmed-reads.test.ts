// The reads that a transaction validates later: when a router sends them unconfirmed, and which replicas serve them so.
import type { ClusterTime } from '@quorate/cluster/internal'
import type { ReadMode, Replica } from '@quorate/core'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { expect, test } from 'vitest'
import { encodeQuery } from '../../src/machine/query.ts'
import type { KvRequest, ReadLevel } from '../../src/protocol/wire.ts'
import { ShardReplica } from '../../src/replica/shard-replica.ts'
import { RequestBatcher } from '../../src/routing/request-batcher.ts'
import { AskedRouter, refusal, result } from '../support/asked-router.ts'
import { Log, bytes, put } from '../support/machine.ts'

const GET = { type: 'get', keys: [bytes('k')] } as const
const CONFIRMED = { mode: 'quorum', revisionMin: 0 }

function request(level: ReadLevel, epoch = 1): KvRequest & { readonly kind: 'query' } {
  return { kind: 'query', timeoutMs: 1_000, shard: 0, epoch, level, payload: encodeQuery(GET) }
}

/** A router whose own write has revision 107. */
async function afterWrite(): Promise<AskedRouter> {
  const asked = new AskedRouter()
  const { first, outcome } = asked.write()
  first.reply(result(107))
  await outcome
  return asked
}

function read(asked: AskedRouter): ReturnType<AskedRouter['next']> {
  asked.router.query(0, GET, { isUnconfirmed: true }, 'get').catch(() => {})
  return asked.next()
}

test("an unconfirmed read goes to the leader and names the client's last write", async () => {
  expect(read(await afterWrite())).toMatchObject({
    to: 'a',
    request: { level: { mode: 'lease', revisionMin: 107 } },
  })
})

test("a read is confirmed unless a revision covers the client's writes", async () => {
  expect(read(new AskedRouter()).request).toMatchObject({ level: CONFIRMED })
  const asked = await afterWrite()
  asked.routes.doubt(0)
  expect(read(asked).request).toMatchObject({ level: CONFIRMED })
})

test('the retry of a read that has met a lock is confirmed', async () => {
  const asked = await afterWrite()
  read(asked).reply(refusal('CONFLICT', { retryable: true }))
  asked.clock.advance(100)
  expect(asked.next().request).toMatchObject({ level: CONFIRMED })
})

test('a batch of unconfirmed reads names their newest revision, and has no lease read', () => {
  const sent: KvRequest[] = []
  const batcher = new RequestBatcher({
    clock: new ManualClock(),
    commandBytesMax: 65_536,
    exchange: { send: (_, one) => void sent.push(one), nearest: () => 'a' },
  })
  for (const revisionMin of [3, 5, 4, 0]) {
    const attempts = { untilMs: 1_000, isRetry: false, unanswered: [] }
    batcher.send('a', request({ mode: 'lease', revisionMin }), () => {}, attempts)
  }
  batcher.flush()
  expect(sent).toMatchObject([{ level: { revisionMin: 5 } }, { level: { revisionMin: 0 } }])
})

// A replica that refills a damaged state never leads, and its core holds quorum reads back.
test.each([
  { who: 'a leader', role: 'leader', ahead: 0, epoch: 1, mode: 'local' },
  { who: 'a follower', role: 'follower', ahead: 0, epoch: 1, mode: 'quorum' },
  { who: 'a leader that lacks a write', role: 'leader', ahead: 1, epoch: 1, mode: 'quorum' },
  { who: 'a leader that lacks a move of keys', role: 'leader', ahead: 0, epoch: 2, mode: 'quorum' },
])('$who serves an unconfirmed read as $mode', ({ role, ahead, epoch, mode }) => {
  const log = new Log()
  log.run(log.open(), 1, [put('k', 'v')])
  const modes: ReadMode[] = []
  const replica = {
    id: 'a',
    consensus: () => ({ role }),
    on: () => () => {},
    query(_: Uint8Array, options: { readonly mode: ReadMode }) {
      modes.push(options.mode)
      return new Promise(() => {})
    },
  }
  const served = new ShardReplica({
    replica: replica as unknown as Replica,
    machine: log.machine,
    clock: new ManualClock(),
    time: { now: () => log.timeMs, onFound: () => () => {} } as unknown as ClusterTime,
    send: () => {},
    isCutOff: () => false,
    sampled: false,
    mapVersion: () => 1,
  })
  const level = { mode: 'lease', revisionMin: log.machine.revision + ahead } as const
  served.query(request(level, epoch), () => {})
  expect(modes).toEqual([mode])
})

// What a follower of a shard answers to reads and watches, over a log and a clock that the test moves.
import type { ClusterTime } from '@quorate/cluster/internal'
import type { Replica } from '@quorate/core'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { expect, test } from 'vitest'
import { decodeAnswer, encodeQuery } from '../../src/machine/query.ts'
import type { KvReply } from '../../src/protocol/wire.ts'
import { ShardReplica } from '../../src/replica/shard-replica.ts'
import { decodeWatchPage } from '../../src/protocol/watch-page.ts'
import { ok } from '../support/asked-router.ts'
import { Log, bytes, put } from '../support/machine.ts'

const settled = (): Promise<void> => new Promise((resolve) => setImmediate(resolve))

/** A follower that has applied a log, at a time of its cluster. */
function followerOf({ machine }: Log, nowMs: number) {
  const clock = new ManualClock()
  const replica = {
    id: 'a',
    consensus: () => ({ role: 'follower', leader: 'b' }),
    on: () => () => {},
    query: (query: Uint8Array) => Promise.resolve(machine.query(query)),
  }
  const served = new ShardReplica({
    replica: replica as unknown as Replica,
    machine,
    clock,
    time: { now: () => nowMs, onFound: () => () => {} } as unknown as ClusterTime,
    // The leader answers a barrier with its revision.
    send: (_to, _request, respond) => respond(ok(Uint8Array.of(machine.revision))),
    isCutOff: () => false,
    sampled: false,
    mapVersion: () => 1,
  })
  return { served, clock }
}

// The clock of another host may be behind: a later read there would find a key that the log has not removed.
test.each([
  { mode: 'quorum', waits: true },
  { mode: 'lease', waits: true },
  { mode: 'follower', waits: true },
  { mode: 'local', waits: false },
] as const)('a $mode read of a key that is due, at a follower', async ({ mode, waits }) => {
  const log = new Log()
  log.run(log.open(), 1, [put('k', 'v', 500)])
  const nowMs = log.timeMs + 600
  const { served } = followerOf(log, nowMs)
  const replies: KvReply[] = []
  const payload = encodeQuery({ type: 'get', keys: [bytes('k')] })
  const level = { mode, revisionMin: 0 }
  const request = { kind: 'query', timeoutMs: 60_000, shard: 0, epoch: 1, level, payload } as const
  served.query(request, (reply) => void replies.push(reply))
  await settled()
  expect(replies).toHaveLength(waits ? 0 : 1)
  log.tick(nowMs)
  await settled()
  const answers = replies.map((reply) => reply.ok && decodeAnswer(reply.body))
  expect(answers).toMatchObject([{ found: [undefined] }])
})

test('polls of a watch skip no change after more changes of other keys than one poll looks at', () => {
  const log = new Log()
  const session = log.open()
  const others = Array.from({ length: 1_000 }, (_, at) => put(`${at}`, ''))
  for (let seq = 1; seq <= 20; seq++) log.run(session, seq, others)
  log.run(session, 21, [put('watched', 'v')])
  const { served, clock } = followerOf(log, log.timeMs)
  const revisions: number[] = []
  const request = { kind: 'watch', timeoutMs: 1_000, shard: 0, epoch: 1 } as const
  let after = 0
  for (let polls = 0; polls < 5; polls++) {
    served.watch({ ...request, after, prefix: bytes('watched') }, (reply) => {
      if (!reply.ok) throw new Error(reply.error.message)
      const page = decodeWatchPage(reply.body)
      revisions.push(...page.changes.map(({ revision }) => revision))
      after = page.revision
    })
    clock.advance(1_000)
  }
  expect(revisions).toEqual([log.machine.revision])
})

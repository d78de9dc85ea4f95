// How the shard map leader tracks failed replicas from the reports of their hosts.
import { QuorateError, encodeUtf8 } from '@quorate/core'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { expect, test } from 'vitest'
import { THE_MAP, encodeAnswerJson } from '../../src/protocol/admin.ts'
import { errorReply, okReply } from '../../src/protocol/reply.ts'
import type { Reply } from '../../src/protocol/reply.ts'
import { Failures } from '../../src/rebalance/failures.ts'

test('a failure is timed from its first report until a report omits it', async () => {
  const clock = new ManualClock()
  let shards = [3]
  const ask = async (): Promise<Reply> => okReply(1, encodeAnswerJson({ shards, isUnsound: true }))
  const failures = new Failures(clock, { ask })
  const lasting: number[][] = []
  for (shards of [[3], [3, 4], [3, 4], [4], [3, 4]]) {
    await failures.poll(['a'])
    lasting.push([...failures.lasting(2_000).keys()])
    clock.advance(1_000)
  }
  expect(lasting).toEqual([[], [], [3], [4], [4]])
})

test('a failed request does not interrupt the failure of a shard', async () => {
  const clock = new ManualClock()
  const report = okReply(1, encodeAnswerJson({ shards: [3], isUnsound: true }))
  const ask = async (): Promise<Reply> => {
    if (clock.now() === 1_000)
      return errorReply(0, new QuorateError('OUTCOME_UNKNOWN', 'no report'))
    return report
  }
  const failures = new Failures(clock, { ask })
  for (let checks = 0; checks < 3; checks++) {
    await failures.poll(['a'])
    clock.advance(1_000)
  }
  expect([...failures.lasting(3_000).keys()]).toEqual([3])
})

test('replicas of a closed store count as failed only while its host is reachable', async () => {
  const clock = new ManualClock()
  const ask = async (): Promise<Reply> => errorReply(0, new QuorateError('UNAVAILABLE', 'no store'))
  const failures = new Failures(clock, { ask })
  await failures.poll(['a'], [0, 1])
  expect([...failures.lasting(0).keys()]).toEqual([THE_MAP, 0, 1])
  await failures.poll([], [0, 1])
  expect([failures.lasting(0).size, failures.unsound.size]).toEqual([0, 0])
})

test('a running store that has yet to verify the caller does not count as failed', async () => {
  const refusal = new QuorateError('UNAVAILABLE', 'host a has only now begun to check its clients')
  const failures = new Failures(new ManualClock(), { ask: async () => errorReply(2, refusal) })
  await failures.poll(['b'], [0, 1])
  expect([failures.lasting(0).size, failures.unsound.size]).toEqual([0, 0])
})

test('hosts are polled round-robin for failed replicas, and a restarted host is healthy again', async () => {
  const unsound = new Set(['a', 'b'])
  const ask = async (host: string): Promise<Reply> => {
    if (host === 'old') return errorReply(1, new Error('it cannot be read'))
    return okReply(1, encodeUtf8(JSON.stringify({ shards: [0], isUnsound: unsound.has(host) })))
  }
  const failures = new Failures(new ManualClock(), { ask })
  const hosts = ['a', 'old', 'b']
  for (const _ of hosts) await failures.poll(hosts)
  expect(failures.lasting(0)).toEqual(new Map([[0, new Set(['a', 'b'])]]))
  unsound.delete('a')
  await failures.poll(hosts)
  expect([...failures.unsound]).toEqual(['b'])
  failures.reset()
  expect([failures.unsound.size, failures.lasting(0).size]).toEqual([0, 0])
})

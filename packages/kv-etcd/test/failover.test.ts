// A client leaves a member that fails, however its calls end there.
import type { ServerHttp2Stream } from 'node:http2'
import { eventuallyPasses } from '@quorate/test-support/time/eventually'
import { expect, onTestFinished, test } from 'vitest'
import { connect } from '../src/index.ts'
import { member } from './support/member.ts'

/** Connects to three members, which hold every write and watch without a response. */
async function cluster() {
  const held: ServerHttp2Stream[] = []
  const members = await Promise.all([0, 1, 2].map(() => member((stream) => held.push(stream))))
  const store = await connect({ addresses: members.map(({ address }) => address) })
  onTestFinished(async () => {
    await store.close()
    for (const one of members) one.close()
  })
  const calls = () => members.map((one) => one.calls)
  return {
    calls,
    store,
    disconnect: () => held[0]?.session?.destroy(),
    untilCalls: (...counts: number[]) => eventuallyPasses(() => expect(calls()).toEqual(counts)),
  }
}

const codeOf = (call: Promise<unknown>) => call.catch(({ code }: { code: string }) => code)

test('three watches that fail together all move to the next member', async () => {
  const { store, calls, disconnect, untilCalls } = await cluster()
  for (const prefix of 'abc') void codeOf(store.watch({ prefix })[Symbol.asyncIterator]().next())
  await untilCalls(3, 0, 0)
  disconnect()
  await expect.poll(calls, { timeout: 4_000 }).toEqual([3, 3, 0])
})

test('after writes with an unknown outcome, the next write goes to the next member', async () => {
  const { store, disconnect, untilCalls } = await cluster()
  const writes = ['a', 'b', 'c'].map((key) => codeOf(store.put(key, '')))
  await untilCalls(3, 0, 0)
  disconnect()
  expect(await Promise.all(writes)).toEqual(writes.map(() => 'OUTCOME_UNKNOWN'))
  void codeOf(store.put('d', ''))
  await untilCalls(3, 1, 0)
})

test('a timeout moves the client to the next member, and an abort does not', async () => {
  const { store, untilCalls } = await cluster()
  const stop = new AbortController()
  const aborted = codeOf(store.put('a', '', { signal: stop.signal }))
  await untilCalls(1, 0, 0)
  stop.abort()
  await aborted
  expect(await codeOf(store.put('b', '', { timeoutMs: 500 }))).toBe('OUTCOME_UNKNOWN')
  void codeOf(store.put('c', ''))
  await untilCalls(2, 1, 0)
})

test.each([
  ['3.5', 14],
  ['3.6', 9],
])(
  'a write passes over a learner of etcd %s, which refuses it with status %i',
  async (_, status) => {
    const refusal = {
      'grpc-status': status,
      'grpc-message': 'etcdserver: rpc not supported for learner',
    }
    const learner = await member((stream) =>
      stream.respond({ 'content-type': 'application/grpc', ...refusal }, { endStream: true }),
    )
    const voter = await member(() => {})
    const store = await connect({ addresses: [learner.address, voter.address] })
    onTestFinished(async () => {
      await store.close()
      for (const one of [learner, voter]) one.close()
    })
    void codeOf(store.put('a', ''))
    await expect.poll(() => [learner.calls, voter.calls]).toEqual([1, 1])
  },
)

// The order of one client's commands while their shard is replaced.
import { QuorateError } from '@quorate/core'
import type { CallOptions, ShardId } from '@quorate/core'
import { movedError } from '@quorate/runtime/internal'
import { expect, test } from 'vitest'
import { ManualClock } from '../../../../tests/support/src/time/manual-clock.ts'
import { pass } from '../../../../tests/support/src/time/outcome.ts'
import { Layouts, tableOf } from '../../src/routing/layouts.ts'
import { CommandLanes } from '../../src/store/reshard/command-lanes.ts'

/** Shards 0 and 1 become 100 and 101. */
const afterSteps = (count: number): Layouts =>
  new Layouts([
    {
      id: 1,
      hash: 'murmur3',
      from: { first: 0, shards: 2 },
      to: { first: 100, shards: 2 },
      steps: 2,
      floors: Array.from({ length: count }, () => 0),
    },
  ])

const keyIn = (shard: ShardId): string =>
  'a b c d e f g h'.split(' ').find((key) => tableOf('murmur3', 2).shardOf(key) === shard)!

function client() {
  const clock = new ManualClock()
  const routes = {
    current: undefined as Layouts | undefined,
    learned: () => {},
    lost: (_error: Error) => {},
  }
  const lanes = new CommandLanes({
    clock,
    layouts: () => routes.current,
    relearn: () =>
      new Promise((resolve, reject) => Object.assign(routes, { learned: resolve, lost: reject })),
  })
  const sent: string[] = []
  const ends = new Map<string, (error?: Error) => void>()
  const call = (name: string, shard: ShardId = 0, options: CallOptions = {}): Promise<unknown> =>
    lanes
      .run(keyIn(shard), shard, options, (to) => {
        sent.push(`${name}@${to}`)
        return new Promise((resolve, reject) =>
          ends.set(name, (error) => (error ? reject(error) : resolve(to))),
        )
      })
      .catch(({ code }: QuorateError) => code)
  const end = (name: string, error?: Error): Promise<void> => {
    ends.get(name)!(error)
    return pass(clock, 0)
  }
  const learn = (): Promise<void> => {
    routes.current = afterSteps(1)
    routes.learned()
    return pass(clock, 0)
  }
  return { clock, routes, sent, call, end, learn }
}

test('refused commands go on in call order, once none is pending at the sealed shard', async () => {
  const { sent, call, end, learn } = client()
  void call('first')
  void call('second')
  await end('second', movedError())
  void call('third')
  void call('other', 1)
  await learn()
  expect(sent.splice(0)).toEqual(['first@0', 'second@0', 'other@1'])
  await end('first', movedError())
  expect(sent).toEqual(['first@100', 'second@100', 'third@100'])
})

test('a command does not overtake one whose shard has not responded, even if the new shard is known', async () => {
  const { sent, call, end, learn } = client()
  const first = call('first')
  await learn()
  void call('second')
  expect(sent).toEqual(['first@0'])
  await end('first')
  expect([await first, sent]).toEqual([0, ['first@0', 'second@100']])
})

test('waiting commands end with their timeout, their signal or their client, and are never sent', async () => {
  const { clock, routes, sent, call, end } = client()
  const stop = new AbortController()
  const calls = [call('late', 0, { timeoutMs: 100 })]
  await end('late', movedError())
  calls.push(call('aborted', 0, { signal: stop.signal }), call('closed'))
  stop.abort()
  await pass(clock, 100)
  routes.lost(new QuorateError('CLOSED', 'the client is closed'))
  expect([await Promise.all(calls), sent]).toEqual([['TIMEOUT', 'ABORTED', 'CLOSED'], ['late@0']])
})

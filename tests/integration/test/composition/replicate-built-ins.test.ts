// A caller's index leads to a built-in object, in a running group of `replicate`.
import { raft } from '@quorate/raft'
import { replicate } from '@quorate/runtime'
import { expect, test } from 'vitest'
import { ManualHosts } from '../support/manual-hosts.ts'

test('of concurrent commands, only the one that changes a built-in object fails', async () => {
  const world = new ManualHosts(raft())
  const group = await world.run(
    replicate(await world.host('a', ['a']), {
      group: 'g',
      consensus: raft(),
      voters: ['a'],
      initial: { todos: [{ votes: 0 }] },
      commands: { vote: (state, index: number) => void state.todos[index]!.votes++ },
    }),
  )
  const calls = [0, 0, 'constructor', 'map', 0].map((index) =>
    group.vote(index as number).catch(String),
  )
  expect(await world.run(Promise.all(calls))).toEqual([
    undefined,
    undefined,
    expect.stringContaining('built-in Array'),
    expect.stringContaining('built-in Array.prototype.map'),
    undefined,
  ])
  expect(await world.run(group.read(({ todos }) => todos))).toEqual([{ votes: 3 }])
  expect('votes' in Array).toBe(false)
  await world.stop(['a'])
})

test.for(['push', 'at', 'pop', 'join'])(
  'a batch is undone completely after a command has overwritten the method %s of arrays',
  async (method) => {
    const world = new ManualHosts(raft())
    const group = await world.run(
      replicate(await world.host('a', ['a']), {
        group: 'g',
        consensus: raft(),
        voters: ['a'],
        initial: { count: 0 },
        commands: {
          add(state, key: string) {
            if (key !== '') Reflect.set(Array.prototype, key, 0)
            return ++state.count
          },
        },
      }),
    )
    const calls = ['', method, ''].map((key) => group.add(key).catch(String))
    expect(await world.run(Promise.all(calls))).toEqual([1, expect.stringContaining('built-in'), 2])
    await world.stop(['a'])
  },
)

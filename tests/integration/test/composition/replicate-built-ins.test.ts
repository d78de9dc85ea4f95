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
  const calls = [0, 0, 'constructor', 0].map((index) => group.vote(index as number).catch(String))
  expect(await world.run(Promise.all(calls))).toEqual([
    undefined,
    undefined,
    expect.stringContaining('built-in Array'),
    undefined,
  ])
  expect(await world.run(group.read(({ todos }) => todos))).toEqual([{ votes: 3 }])
  expect('votes' in Array).toBe(false)
  await world.stop(['a'])
})

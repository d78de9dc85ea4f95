// A log may begin before the snapshot from which its replica has started. The members of those entries are unknown.
import { noTracer } from '@quorate/core'
import { expect, test } from 'vitest'
import { elect, groupOf, live, put } from '../scenarios/scenarios.ts'

test('a restarted leader still sends earlier commands to a learner that has since become a witness', () => {
  const members = { voters: ['a', 'b', 'c'], learners: ['w'] }
  const group = groupOf({ tracer: noTracer }, members)
  elect(group, 'a')
  live(group, 500)
  group.cut('a', 'w')
  put(group, 'a', 'x')
  group.heal()
  // The read passes, and waits for the entry of x.
  const read = group.read('w')
  for (let hops = 0; hops < 4; hops++) for (const flight of group.matching()) group.deliver(flight)
  group.partition(['a', 'b', 'c'], ['w'])
  expect(group.calls.get(read).index).toBe(2)
  expect(group.replica('w').appliedIndex).toBe(1)

  group.changeMembership('a', { voters: ['a', 'b', 'c', 'w'], witnesses: ['w'] })
  live(group, 500)
  expect(group.snapshot('b', 3)).toMatchObject({ index: 3, membership: { witnesses: ['w'] } })
  group.stabilize()
  group.crash('b')
  group.restart('b')
  put(group, 'a', 'y')
  live(group, 500)
  // The log is compacted to an entry before the first snapshot.
  group.snapshot('b', 3)
  group.transfer('a', 'b')
  live(group, 500)
  expect(group.replica('b').running.status()).toMatchObject({ role: 'leader', firstIndex: 2 })

  const applied: string[] = []
  group.watch = (event) => {
    if (event.type === 'applied' && event.id === 'w') applied.push(event.entry.kind)
  }
  group.heal()
  live(group, 500)
  expect(applied[0]).toBe('command')
})

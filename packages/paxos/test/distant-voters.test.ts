// Voters between which a round trip takes longer than a heartbeat interval, and less than an election timeout.
import { defined } from '@quorate/core'
import { CoreCluster } from '@quorate/sim'
import { expect, test } from 'vitest'
import type { PaxosOptions } from '../src/index.ts'
import { paxos } from '../src/index.ts'
import type { Group } from './group.ts'
import { answerOf, beat, follower } from './recorded.ts'

/** A new group, and a function that lets time pass while each message takes half a round trip. */
function distant(roundTripMs: number, options: PaxosOptions = {}): [Group, (ms: number) => void] {
  const group: Group = new CoreCluster({
    consensus: paxos(options),
    members: { voters: ['a', 'b', 'c'] },
    persistAtOnce: true,
  })
  const arrivals = new Map<number, number>()
  group.watch = (event) => {
    if (event.type === 'send') arrivals.set(event.message.id, group.now + roundTripMs / 2)
  }
  const live = (ms: number): void => {
    for (let passed = 0; passed < ms; passed += 10) {
      group.advance(10)
      for (const flight of group.matching()) {
        if ((arrivals.get(flight.id) ?? 0) <= group.now) group.deliver(flight)
      }
    }
  }
  return [group, live]
}

test.each([120, 400, 800])('with a round trip of %i ms they elect a leader, and the next', (ms) => {
  const [group, live] = distant(ms)
  for (const n of [1, 2]) {
    live(5_000)
    const leader = defined(group.leader(), 'a leader')
    group.propose(leader, Uint8Array.of(n))
    live(1_000)
    expect(group.history.length).toBe(n)
    group.crash(leader)
  }
})

test('answers from before the last leader do not count', () => {
  const r = follower()
  r.tick()
  r.from('b', beat())
  r.tick()
  for (const id of ['b', 'c']) r.from(id, answerOf(1))
  r.tick()
  expect(r.sent('prepare')).toEqual([])
})

test.each([360, 800])('with a round trip of %i ms a quorum read passes during writes', (ms) => {
  const [group, live] = distant(ms, { quorumReads: true })
  live(5_000)
  const leader = defined(group.leader(), 'a leader')
  const write = (times: number): void => {
    for (let n = 0; n < times; n++) {
      group.propose(leader, Uint8Array.of(n))
      live(50)
    }
  }
  write(20)
  const read = group.read(leader === 'a' ? 'b' : 'a')
  write(25)
  expect(group.calls.get(read).state).toBe('done')
})

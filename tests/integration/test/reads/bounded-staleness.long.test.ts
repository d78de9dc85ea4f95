// Reads with a bound on staleness at a follower: it answers them by itself, and never with less than it
// promised.
import { encodeUtf8 } from '@quorate/core'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { CoreCluster } from '@quorate/sim'
import { expect, test } from 'vitest'

const algorithms = [
  ['raft', raft({ hibernateAfterMs: 0 })],
  ['paxos', paxos({ hibernateAfterMs: 0 })],
] as const
const members = { voters: ['a', 'b', 'c'] }
const bound = { maxStalenessMs: 300 }

test.each(algorithms)('%s: a restarted follower answers by itself again', (_, consensus) => {
  const group = new CoreCluster({ consensus: consensus as never, members })
  const live = (ms: number): void => {
    for (let passed = 0; passed < ms; passed += 10) {
      group.advance(10)
      group.stabilize()
    }
  }
  group.campaign('a')
  group.stabilize()
  live(60_000)
  const follower = group.leader() === 'b' ? 'c' : 'b'
  expect(group.calls.get(group.read(follower, bound)).state).toBe('done')
  group.crash(follower)
  group.restart(follower)
  let seconds = 0
  for (; seconds < 100; seconds++) {
    live(1_000)
    if (group.calls.get(group.read(follower, bound)).state === 'done') break
  }
  expect(seconds, 'seconds until it answers by itself').toBeLessThan(3)
})

test.each(algorithms)(
  '%s: a new leader reports no freshness that it cannot prove',
  (_, consensus) => {
    const group = new CoreCluster({ consensus: consensus as never, members })
    /** Delivers what these replicas send each other, and completes writes of `disks`. */
    const settle = (ids: readonly string[], disks: () => readonly string[]): void => {
      for (let moved = true; moved;) {
        moved = disks().some((id) => group.persist(id, 1) > 0)
        const flight = group.messages.find(({ from, to }) => ids.includes(from) && ids.includes(to))
        if (flight === undefined) continue
        group.deliver(flight)
        moved = true
      }
    }
    for (let tries = 0; group.leader() !== 'b' && tries < 50; tries++) {
      group.campaign('b')
      group.stabilize()
    }
    expect(group.leader()).toBe('b')
    for (let n = 0; n < 50; n++) {
      group.advance(10)
      group.stabilize()
    }
    // b commits an entry with c alone and crashes before c learns that it is committed.
    group.partition(['b', 'c'])
    const write = group.propose('b', encodeUtf8('x'))
    group.persist('b')
    for (const flight of group.matching({ from: 'b', to: 'c' })) group.deliver(flight)
    group.persist('c')
    for (const flight of group.matching({ from: 'c', to: 'b' })) group.deliver(flight)
    expect(group.calls.get(write).state).toBe('done')
    const written = group.calls.get(write).index as number
    group.crash('b')
    group.messages.length = 0
    group.heal()
    // c becomes the leader; from then on a's disk answers no more.
    const disks = (): readonly string[] => (group.leader() === 'c' ? ['c'] : ['a', 'c'])
    for (let n = 0; n < 2_000 && group.leader() !== 'c'; n++) {
      group.advance(10)
      settle(['a', 'c'], disks)
    }
    expect(group.leader()).toBe('c')
    const led = group.now
    for (let n = 0; n < 150; n++) {
      group.advance(10)
      settle(['a', 'c'], disks)
    }
    expect(group.leader()).toBe('c')
    // More than a second after it was acknowledged, a read that may be 300 ms old must see the write.
    expect(group.now - led).toBeGreaterThan(1_000)
    const read = group.calls.get(group.read('a', bound))
    // It may also wait or be refused.
    expect(read.index ?? Number.POSITIVE_INFINITY).toBeGreaterThanOrEqual(written)
  },
)

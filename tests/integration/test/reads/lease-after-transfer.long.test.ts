// The target of a transfer of leadership is elected, and the leader from before does not learn it: that
// must not answer reads by its lease, also after it has given the transfer up.
import { encodeUtf8 } from '@quorate/core'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { CoreCluster } from '@quorate/sim'
import { expect, test } from 'vitest'

const algorithms = [
  ['raft', raft({ hibernateAfterMs: 0 })],
  ['paxos', paxos({ hibernateAfterMs: 0 })],
] as const

test.each(algorithms)(
  '%s: a leader has no lease once the target of a transfer may campaign',
  (_, consensus) => {
    const group = new CoreCluster<{ readonly type: string }>({
      consensus: consensus as never,
      members: { voters: ['a', 'b', 'c'] },
    })
    const live = (ms: number): void => {
      for (let passed = 0; passed < ms; passed += 10) {
        group.advance(10)
        group.stabilize()
      }
    }
    for (let tries = 0; group.leader() !== 'a' && tries < 50; tries++) {
      group.campaign('a')
      group.stabilize()
    }
    live(3_000)
    expect(group.leader()).toBe('a')
    // b lacks an entry, so it is not asked to take over yet.
    group.cut('a', 'b')
    const first = group.propose('a', encodeUtf8('x'))
    group.stabilize()
    expect(group.calls.get(first).state).toBe('done')
    const transfer = group.transfer('a', 'b')
    const begun = group.now
    live(700)
    group.heal()
    // It catches up and is asked to campaign; at that moment a loses its connections.
    let told = false
    group.watch = (event) => {
      if (event.type !== 'send') return
      const { type } = event.message.message
      if (type === 'timeoutNow' || type === 'takeOver') told = true
    }
    for (let n = 0; n < 10_000 && !told; n++) {
      if (group.ids.some((id) => group.persist(id, 1) > 0)) continue
      const [flight] = group.messages
      if (flight === undefined) group.advance(10)
      else group.deliver(flight)
    }
    expect(told).toBe(true)
    expect(group.now - begun).toBeLessThan(1_000)
    group.partition(['b', 'c'])
    for (const flight of group.matching({ to: 'a' })) group.drop(flight)
    group.stabilize(['a', 'b', 'c'])
    while (group.leader() !== 'b' && group.now - begun < 1_050) live(10)
    expect(group.leader()).toBe('b')
    const second = group.propose('b', encodeUtf8('y'))
    live(100)
    expect(group.calls.get(second).state).toBe('done')
    while (group.now - begun < 1_150) live(10)
    // The request to campaign has begun another stage of the transfer.
    expect(group.calls.get(transfer).state).toBe('open')
    expect(group.replica('a').running.status().role).toBe('leader')
    // Throws where it is answered and does not see y.
    const read = group.read('a', 'lease')
    expect(group.calls.get(read).state).toBe('open')
  },
)

test.each(algorithms)(
  '%s: that lease does not come back when the leader stalls',
  (_, consensus) => {
    const group = new CoreCluster<{ readonly type: string }>({
      consensus: consensus as never,
      members: { voters: ['a', 'b', 'c'] },
    })
    type Flight = (typeof group.messages)[number]
    const isRequest = ({ message }: Flight): boolean =>
      message.type === 'timeoutNow' || message.type === 'takeOver'
    // The request to take over stays on its way; everything else arrives.
    const live = (ms: number): void => {
      for (let passed = 0; passed < ms; passed += 10) {
        group.advance(10)
        for (;;) {
          if (group.ids.some((id) => group.persist(id, 1) > 0)) continue
          const flight = group.messages.find((each) => !isRequest(each))
          if (flight === undefined) break
          group.deliver(flight)
        }
      }
    }
    for (let tries = 0; group.leader() !== 'a' && tries < 50; tries++) {
      group.campaign('a')
      group.stabilize()
    }
    live(3_000)
    expect(group.leader()).toBe('a')
    const transfer = group.transfer('a', 'b')
    live(1_500)
    expect(group.calls.get(transfer).state).toBe('rejected')
    // The leader's process stands still: its next tick is late.
    const stalled = group.replica('a')
    stalled.now = stalled.running.wakeAt + 150
    group.step('a', { type: 'tick' })
    live(500)
    expect(group.leader()).toBe('a')
    const request = group.messages.find(isRequest) as Flight
    group.partition(['b', 'c'])
    group.deliver(request)
    for (let n = 0; n < 40 && group.leader() !== 'b'; n++) live(10)
    expect(group.leader()).toBe('b')
    const second = group.propose('b', encodeUtf8('y'))
    live(50)
    expect(group.calls.get(second).state).toBe('done')
    expect(group.replica('a').running.status().role).toBe('leader')
    // Throws where it is answered and does not see y.
    const read = group.read('a', 'lease')
    expect(group.calls.get(read).state).toBe('open')
  },
)

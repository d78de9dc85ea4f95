// The detection of suspect hosts and under-replicated shards, and their gauges.
import type { Replica } from '@quorate/core'
import { expect, test } from 'vitest'
import { watchRedundancy } from '../../src/hosts/redundancy.ts'
import { Suspicion } from '../../src/hosts/suspicion.ts'
import { Peers } from '../support/peers.ts'

test.each([undefined, 2_000])(
  'a host is suspect after being continuously unreachable for suspectAfterMs %s',
  (given) => {
    const peers = new Peers()
    const { clock, host } = peers
    const afterMs = given ?? 500
    let all = ['a', 'b']
    const suspicion = new Suspicion({ host, store: 's', suspectAfterMs: given, hosts: () => all })
    const after = (ms: number): string => {
      clock.advance(ms)
      return [...suspicion.suspects()].join()
    }
    peers.set('b', 'unreachable')
    clock.advance(afterMs - 1)
    peers.set('b', 'reachable')
    peers.set('b', 'unreachable')
    expect([after(afterMs - 1), after(1)]).toEqual(['', 'b'])
    all = ['a']
    clock.advance(250)
    expect(peers.gauge('kv_hosts_suspect')).toEqual([0])
    all = ['a', 'b']
    expect(after(0)).toBe('')
    clock.advance(afterMs + 250)
    expect(peers.gauge('kv_hosts_suspect')).toEqual([1])
    suspicion.close()
    expect([clock.pending, peers.listeners.size]).toEqual([0, 0])
  },
)

test('under-replicated shards are counted within half a second', () => {
  const peers = new Peers()
  const shard = (role: string, voters: string, active: boolean): Replica => {
    const membership = { voters: voters.split(''), learners: ['d'] }
    const consensus = () => ({ role, membership, peers: [{ id: 'b', active }] })
    return { id: 'a', consensus } as unknown as Replica
  }
  const held = [shard('leader', 'abc', true), shard('follower', 'abc', false)]
  const stop = watchRedundancy({
    host: peers.host,
    store: 's',
    replicas: () => 3,
    held: () => held,
  })
  const after = (ms: number): number[] => {
    peers.clock.advance(ms)
    return peers.gauge('kv_shards_under_replicated')
  }
  expect(after(500)).toEqual([0])
  held.push(shard('leader', 'abc', false), shard('follower', 'ab', true))
  expect(after(500)).toEqual([2])
  peers.set('c', 'unreachable')
  expect(after(0)).toEqual([4])
  stop()
  expect([peers.clock.pending, peers.listeners.size]).toEqual([0, 0])
})

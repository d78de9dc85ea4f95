// Tests the reconnect logic without sockets: when a host dials, how long it backs off, and which
// connection it keeps when it has two connections to the same peer.
import { createRandom } from '@quorate/core'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { describe, expect, test } from 'vitest'
import { Backoff } from '../src/backoff.ts'
import type { Channel } from '../src/channel.ts'
import { Link } from '../src/link.ts'

const instance = new Uint8Array(8)

function channel(dialedBy: 'us' | 'them', of = instance): Channel & { ends: string[] } {
  const ends: string[] = []
  const fake = {
    dialedBy,
    peer: { hello: { instance: of } },
    ends,
    close: (_code: number, reason: string) => ends.push(reason),
  }
  return fake as unknown as Channel & { ends: string[] }
}

function rig(host: string, peer: string, seed = 1) {
  const clock = new ManualClock(setImmediate)
  const dials: number[] = []
  const news: string[] = []
  const link = new Link(peer, 'ws://peer', {
    host,
    clock,
    random: createRandom(seed),
    backoff: { baseMs: 100, maxMs: 10_000 },
    dial: () => dials.push(clock.now()),
    onChange: (_link, state) => news.push(state),
  })
  return { clock, dials, news, link }
}

test('the host whose name sorts first dials immediately, and the other host waits 300 ms', () => {
  const small = rig('a', 'b')
  small.link.start()
  small.clock.advance(0)
  expect(small.dials).toEqual([0])
  const large = rig('b', 'a')
  large.link.start()
  large.clock.advance(299)
  expect(large.dials).toEqual([])
  large.clock.advance(1)
  expect(large.dials).toEqual([300])
})

test('failed dials are retried indefinitely, with exponential backoff and full jitter', () => {
  const { clock, dials, link } = rig('a', 'b', 7)
  link.start()
  clock.advance(0)
  for (let attempt = 0; attempt < 200; attempt++) {
    link.dialed()
    clock.advance(10_000)
  }
  expect(dials).toHaveLength(201)
  const starts = Array.from({ length: 200 }, (_, attempt) => attempt * 10_000)
  const waits = dials.slice(1).map((at, attempt) => at - starts[attempt]!)
  // The first delays are short. Later delays are spread evenly between zero and `maxMs`.
  expect(waits[0]!).toBeLessThan(100)
  expect(waits[1]!).toBeLessThan(200)
  const late = waits.slice(10)
  const mean = late.reduce((sum, wait) => sum + wait, 0) / late.length
  expect(mean).toBeGreaterThan(4_000)
  expect(mean).toBeLessThan(6_000)
  expect(Math.min(...late)).toBeLessThan(1_000)
  expect(Math.max(...late)).toBeGreaterThan(9_000)
})

test('a thousand hosts that lose a peer at the same time spread out their reconnects', () => {
  const backoffs = Array.from({ length: 1_000 }, (_, seed) => new Backoff(createRandom(seed)))
  for (let attempt = 0; attempt < 8; attempt++) for (const each of backoffs) each.nextMs()
  const tenths = Array.from({ length: 10 }, () => 0)
  for (const each of backoffs) tenths[Math.floor(each.nextMs() / 100)]!++
  expect(Math.min(...tenths)).toBeGreaterThan(60)
  expect(Math.max(...tenths)).toBeLessThan(140)
})

test('a short-lived connection does not reset the backoff', () => {
  const { clock, dials, link } = rig('a', 'b', 3)
  link.start()
  clock.advance(0)
  // A peer that accepts connections and drops them immediately gets the same backoff as an
  // unreachable peer.
  for (let attempt = 0; attempt < 30; attempt++) {
    const each = channel('us')
    link.adopt(each)
    link.dialed()
    link.lost(each)
    clock.advance(20_000)
  }
  const waits = dials.slice(1).map((at, attempt) => at - attempt * 20_000)
  expect(Math.max(...waits.slice(10))).toBeGreaterThan(5_000)
  const stable = channel('us')
  link.adopt(stable)
  link.dialed()
  clock.advance(5_000)
  const lostAt = clock.now()
  link.lost(stable)
  clock.advance(100)
  expect(dials.at(-1)! - lostAt).toBeLessThan(100)
})

describe('with two connections to a peer:', () => {
  // Returns whether `host` lets a second connection replace the first one. `first` and `second` say
  // who dialed each connection: 'us' is `host`, and 'them' is `peer`.
  const decide = (
    host: string,
    peer: string,
    first: 'us' | 'them',
    second: 'us' | 'them',
  ): boolean => {
    const { link } = rig(host, peer)
    link.adopt(channel(first))
    return link.admits(second, instance)
  }

  test('a newer connection replaces an older connection that the same host dialed', () => {
    for (const [host, peer] of [
      ['a', 'b'],
      ['b', 'a'],
    ] as const) {
      expect(decide(host, peer, 'us', 'us')).toBe(true)
      expect(decide(host, peer, 'them', 'them')).toBe(true)
    }
  })

  test('both hosts keep the connection dialed by the host whose name sorts first', () => {
    // On both hosts, the connection dialed by `a` replaces the connection dialed by `b`, but not
    // the other way round.
    expect([decide('a', 'b', 'them', 'us'), decide('a', 'b', 'us', 'them')]).toEqual([true, false])
    expect([decide('b', 'a', 'us', 'them'), decide('b', 'a', 'them', 'us')]).toEqual([true, false])
  })

  test('the connection from a restarted peer replaces the existing connection', () => {
    const { link, news } = rig('a', 'b')
    const old = channel('us')
    link.adopt(old)
    const restarted = Uint8Array.of(1, 2, 3, 4, 5, 6, 7, 8)
    expect(link.admits('them', restarted)).toBe(true)
    link.adopt(channel('them', restarted))
    expect(old.ends).toEqual(['replaced by a newer connection'])
    expect(news).toEqual(['reachable', 'unreachable', 'reachable'])
    // Losing the replaced connection must not report the peer as unreachable again.
    link.lost(old)
    expect(news).toHaveLength(3)
  })

  test('the host whose name sorts first refuses an incoming connection during its own outgoing handshake', () => {
    const { link } = rig('a', 'b')
    link.handshaking = true
    expect(link.admits('them', instance)).toBe(false)
    expect(link.admits('us', instance)).toBe(true)
    link.dialed()
    expect(link.admits('them', instance)).toBe(true)
  })
})

test('a peer is not dialed while it has no address, or after it is removed', () => {
  const { clock, dials, link } = rig('a', 'b')
  link.url = ''
  link.start()
  clock.advance(60_000)
  link.redirect('ws://somewhere')
  clock.advance(0)
  expect(dials).toHaveLength(1)
  link.dialed()
  link.remove('gone')
  clock.advance(60_000)
  expect([dials.length, clock.pending]).toEqual([1, 0])
})

test('repeatedly setting a peer’s address does not postpone the dial', () => {
  const { clock, dials, link } = rig('b', 'a')
  link.start()
  for (let round = 0; round < 10; round++) {
    clock.advance(100)
    link.redirect('ws://peer')
  }
  expect(dials).toEqual([300])
})

test('a peer is not dialed if its address is cleared before the scheduled dial', () => {
  const { clock, dials, link } = rig('b', 'a')
  link.start()
  link.redirect('')
  clock.advance(60_000)
  expect(dials).toEqual([])
})

describe('after repeated failed dials:', () => {
  /** Creates a link whose backoff has reached its maximum. */
  function tired(host: string, peer: string) {
    const clock = new ManualClock(setImmediate)
    const dials: number[] = []
    const random = { ...createRandom(1), fraction: () => 1, fork: () => random }
    const dial = (): void => void dials.push(clock.now())
    const link = new Link(peer, 'ws://peer', {
      host,
      clock,
      random,
      backoff: {},
      dial,
      onChange() {},
    })
    for (let attempt = 0; attempt < 10; attempt++) link.dialed()
    const nextWait = (): number => {
      const since = clock.now()
      clock.advance(20_000)
      return dials.at(-1)! - since
    }
    return { clock, link, nextWait }
  }

  // A connection that lasts 5,000 ms resets the backoff from 1,000 ms to 100 ms. Host c waits
  // another 300 ms, because its name sorts after b.
  test.each([
    [
      'a connection that lasts just under five seconds does not reset the backoff',
      'a',
      4_999,
      1_000,
    ],
    ['a connection that lasts five seconds resets the backoff', 'a', 5_000, 100],
    [
      'the host whose name sorts last still waits an extra 300 ms once its backoff is reset',
      'c',
      5_000,
      400,
    ],
  ])('%s', (_name, host, lastedMs, expected) => {
    const { clock, link, nextWait } = tired(host, 'b')
    const each = channel('them')
    clock.advance(50)
    link.adopt(each)
    expect(clock.pending).toBe(0)
    clock.advance(lastedMs)
    link.lost(each)
    expect(nextWait()).toBe(expected)
  })

  test('setting a new address triggers an immediate dial and resets the backoff', () => {
    const { link, nextWait } = tired('a', 'b')
    link.redirect('ws://other')
    expect(nextWait()).toBe(0)
    link.dialed()
    expect(nextWait()).toBe(100)
  })

  test('the duration of a failed dial is subtracted from the next backoff delay', () => {
    const { link, nextWait } = tired('a', 'b')
    nextWait()
    link.dialed(700)
    expect(nextWait()).toBe(300)
  })

  test('removing the peer aborts the dial in flight', () => {
    const { link } = tired('a', 'b')
    const reasons: string[] = []
    link.abandon = (reason) => void reasons.push(reason)
    link.remove('gone')
    expect(reasons).toEqual(['gone'])
  })
})

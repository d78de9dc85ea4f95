// Feature negotiation: a new command is allowed only while all hosts support it.
import { QuorateError, encodeUtf8, silentLogger } from '@quorate/core'
import type { ErrorCode } from '@quorate/core'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { pass } from '@quorate/test-support/time/outcome'
import { describe, expect, test } from 'vitest'
import { HostFeatures } from '../../src/hosts/features.ts'
import type { FeatureLook, HostFeaturesContext } from '../../src/hosts/features.ts'
import { errorReply, okReply } from '../../src/protocol/reply.ts'
import type { Reply } from '../../src/protocol/reply.ts'
import { Peers } from '../support/peers.ts'

const HOSTS = ['b', 'c']
const reporting = (...features: string[]): Reply => okReply(1, encodeUtf8(JSON.stringify(features)))

const failure = (code: ErrorCode): Reply => errorReply(1, new QuorateError(code, code))

describe('host features', () => {
  const unresponsive = failure('UNAVAILABLE')
  const featuresOf = (ask: HostFeaturesContext['ask']): HostFeatures => new HostFeatures({ ask })

  test.each([
    ['all hosts have it', reporting('lifetimes'), reporting('lifetimes'), true],
    ['a host has only other features', reporting('lifetimes'), reporting('histories'), false],
    ['a host is unresponsive', reporting('lifetimes'), unresponsive, false],
    [
      'a peer reports for an unresponsive host',
      reporting('lifetimes', 'lifetimes@b'),
      unresponsive,
      true,
    ],
    [
      'a host contradicts the report of a peer',
      reporting(),
      reporting('lifetimes', 'lifetimes@a'),
      false,
    ],
    ['a response is malformed', reporting('lifetimes'), okReply(1, Uint8Array.of(1)), false],
  ])('decide whether a feature is usable when %s', async (_, a, b, isUsable) => {
    const features = featuresOf(async (host) => (host === 'a' ? a : b))
    await features.learn('lifetimes', ['a', 'b'])
    expect(features.allHave('lifetimes', ['a', 'b'])).toBe(isUsable)
  })

  test('are polled until a host responds, and again after it reconnects', async () => {
    const peers = new Peers()
    const replies = [unresponsive, reporting('histories'), reporting('histories', 'lifetimes')]
    const features = featuresOf(async () => replies.shift() as Reply)
    const stop = features.learnEarly({ host: peers.host, hosts: () => ['b'] })
    await pass(peers.clock, 1_000, 250)
    peers.set('b', 'unreachable')
    await pass(peers.clock, 1_000, 250)
    expect(features.report().filter((one) => one.includes('@'))).toEqual(['histories@b'])
    peers.set('b', 'reachable')
    await pass(peers.clock, 250)
    expect(features.allHave('lifetimes', ['b'])).toBe(true)
    stop()
    expect([peers.clock.pending, peers.listeners.size]).toEqual([0, 0])
  })
})

test.each([
  ['after its connection was lost', ['unreachable', 'reachable']],
  ['on a connection that replaces its last one', ['reachable']],
])('new commands are refused once a host is downgraded: %s', async (_, states) => {
  const clock = new ManualClock()
  // Host b keeps reporting the outdated features of c.
  const replies = new Map([
    ['b', reporting('lifetimes', 'lifetimes@c')],
    ['c', reporting('lifetimes')],
  ])
  const features = new HostFeatures({
    ask: (host) => Promise.resolve(replies.get(host) as Reply),
  })
  let onPeer = (_event: object): void => {}
  const on = (_name: string, listener: typeof onPeer) => {
    onPeer = listener
    return () => {}
  }
  const host = { clock, logger: silentLogger, on, reachable: () => true } as FeatureLook['host']
  features.learnEarly({ host, hosts: () => HOSTS })
  const isUsable = async (): Promise<boolean> => {
    await pass(clock, 1_000, 250)
    return features.allHave('lifetimes', HOSTS)
  }
  expect(await isUsable()).toBe(true)

  replies.set('c', reporting())
  for (const state of states) onPeer({ peer: 'c', state })
  expect(await isUsable()).toBe(false)
  expect(features.report()).not.toContain('lifetimes@c')

  replies.set('c', reporting('lifetimes'))
  for (const state of states) onPeer({ peer: 'c', state })
  expect(await isUsable()).toBe(true)
})

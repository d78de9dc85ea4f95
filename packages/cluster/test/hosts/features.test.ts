// Feature negotiation: a new command is allowed only while all hosts support it.
import { QuorateError, encodeUtf8, silentLogger } from '@quorate/core'
import type { ErrorCode } from '@quorate/core'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { pass, settled } from '@quorate/test-support/time/outcome'
import { describe, expect, test } from 'vitest'
import { HostFeatures, notSupported } from '../../src/hosts/features.ts'
import type { FeatureLook, HostFeaturesContext } from '../../src/hosts/features.ts'
import { Suspicion } from '../../src/hosts/suspicion.ts'
import { errorReply, okReply } from '../../src/protocol/reply.ts'
import type { Reply } from '../../src/protocol/reply.ts'
import { Peers } from '../support/peers.ts'

const HOSTS = ['b', 'c']
const reporting = (...features: string[]): Reply => okReply(1, encodeUtf8(JSON.stringify(features)))

const failure = (code: ErrorCode): Reply => errorReply(1, new QuorateError(code, code))

describe('host features', () => {
  const [older, unresponsive] = [reporting(), failure('UNAVAILABLE')]
  const featuresOf = (ask: HostFeaturesContext['ask']): HostFeatures =>
    new HostFeatures({
      ask,
      clock: new ManualClock(),
      suspicion: { staysSuspect: async () => false },
    })

  test.each([
    ['all hosts have the feature', reporting('lifetimes'), reporting('lifetimes'), undefined],
    [
      'a host has only other features',
      reporting('lifetimes'),
      reporting('histories'),
      { host: 'b', isSilent: false },
    ],
    ['a host is unresponsive', reporting('lifetimes'), unresponsive, { host: 'b', isSilent: true }],
    [
      'one host is unresponsive and another is outdated',
      unresponsive,
      older,
      { host: 'b', isSilent: false },
    ],
    [
      'a peer reports for an unresponsive host',
      reporting('lifetimes', 'lifetimes@b'),
      unresponsive,
      undefined,
    ],
    [
      'a host contradicts the report of a peer',
      reporting(),
      reporting('lifetimes', 'lifetimes@a'),
      { host: 'a', isSilent: false },
    ],
    [
      'a response is malformed',
      reporting('lifetimes'),
      okReply(1, Uint8Array.of(1)),
      { host: 'b', isSilent: true },
    ],
  ])('are resolved when %s', async (_, a, b, without) => {
    const times: number[] = []
    const features = featuresOf(async (host, { timeoutMs }) => {
      times.push(timeoutMs)
      return host === 'a' ? a : b
    })
    expect(await features.without('lifetimes', ['a', 'b'], 600)).toEqual(without)
    expect([features.allHave('lifetimes', ['a', 'b']), times]).toEqual([!without, [300, 300]])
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

  test.each([
    ['connects in time', 700, 'reachable', true],
    ['stays unreachable', 750, 'unreachable', false],
    ['is unreachable when the store is closed', 700, 'closed', true],
  ] as const)(
    'decide whether a refusal is retryable for a suspect host that %s',
    async (_, afterMs, state, retryable) => {
      const peers = new Peers()
      const { clock, host } = peers
      const suspicion = new Suspicion({ host, store: 's', hosts: () => ['b'] })
      peers.set('b', 'unreachable')
      clock.advance(500)
      const features = new HostFeatures({ ask: async () => unresponsive, clock, suspicion })
      const refused = features.refusal('lifetimes', ['b'], 1_000)
      await settled()
      await pass(clock, afterMs, 50)
      if (state === 'closed') suspicion.close()
      else peers.set('b', state)
      expect(await refused).toMatchObject({ code: 'NOT_SUPPORTED', retryable })
      suspicion.close()
      expect(clock.pending).toBe(0)
    },
  )

  test.each([
    [true, false, true],
    [true, true, false],
    [false, false, false],
  ])(
    'of a host with unresponsive: %s and unreachable: %s give retryable: %s',
    (isSilent, isAway, retryable) => {
      const error = notSupported({ host: 'b', isSilent }, isAway)
      expect(error).toMatchObject({ code: 'NOT_SUPPORTED', retryable, details: { host: 'b' } })
    },
  )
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
    clock,
    suspicion: { staysSuspect: () => Promise.resolve(false) },
    ask: (host) => Promise.resolve(replies.get(host) as Reply),
  })
  let onPeer = (_event: object): void => {}
  const on = (_name: string, listener: typeof onPeer) => {
    onPeer = listener
    return () => {}
  }
  const host = { clock, logger: silentLogger, on, reachable: () => true } as FeatureLook['host']
  features.learnEarly({ host, hosts: () => HOSTS })
  const refusal = async (): Promise<QuorateError | undefined> => {
    await pass(clock, 1_000, 250)
    return features.refusal('lifetimes', HOSTS, 1_000)
  }
  expect(await refusal()).toBeUndefined()

  replies.set('c', reporting())
  for (const state of states) onPeer({ peer: 'c', state })
  expect((await refusal())?.message).toContain('host c runs an older release')
  expect(features.allHave('lifetimes', HOSTS)).toBe(false)
  expect(features.report()).not.toContain('lifetimes@c')

  replies.set('c', reporting('lifetimes'))
  expect(await refusal()).toBeUndefined()
})

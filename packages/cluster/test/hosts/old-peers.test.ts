// A peer is refused for the release that it reports itself, and only until it reconnects.
import { QuorateError, encodeUtf8, silentLogger } from '@quorate/core'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { pass } from '@quorate/test-support/time/outcome'
import { expect, test } from 'vitest'
import { HostFeatures } from '../../src/hosts/features.ts'
import type { FeatureLook } from '../../src/hosts/features.ts'
import { errorReply, okReply } from '../../src/protocol/reply.ts'
import type { Reply } from '../../src/protocol/reply.ts'

const HOSTS = ['a', 'b', 'c']
const reporting = (...entries: string[]): Reply => okReply(1, encodeUtf8(JSON.stringify(entries)))
const CURRENT = reporting('version=0.8.0')
const OLD = reporting('version=0.7.0')

/** Host a, once it has asked the others. */
async function hostAmong(replies: Record<string, Reply>) {
  const [clock, errors] = [new ManualClock(), [] as unknown[]]
  const features = new HostFeatures({
    ask: async (id) => replies[id] ?? CURRENT,
  })
  let onPeer = (_event: object): void => {}
  const on = (_name: string, listener: typeof onPeer) => {
    onPeer = listener
    return () => {}
  }
  const logger = { ...silentLogger, error: (_: object, text: string) => void errors.push(text) }
  const host = { clock, logger, on, reachable: () => true } as FeatureLook['host']
  features.learnEarly({ host, hosts: () => HOSTS })
  await pass(clock, 1_000, 250)
  async function reconnect(peer: string): Promise<void> {
    onPeer({ peer, state: 'reachable' })
    await pass(clock, 1_000, 250)
  }
  return { oldPeers: features.oldPeers, errors, reconnect }
}

test.each<[string, boolean, Reply]>([
  ['reports 0.7.0', true, OLD],
  ['reports no version', true, reporting('sets')],
  ['reports 0.8.0', false, CURRENT],
  ['reports 0.10.0', false, reporting('version=0.10.0')],
  ['reports 1.0.0-rc.1', false, reporting('version=1.0.0-rc.1')],
  ['has not responded', false, errorReply(1, new QuorateError('TIMEOUT', 'no response'))],
])('a peer that %s is refused: %s', async (_, isRefused, c) => {
  // What b remembers of c may be outdated.
  const { oldPeers } = await hostAmong({ b: reporting('version=0.8.0', 'version=0.7.0@c'), c })
  expect(HOSTS.filter((id) => oldPeers.has(id))).toEqual(isRefused ? ['c'] : [])
})

test.each<[string, boolean, Reply]>([
  ['reports 0.8.0', true, CURRENT],
  ['reports 0.7.0', false, OLD],
  ['is still starting', false, errorReply(1, new QuorateError('NOT_LEADER', 'starting'))],
])('a peer that %s may exchange consensus messages: %s', async (_, isSupported, reply) => {
  expect(await new HostFeatures({ ask: async () => reply }).isSupported('b')).toBe(isSupported)
})

test('old peers are logged once, are an obstacle as a majority, and are accepted after their upgrade', async () => {
  const replies = { b: OLD, c: OLD }
  const { oldPeers, errors, reconnect } = await hostAmong(replies)
  const remedy = /runs release 0\.7\.0.*upgrade to 0\.8\.0 first, or stop all hosts/
  expect(errors).toEqual([expect.stringMatching(remedy), expect.stringMatching(remedy)])
  expect(oldPeers.obstacle(HOSTS)).toMatch(remedy)

  replies.b = CURRENT
  for (const peer of ['b', 'c']) await reconnect(peer)
  expect(HOSTS.filter((id) => oldPeers.has(id))).toEqual(['c'])
  expect(oldPeers.obstacle(HOSTS)).toBeUndefined()
})

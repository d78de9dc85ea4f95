// A leader of Paxos answers reads before a quorum has accepted its log. A renewal that only an earlier leader has can
// therefore still be decided, and would bring back a key that a linearizable read has reported as expired.
import type { NodeId, Replica } from '@quorate/core'
import type { HostedKv } from '@quorate/kv'
import { StillHosts } from '@quorate/test-support/kv/still-hosts'
import { pass } from '@quorate/test-support/time/turns'
import { expect, test } from 'vitest'
import { lossyPaxos } from './lossy-paxos.ts'
import type { Losses } from './lossy-paxos.ts'

const ids = ['a', 'b', 'c']

/** Three hosts with a key that has 2 s to live. */
async function start(): Promise<{
  readonly still: StillHosts
  readonly losses: Losses
  readonly wait: (ms: number) => Promise<void>
  readonly kvOf: (id: NodeId) => HostedKv
  readonly leader: (except?: NodeId) => NodeId
}> {
  const still = new StillHosts(...ids)
  const losses: Losses = { entries: false }
  const consensus = lossyPaxos('kv-0', losses)
  const stores = new Map<NodeId, HostedKv>()
  for (const id of ids) stores.set(id, await still.store(id, { consensus }))
  const kvOf = (id: NodeId): HostedKv => stores.get(id) as HostedKv
  const leads = (id: NodeId): boolean =>
    (kvOf(id).replica(0) as Replica).consensus().role === 'leader'
  const leader = (except?: NodeId): NodeId => ids.find((id) => id !== except && leads(id)) as NodeId
  const wait = (ms: number): Promise<void> => pass(still.clock, ms, 50)
  await wait(1_000)
  await still.run(kvOf(leader()).put('k', 'v', { ttlMs: 2_000 }))
  await wait(200)
  return { still, losses, wait, kvOf, leader }
}

test('a renewal that a later leader decides brings back no key that a read has missed', async () => {
  const { still, losses, wait, kvOf, leader } = await start()

  // The renewal stays in the log of the first leader.
  const first = leader()
  losses.entries = true
  const renewal = still.run(kvOf(first).touch('k', { ttlMs: 60_000, timeoutMs: 100 }))
  await expect(renewal).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })

  // The second one is asked after the end of the key.
  losses.host = first
  await wait(2_000)
  const second = leader(first)
  const read = kvOf(second).get('k', { timeoutMs: 1_500 })
  const found = await still.run(read.catch(() => 'no answer'))

  // The third one adopts the log of the first.
  Object.assign(losses, { host: second, entries: false })
  await wait(2_000)
  expect((await still.run(kvOf(first).get('k')))?.text()).toBe('v')
  expect(found).toBe('no answer')
})

test('a new leader that commits nothing reports the key as absent once all have its log', async () => {
  const { still, losses, wait, kvOf, leader } = await start()
  const first = leader()
  await still.run((kvOf(first).replica(0) as Replica).transferLeadership())
  await wait(200)
  losses.entries = true
  await wait(2_000)
  expect(await still.run(kvOf(leader(first)).get('k', { timeoutMs: 1_500 }))).toBeUndefined()
})

test('a new leader that has committed an entry reports the key as absent without the old one', async () => {
  const { still, losses, wait, kvOf, leader } = await start()
  const first = leader()
  losses.host = first
  await wait(1_000)
  const kv = kvOf(leader(first))
  await still.run(kv.put('other', 'v'))
  losses.entries = true
  await wait(1_000)
  expect(await still.run(kv.get('k', { timeoutMs: 1_500 }))).toBeUndefined()
})

// The map changes its leader while a step of a move waits for a reply. One leader gives the move up and the other continues
// it, since each has its own record of which hosts have failed.
import { decodeUtf8 } from '@quorate/core'
import type { Host } from '@quorate/runtime'
import { Gate } from '@quorate/test-support/time/gate'
import { pass } from '@quorate/test-support/time/outcome'
import { expect, onTestFinished, test } from 'vitest'
import { BareStore } from '../../src/compose/bare-store.ts'
import { encodeChange } from '../../src/map/map-machine.ts'
import { MAP, ManualSet, SHARD } from '../support/manual-set.ts'

const ids = ['a', 'b', 'c', 'd', 'e']
const options = { via: 'a', mapHosts: ['a', 'd'], intervalMs: 100, replaceAfterMs: 500 }
let cluster: ManualSet

/** Starts a paused cluster of one shard, which b leads. The map is led by a. */
async function start(voters: readonly string[]): Promise<void> {
  cluster = await new ManualSet(...ids).start({ ...options, voters })
  await cluster.run(cluster.admin.pause())
  await lead('a')
  await cluster.lead('b', SHARD)
}

const hostOf = (id: string): Host => cluster.hosts.get(id) as Host

const lead = (host: string): Promise<void> => cluster.lead(host, MAP)
const wait = (ms: number): Promise<void> => pass(cluster.clock, ms, 100)

/** A leader of the map takes a host for dead, which all others reach. */
async function lose(lost: string, leader: string): Promise<void> {
  hostOf(leader).reachable = (id) => id !== lost
  await wait(1_500)
}

async function until(holds: () => boolean): Promise<void> {
  for (let n = 0; n < 300 && !holds(); n++) await pass(cluster.clock, 10, 10)
  expect(holds()).toBe(true)
}

test('a leader that is elected again cancels no move that another has continued', async () => {
  await start(['b'])
  await cluster.write('v')
  const shard = cluster.replica('b', SHARD)
  const changeMembership = shard.changeMembership.bind(shard)
  const replies = new Gate()
  shard.changeMembership = async (target, options) => {
    const membership = await changeMembership(target, options)
    if (membership.learners.length === 0) await replies.pass()
    return membership
  }
  await lose('c', 'a')
  await cluster.move(['c'])
  // a gives the move up, and d makes c the voter.
  await until(() => replies.waiting === 1)
  await lead('d')
  await until(() => replies.waiting === 2)
  await lead('a')
  replies.open()
  hostOf('a').reachable = () => true
  await wait(2_000)
  expect(await cluster.read()).toBe('v')
  expect((await cluster.placement()).shards[0]).toMatchObject({ voters: ['c'] })
})

test('a former leader continues no move that its successor is cancelling', async () => {
  await start(['b', 'c', 'e'])
  const [former, next] = [cluster.replica('a', MAP), cluster.replica('d', MAP)]
  const [reads, proposals] = [new Gate(), new Gate()]
  const readBarrier = former.readBarrier.bind(former)
  former.readBarrier = (mode, options) => reads.pass().then(() => readBarrier(mode, options))
  await until(() => reads.waiting > 0)
  await lead('d')
  await lose('c', 'd')
  await cluster.move(['b', 'c'])
  const propose = next.propose.bind(next)
  next.propose = (command, options) => proposals.pass().then(() => propose(command, options))
  await until(() => proposals.waiting > 0)
  const shard = cluster.replica('b', SHARD)
  reads.open()
  await wait(500)
  proposals.open()
  await wait(1_000)
  const { shards } = await cluster.placement()
  expect(shards[0]).toEqual(expect.not.objectContaining({ move: expect.anything() }))
  expect(shard.consensus().membership.voters).toEqual(shards[0]?.voters)
})

test('a former leader begins no copy', async () => {
  await start(['b'])
  const [former, next] = [cluster.replica('a', MAP), cluster.replica('d', MAP)]
  const reads = new Gate()
  const readBarrier = former.readBarrier.bind(former)
  former.readBarrier = (mode, options) => reads.pass().then(() => readBarrier(mode, options))
  await until(() => reads.waiting > 0)
  await lead('d')
  await lose('c', 'd')
  await cluster.move(['c'])
  const proposals = new Gate()
  const propose = next.propose.bind(next)
  next.propose = (command, options) => proposals.pass().then(() => propose(command, options))
  await until(() => proposals.waiting > 0)
  reads.open()
  await wait(1_500)
  expect(cluster.replica('b', SHARD).consensus().membership.learners).toEqual([])
})

test('the map gets no learner for a move that another leader has cancelled', async () => {
  await start(['b'])
  const map = cluster.replica('a', MAP)
  const { ask } = BareStore.prototype
  onTestFinished(() => void (BareStore.prototype.ask = ask))
  const replies = new Gate()
  BareStore.prototype.ask = async function (this: BareStore, host, request) {
    const reply = await ask.call(this, host, request)
    const isHeld =
      this.host.id === 'a' &&
      request.kind === 'admin' &&
      decodeUtf8(request.payload).includes('prepare-map')
    if (isHeld) await replies.pass()
    return reply
  }
  await cluster.run(
    map.propose(encodeChange({ type: 'map-plan', to: ['a', 'c'], reason: 'a test' })),
  )
  await until(() => replies.waiting > 0)
  // d does not reach c, and gives the move up.
  cluster.network.cut('c')
  await lead('d')
  await wait(2_000)
  await lead('a')
  await cluster.placement()
  replies.open()
  await wait(1_000)
  expect((await cluster.placement()).map).toEqual({ hosts: ['a', 'd'] })
  expect(map.consensus().membership).toMatchObject({ version: 1, learners: [] })
})

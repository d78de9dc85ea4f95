// Keys that change while a range is split. The new shard has to forget those that are deleted, however many they are, and
// what is left to copy once no shard serves the keys waits for no bound.
import { isBusy } from '@quorate/cluster/internal'
import { rangeTable } from '@quorate/ring'
import { StillHosts } from '@quorate/test-support/kv/still-hosts'
import { pass } from '@quorate/test-support/time/turns'
import { describe, expect, test } from 'vitest'
import type { HostedKv } from '../../../src/index.ts'
import { storeOf } from '../../../src/create-kv.ts'

/** A store of one range on host `a`. */
function oneRange(still: StillHosts, moveBytesPerSecond?: number): Promise<HostedKv> {
  const partitioner = rangeTable({ members: ['a'], splits: [], replicas: 1 })
  const managed = { intervalMs: 20, ranges: false, moveBytesPerSecond } as const
  return still.store('a', { partitioner, managed })
}

/** Moves the clock until something is so. */
async function until({ clock }: StillHosts, isSo: () => boolean | Promise<boolean>): Promise<void> {
  const endMs = clock.now() + 10_000
  while (!(await isSo())) {
    if (clock.now() >= endMs) throw new Error('the split does not go on')
    await pass(clock, 10)
  }
}

/** Writes after the last look at the range: that is copied only when no shard serves the keys. */
function beforeYield(kv: HostedKv, write: () => Promise<unknown>): void {
  const { router } = storeOf(kv)
  const propose = router.propose.bind(router)
  router.propose = async (command, ...rest) => {
    if (command.type === 'yield') await write()
    return propose(command, ...rest)
  }
}

const hasYielded = (kv: HostedKv): boolean =>
  storeOf(kv).replica(0)?.machine.range?.end !== undefined
const keysOfNewShard = (kv: HostedKv): number => storeOf(kv).replica(1)?.machine.info().keys ?? 0

test('a put does not wait for moveBytesPerSecond while no shard serves its key', async () => {
  const still = new StillHosts('a')
  const kv = await oneRange(still, 100_000)
  // Each copy of it uses up four seconds.
  const value = new Uint8Array(400_000)
  await still.run(kv.put('z', value))
  beforeYield(kv, () => kv.put('z', value))
  await still.run(kv.admin.split('m'))
  await until(still, () => hasYielded(kv))
  expect(storeOf(kv).replica(1)?.machine.range).toBeUndefined()
  const beganMs = still.clock.now()
  await still.run(kv.put('z', value, { timeoutMs: 20_000 }))
  expect(still.clock.now() - beganMs).toBeLessThan(1_500)
  expect(kv.shardOf('z')).toBe(1)
})

test('a copy pauses while another split yields, and resumes if that split stalls', async () => {
  const still = new StillHosts('a')
  const partitioner = rangeTable({ members: ['a'], splits: ['m'], replicas: 1 })
  const managed = { intervalMs: 20, ranges: false, moveBytesPerSecond: 4_000_000 } as const
  const kv = await still.store('a', { partitioner, managed })
  for (let at = 0; at < 40; at++) await still.run(kv.put(`d${at}`, new Uint8Array(250_000)))
  const copied = (): number => storeOf(kv).replica(2)?.machine.info().keys ?? 0
  let resume: (() => void) | undefined
  beforeYield(kv, () => (resume ? Promise.resolve() : new Promise<void>((done) => (resume = done))))
  await still.run(kv.admin.split('c'))
  await still.run(kv.admin.split('t'))
  await until(still, () => resume !== undefined)
  await pass(still.clock, 200, 10)
  const before = copied()
  await pass(still.clock, 400, 10)
  expect(copied()).toBe(before)
  await until(still, () => copied() > before)
  resume?.()
  await until(still, async () => !(await still.run(kv.admin.placement())).shards.some(isBusy))
  expect(copied()).toBe(40)
})

describe('a split ends, and the other keys are served, where thousands are deleted', () => {
  const keys = Array.from({ length: 10_000 }, (_, at) => `k/${String(at).padStart(5, '0')}`)
  const DELETED = 6_000
  const value = 'v'.repeat(100)

  async function fill(kv: HostedKv): Promise<void> {
    for (let at = 0; at < keys.length; at += 2_500)
      await kv.batch(keys.slice(at, at + 2_500).map((key) => ({ type: 'put', key, value })))
  }

  async function deleteMost(kv: HostedKv): Promise<void> {
    for (let at = 0; at < DELETED; at += 2_000)
      await kv.batch(keys.slice(at, at + 2_000).map((key) => ({ type: 'delete', key })))
  }

  async function checkEnd(still: StillHosts, kv: HostedKv): Promise<void> {
    await until(still, async () => !(await still.run(kv.admin.placement())).shards.some(isBusy))
    expect(keysOfNewShard(kv)).toBe(keys.length - DELETED)
    const found = await still.run(kv.getMany(keys))
    const served = keys.filter((_, at) => found[at]?.text() === value)
    expect(served).toEqual(keys.slice(DELETED))
  }

  test('during the first copy', async () => {
    const still = new StillHosts('a')
    const kv = await oneRange(still, 500_000)
    await still.run(fill(kv))
    await still.run(kv.admin.split('k/'))
    await until(still, () => keysOfNewShard(kv) >= DELETED)
    await still.run(deleteMost(kv))
    expect(keysOfNewShard(kv)).toBeLessThan(keys.length)
    expect(hasYielded(kv)).toBe(false)
    await checkEnd(still, kv)
  })

  test('just before its source yields', async () => {
    const still = new StillHosts('a')
    const kv = await oneRange(still)
    await still.run(fill(kv))
    beforeYield(kv, () => deleteMost(kv))
    await still.run(kv.admin.split('k/'))
    await until(still, () => hasYielded(kv))
    await checkEnd(still, kv)
  })
})

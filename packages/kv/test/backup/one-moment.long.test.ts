// A backup has all keys as of one moment, and pauses writers only for a bounded time.
import { QuorateError } from '@quorate/core'
import { sleep } from '@quorate/core/internal'
import { outcomeOf } from '@quorate/test-support/time/outcome'
import { expect, test, vi } from 'vitest'
import { storeOf } from '../../src/create-kv.ts'
import type { BackupOptions, HostedKv } from '../../src/index.ts'
import { decodeAdmin } from '../../src/protocol/admin.ts'
import { waitsForPause } from '../../src/replica/write-pause.ts'
import { balances, collect, openBank } from '../support/bank.ts'
import { Log, bytes, put } from '../support/machine.ts'

type Step = 'drain' | 'capture' | 'read'

/** Calls `hook` before a step of a backup reaches the shard of `z`, with the number of earlier calls. */
function beforeLastShard(kv: HostedKv, step: Step, hook: (count: number) => unknown): void {
  const { router } = storeOf(kv)
  const admin = router.admin.bind(router)
  let count = 0
  vi.spyOn(router, 'admin').mockImplementation(async (...call) => {
    const request = decodeAdmin(call[1])
    if ((request.op === 'capture' || request.op === 'captured') && request.shard === 2) {
      const now = request.op === 'captured' ? 'read' : request.drainOnly ? 'drain' : 'capture'
      if (now === step) await hook(count++)
    }
    return admin(...call)
  })
}

function backUp(kv: HostedKv, options?: BackupOptions): Promise<Uint8Array[]> {
  return collect(kv.backup({ ...options, compress: false }))
}

async function restored(chunks: Uint8Array[], keys = 'az'): Promise<(number | undefined)[]> {
  const { fleet, kv, accounts } = await openBank()
  await fleet.run(kv.restore(() => ReadableStream.from(chunks), { overwrite: true }))
  return fleet.run(balances(accounts, keys))
}

test.each([
  [200, 1],
  [1_500, 3],
])(
  'under writes and expiries, a shard that is %d ms late takes %d cuts',
  async (delayMs, expected) => {
    const { fleet, kv, accounts } = await openBank()
    let cuts = 0
    beforeLastShard(kv, 'capture', (count) => {
      cuts = count + 1
      return sleep(fleet.clock, delayMs)
    })
    const stop = new AbortController()
    const write = async (): Promise<void> => {
      for (let n = 0; !stop.signal.aborted; await sleep(fleet.clock, 20)) {
        for (const key of 'az') await accounts.increment(key)
        await accounts.put(`b${n++}`, 0, { ttlMs: 100 })
      }
    }
    const backup = sleep(fleet.clock, 200)
      .then(() => backUp(kv))
      .finally(() => stop.abort())
    const [chunks] = await fleet.run(Promise.all([backup, write()]))
    const [a = 0, z = 0] = await restored(chunks)
    expect([0, 1]).toContain(a - z)
    expect(cuts).toBe(expected)
  },
)

test('a cut is repeated if a new leader has accepted a write during the pause', async () => {
  const { fleet, kv, accounts } = await openBank('abc')
  beforeLastShard(kv, 'capture', async (count) => {
    if (count > 0) return
    await sleep(fleet.clock, 50)
    const held = accounts.put('a', 1)
    const leader = kv.replica(0)?.consensus().leader as string
    await fleet
      .kv(leader)
      .replica(0)
      ?.transferLeadership(leader === 'b' ? 'c' : 'b')
    await held
    await accounts.put('z', 1)
  })
  expect(await restored(await fleet.run(backUp(kv)))).toEqual([1, 1])
})

test('all shards are captured again if a lost state was written meanwhile', async () => {
  const { fleet, kv, accounts } = await openBank()
  beforeLastShard(kv, 'read', async (count) => {
    if (count > 0) return
    for (const key of 'az') await accounts.put(key, 1)
    throw new QuorateError('COMPACTED', 'the state is lost')
  })
  expect(await restored(await fleet.run(backUp(kv)))).toEqual([1, 1])
})

test('all shards are captured again if a key of a lost state has expired meanwhile', async () => {
  const { fleet, kv, accounts } = await openBank()
  for (const key of 'by') await fleet.run(accounts.put(key, 1, { ttlMs: 2_000 }))
  beforeLastShard(kv, 'read', async (count) => {
    if (count > 0) return
    await sleep(fleet.clock, 2_000)
    throw new QuorateError('COMPACTED', 'the state is lost')
  })
  expect(await restored(await fleet.run(backUp(kv)), 'by')).toEqual([undefined, undefined])
})

test('a backup lacks a key that had expired before one of its writes, but has a renewed one', async () => {
  const { fleet, kv, accounts } = await openBank()
  await fleet.run(accounts.put('b', 1, { ttlMs: 2_000 }))
  const lease = await fleet.run(kv.lease({ ttlMs: 1_500 }))
  await fleet.run(lease.put('c', bytes('1')))
  beforeLastShard(kv, 'capture', async () => {
    await sleep(fleet.clock, 2_000)
    await accounts.put('z', (await accounts.get('b'))?.value ?? 0)
  })
  expect(await restored(await fleet.run(backUp(kv)), 'bcz')).toEqual([undefined, 1, 0])
})

test.each([
  ['hangs before the pause', 'drain', false, 'done'],
  ['hangs in the pause', 'capture', false, 'waits'],
  ['is aborted in the pause', 'capture', true, 'done'],
] as const)('reads and writes continue if the backup %s', async (_, step, isAborted, early) => {
  const { fleet, kv, accounts } = await openBank()
  const stop = new AbortController()
  beforeLastShard(kv, step, () => sleep(fleet.clock, 3_600_000, stop.signal))
  outcomeOf(backUp(kv, { signal: stop.signal }))
  await fleet.pass(100)
  const [write, read] = [outcomeOf(accounts.increment('a')), outcomeOf(accounts.get('a'))]
  if (isAborted) stop.abort()
  await fleet.pass(100)
  expect([write.state, read.state]).toEqual([early, 'done'])
  await fleet.pass(400)
  expect([write.state, await fleet.run(balances(accounts, 'a'))]).toEqual(['done', [101]])
})

test('a pause does not hold lease renewals', () => {
  const renewal = { type: 'touch', key: bytes('k'), ttlMs: 9, keepVersion: true } as const
  const commands = [[renewal], [renewal, put('k', '')]].map((ops) => new Log().command(1, 1, ops))
  expect(commands.map(waitsForPause)).toEqual([false, true])
})

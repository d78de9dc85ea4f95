// Rights and tokens on a host whose wall clock is set, or whose machine is suspended.
import type { TestCluster } from '@quorate/test-support/kv/cluster'
import { eventually } from '@quorate/test-support/time/eventually'
import { afterEach, expect, test } from 'vitest'
import type { KvCaller } from '../../src/index.ts'
import { storeOf } from '../../src/create-kv.ts'
import { ROOT, clusterForUsers } from '../support/users.ts'

const HOUR_MS = 3_600_000
const YEAR_MS = 365 * 24 * HOUR_MS
const byToken: KvCaller = { user: 'root', credential: 't1', address: '10.0.0.9' }
const stale = { consistency: 'local', timeoutMs: 5_000 } as const

let cluster: TestCluster
/** How far the wall clock of host c is ahead. */
let aheadMs: number
afterEach(() => cluster.close())

/** Starts a cluster with a token that expires so long from now. */
async function open(lifetimeMs: number): Promise<void> {
  aheadMs = 0
  const wallOffsetMs = (host: string): number => (host === 'c' ? aheadMs : 0)
  cluster = await clusterForUsers({ shards: 1, wallOffsetMs })
  await timeIsKnown()
  const { admin } = cluster.kv('a')
  await admin.changeUsers(ROOT)
  const token = { id: 't1', hash: 'x', createdMs: 0, expiresMs: Date.now() + lifetimeMs }
  await admin.changeUsers({ type: 'add-token', name: 'root', token })
  await eventually(() => storeOf(cluster.kv('c')).access.version === 2)
}

const timeIsKnown = (): Promise<unknown> => eventually(() => storeOf(cluster.kv('c')).timeMs() > 0)

test('a clock that is set forward ends no token', async () => {
  await open(HOUR_MS)
  const { access } = cluster.kv('c')
  aheadMs = YEAR_MS
  // Until the others have answered, a step looks like a suspension: clients have to try again.
  expect(access.isValid(byToken)).toBe(true)
  expect(access.refusal(byToken, 'get', [])).toMatchObject({ code: 'UNAVAILABLE' })
  await timeIsKnown()
  expect(access.refusal(byToken, 'get', [])).toBeUndefined()
})

test('a clock that is set back brings no token back', async () => {
  await open(-HOUR_MS)
  const { access } = cluster.kv('c')
  expect(access.tokenOf('t1')).toBeUndefined()
  aheadMs = -YEAR_MS
  expect([access.tokenOf('t1'), access.isValid(byToken)]).toEqual([undefined, false])
  expect(access.refusal(byToken, 'get', [])).toMatchObject({ code: 'UNAUTHORIZED' })
})

test('a host that was suspended does not use the rights that it knew before', async () => {
  await open(YEAR_MS)
  const kv = cluster.kv('c').forCaller(byToken)
  expect(await kv.get('k', stale)).toBeUndefined()
  cluster.network.cut('c')
  await cluster.kv('a').admin.changeUsers({ type: 'remove-token', token: 't1' })
  // Its monotonic clock shows nothing of that hour.
  aheadMs = HOUR_MS
  await expect(kv.get('k', stale)).rejects.toMatchObject({ code: 'UNAVAILABLE' })
  await timeIsKnown()
  await expect(kv.get('k', stale)).rejects.toMatchObject({ code: 'UNAVAILABLE' })
  cluster.network.heal('c')
})

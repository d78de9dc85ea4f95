// The transactions of `openStore` and `connect` refuse a helper that outlasts the wait.
import { memoryStorage } from '@quorate/storage-memory'
import { memoryNetwork } from '@quorate/transport-memory'
import { expect, it } from 'vitest'
import { connect, connectStore, openStore } from '../../src/index.ts'
import type { Kv } from '../../src/index.ts'

/** The helper never ends. The commit waits for it for a quarter of the timeout. */
function leaveHelper(kv: Kv): Promise<void> {
  return kv.atomically((tx) => void tx.get('k').then(() => new Promise(() => {})), {
    timeoutMs: 2_000,
  })
}

it('openStore and connect refuse a slow helper, and accept strictHelpers: true', async () => {
  const network = memoryNetwork()
  await using store = await openStore({
    storage: memoryStorage(),
    shards: 1,
    clients: network.listener('client:a'),
    strictHelpers: true,
  })
  await store.ready()
  await using strict = await connect('client:a', { dialer: network.dialer(), strictHelpers: true })
  await using plain = await connect('client:a', { dialer: network.dialer() })
  const refused = { status: 'rejected', reason: { details: { reason: 'missing-await' } } }
  expect(await Promise.allSettled([store.kv, strict, plain].map(leaveHelper))).toMatchObject([
    refused,
    refused,
    refused,
  ])
})

it('connectStore refuses strictHelpers, because custom stores have no transactions', async () => {
  const options = { dialer: memoryNetwork().dialer(), strictHelpers: true as const }
  await expect(connectStore('seats', 'client:a', options)).rejects.toThrow(/strictHelpers/)
})

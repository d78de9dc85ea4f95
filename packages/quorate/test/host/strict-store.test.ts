// `openStore` and `connect` pass `strictHelpers` on to their transactions.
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

it('strictHelpers of openStore and of connect each apply to their own transactions', async () => {
  const network = memoryNetwork()
  await using store = await openStore({
    storage: memoryStorage(),
    shards: 1,
    clients: network.listener('client:a'),
    strictHelpers: true,
  })
  await store.ready()
  await using strict = await connect('client:a', { dialer: network.dialer(), strictHelpers: true })
  await using lenient = await connect('client:a', { dialer: network.dialer() })
  const refused = { status: 'rejected', reason: { details: { reason: 'missing-await' } } }
  expect(await Promise.allSettled([store.kv, strict, lenient].map(leaveHelper))).toMatchObject([
    refused,
    refused,
    { status: 'fulfilled' },
  ])
})

it('connectStore refuses strictHelpers, because custom stores have no transactions', async () => {
  const options = { dialer: memoryNetwork().dialer(), strictHelpers: true }
  await expect(connectStore('seats', 'client:a', options)).rejects.toThrow(/strictHelpers/)
})

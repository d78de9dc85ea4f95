// Initial members that were removed and return empty, with unchanged options, must not bootstrap a second cluster.
import { silentLogger } from '@quorate/core'
import { memoryStorage } from '@quorate/storage-memory'
import type { Store } from 'quorate'
import { openStore } from 'quorate'
import { expect, onTestFinished, test } from 'vitest'
import { freePorts } from '../support/processes.ts'

test('an empty majority of initial members waits if the remaining host does not list them', async () => {
  const [a = '', b = '', c = ''] = (await freePorts(3)).map((port) => `ws://127.0.0.1:${port}`)
  async function open(id: string, peers: Record<string, string>): Promise<Store> {
    const store = await openStore({
      id,
      peers,
      shards: 1,
      storage: memoryStorage(),
      host: { logger: silentLogger },
    })
    onTestFinished(() => store.close())
    return store
  }
  await open('a', { a })
  for (const { host } of await Promise.all(['b', 'c'].map((id) => open(id, { a, b, c }))))
    await expect
      .poll(() => host.health().reasons[0]?.message)
      .toMatch(/host a, which does not list it.*--join/)
})

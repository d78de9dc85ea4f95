// `connectLog` takes the addresses that `connect` and `connectStore` take.
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import type { ClientDialer } from '@quorate/core'
import { connectLog } from '@quorate/log'
import { webSocketDialer } from '@quorate/transport-ws'
import { openStore } from '../../../src/index.ts'

let data: string
let store: { readonly clientAddress?: string | undefined; close(): Promise<void> }

beforeAll(async () => {
  data = await mkdtemp(join(tmpdir(), 'quorate-topic-addresses-'))
  store = await openStore({ data, shards: 1, clients: 0, topics: true })
})
afterAll(async () => {
  await store.close()
  await rm(data, { recursive: true })
})

/** Acts as a proxy that serves the client port under `/db/`. */
const dialer: ClientDialer = {
  dial: (address, ...rest) => webSocketDialer().dial(address.replace('/db/', '/'), ...rest),
}

test.each(['', '/client', '/db', '/db/', '/db/client', '/db/topics'])(
  'connectLog finds topics at the client address with the path "%s"',
  async (path) => {
    await using log = await connectLog({ addresses: [`${store.clientAddress}${path}`], dialer })
    expect(await log.topics()).toEqual([])
  },
)

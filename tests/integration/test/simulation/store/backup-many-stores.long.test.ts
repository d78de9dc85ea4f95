// A remote backup of more custom stores than it has attempts, while a host fails.
import { defineStore, hostStore } from '@quorate/cluster'
import { inspectBackup } from '@quorate/kv'
import type { HostedKv } from '@quorate/kv'
import { expect, test } from 'vitest'
import { MEMBERS, inWorld } from './reshard-world.ts'

const STORES = Array.from({ length: 10 }, (_, at) =>
  defineStore({
    name: `counter-${at}`,
    shards: 1,
    perKey: { count: 0 },
    commands: { add: (record) => ++record.count },
  }),
)

test.each(MEMBERS)('a backup of ten stores survives the failure of %s', (failing) => {
  const calls: (() => Promise<number>)[] = []
  const onStart = (kv: HostedKv): void => {
    for (const store of STORES.map((definition) => hostStore(kv.cluster, definition)))
      if (kv.host === 'h1') calls.push(() => store.key('k', { timeoutMs: 60_000 }).add())
  }
  return inWorld({ shards: 1, onStart }, async (world) => {
    for (const add of calls) await add()
    const client = await world.client()
    const chunks: Uint8Array[] = []
    for await (const chunk of client.backup({ compress: false }))
      if (chunks.push(chunk.slice()) === 1) world.cluster.crash(failing)
    const { sections = [] } = await inspectBackup(async function* () {
      yield* chunks
    })
    expect(sections.map(({ counts }) => counts['records'])).toEqual(STORES.map(() => 1))
    await client.close()
  })
})

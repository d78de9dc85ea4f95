// A watch gets the changes of one command together. Where no frame can hold them, it ends instead of asking for ever.
import { testCluster } from '@quorate/test-support/kv/cluster'
import { expect, test } from 'vitest'

test.each(['a client', 'a host without a replica'])(
  'the watch of %s ends with COMPACTED at changes that exceed a frame',
  async (watcher) => {
    const limits = { frameBytesMax: 8_388_608 }
    const kv = { history: { bytesMax: 67_108_864 } }
    await using cluster = await testCluster({ shards: 1, replicas: 1, limits, kv })
    const owner = cluster.kv(await cluster.leader(0))
    const other = cluster.kv(cluster.ids.find((id) => id !== owner.host) as string)
    const store = watcher === 'a client' ? await cluster.client([`client:${owner.host}`]) : other
    const value = new Uint8Array(1_000_000)
    for (let n = 0; n < 17; n++) await owner.put(`${n < 8 ? 'fits' : 'exceeds'}/${n}`, value)
    const seen: string[] = []
    let removing: Promise<unknown> | undefined
    const remove = async (): Promise<void> => {
      for (const prefix of ['fits', 'exceeds']) await owner.deleteRange({ prefix })
    }
    const watch = async (): Promise<void> => {
      const onStart = (): void => void (removing = remove())
      for await (const event of store.watch({ previous: true, onStart })) seen.push(event.keyText())
    }
    await expect(watch()).rejects.toMatchObject({ code: 'COMPACTED' })
    await removing
    expect(seen).toHaveLength(8)
  },
)

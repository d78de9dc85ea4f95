// Closing a store takes snapshots of custom stores that have long logs, and keeps the watch history of keys.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { defineStore, openStore } from '../../src/index.ts'

const notes = defineStore({
  name: 'notes',
  shards: 1,
  perKey: { text: '' },
  commands: { write: (note, text: string) => void (note.text = text) },
  queries: { read: ({ text }) => text },
})

async function firstOf<T>(events: AsyncIterable<T>): Promise<T> {
  for await (const event of events) return event
  throw new Error('the watch has ended')
}

test('a close snapshots records, and the next start has them, the keys and the watch history', async () => {
  const data = mkdtempSync(join(tmpdir(), 'quorate-closing-'))
  onTestFinished(() => rmSync(data, { recursive: true, force: true }))
  const options = { data, shards: 1, stores: [notes], host: { closeTimeoutMs: 60_000 } }
  const [keys, text] = [['a', 'b', 'c'], 'x'.repeat(400_000)] as const
  const store = await openStore(options)
  const watch = store.kv.watch({ prefix: '' })
  await watch.ready
  await store.kv.put('seen', '')
  const { token } = await firstOf(watch)
  for (const key of keys) {
    await store.kv.put(key, text)
    await store.use(notes).key(key).write(text)
  }
  const groups: string[] = []
  for (const replica of store.host.replicas())
    replica.on('snapshot', () => groups.push(replica.group))
  await store.close()
  await using reopened = await openStore(options)
  const resumed = reopened.kv.watch({ prefix: '', after: token })
  expect(await firstOf(resumed)).toMatchObject({ type: 'put' })
  // The shard map takes a snapshot of its own soon after a start.
  expect(groups.filter((group) => !group.endsWith('-map'))).toHaveLength(1)
  for (const key of keys) {
    expect((await reopened.kv.get(key))?.value).toHaveLength(text.length)
    expect(await reopened.use(notes).key(key).read()).toBe(text)
  }
})

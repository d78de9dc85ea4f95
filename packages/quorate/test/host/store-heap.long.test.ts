// A host with a small heap and default settings, filled with the smallest entries, whose overhead is the highest.
import { execFile } from 'node:child_process'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, it, onTestFinished } from 'vitest'

const PROGRAM = `
const { defineStore, openStore } = await import(process.argv[1])
const keysOf = (batch) => Array.from({ length: 2000 }, (_, at) => batch + '/' + at)
const filled = defineStore({
  name: 'filled',
  initial: {},
  commands: {
    add: (state, batch) => keysOf(batch).forEach((key) => (state[key] = 1)),
    remove: (state, batch) => keysOf(batch).forEach((key) => delete state[key]),
  },
  queries: { get: (state, key) => state[key] },
})
const store = await openStore({ data: process.argv[2], state: 'disk', shards: 1, stores: [filled] })
const shard = store.use(filled).shard(0, { timeoutMs: 60000 })
try {
  for (let batch = 0; ; batch++) await shard.add(batch)
} catch (error) {
  console.log(error.code + ' ' + (await shard.get('0/0')))
}
for (const batch of [0, 1]) await shard.remove(batch)
await shard.add(0)
await store.close()
`

it('refuses growth before the heap is full, even with keys on disk, and serves queries and deletes', async () => {
  const data = await mkdtemp(join(tmpdir(), 'quorate-heap-'))
  onTestFinished(() => rm(data, { recursive: true }))
  const bundle = new URL('../../dist/index.js', import.meta.url).href
  const args = ['--max-old-space-size=96', '--input-type=module', '-e', PROGRAM, bundle, data]
  const { stdout } = await promisify(execFile)(process.execPath, args, { timeout: 150_000 })
  expect(stdout).toBe('NO_SPACE 1\n')
}, 180_000)

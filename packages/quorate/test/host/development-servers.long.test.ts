// `openStore` under file watchers, hot reload and other runtimes, which repeat or cannot run the call.
import { mkdtempSync, readFileSync, readdirSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { freePorts } from '@quorate/test-support/system/free-port'
import { afterEach, beforeEach, expect, it, onTestFinished } from 'vitest'
import { openStore } from '../../src/index.ts'

let data: string
beforeEach(() => {
  data = mkdtempSync(join(tmpdir(), 'quorate-reload-'))
})
afterEach(() => rmSync(data, { recursive: true }))

it.each([false, true])('a restart rewrites no JSON file (peers: %s)', async (hasPeers) => {
  const [port] = await freePorts(1)
  const peers = hasPeers ? { a: `ws://127.0.0.1:${port}` } : undefined
  const run = async (): Promise<number[]> => {
    const store = await openStore({ data, shards: 1, id: 'a', peers })
    await store.kv.increment('starts')
    await store.close()
    const files = readdirSync(data, { recursive: true, encoding: 'utf8' })
    return files
      .filter((file) => file.endsWith('.json'))
      .map((file) => statSync(join(data, file)).mtimeMs)
  }
  const first = await run()
  expect(first).not.toEqual([])
  expect(await run()).toEqual(first)
})

it('calls with equal options share a store until the last handle closes', async () => {
  const [first, second] = await Promise.all([
    openStore({ data, shards: 1 }),
    openStore({ data: `${data}/.`, shards: 1 }),
  ])
  await first.close()
  await first.close()
  expect([first.status, second.status]).toEqual(['closed', 'open'])
  await second.kv.put('key', 'value')
  const closing = second.close()
  await using third = await openStore({ data })
  expect(second.host.status).toBe('closed')
  expect((await third.kv.get('key'))?.text()).toBe('value')
  await closing
})

it('a call with other options is refused and names this process', async () => {
  await using _store = await openStore({ data, shards: 1 })
  await expect(openStore({ data, shards: 1, blobs: true })).rejects.toMatchObject({
    code: 'STORAGE_LOCKED',
    message: expect.stringContaining('this process already has') as string,
  })
})

it('the embedded server has no module-relative URL, which Next.js would bundle as an asset', () => {
  const source = join(import.meta.dirname, '../../src')
  const files = readdirSync(source, { recursive: true, encoding: 'utf8' }).filter((file) =>
    /^(?:host|server)\b.*\.ts$/.test(file),
  )
  expect(files).not.toEqual([])
  const hasAsset = (file: string): boolean =>
    /new URL\([^)]*import\.meta\.url/.test(readFileSync(join(source, file), 'utf8'))
  expect(files.filter(hasAsset)).toEqual([])
})

it('Deno is refused before anything is written', async () => {
  process.versions['deno'] = '2.8.0'
  onTestFinished(() => void delete process.versions['deno'])
  await expect(openStore({ data })).rejects.toMatchObject({ code: 'NOT_SUPPORTED' })
  expect(readdirSync(data)).toEqual([])
})

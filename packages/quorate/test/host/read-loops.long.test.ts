// A loop of reads on a single host, with the real event loop and real files.
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { paxos } from '@quorate/paxos'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { openStore } from '../../src/index.ts'
import type { Store, StoreOptions } from '../../src/index.ts'

describe.each<[string, StoreOptions]>([
  ['Raft in memory', { shards: 2 }],
  ['Paxos on disk', { shards: 'auto', state: 'disk', consensus: paxos() }],
])('%s', (_, options) => {
  let data: string
  let store: Store
  beforeAll(async () => {
    data = await mkdtemp(join(tmpdir(), 'quorate-reads-'))
    store = await openStore({ data, ...options })
    await store.kv.put('count', '0')
  })
  afterAll(async () => {
    await store.close()
    await rm(data, { recursive: true })
  })

  test.each([
    ['gets', () => store.kv.get('absent')],
    ['local gets', () => store.kv.get('absent', { consistency: 'local' })],
    ['pages', () => store.kv.page({ prefix: 'absent' })],
  ])('a loop of %s lets a timer fire', async (_name, read) => {
    await read()
    let hasFired = false
    // The real event loop is what this test is about, and it does not wait for the timer.
    setTimeout(() => (hasFired = true))
    for (let reads = 0; reads < 5_000; reads++) if (!hasFired) await read()
    expect(hasFired).toBe(true)
  })

  test('a loop of gets lets writes reach the disk, and sees each completed write', async () => {
    let written = 0
    const write = async (): Promise<void> => {
      for (; written < 20; written++) await store.kv.put('count', `${written + 1}`)
    }
    const read = async (): Promise<void> => {
      for (let seen = 0; seen < 20;) {
        const least = Math.max(seen, written)
        seen = Number((await store.kv.get('count'))?.text())
        expect(seen).toBeGreaterThanOrEqual(least)
      }
    }
    await Promise.all([write(), read()])
  })

  test('a loop of gets ends with ABORTED after an abort, and with CLOSED and its own stack after a close', async () => {
    async function readForever(signal?: AbortSignal): Promise<never> {
      for (;;) await store.kv.get('count', { signal })
    }
    await expect(readForever(AbortSignal.timeout(1))).rejects.toMatchObject({ code: 'ABORTED' })
    const [error] = await Promise.all([
      readForever().catch((thrown: Error) => thrown),
      store.close(),
    ])
    expect(error).toMatchObject({ code: 'CLOSED' })
    expect(error.stack).toContain('readForever')
  })
})

// A single host keeps serving although its timer crashes it.
import { spawnSync } from 'node:child_process'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'

const LIBRARY = new URL('../../dist/index.js', import.meta.url).href

async function temporaryDirectory(): Promise<string> {
  const path = await mkdtemp(join(tmpdir(), 'quorate-single-'))
  onTestFinished(() => rm(path, { recursive: true, force: true }))
  return path
}

test('a timer that has crashed its host twice fails, and the host serves again', async () => {
  const program = `
    import { readFileSync } from 'node:fs'
    import { defineStore, openStore } from ${JSON.stringify(LIBRARY)}
    const notedMs = () => {
      try {
        return JSON.parse(readFileSync('data/a/slow-function.json', 'utf8')).ms
      } catch {}
    }
    const reports = defineStore({ name: 'reports', shards: 1, perKey: {}, commands: {
      plan() { this.schedule('nightly', 0, 'build') },
      build() {
        // The first notices of this run replace that of the last run.
        while (!(notedMs() < 1000));
        while (!(notedMs() >= 1000));
        process.kill(process.pid, 'SIGKILL')
      },
      touch() {},
    } })
    const store = await openStore({ id: 'a', data: 'data', shards: 1, stores: [reports] })
    const client = store.use(reports).key('all', { timeoutMs: 120000 })
    if (process.argv[1] === 'first') await client.plan()
    const failed = async () => (await store.kv.cluster.status()).sets[0]?.store?.failedTimers
    while (!Object.keys((await failed()) ?? {}).length) await client.touch()
    await store.close()`
  const cwd = await temporaryDirectory()
  const ends = ['first', 'second', 'third'].map((start) => {
    const args = ['--input-type=module', '--eval', program, start]
    const { status, signal, stderr } = spawnSync(process.execPath, args, { cwd, timeout: 150_000 })
    return signal ?? (status === 0 ? 'served' : String(stderr))
  })
  expect(ends).toEqual(['SIGKILL', 'SIGKILL', 'served'])
})

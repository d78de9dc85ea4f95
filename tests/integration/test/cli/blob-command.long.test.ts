// The blob command against three embedded stores of the built package, and what their option `http` serves.
import { createHash } from 'node:crypto'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { prometheusMetrics } from '@quorate/runtime'
import { eventually } from '@quorate/test-support/time/eventually'
import { afterAll, beforeAll, expect, it } from 'vitest'
import type { CommandResult } from '../support/processes.ts'
import { CLI, freePorts, runWithInput } from '../support/processes.ts'

interface Store {
  readonly clientAddress: string
  readonly httpAddress: string
  close(): Promise<void>
}

const content = createHash('shake128', { outputLength: 20_000_000 }).digest()
const metrics = prometheusMetrics()
const stores: Store[] = []
let data: string

const run = (...args: string[]): Promise<CommandResult> =>
  runWithInput('piped', ...args, '--connect', stores.map((store) => store.clientAddress).join())
const page = async (path: string): Promise<string> =>
  (await fetch(stores[1]!.httpAddress + path)).text()

beforeAll(async () => {
  const { openStore } = (await import(join(dirname(CLI), 'index.js'))) as {
    openStore: (options: object) => Promise<Store>
  }
  data = await mkdtemp(join(tmpdir(), 'quorate-blob-'))
  const ports = await freePorts(3)
  const peers = Object.fromEntries(
    ['a', 'b', 'c'].map((id, at) => [id, `ws://127.0.0.1:${ports[at]}`]),
  )
  // One after the other: opening must not wait for a quorum.
  for (const id of Object.keys(peers)) {
    const host = id === 'b' ? { metrics } : {}
    stores.push(
      await openStore({ data, id, peers, host, shards: 2, clients: 0, blobs: true, http: true }),
    )
  }
  await eventually(
    async () => (await page('/readyz?strict')).includes('"ready":true'),
    Boolean,
    100,
  )
})
afterAll(async () => {
  await Promise.all(stores.map((store) => store.close()))
  await rm(data, { recursive: true, force: true })
})

it('an embedded store serves the dashboard, probes and metrics', async () => {
  expect(await page('/')).toContain('dashboard.js')
  expect(await page('/livez')).toBe('{"alive":true}')
  expect(JSON.parse(await page('/api/cluster'))).toMatchObject({ hosts: { length: 3 } })
  expect(await page('/metrics')).toContain('quorate_ready 1')
  expect(metrics.text()).toContain('quorate_blobs_copied_total')
})

it('blob put and get copy a file of several blocks, and failures change nothing', async () => {
  const [source, copy] = [join(data, 'source'), join(data, 'copy')]
  await writeFile(source, content)
  expect(await run('blob', 'put', '..', source, '--type', 'video/mp4')).toMatchObject({
    code: 0,
    err: '',
  })
  expect(await run('blob', 'put', '..', source, '--if-version', '0')).toMatchObject({ code: 4 })
  expect(await run('blob', 'put', '..', data)).toMatchObject({ code: 2 })
  expect(await run('blob', 'get', '..', copy)).toMatchObject({ code: 0 })
  expect(await run('blob', 'get', 'absent', copy, '--overwrite')).toMatchObject({ code: 3 })
  expect((await readFile(copy)).equals(content)).toBe(true)
  expect((await run('blob', 'stat', '..')).out).toContain('video/mp4')
  expect(await run('blob', 'delete', '..')).toMatchObject({ code: 0 })
})

it('with the first host down, blob put succeeds and the missing replica is reported', async () => {
  await stores[0]!.close()
  expect(await run('blob', 'put', 'a\tb', '-')).toMatchObject({ code: 0, err: '' })
  expect((await run('blob', 'list')).out).toMatch(/^"a\\tb"\t5\t\S+\n$/)
  await eventually(
    async () => /quorate_blobs_under_replicated\{.*\} 1/.test(await page('/metrics')),
    Boolean,
    100,
  )
})

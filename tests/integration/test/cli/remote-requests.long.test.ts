// No remote request ends a host: `quorate serve` with a small heap gets invalid calls, and more large ones than fit.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { get } from 'node:http'
import type { IncomingMessage } from 'node:http'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { gzipSync } from 'node:zlib'
import { eventually, eventuallyPasses } from '@quorate/test-support/time/eventually'
import { beforeAll, expect, it, vi } from 'vitest'

const HOME = new URL('../../../../packages/quorate/', import.meta.url)
const MODULE = `
import { defineStore } from '${HOME.href}dist/index.js'
import zod from '${pathToFileURL(createRequire(import.meta.url).resolve('zod/v3')).href}'
export const editor = defineStore({
  name: 'editor',
  initial: { text: '' },
  commands: {
    save: (state, text) => void (state.text = text),
    count: (state, records) => records.length,
    draw: () => '€'.padEnd(900000),
    link() {},
    lookUp() {},
    fail(state, error) { throw error },
  },
  queries: {
    text: (state) => state.text,
    page(state, number) {
      // The host keeps the results of slow queries for retries.
      if (number < 25) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 160)
      return ('€' + number).padEnd(900000)
    },
  },
  schemas: {
    link: [zod.array(zod.string().refine((text) => new URL(text)))],
    lookUp: [zod.string().refine(async (text) => new URL(text))],
  },
})`
let [url, log] = ['', '']

beforeAll(async () => {
  const cwd = await mkdtemp(join(tmpdir(), 'quorate-requests-'))
  await writeFile(join(cwd, 'editor.mjs'), MODULE)
  const bin = fileURLToPath(new URL('bin/quorate.mjs', HOME))
  const flags = 'serve --data data --shards 1 --client-port 0 --peer-port 0 --stores editor.mjs'
  const host = spawn(process.execPath, ['--max-old-space-size=80', bin, ...flags.split(' ')], {
    cwd,
  })
  const closed = once(host, 'close')
  for (const stream of [host.stdout, host.stderr]) stream.on('data', (text) => (log += text))
  const stop = async (): Promise<void> => {
    host.kill('SIGKILL')
    await closed
    await rm(cwd, { recursive: true })
  }
  const started = eventually(() => log.includes('/client'))
  await started.catch((error: Error) => stop().then(() => Promise.reject(error)))
  url = `http://${/([\d.:]+)\/client/.exec(log)?.[1]}/v1`
  return stop
}, 60_000)

/** The distinct responses to concurrent, equal requests. Compression makes them arrive together. */
async function post(path: string, json: unknown, times = 1): Promise<string> {
  const body = gzipSync(JSON.stringify(json))
  const headers = { 'content-type': 'application/json', 'content-encoding': 'gzip' }
  const responses = Array.from({ length: times }, async () => {
    const response = await fetch(`${url}/${path}?timeoutMs=60000`, {
      method: 'POST',
      headers,
      body,
    })
    return `${response.status} ${await response.text()}`
  })
  return [...new Set(await Promise.all(responses))].join('\n')
}

it('survives throwing schemas, stray rejections and any error code', async () => {
  expect(await post('stores/editor/link', [['x', 'y']])).toMatch(/^400 .*Invalid URL/)
  expect(log).not.toContain('unhandled rejection')
  expect(await post('stores/editor/lookUp', ['x'])).toMatch(/^422 .*must be synchronous/)
  await eventuallyPasses(() => expect(log).toContain('unhandled rejection'))
  const error = { name: 'QuorateError', code: 'constructor' }
  expect(await post('stores/editor/fail', [error])).toMatch(/^503 .*constructor/)
}, 90_000)

it('runs concurrent commands and transactions whose parsed bodies exceed the heap', async () => {
  const records = Array.from({ length: 40_000 }, () => ({}))
  expect(await post('stores/editor/count', [records], 40)).toBe('200 {"value":40000}')
  const put = { type: 'put', key: 'k', value: '€'.padEnd(900_000) }
  expect(await post('txn', { do: [put] }, 40)).not.toMatch(/^(?!200)/m)
}, 150_000)

it('sends a large result and its change to more subscribers than the heap has copies for', async () => {
  // The surrogate pairs have both alignments, so that a chunk ends within one.
  const text = `${'😀'.repeat(10_000)}.`.repeat(2).padEnd(900_000)
  const expected = Buffer.from(
    [text, `${text}!`].map((value) => `event: value\ndata: {"value":"${value}"}\n\n`).join(''),
  )
  await post('stores/editor/save', [text])
  const offsets = Array.from({ length: 100 }, () => 0)
  const readers = offsets.map(async (offset, at) => {
    const request = get(`${url}/stores/editor/text?watch&timeoutMs=60000`, { agent: false })
    const [response] = (await once(request, 'response')) as [IncomingMessage]
    await new Promise((resolve, reject) => {
      response.on('error', reject).on('data', (chunk: Buffer) => {
        if (chunk.length === 3 && String(chunk) === ':\n\n') return
        if (!chunk.equals(expected.subarray(offset, (offset += chunk.length))))
          reject(new Error(`wrong bytes before ${offset}`))
        if ((offsets[at] = offset) === expected.length) resolve(request.destroy())
      })
    })
  })
  const change = vi
    .waitFor(() => expect(Math.min(...offsets)).toBe((expected.length - 1) / 2), 60_000)
    .then(() => post('stores/editor/save', [`${text}!`]))
  await Promise.all([change, ...readers])
  expect(new Set(offsets)).toEqual(new Set([expected.length]))
}, 150_000)

it('keeps more results for retries than its heap can hold', async () => {
  expect((await post('stores/editor/draw', [], 50)).replaceAll(/ +/g, ' ')).toBe(
    '200 {"value":"€ "}',
  )
}, 150_000)

it('refuses distinct subscriptions to a slow query before their results exceed the heap', async () => {
  const ended = new AbortController()
  const subscribe = (number: number): Promise<Response> =>
    fetch(`${url}/stores/editor/page?watch&args=[${number}]&timeoutMs=60000`, {
      signal: ended.signal,
    })
  const responses = await Promise.all(Array.from({ length: 50 }, (_, at) => subscribe(at)))
  expect(new Set(responses.map(({ status }) => status))).toEqual(new Set([200, 413]))
  await Promise.allSettled(responses.map(async ({ body }) => body?.cancel()))
  await eventuallyPasses(async () => expect((await subscribe(50)).status).toBe(200))
  ended.abort()
}, 150_000)

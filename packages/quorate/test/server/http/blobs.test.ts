// The blob routes: content, ranges, conditions, interrupted uploads, and headers that keep browsers from running a blob.
import { once } from 'node:events'
import type { ClientRequest, IncomingMessage } from 'node:http'
import { request } from 'node:http'
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest'
import { hashPassword } from '../../../src/server/auth/passwords.ts'
import type { Rig } from './rig.ts'
import { blobRig, httpRig } from './rig.ts'

const body = Buffer.from(Array.from({ length: 3000 }, (_, at) => at % 251))
let rig: Rig

beforeAll(async () => {
  rig = await blobRig()
  await rig.ask('PUT', '/v1/blobs/f', { body })
})
afterAll(() => rig.close())

async function beginUpload(name: string, length?: number): Promise<ClientRequest> {
  const headers = { expect: '100-continue', ...(length && { 'content-length': length }) }
  const upload = request({
    host: '127.0.0.1',
    port: rig.port,
    method: 'PUT',
    path: `/v1/blobs/${name}`,
    headers,
    agent: false,
  })
  await once(
    upload.on('error', () => {}),
    'continue',
  )
  return upload
}

it.each([
  ['docs/report.pdf', 'report.pdf'],
  ['a/b\\c/', 'c'],
  ['"ü" (1)\r\n;.txt', '%22%C3%BC%22%20%281%29%0D%0A%3B.txt'],
])('the download of %j is named after its last segment', async (name, encoded) => {
  const path = `/v1/blobs/${encodeURIComponent(name)}`
  await rig.ask('PUT', path, { body })
  const { headers } = await rig.ask('GET', path)
  await rig.ask('DELETE', path)
  expect(headers['content-disposition']).toBe(`attachment; filename*=UTF-8''${encoded}`)
})

it.each([
  ['PUT', '/v1/blobs/encoded'],
  ['PUT', '/v1/kv/encoded'],
  ['POST', '/v1/txn'],
  ['POST', '/api/key'],
])('%s %s refuses an encoded or partial body', async (method, path) => {
  for (const [name, value, status] of [
    ['Content-Encoding', 'gzip', 400],
    ['Content-Encoding', 'gzip, gzip', 415],
    ['Content-Encoding', 'identity, br', 415],
    ['Transfer-Encoding', 'gzip, chunked', 415],
    ['Content-Transfer-Encoding', 'base64', 415],
    ['Content-Range', 'bytes 0-1/9', 400],
  ] as const) {
    const headers = { 'content-type': 'application/json', [name]: value }
    const got = await rig.ask(method, path, { headers, body: '{}' })
    expect([got.status, String(got.body)]).toEqual([status, expect.stringContaining(name)])
  }
  for (const kind of ['blobs', 'kv'])
    expect((await rig.ask('GET', `/v1/${kind}/encoded`)).status).toBe(404)
})

it('a missing blob has its reason, and the word that earlier commands match', async () => {
  const got = await rig.ask('GET', '/v1/blobs/absent')
  expect(got.headers['quorate-reason']).toBe('no-such-blob')
  expect(String(got.body)).toContain('blob')
})

it('accepts Content-Encoding: identity', async () => {
  const headers = { 'content-encoding': 'Identity' }
  expect((await rig.ask('PUT', '/v1/kv/plain', { headers, body })).status).toBe(200)
})

it.each([
  ['bytes=1000-2049', 206, 1000, 2050],
  ['bytes=2990-', 206, 2990, 3000],
  ['bytes=-5', 206, 2995, 3000],
  ['bytes=0-99999999999999999999', 206, 0, 3000],
  ['bytes=5-1', 200, 0, 3000],
  ['bytes=0-1,5-6', 200, 0, 3000],
])('GET with Range %s returns %i', async (range, status, start, end) => {
  const got = await rig.ask('GET', '/v1/blobs/f', { headers: { range } })
  expect([got.status, got.body]).toEqual([status, body.subarray(start, end)])
  expect(got.headers['content-range']).toBe(
    status === 206 ? `bytes ${start}-${end - 1}/3000` : undefined,
  )
})

it('conditions and invalid requests get their status and leave the blob unchanged', async () => {
  const { etag = '', 'content-length': length } = (await rig.ask('HEAD', '/v1/blobs/f')).headers
  expect(length).toBe('3000')
  for (const [method, name, headers, status] of [
    ['GET', 'f', { 'if-none-match': etag }, 304],
    ['GET', 'f', { 'if-match': '"999"' }, 412],
    ['GET', 'f', { range: 'bytes=3000-' }, 416],
    ['GET', 'f', { range: 'bytes=1-', 'if-range': '"999"' }, 200],
    ['GET', 'f', { 'if-match': `W/${etag}` }, 412],
    ['GET', 'f', { 'if-modified-since': 'Fri, 01 Jan 2100 00:00:00 GMT' }, 304],
    ['GET', 'f', { 'if-modified-since': '2100' }, 200],
    ['PUT', 'f', { 'if-unmodified-since': 'Sat Jan  1 00:00:00 2000' }, 412],
    ['PUT', 'absent', { 'if-match': '*' }, 412],
    ['GET', 'absent', {}, 404],
    ['PUT', 'f', { 'if-none-match': '*' }, 412],
    ['PUT', 'f', { 'content-range': 'bytes 5-9/10' }, 400],
    ['PUT', '%FF', {}, 400],
    ['PUT', 'x'.repeat(1025), {}, 413],
    ['DELETE', 'f', { 'if-match': '"999"' }, 412],
  ] as const) {
    const got = await rig.ask(method, `/v1/blobs/${name}`, { headers })
    expect([method, headers, got.status]).toEqual([method, headers, status])
  }
  expect((await rig.ask('GET', '/v1/blobs/f')).headers.etag).toBe(etag)
})

it('an HTML blob is served as a sandboxed attachment, and an invalid type is replaced', async () => {
  await rig.ask('PUT', '/v1/blobs/page', { body: '<p>', headers: { 'content-type': 'text/html' } })
  expect((await rig.ask('GET', '/v1/blobs/page')).headers).toMatchObject({
    'content-type': 'text/html',
    'content-disposition': expect.stringMatching(/^attachment;/) as string,
    'content-security-policy': "sandbox; default-src 'none'; frame-ancestors 'none'",
    'x-content-type-options': 'nosniff',
  })
  await rig.store.blobs?.put('page', '', { type: 'text/plain\nsecond line' })
  expect((await rig.ask('GET', '/v1/blobs/page')).headers['content-type']).toBe(
    'application/octet-stream',
  )
})

it('a listing continues at next', async () => {
  for (const name of ['p/..', 'p/%C3%A9']) await rig.ask('PUT', `/v1/blobs/${name}`)
  expect((await rig.ask('GET', '/v1/blobs?prefix=p/&limit=1')).json()).toMatchObject({
    blobs: [{ name: 'p/..' }],
    next: 'p/é',
  })
  expect((await rig.ask('GET', '/v1/blobs?prefix=p/&start=p/%C3%A9')).json()).toMatchObject({
    blobs: [{ name: 'p/é', sizeBytes: 0 }],
  })
})

it('uploads beyond the memory limit get 503, and interrupted uploads keep the old blob', async () => {
  const put = vi.spyOn(rig.store.blobs!, 'put')
  const uploads = await Promise.all(Array.from({ length: 32 }, () => beginUpload('f', 9_000_000)))
  for (const upload of uploads) upload.write('partial')
  expect((await rig.ask('PUT', '/v1/blobs/f', { body: 'x' })).status).toBe(503)
  for (const upload of uploads) upload.destroy()
  await Promise.allSettled(put.mock.results.map(({ value }) => value as Promise<unknown>))
  expect((await rig.ask('GET', '/v1/blobs/f')).body).toEqual(body)
})

it('a host without blobs names the switch', async () => {
  const plain = await httpRig()
  onTestFinished(() => plain.close())
  expect((await plain.ask('GET', '/v1/blobs/f')).body.toString()).toMatch(/NOT_SUPPORTED.*--blobs/)
})

it('an upload that loses its permission does not commit', async () => {
  const upload = await beginUpload('late')
  await rig.store.kv.admin.changeUsers({
    type: 'add',
    name: 'root',
    admin: true,
    password: await hashPassword('a long password'),
  })
  const [response] = (await once(upload.end('x'), 'response')) as [IncomingMessage]
  expect(response.resume().statusCode).toBe(403)
  expect(await rig.store.blobs?.stat('late')).toBeUndefined()
})

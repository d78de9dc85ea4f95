// The server as an HTTP client sees it.
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createBlobs } from '@quorate/blobs'
import { afterAll, expect, it } from 'vitest'
import { startCluster } from '../support/cluster.ts'
import { webdavServer } from '../webdav/server.ts'

const directory = mkdtempSync(join(tmpdir(), 'quorate-webdav-'))
const cluster = await startCluster()
const blobs = await createBlobs({ ...cluster[0], directory, replicas: 1, reserveBytes: 0 })
const server = webdavServer(blobs).listen(0, '127.0.0.1')
await once(server, 'listening')
const base = `http://127.0.0.1:${(server.address() as AddressInfo).port}`

afterAll(async () => {
  server.close().closeAllConnections()
  await blobs.close()
  await cluster[Symbol.asyncDispose]()
  rmSync(directory, { recursive: true })
})

async function expectReply(
  status: number,
  line: string,
  headers: Record<string, string> = {},
): Promise<string> {
  const [method = '', path = '', body = null] = line.split(' ')
  const response = await fetch(base + path, { method, headers, body })
  expect([line, response.status]).toEqual([line, status])
  return response.text()
}

async function list(path: string): Promise<unknown> {
  return (await expectReply(207, `PROPFIND ${path}`, { depth: '1' })).match(/(?<=<href>)[^<]*/g)
}

it('serves ranges and conditional requests', async () => {
  await expectReply(201, 'PUT /f 0123456789', { 'if-none-match': '*' })
  for (const [range, text] of Object.entries({
    '2-4': '234',
    '8-': '89',
    '-3': '789',
    '9-99': '9',
  })) {
    expect(await expectReply(206, 'GET /f', { range: `bytes=${range}` })).toBe(text)
  }
  await expectReply(416, 'GET /f', { range: 'bytes=10-' })
  const etag = (await fetch(`${base}/f`, { method: 'HEAD' })).headers.get('etag')!
  await expectReply(304, 'GET /f', { 'if-none-match': etag })
  await expectReply(204, 'PUT /f new', { 'if-match': etag })
  await expectReply(412, 'PUT /f lost', { 'if-match': etag })
  await expectReply(415, 'PUT /f lost', { 'content-encoding': 'gzip' })
  expect(await expectReply(200, 'GET /f', { range: 'bytes=1-', 'if-range': etag })).toBe('new')
})

it('lists, copies, moves and deletes folders', async () => {
  const odd = encodeURIComponent('<é &>')
  for (const line of ['MKCOL /d', 'MKCOL /d/s', `PUT /d/s/${odd} x`, 'PUT /d/s0 y'])
    await expectReply(201, line)
  expect(await list('/d')).toEqual(['/d/', '/d/s/', '/d/s0'])
  await expectReply(403, 'MOVE /d', { destination: '/d/s/t' })
  await expectReply(201, 'COPY /d', { destination: `${base}/e` })
  await expectReply(412, 'MOVE /d/s', { destination: '/e', overwrite: 'F' })
  await expectReply(204, 'MOVE /d/s', { destination: '/e' })
  expect(await list('/e')).toEqual(['/e/', `/e/${odd}`])
  expect(await list('/d')).toEqual(['/d/', '/d/s0'])
  expect(await expectReply(200, `GET /e/${odd}`)).toBe('x')
  await expectReply(204, 'DELETE /e')
  await expectReply(404, `GET /e/${odd}`)
})

it('refuses invalid requests', async () => {
  for (const path of ['/%ff', '/a%2Fb', `/${'x'.repeat(2000)}`])
    await expectReply(400, `GET ${path}`)
  await expectReply(409, 'PUT /missing/f x')
  await expectReply(403, 'DELETE /')
  await expectReply(405, 'LOCK /')
})

// Request bodies with Content-Encoding: gzip are decoded, and the limits apply to their content.
import { gzipSync } from 'node:zlib'
import { kvLimits } from '@quorate/kv'
import { afterAll, beforeAll, expect, it } from 'vitest'
import type { Rig } from './rig.ts'
import { blobRig } from './rig.ts'

const headers = { 'content-encoding': 'GZip', 'content-type': 'application/json' }
let rig: Rig

beforeAll(async () => {
  rig = await blobRig()
})
afterAll(() => rig.close())

it.each([
  ['PUT', '/v1/kv/a', 'tea', '/v1/kv/a'],
  ['PUT', '/v1/blobs/a', 'tea', '/v1/blobs/a'],
  ['POST', '/v1/txn', '{"do":[{"type":"put","key":"b","value":"tea"}]}', '/v1/kv/b'],
  ['POST', '/api/key', '{"key":"c","value":"tea"}', '/v1/kv/c'],
])(
  '%s %s decodes gzip, and writes nothing of a truncated body',
  async (method, path, text, stored) => {
    const send = (body: Uint8Array<ArrayBuffer>) =>
      fetch(`http://127.0.0.1:${rig.port}${path}`, { method, headers, body })
    expect((await send(gzipSync(text).subarray(0, -1))).status).toBe(400)
    expect((await rig.ask('GET', stored)).status).toBe(404)
    expect((await send(gzipSync(text))).status).toBe(200)
    expect(await (await fetch(`http://127.0.0.1:${rig.port}${stored}`)).text()).toBe('tea')
  },
)

it('limits the decoded size, even if gzip has enlarged the body', async () => {
  const put = async (body: Buffer) =>
    (await rig.ask('PUT', '/v1/kv/large', { headers, body })).status
  expect(await put(gzipSync(Buffer.alloc(kvLimits.valueBytesMax), { level: 0 }))).toBe(200)
  const tooLarge = gzipSync(Buffer.alloc(kvLimits.valueBytesMax + 1))
  expect(await put(tooLarge)).toBe(413)
  // Decoding must stop long before it reaches the damaged end.
  expect(
    await put(Buffer.concat(Array.from({ length: 900 }, () => tooLarge)).subarray(0, -1)),
  ).toBe(413)
})

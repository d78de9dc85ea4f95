// The blob routes: streaming uploads and downloads, with the version of a blob as its ETag.
import { pipeline } from 'node:stream/promises'
import type { BlobInfo } from '@quorate/blobs'
import { QuorateError, isQuorateError } from '@quorate/core'
import { chargeResponse } from '@quorate/core/internal'
import { textOf } from '../../json/bytes-json.ts'
import { HEADERS, sendJson } from './answer.ts'
import { blobNeed, blobPrefixNeed, permit } from './blob-access.ts'
import { TRANSFER_BYTES } from './body.ts'
import { isGzip } from './body-headers.ts'
import { byteRangeOf } from './byte-range.ts'
import type { Call } from './call.ts'
import { etagOf, passesConditions, preconditionsOf } from './conditions.ts'

const PAGE_BLOBS_MAX = 1_000
/** The memory of a description besides its name. */
const INFO_BYTES = 512

/** Blobs share the dashboard's origin. A browser must save them, and must give one that it does render no origin and no scripts. */
const DOWNLOAD_HEADERS = {
  ...HEADERS,
  'content-security-policy': "sandbox; default-src 'none'; frame-ancestors 'none'",
  'content-disposition': 'attachment',
  'cross-origin-resource-policy': 'same-origin',
  'accept-ranges': 'bytes',
}

/** `GET /v1/blobs`: a page of descriptions, in the order of names. */
export async function listBlobs(call: Call): Promise<void> {
  const { query, response } = call
  query.allow('prefix', 'start', 'limit')
  const [prefix, start] = [nameOf(query.bytes('prefix')), nameOf(query.bytes('start'))]
  const limit = query.integer('limit', 1, PAGE_BLOBS_MAX) ?? PAGE_BLOBS_MAX
  const { blobs, signal } = await permit(call, 'blob-list', blobPrefixNeed('read', prefix))
  const page: BlobInfo[] = []
  for await (const info of blobs.list({ prefix, start, signal })) {
    if (page.length === limit) return sendJson(response, 200, { blobs: page, next: info.name })
    chargeResponse(call.memory.reads, INFO_BYTES + info.name.length)
    page.push(info)
  }
  sendJson(response, 200, { blobs: page })
}

/** `GET /v1/blobs/{name}`: the content or a range of it, or with `stat` the description. */
export async function getBlob(call: Call): Promise<void> {
  const { bodies, query, request, response } = call
  query.allow('stat')
  const name = nameOf(call.key)
  const { blobs, signal, guarded } = await permit(call, 'blob-get', blobNeed('read', name))
  const whole = await blobs.get(name, { signal })
  if (whole === undefined) {
    const error = { code: 'NOT_FOUND', message: `there is no blob ${JSON.stringify(name)}` }
    response.setHeader('quorate-reason', 'no-such-blob')
    return sendJson(response, 404, { error })
  }
  const { version, sizeBytes } = whole.info
  const etag = etagOf(version)
  if (!passesConditions(call, whole.info, DOWNLOAD_HEADERS)) return
  if (query.flag('stat')) return sendJson(response, 200, whole.info, { etag })
  const headers = headersOf(whole.info)
  if (request.method === 'HEAD') return void response.writeHead(200, headers).end()
  const range = byteRangeOf(request.headers, sizeBytes, etag)
  if (range === 'unsatisfiable') {
    const error = {
      code: 'INVALID_ARGUMENT',
      message: `the range must begin within the ${sizeBytes} bytes of the blob`,
    }
    return sendJson(response, 416, { error }, { 'content-range': `bytes */${sizeBytes}` })
  }
  const found = range === undefined ? whole : await blobs.get(name, { ...range, signal })
  // The range was computed for a version that has just been replaced.
  if (found?.info.version !== version) return getBlob(call)
  if (range !== undefined) {
    headers['content-length'] = range.end - range.start
    headers['content-range'] = `bytes ${range.start}-${range.end - 1}/${sizeBytes}`
  }
  await bodies.transfer(response, sizeBytes, async () => {
    await call.memory.reserve(Math.min(sizeBytes, TRANSFER_BYTES), signal)
    response.on('drain', () => call.memory.touch())
    const chunks = guarded(found.body)
    // Until the headers are sent, an error can still be reported with its status.
    const { value: first } = await chunks.next()
    response.writeHead(range === undefined ? 200 : 206, headers)
    if (first !== undefined) response.write(first)
    await pipeline(chunks, response)
  })
}

/** `PUT /v1/blobs/{name}`: creates or replaces a blob once the whole body has arrived. */
export async function putBlob(call: Call): Promise<void> {
  const { bodies, query, request, response } = call
  query.allow()
  const { 'content-type': type, 'content-length': length } = request.headers
  const name = nameOf(call.key)
  const { blobs, signal, guarded } = await permit(call, 'blob-put', blobNeed('write', name))
  await conditionally(
    call,
    () => blobs.stat(name, { signal }),
    (ifVersion) =>
      bodies.transfer(
        response,
        length === undefined || isGzip(request) ? undefined : Number(length),
        async (transfer) => {
          const body = guarded(bodies.stream(request, response, transfer))
          const info = await blobs.put(name, body, { ifVersion, type, signal })
          sendJson(response, 200, info, { etag: etagOf(info.version) })
        },
      ),
  )
}

/** `DELETE /v1/blobs/{name}`. */
export async function deleteBlob(call: Call): Promise<void> {
  call.query.allow()
  const name = nameOf(call.key)
  const { blobs, signal } = await permit(call, 'blob-delete', blobNeed('write', name))
  await conditionally(
    call,
    () => blobs.stat(name, { signal }),
    async (ifVersion) =>
      sendJson(call.response, 200, { existed: await blobs.delete(name, { ifVersion, signal }) }),
  )
}

/** `POST /v1/blob-gc/resume`: resumes garbage collection after the metadata was restored or recovered. */
export async function resumeBlobCollection(call: Call): Promise<void> {
  call.query.allow()
  const { blobs, signal } = await permit(call, 'blob-resume-gc', blobPrefixNeed('admin', ''))
  await blobs.resumeCollection({ signal })
  call.access.allowed(call.caller, 'blob-resume-gc', '')
  call.response.writeHead(204, HEADERS).end()
}

/** Evaluates the preconditions, and writes unless the blob has changed since. */
async function conditionally(
  call: Call,
  stat: () => Promise<BlobInfo | undefined>,
  write: (ifVersion: number | undefined) => Promise<void>,
): Promise<void> {
  const { match, noneMatch } = preconditionsOf(call.request)
  const isConditional =
    (match ?? noneMatch ?? call.request.headers['if-unmodified-since']) !== undefined
  const current = isConditional ? ((await stat()) ?? { version: 0 }) : undefined
  if (current !== undefined && !passesConditions(call, current)) return
  try {
    await write(current?.version)
  } catch (error) {
    if (!isQuorateError(error, 'CONFLICT')) throw error
    sendJson(call.response, 412, { error: { code: 'CONFLICT', message: error.message } })
  }
}

function headersOf({
  name,
  type = '',
  sizeBytes,
  version,
  modifiedMs,
  sha256,
}: BlobInfo): Record<string, string | number> {
  return {
    ...DOWNLOAD_HEADERS,
    'content-disposition': `attachment; filename*=UTF-8''${fileNameOf(name)}`,
    // A program can store any string as the type.
    'content-type': /^[\w.+-]+\/[ -~]+$/.test(type) ? type : 'application/octet-stream',
    'content-length': sizeBytes,
    etag: etagOf(version),
    'last-modified': new Date(modifiedMs).toUTCString(),
    'repr-digest': `sha-256=:${Buffer.from(sha256, 'hex').toString('base64')}:`,
  }
}

/** The last segment of a blob's name, encoded as RFC 8187 requires. */
function fileNameOf(name: string): string {
  const last = name.split(/[/\\]/).findLast((segment) => segment !== '') ?? 'blob'
  return encodeURIComponent(last).replaceAll(
    /['()*]/g,
    (sign) => `%${sign.charCodeAt(0).toString(16)}`,
  )
}

function nameOf(bytes: Uint8Array = new Uint8Array(0)): string {
  const name = textOf(bytes)
  if (name !== undefined) return name
  throw new QuorateError('INVALID_ARGUMENT', 'the name of a blob must be percent-encoded UTF-8')
}

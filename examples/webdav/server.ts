// The methods of WebDAV (RFC 4918) over a blob store. Files and listings are streamed.
import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import { createServer } from 'node:http'
import { pipeline } from 'node:stream/promises'
import type { BlobInfo, Blobs } from '@quorate/blobs'
import type { ErrorCode } from '@quorate/core'
import { isQuorateError } from '@quorate/core'
import { HttpError, etagOf, failedCondition, pathOf, propertiesOf, rangeOf } from './protocol.ts'
import { children, find, isFolder, remove, transfer } from './tree.ts'

interface Call {
  readonly blobs: Blobs
  readonly request: IncomingMessage
  readonly response: ServerResponse
  readonly path: string
  readonly item: BlobInfo | undefined
}

const METHODS: Readonly<Record<string, (call: Call) => Promise<void>>> = {
  OPTIONS: async ({ response }) => void response.writeHead(200, { dav: '1' }).end(),
  PROPFIND: propfind,
  GET: get,
  HEAD: get,
  PUT: put,
  MKCOL: mkcol,
  DELETE: deleteItem,
  COPY: copyOrMove,
  MOVE: copyOrMove,
}
const STATUSES: Partial<Record<ErrorCode, number>> = {
  CONFLICT: 412,
  LIMIT_EXCEEDED: 400,
  NO_SPACE: 507,
}

/** A server without authentication, for the loopback interface. */
export function webdavServer(blobs: Blobs): Server {
  // An upload may take longer than Node's default of five minutes.
  return createServer({ requestTimeout: 0 }, (request, response) => {
    handle(blobs, request, response).catch((error: unknown) => {
      if (response.headersSent) return void response.destroy()
      const status =
        error instanceof HttpError
          ? error.status
          : isQuorateError(error)
            ? (STATUSES[error.code] ?? 503)
            : 500
      response.writeHead(status, {
        'content-type': 'text/plain; charset=utf-8',
        connection: 'close',
      })
      response.end(`${String(error)}\n`)
    })
  })
}

async function handle(
  blobs: Blobs,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  // A web page could otherwise reach this server by DNS rebinding.
  if (!/^(localhost|127\.0\.0\.1)(:\d+)?$/.test(request.headers.host ?? ''))
    throw new HttpError(403, 'use localhost or 127.0.0.1')
  response.setHeader('allow', Object.keys(METHODS).join(', '))
  const method = METHODS[request.method ?? '']
  if (method === undefined) throw new HttpError(405, 'this method is not supported')
  const path = pathOf(request.url ?? '')
  const item = await find(blobs, path)
  const failed = failedCondition(request.headers, item)
  if (failed === undefined) await method({ blobs, request, response, path, item })
  else if (failed === 'If-None-Match' && method === get)
    response.writeHead(304, { etag: etagOf(existing(item)) }).end()
  else throw new HttpError(412, `${failed} does not hold`)
}

async function propfind({ blobs, request, response, item }: Call): Promise<void> {
  const target = existing(item)
  const { depth } = request.headers
  if (isFolder(target) && depth !== '0' && depth !== '1')
    throw new HttpError(403, 'use Depth: 0 or 1')
  response.writeHead(207, { 'content-type': 'application/xml; charset=utf-8' })
  await pipeline(async function* () {
    yield `<?xml version="1.0"?><multistatus xmlns="DAV:">${propertiesOf(target)}`
    if (depth === '1') for await (const child of children(blobs, target)) yield propertiesOf(child)
    yield '</multistatus>'
  }, response)
}

async function get({ blobs, request, response, path, item }: Call): Promise<void> {
  const file = existing(item)
  if (isFolder(file)) throw new HttpError(405, 'list a folder with PROPFIND')
  const range = rangeOf(request.headers, file)
  const found = await blobs.get(path, range)
  // The range and the conditions were evaluated for a version that has just been replaced.
  if (found?.info.version !== file.version) return handle(blobs, request, response)
  response.writeHead(range ? 206 : 200, {
    etag: etagOf(file),
    'accept-ranges': 'bytes',
    'content-type': file.type ?? 'application/octet-stream',
    'content-security-policy': 'sandbox',
    'content-length': range ? range.end - range.start : file.sizeBytes,
    ...(range && { 'content-range': `bytes ${range.start}-${range.end - 1}/${file.sizeBytes}` }),
  })
  if (request.method === 'HEAD') response.end()
  else await pipeline(found.body, response)
}

async function put({ blobs, request, response, path, item }: Call): Promise<void> {
  const { headers } = request
  if (item !== undefined && isFolder(item)) throw new HttpError(405, 'this is a folder')
  if ('content-range' in headers) throw new HttpError(400, 'send the whole file')
  const { 'content-encoding': content = 'identity', 'transfer-encoding': transfer = 'chunked' } =
    headers
  if (`${content} ${transfer}`.toLowerCase() !== 'identity chunked')
    throw new HttpError(415, 'send the file without compression')
  await requireParent(blobs, path)
  const ifVersion =
    'if-match' in headers || 'if-none-match' in headers ? (item?.version ?? 0) : undefined
  const info = await blobs.put(path, request, { ifVersion, type: headers['content-type'] })
  response.writeHead(item ? 204 : 201, { etag: etagOf(info) }).end()
}

async function mkcol({ blobs, request: { headers }, response, path, item }: Call): Promise<void> {
  if (item !== undefined) throw new HttpError(405, 'this name exists')
  if (Number(headers['content-length']) > 0) throw new HttpError(415, 'MKCOL takes no body')
  await requireParent(blobs, path)
  await blobs.put(`${path}/`, '', { ifVersion: 0 })
  response.writeHead(201).end()
}

async function deleteItem({ blobs, response, path, item }: Call): Promise<void> {
  if (path === '') throw new HttpError(403, 'the root cannot be deleted')
  await remove(blobs, existing(item))
  response.writeHead(204).end()
}

async function copyOrMove({
  blobs,
  request: { method, headers },
  response,
  path,
  item,
}: Call): Promise<void> {
  const source = existing(item)
  const destination = String(headers.destination)
  const to = pathOf(destination)
  if (URL.canParse(destination) && new URL(destination).host !== headers.host)
    throw new HttpError(502, 'the destination is on another server')
  if (`${to}/`.startsWith(`${path}/`) || path.startsWith(`${to}/`))
    throw new HttpError(403, 'source and destination overlap')
  await requireParent(blobs, to)
  const replaced = await find(blobs, to)
  if (replaced && headers.overwrite === 'F') throw new HttpError(412, 'the destination exists')
  // A file replaces a file atomically.
  if (replaced && (isFolder(replaced) || isFolder(source))) await remove(blobs, replaced)
  await transfer(
    blobs,
    source,
    to,
    method === 'MOVE' ? 'move' : headers.depth === '0' ? 'shallow' : 'copy',
  )
  response.writeHead(replaced ? 204 : 201).end()
}

function existing(item: BlobInfo | undefined): BlobInfo {
  if (item === undefined) throw new HttpError(404, 'no such file or folder')
  return item
}

async function requireParent(blobs: Blobs, path: string): Promise<void> {
  const parent = await find(blobs, path.slice(0, path.lastIndexOf('/')))
  if (parent === undefined || !isFolder(parent))
    throw new HttpError(409, 'create the parent folder first')
}

// The requests that the service answers. Every host has all notes, whichever one took them.
import { createServer } from 'node:http'
import { isQuorateError } from 'quorate/core'

const NOTE_BYTES_MAX = 1_000_000

/** What a client did wrong, by error code. With any other code the service is at fault, or short of hosts. */
const statuses = new Map([
  ['INVALID_ARGUMENT', 400],
  ['LIMIT_EXCEEDED', 413],
])

/** @param {import('quorate').Kv} kv */
export function createService(kv) {
  return createServer((request, response) => {
    answer(kv, request).then(
      ({ status, body }) => {
        response.writeHead(status, { 'content-type': 'text/plain; charset=utf-8' }).end(body)
      },
      (error) => {
        const { code, retryable } = isQuorateError(error) ? error : { code: 'FAILED' }
        // A limit may be that of a queue, which is full for a moment.
        const status = retryable ? 503 : (statuses.get(code) ?? 503)
        response.writeHead(status).end(`${code}: ${error.message}\n`)
      },
    )
  })
}

/**
 * @param {import('quorate').Kv} kv
 * @param {import('node:http').IncomingMessage} request
 * @returns {Promise<{ status: number, body?: string | Uint8Array }>}
 */
async function answer(kv, request) {
  const [path] = (request.url ?? '/').split('?')
  const key = `note${path}`
  switch (request.method) {
    case 'HEAD':
    case 'GET': {
      const entry = await kv.get(key)
      return entry === undefined ? { status: 404 } : { status: 200, body: entry.value }
    }
    case 'PUT': {
      const note = await read(request)
      if (note === undefined)
        return { status: 413, body: `a note has at most ${NOTE_BYTES_MAX} bytes\n` }
      await kv.put(key, note)
      return { status: 204 }
    }
    case 'DELETE':
      return { status: (await kv.delete(key)) ? 204 : 404 }
    default:
      return { status: 405 }
  }
}

/**
 * What a request carries; `undefined` where that is too much.
 * @param {import('node:http').IncomingMessage} request
 */
async function read(request) {
  if (Number(request.headers['content-length']) > NOTE_BYTES_MAX) return undefined
  const parts = []
  let bytes = 0
  for await (const part of request) {
    bytes += part.length
    // The rest is read too, and dropped: a client listens once it has sent all.
    if (bytes <= NOTE_BYTES_MAX) parts.push(part)
  }
  return bytes > NOTE_BYTES_MAX ? undefined : Buffer.concat(parts)
}

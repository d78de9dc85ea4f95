// Sends malformed, oversized and aborted HTTP requests to a server that a test has started on loopback.
import { connect } from 'node:net'

const METHODS = ['GET', 'HEAD', 'POST', 'PUT', 'DELETE', 'OPTIONS', 'PROPFIND', 'MKCOL', 'COPY']
const NAMES = [
  '',
  'x'.repeat(9_000),
  '%',
  '%ff',
  '%00',
  '..%2f..',
  '__proto__',
  'é',
  '?url=%ff&user=%&shards=1e999&__proto__=1',
]
const SILENCE_MS = 20_000
const UPGRADE = 'connection: upgrade\r\nupgrade: websocket\r\n'

/**
 * Appends each bad name to each path, and tries every method.
 *
 * @returns The requests that got a server error, or no response although they were small and complete.
 */
export async function sendBadRequests(port: number, paths: readonly string[]): Promise<string[]> {
  const faults: string[] = []
  const head = (line: string, headers = '', host = `127.0.0.1:${port}`): string =>
    `${line} HTTP/1.1\r\nhost: ${host}\r\n${headers}\r\n`
  const withBody = (line: string, body: string, length = body.length): string =>
    head(line, `content-type: application/json\r\ncontent-length: ${length}\r\n`) + body

  async function send(request: string): Promise<void> {
    const status = await statusOf(port, request)
    // A server may close the connection instead of reading a large request.
    if (status === undefined ? request.length < 10_000 : status >= 500)
      faults.push(`${status ?? 'no response'}: ${request.slice(0, 60)}`)
  }

  for (const target of ['*', '//', 'http://[/', 'http://127.0.0.1/', `/${'x'.repeat(20_000)}`])
    await send(head(`GET ${target}`))
  await send(head('GET /', '', 'localhost:99999'))
  for (const path of paths) {
    for (const name of NAMES)
      await Promise.all(METHODS.map((method) => send(head(`${method} ${path}${name}`))))
    for (const line of [`POST ${path}body`, `PUT ${path}body`]) {
      await send(withBody(line, '{"unclosed'))
      await send(withBody(line, 'x'.repeat(2_000_000)))
      await abort(port, withBody(line, 'the beginning', 1_000))
    }
    await abort(port, head(`GET ${path}`))
    await abort(port, head(`GET ${path}`, UPGRADE))
  }
  return faults
}

function statusOf(port: number, request: string): Promise<number | undefined> {
  return new Promise((resolve) => {
    const socket = connect(port, '127.0.0.1').on('error', () => {})
    socket.on('close', () => resolve(undefined)).write(request)
    socket.setTimeout(SILENCE_MS, () => socket.destroy())
    socket.once('data', (bytes) => {
      resolve(Number(String(bytes).split(' ')[1]))
      socket.destroy()
    })
  })
}

/** Resets the connection as soon as the request is sent. */
function abort(port: number, request: string): Promise<unknown> {
  return new Promise((resolve) => {
    const socket = connect(port, '127.0.0.1').on('error', () => {})
    socket.on('close', resolve).write(request, (error) => error || socket.resetAndDestroy())
  })
}

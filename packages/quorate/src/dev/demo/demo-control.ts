// How commands reach the demo that runs on a data directory: through a socket in it. The demo signals its own child
// processes, which keep their numbers until it has seen them end: no other process can be hit.
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { rm } from 'node:fs/promises'
import type { IncomingMessage } from 'node:http'
import { createServer, request } from 'node:http'
import { join, relative, resolve } from 'node:path'
import { text } from 'node:stream/consumers'
import type { Closeable, ErrorCode } from '@quorate/core'
import { QuorateError } from '@quorate/core'
import { sendError, sendJson } from '../../server/http/answer.ts'
import type { HostAction, LocalCluster } from '../supervisor/local-cluster.ts'

const ACTIONS: readonly HostAction[] = ['kill', 'restart', 'pause', 'resume']
/** Most bytes of a socket's path: macOS takes 103, Linux 107. */
const PATH_BYTES_MAX = 103

/** Where the demo on a data directory listens. */
function socketOf(data: string): string {
  const path = join(resolve(data), 'demo.sock')
  if (process.platform === 'win32') {
    return `\\\\.\\pipe\\quorate-${createHash('sha256').update(path).digest('hex')}`
  }
  const [shortest = path] = [path, relative('', path)].sort((a, b) => a.length - b.length)
  if (Buffer.byteLength(shortest) <= PATH_BYTES_MAX) return shortest
  throw new QuorateError('INVALID_OPTIONS', `the socket path is too long: ${path}`)
}

/**
 * Answers commands about the hosts of a demo.
 *
 * @throws where the data directory can have no socket
 */
export async function serveDemo(
  data: string,
  cluster: Pick<LocalCluster, 'act'>,
): Promise<Pick<Closeable, 'close'>> {
  /** One request at a time: a host cannot be restarted and killed at once. */
  let lane: Promise<void> = Promise.resolve()
  const act = async ({ method, url = '' }: IncomingMessage): Promise<readonly string[]> => {
    const [, asked, id = ''] = url.split('/')
    const action = ACTIONS.find((one) => one === asked)
    if (method !== 'POST' || action === undefined) {
      throw new QuorateError('NOT_SUPPORTED', 'the demo runs a different release: restart it')
    }
    await cluster.act(action, id)
    return [id]
  }
  const server = createServer((incoming, response) => {
    lane = lane
      .then(() => act(incoming))
      .then(
        (hosts) => sendJson(response, 200, { hosts }),
        (error: unknown) => sendError(response, error),
      )
  })
  const path = socketOf(data)
  // A demo that was killed has left its own.
  if (process.platform !== 'win32') await rm(path, { force: true })
  await once(server.listen(path), 'listening')
  return {
    async close() {
      server.closeAllConnections()
      await new Promise((done) => server.close(done))
    },
  }
}

/**
 * Has the demo on a data directory do something to one of its hosts.
 *
 * @throws QuorateError `UNAVAILABLE` where none runs, and the errors of {@link LocalCluster.act}
 */
export async function askDemo(data: string, action: HostAction, id: string): Promise<void> {
  const socketPath = socketOf(data)
  const path = `/${action}/${encodeURIComponent(id)}`
  const sent = request({ socketPath, method: 'POST', path, agent: false })
  let answer: string
  try {
    const [response] = (await once(sent.end(), 'response')) as [IncomingMessage]
    if (response.statusCode === 200) return void response.resume()
    answer = await text(response)
  } catch (cause) {
    const message = `no demo runs in ${resolve(data)}: start it with "quorate demo", or name its directory with --data`
    throw new QuorateError('UNAVAILABLE', message, { cause })
  }
  const { error } = JSON.parse(answer) as { error: { code: ErrorCode; message: string } }
  throw new QuorateError(error.code, error.message)
}

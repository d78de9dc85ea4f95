// One address for the dashboard of the demo, whichever host is killed or paused: each request goes to a host that
// answers. Headers pass unchanged, so the host checks names, origins and users as for its own port.
import { once } from 'node:events'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { createServer, get, request as requestTo } from 'node:http'
import type { AddressInfo } from 'node:net'
import { pipeline } from 'node:stream/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Closeable } from '@quorate/core'
import { FollowedServer } from '@quorate/cluster/internal'
import { QuorateError, silentLogger, systemClock } from '@quorate/core'
import { sendError } from '../../server/http/answer.ts'
import { failAsEvent } from '../../server/http/event-stream.ts'
import { urlHost } from '../../net/address.ts'
import type { DemoRoutes } from './demo-http.ts'
import { sendWebFile } from './demo-http.ts'

/** A host that does not answer a probe within this time counts as paused. */
const PROBE_MS = 5_000
/** The other hosts are probed once the current one has not answered for so long. */
const HEAD_START_MS = 300

/** The address that stays. */
export interface DashboardProxy extends Pick<Closeable, 'close'> {
  readonly origin: string
}

/** Serves the demo's routes and the consoles at `origins` on `port`, or on a free port if that one is in use. */
export async function dashboardProxy(
  origins: () => readonly string[],
  routes: DemoRoutes,
  port: number,
  bind: string,
): Promise<DashboardProxy> {
  let current: string | undefined
  // Hosts differ a little in what they know: the page stays with one while that answers about as fast as the others.
  const choose = async (): Promise<string> => {
    let isChosen = false
    const probes = origins().map(async (origin) => {
      if (current !== undefined && origin !== current) await sleep(HEAD_START_MS)
      if (!isChosen) await probe(origin)
      return origin
    })
    current = await Promise.any(probes)
    isChosen = true
    return current
  }
  const handle = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
    if (await routes(request, response)) return
    const origin = await choose().catch(() => undefined)
    if (origin === undefined) {
      // The page has the buttons that start the hosts again.
      if (request.url === '/' && (await sendWebFile(response, '/'))) return
      throw new QuorateError('UNAVAILABLE', 'no host of the demo answers')
    }
    await forward(origin, request, response).catch((cause: unknown) => {
      throw new QuorateError('OUTCOME_UNKNOWN', 'the host failed during this request', { cause })
    })
  }
  const server = createServer((request, response) => {
    handle(request, response).catch((error: unknown) => {
      if (!failAsEvent(response, error)) sendError(response, error)
    })
  })
  const followed = new FollowedServer(server, { clock: systemClock(), logger: silentLogger })
  const close = (): Promise<void> => followed.close(0)
  await once(server.listen(port, bind), 'listening').catch(() =>
    once(server.listen(0, bind), 'listening'),
  )
  return { origin: `http://${urlHost(bind)}:${(server.address() as AddressInfo).port}`, close }
}

function probe(origin: string): Promise<void> {
  return new Promise((resolve, reject) => {
    get(`${origin}/livez`, { agent: false, signal: AbortSignal.timeout(PROBE_MS) }, (answer) => {
      answer.resume()
      resolve()
    }).on('error', reject)
  })
}

/** Sends a request once: a write whose host fails may have been applied. */
async function forward(
  origin: string,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  if (response.destroyed) return
  const { method, url: path, headers } = request
  const sent = requestTo(origin, { method, path, headers, agent: false })
  response.once('close', () => sent.destroy())
  const watchdog = setInterval(() => void probe(origin).catch(() => sent.destroy()), PROBE_MS)
  try {
    const answer = await new Promise<IncomingMessage>((resolve, reject) => {
      request.pipe(sent.on('response', resolve).on('error', reject))
    })
    // The host keeps idle connections for longer than this server, so a client would reuse one that is closing.
    delete answer.headers['keep-alive']
    await pipeline(answer, response.writeHead(answer.statusCode ?? 502, answer.headers))
  } finally {
    clearInterval(watchdog)
  }
}

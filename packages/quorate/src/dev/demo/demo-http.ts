// The routes that only the demo has: its controls and the lab. The demo process serves them, so no host can expose them.
import { readFile } from 'node:fs/promises'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { extname } from 'node:path'
import { QuorateError } from '@quorate/core'
import { presentedAuthorization } from '../../server/auth/page-credentials.ts'
import type { Session } from '../../server/console/view.ts'
import { send, sendJson } from '../../server/http/answer.ts'
import { Bodies } from '../../server/http/body.ts'
import { readObject } from '../../server/http/hosts-http.ts'
import { checkOrigin } from '../../server/http/origin.ts'
import { rawUrl } from '../../server/http/url-bytes.ts'
import type { Credentials, DemoActions } from './demo-actions.ts'
import type { DemoAction } from './demo-view.ts'

const TYPES: Readonly<Record<string, string>> = {
  '.html': 'text/html',
  '.css': 'text/css',
  '.js': 'text/javascript',
}
const FILE = /^\/(?:dashboard\.js|style\.css|lab\/(?:[\w.-]+\.(?:html|css|js))?)$/
const ASK_MS = 5_000
/** How long a host's confirmation lets a user read the state. Every action asks again. */
const CONFIRMED_MS = 10_000

/** Handles a request and resolves with `true`, or leaves it to a host. */
export type DemoRoutes = (request: IncomingMessage, response: ServerResponse) => Promise<boolean>

/** @param origins - the HTTP origins of the running hosts */
export function demoRoutes(
  actions: Pick<DemoActions, 'view' | 'run'>,
  origins: () => readonly string[],
  names: readonly string[],
): DemoRoutes {
  const bodies = new Bodies()
  const authorize = adminCheck(origins)
  return async (request, response) => {
    // Tells the page to show the controls.
    response.setHeader('quorate-demo', 'true')
    const { path } = rawUrl(request.url ?? '/')
    if (request.method === 'GET' && FILE.test(path)) return sendWebFile(response, path)
    if (path !== '/api/demo') return false
    checkOrigin(request, names)
    const user = await authorize(request)
    if (request.method === 'POST') {
      const body = await readObject(bodies, request, response)
      if (Object.values(body).some((value) => typeof value !== 'string'))
        throw new QuorateError('INVALID_ARGUMENT', 'the fields of an action must be strings')
      await actions.run(body as DemoAction, user)
    }
    sendJson(response, 200, actions.view())
    return true
  }
}

/** Sends a file of the console or the lab; resolves with whether it exists. */
export async function sendWebFile(response: ServerResponse, path: string): Promise<boolean> {
  const name = path.replace(/\/$/, '/index.html')
  const body = await readFile(new URL(`./web${name}`, import.meta.url)).catch(() => undefined)
  if (body !== undefined) send(response, 200, `${TYPES[extname(name)]}; charset=utf-8`, body)
  return body !== undefined
}

/**
 * Asks the hosts whether a request is an admin's. If none can tell, an earlier confirmation stands: whoever has
 * stopped the majority must be able to start it again.
 */
function adminCheck(
  origins: () => readonly string[],
): (request: IncomingMessage) => Promise<Credentials> {
  const confirmed = new Map<
    string | undefined,
    { readonly user: Credentials; readonly atMs: number }
  >()
  return async (request) => {
    const [{ method }, authorization] = [request, presentedAuthorization(request)]
    const before = confirmed.get(authorization)
    if (before !== undefined && method !== 'POST' && performance.now() - before.atMs < CONFIRMED_MS)
      return before.user
    const headers: Credentials = authorization === undefined ? {} : { authorization }
    const session = await Promise.any(origins().map((origin) => askSession(origin, headers))).catch(
      () => undefined,
    )
    if (session === undefined) {
      const earlier = confirmed.get(authorization) ?? confirmed.get(undefined)
      if (earlier !== undefined) return earlier.user
      throw new QuorateError(
        'UNAVAILABLE',
        'no host can check your permissions: use "quorate restart" or "quorate resume"',
      )
    }
    // Whatever the verdict, it replaces the knowledge that the cluster has no users.
    confirmed.delete(undefined)
    confirmed.delete(authorization)
    if (session === 'refused')
      throw new QuorateError('UNAUTHORIZED', 'the demo controls need an admin')
    const user = session.user === undefined ? {} : headers
    confirmed.set(user['authorization'], { user, atMs: performance.now() })
    return user
  }
}

async function askSession(origin: string, headers: Credentials): Promise<Session | 'refused'> {
  const response = await fetch(`${origin}/api/console/admin`, {
    headers,
    signal: AbortSignal.timeout(ASK_MS),
  })
  const session = (await response.json()) as Session
  if (response.ok) return session
  if (response.status === 401 || response.status === 403) return 'refused'
  throw new QuorateError('UNAVAILABLE', `${origin} responded with status ${response.status}`)
}

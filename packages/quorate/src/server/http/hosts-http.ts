// The requests of hosts over HTTP: one that wants to join, one that has left, and whether one can be reached.
// The command's hosts and those of `openStore` answer them in the same way.
import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import { createServer } from 'node:http'
import type { Server as SecureServer } from 'node:https'
import { createServer as createSecureServer } from 'node:https'
import type { TlsOptions } from 'node:tls'
import { checkId, QuorateError, isQuorateError } from '@quorate/core'
import { HOSTS_PATH } from '../../membership/join.ts'
import { sendError, sendJson, sendSignIn } from './answer.ts'
import { Bodies, bodyText } from './body.ts'
import { rawUrl } from './url-bytes.ts'
import type { KvAccess, KvCaller } from '@quorate/kv'
import type { SignIn } from '../auth/sign-in.ts'
import type { Access } from '../auth/access.ts'
import { checkAdmin, refused } from '../auth/access.ts'
import { isPeerAddress, isWebSocketUrl } from '../../net/address.ts'
import type { HostDirectory, JoinRequest } from '../../membership/host-directory.ts'

/** Most bytes of such a request, and of a write from the dashboard. */
const BODY_BYTES_MAX = 65_536
const HEADERS_TIMEOUT_MS = 5_000

/** The part of a directory that answers. */
export type Admission = Pick<HostDirectory, 'hosts' | 'answers' | 'join' | 'forget'>

interface JoinContext {
  readonly directory: Admission | undefined
  /** Who may connect at all. */
  readonly access: Access
  readonly users: KvAccess
  readonly signIn: SignIn
  readonly tls: TlsOptions | undefined
}

/** A server that only admits hosts and removes them, where there is a directory: without the dashboard. */
export function createJoinHttp(context: JoinContext): Server | SecureServer {
  const { directory, access, users, signIn, tls } = context
  const bodies = new Bodies()
  const answer = async (
    admission: Admission,
    request: IncomingMessage,
    response: ServerResponse,
  ): Promise<void> => {
    const refusal = access.networkRefusal?.(request)
    if (refusal !== undefined) throw refusal
    if (access.callerOf(request) === undefined) {
      signIn.rejectExpiredCertificate(request)
      throw refused()
    }
    const caller = signIn.isNeeded ? await signIn.callerOf(request) : undefined
    if (signIn.isNeeded && caller === undefined) return sendSignIn(response)
    checkAdmin(users, caller, 'hosts')
    await changeHosts({ directory: admission, access: users, caller }, bodies, request, response)
  }
  const onRequest = (request: IncomingMessage, response: ServerResponse): void => {
    if (directory !== undefined && rawUrl(request.url ?? '/').path === HOSTS_PATH) {
      answer(directory, request, response).catch((error: unknown) => sendError(response, error))
      return
    }
    response.writeHead(426, { connection: 'close', 'content-length': 0 }).end()
  }
  const server = tls === undefined ? createServer(onRequest) : createSecureServer(tls, onRequest)
  server.headersTimeout = HEADERS_TIMEOUT_MS
  return server
}

/** What the members of a cluster are changed with. */
interface HostChange {
  readonly directory: Admission
  readonly access: KvAccess
  /** The user that asks for it. */
  readonly caller: KvCaller | undefined
}

/** Admits a host, or removes one that has left. */
export async function changeHosts(
  { directory, access, caller }: HostChange,
  bodies: Bodies,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  // Every browser sends its page's origin with these methods.
  if (request.headers.origin !== undefined) {
    throw new QuorateError('UNAUTHORIZED', 'web pages cannot change the members of the cluster')
  }
  if (request.method === 'GET') {
    const asked = rawUrl(request.url ?? '/').query.text('id') ?? ''
    const listed = directory.hosts.some(({ id, gone }) => id === asked && gone !== true)
    return sendJson(response, 200, { id: asked, listed, reachable: directory.answers(asked) })
  }
  const { id, peer, fresh, rejoin, expected } = await readObject(bodies, request, response)
  const host = checkId(id, "a host's name")
  if (request.method === 'DELETE') {
    await directory.forget(host)
    access.allowed(caller, 'host-forget', host)
    return sendJson(response, 200, { id: host })
  }
  if (request.method !== 'POST' || !isPeerAddress(peer)) {
    throw new QuorateError('INVALID_ARGUMENT', 'a host joins with {"id": "…", "peer": "ws://…"}')
  }
  const asked: JoinRequest = {
    id: host,
    peer,
    fresh: fresh === true,
    rejoin: rejoin === true,
    // It is compared and shown, and nothing else.
    expected: typeof expected === 'object' && expected !== null ? expected : {},
  }
  const answer = await directory.join(asked).catch((cause: unknown) => {
    // Only the transport knows which other schemes it can dial.
    if (isWebSocketUrl(peer) || !isQuorateError(cause, 'INVALID_OPTIONS')) throw cause
    throw new QuorateError('INVALID_ARGUMENT', cause.message, { cause })
  })
  access.allowed(caller, 'host-join', host)
  sendJson(response, 200, answer)
}

/** The JSON object that a request carries. */
export async function readObject(
  bodies: Bodies,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<Readonly<Record<string, unknown>>> {
  const text = bodyText(await bodies.readJson(request, response, BODY_BYTES_MAX))
  try {
    const value: unknown = JSON.parse(text)
    if (typeof value === 'object' && value !== null) return value as Record<string, unknown>
  } catch {
    // Reported below, as for JSON of another form.
  }
  throw new QuorateError('INVALID_ARGUMENT', 'a write is a JSON object')
}

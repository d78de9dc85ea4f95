// The host's HTTP server: probes and metrics, the API for any language, the dashboard's files and JSON, and
// the requests of joining hosts. Without TLS it answers only under IP addresses, localhost and names that it
// was given, so that no other site reaches it by DNS rebinding; pages of other origins are refused.
import { readFile } from 'node:fs/promises'
import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import { createServer } from 'node:http'
import type { Server as SecureServer } from 'node:https'
import { createServer as createSecureServer } from 'node:https'
import { dirname, join } from 'node:path'
import type { TlsOptions } from 'node:tls'
import { fileURLToPath } from 'node:url'
import type { HostedBlobs } from '@quorate/blobs'
import type { ProbedHost } from '@quorate/cluster/internal'
import { METRICS_TYPE, Probes, callBudgetOf } from '@quorate/cluster/internal'
import { QuorateError, defined, silentLogger, systemClock } from '@quorate/core'
import { fairPool, requestBudget } from '@quorate/core/internal'
import type { HostedKv, KvUserStore } from '@quorate/kv'
import type { ServiceAccess } from '@quorate/kv/internal'
import { serviceAccess } from '@quorate/kv/internal'
import { send, sendError, sendJson, sendSignIn } from './answer.ts'
import type { Api } from './api.ts'
import { createApi } from './api.ts'
import { Bodies } from './body.ts'
import { failAsEvent } from './event-stream.ts'
import { checkOrigin } from './origin.ts'
import { accessRecords } from './records.ts'
import { ResponseMemory } from './response-memory.ts'
import { StoreWarnings } from './store-warnings.ts'
import { TIMER_CHANGES } from './timers.ts'
import { rawUrl } from './url-bytes.ts'
import { textOf } from '../../json/bytes-json.ts'
import type { Access } from '../auth/access.ts'
import { checkAdmin, refused } from '../auth/access.ts'
import type { Admission } from './hosts-http.ts'
import { changeHosts, readObject } from './hosts-http.ts'
import { HOSTS_PATH } from '../../membership/join.ts'
import { KnownUsers } from '../permissions/known-users.ts'
import { endPageSignIn, startPageSignIn } from './page-sign-in.ts'
import type { SignIn } from '../auth/sign-in.ts'
import type { Call } from './call.ts'

const FILES: Readonly<Record<string, readonly [file: string, type: string]>> = {
  '/': ['index.html', 'text/html; charset=utf-8'],
  '/style.css': ['style.css', 'text/css; charset=utf-8'],
  '/dashboard.js': ['dashboard.js', 'text/javascript; charset=utf-8'],
  '/v1/openapi.json': ['openapi.json', 'application/json'],
}

/** The console's POST routes. */
const CONSOLE_ACTIONS = new Map<string, (call: Call) => Promise<object>>([
  ...TIMER_CHANGES,
  ['/api/records', accessRecords],
])

/** What the last known users may read without a quorum, besides the metrics. */
const DIAGNOSIS: ReadonlySet<string> = new Set([
  ...Object.keys(FILES),
  '/api/cluster',
  '/api/console/state',
])

/** Above the 60 s of common load balancers, which respond with 502 if the host closes an idle connection first. */
const KEEP_ALIVE_MS = 75_000
const WATCHES_MAX = 1_000

/** What the HTTP side shows. */
export interface HttpContext {
  readonly kv: HostedKv
  readonly blobs?: HostedBlobs | undefined
  /** The custom stores, by name. */
  readonly stores?: Call['stores'] | undefined
  /** Who may ask. */
  readonly access: Access
  /** Finds out for which user a request is made. */
  readonly signIn: SignIn
  /** Names under which it is reached without TLS, besides addresses and localhost. */
  readonly names: readonly string[]
  /** What probes and monitoring systems get. */
  readonly monitor: ProbedHost & {
    /** Its metrics as text. */
    metrics(): string
  }
  /** The state of the cluster. */
  view(): Promise<object>
  /** The console's JSON documents, by path. */
  readonly consoleRoutes?: ReadonlyMap<string, (call: Call) => Promise<object>> | undefined
  /** The members of the cluster; `undefined` if no host can join. */
  readonly directory: Admission | undefined
}

/** Makes the server, with TLS where there are certificates; it does not listen yet. */
export function createHttp(context: HttpContext, tls?: TlsOptions): Server | SecureServer {
  const side = new HttpSide(context)
  const onRequest = (request: IncomingMessage, response: ServerResponse): void => {
    side.handle(request, response).catch((error: unknown) => sendError(response, error))
  }
  const server = tls === undefined ? createServer(onRequest) : createSecureServer(tls, onRequest)
  server.keepAliveTimeout = KEEP_ALIVE_MS
  // See `Bodies.limitTime`.
  if (context.blobs !== undefined) server.requestTimeout = 0
  // A client that asks before it sends a body is answered at once where that is too long.
  return server.on('checkContinue', onRequest)
}

class HttpSide {
  readonly #context: HttpContext
  readonly #api: Api
  readonly #bodies: Bodies
  readonly #watches = fairPool(WATCHES_MAX, performance)
  readonly #custom: Pick<Call, 'stores' | 'storeWarnings' | 'users'>
  readonly #budget: Call['budget']
  readonly #store: ServiceAccess
  readonly #probes: Probes

  constructor(context: HttpContext) {
    this.#context = context
    this.#probes = new Probes(context.monitor)
    this.#store = defined(serviceAccess(context.kv), 'the store runs on this host')
    const { kv, stores = new Map() } = context
    const storeWarnings = new StoreWarnings(kv.cluster?.host.logger ?? silentLogger)
    this.#custom = { stores, storeWarnings, users: new KnownUsers({ kv, clock: performance }) }
    const host = kv.cluster?.host ?? { clock: systemClock() }
    this.#budget = callBudgetOf(host)
    this.#bodies = new Bodies(requestBudget(this.#store.responses, host.clock))
    this.#api = createApi(this.#bodies)
  }

  async handle(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const memory = new ResponseMemory(this.#store.responses, response)
    try {
      await this.#route(request, response, memory)
    } catch (error) {
      if (!failAsEvent(response, error)) throw error
    } finally {
      memory.reads.close()
      memory.countUnread()
    }
  }

  async #route(
    request: IncomingMessage,
    response: ServerResponse,
    memory: ResponseMemory,
  ): Promise<void> {
    const { kv, blobs } = this.#context
    if (blobs !== undefined) this.#bodies.limitTime(request, response)
    const { path, query } = rawUrl(request.url ?? '/')
    const { access, directory, monitor, names, signIn, view } = this.#context
    const reads = request.method === 'GET' || request.method === 'HEAD'
    // Probes have no certificates, and learn nothing that was stored.
    const refusal = access.networkRefusal?.(request)
    const isOpen = (): boolean =>
      refusal === undefined && !signIn.isNeeded && access.callerOf(request) !== undefined
    const probe = reads ? this.#probes.respond(request.url ?? '/', isOpen) : undefined
    if (probe !== undefined)
      return send(response, probe.status, probe.type, Buffer.from(probe.body))
    if (refusal !== undefined) throw refusal
    if (access.callerOf(request) === undefined) {
      signIn.rejectExpiredCertificate(request)
      throw refused()
    }
    // Without TLS, browsers do not mark the images and scripts of other pages. This makes them withhold the response.
    // A browser never adds a token by itself, but a proxy that publishes values does.
    const hasToken = /^bearer /i.test(request.headers.authorization ?? '')
    if (signIn.isNeeded && !hasToken)
      response.setHeader('cross-origin-resource-policy', 'same-origin')
    if (reads && path === '/metrics') {
      const isAllowed = !signIn.isNeeded || (await signIn.monitorOf(request)) !== undefined
      return isAllowed ? sendMetrics(response, monitor.metrics()) : sendSignIn(response)
    }
    // Before a password is looked at: a page of another site must not try any.
    if (path !== HOSTS_PATH) checkOrigin(request, names)
    if (signIn.isNeeded && endPageSignIn(path, request, response, signIn.ttlMs)) return
    const method = reads && DIAGNOSIS.has(path) ? 'monitorOf' : 'callerOf'
    const caller = signIn.isNeeded ? await signIn[method](request) : undefined
    if (signIn.isNeeded && caller === undefined) return sendSignIn(response)
    memory.assign(caller?.user)
    this.#bodies.assign(request, caller?.user)
    if (path === HOSTS_PATH && directory !== undefined) {
      checkAdmin(kv.access, caller, 'hosts')
      const change = { directory, access: kv.access, caller }
      return changeHosts(change, this.#bodies, request, response)
    }
    if (caller !== undefined && path === '/') startPageSignIn(request, response)
    // All that follows is done with the rights of the user.
    const user = caller && signIn.onConnection(caller)
    const store = this.#store.forCaller(user, memory.reads)
    const scope = {
      ...this.#custom,
      kv: store,
      blobs,
      access: kv.access,
      caller: user,
      memory,
      budget: this.#budget,
      watches: this.#watches,
    }
    const answered = this.#api(scope, request, response, caller && signIn.ttlMs)
    if (answered !== undefined) return answered
    const file = Object.hasOwn(FILES, path) ? FILES[path] : undefined
    if (file !== undefined && reads) return sendFile(response, ...file)
    if (path === '/api/cluster' && reads) return sendJson(response, 200, await view())
    const action = request.method === 'POST' ? CONSOLE_ACTIONS.get(path) : undefined
    const route = reads ? this.#context.consoleRoutes?.get(path) : action
    if (route !== undefined) {
      const rest = { bodies: this.#bodies, key: new Uint8Array(0), signInTtlMs: undefined }
      return sendJson(response, 200, await route({ ...scope, request, response, query, ...rest }))
    }
    if (path === '/api/key' && reads) {
      return this.#readKey(store, query.bytes('key') ?? new Uint8Array(0), response)
    }
    if (path === '/api/key' && request.method === 'POST') {
      return this.#writeKey(store, request, response)
    }
    sendJson(response, 404, { error: { code: 'NOT_FOUND', message: 'there is nothing here' } })
  }

  async #readKey(store: KvUserStore, key: Uint8Array, response: ServerResponse): Promise<void> {
    const { kv } = this.#context
    const entry = await store.get(key, { timeoutMs: 3_000 })
    const found =
      entry === undefined
        ? {}
        : { value: textOf(entry.value) ?? `${entry.value.length} bytes`, version: entry.version }
    sendJson(response, 200, { shard: kv.shardOf(key), ...found })
  }

  async #writeKey(
    store: KvUserStore,
    request: IncomingMessage,
    response: ServerResponse,
  ): Promise<void> {
    const { kv } = this.#context
    const { key, value } = await readObject(this.#bodies, request, response)
    if (typeof key !== 'string' || typeof value !== 'string') {
      throw new QuorateError('INVALID_ARGUMENT', 'a write is {"key": "…", "value": "…"}')
    }
    const { version } = await store.put(key, value, { timeoutMs: 5_000 })
    sendJson(response, 200, { shard: kv.shardOf(key), value, version })
  }
}

function sendMetrics(response: ServerResponse, text: string): void {
  send(response, 200, METRICS_TYPE, Buffer.from(text))
}

async function sendFile(response: ServerResponse, name: string, type: string): Promise<void> {
  // Bundlers take a URL relative to the module for an asset import, and Next.js then fails on the style sheet.
  const body = await readFile(join(dirname(fileURLToPath(import.meta.url)), 'web', name))
  send(response, 200, type, body)
}

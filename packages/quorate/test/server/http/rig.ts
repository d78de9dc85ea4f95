// A store on this host with its HTTP side, and requests that arrive as they were written: `fetch` would
// change paths and headers. Every JSON answer has to fit the OpenAPI document.
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import type { IncomingHttpHeaders, IncomingMessage, OutgoingHttpHeaders, Server } from 'node:http'
import { request } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Ajv2020 } from 'ajv/dist/2020.js'
import { memoryStorage } from '@quorate/storage-memory'
import type { Store, StoreOptions } from '../../../src/index.ts'
import { openStore } from '../../../src/index.ts'
import { accessRule } from '../../../src/server/auth/access.ts'
import { createHttp } from '../../../src/server/http/http.ts'
import { SignIn } from '../../../src/server/auth/sign-in.ts'

/** The part of an OpenAPI document that tests read. */
export interface OpenApi {
  readonly paths: Readonly<Record<string, Readonly<Record<string, Operation>>>>
  readonly components: { readonly responses: { readonly Error: Answered } }
}

interface Operation {
  readonly responses?: Readonly<Record<string, Answered | { readonly $ref: string }>>
}

interface Answered {
  readonly content?: Readonly<Record<string, { readonly schema?: { readonly $ref: string } }>>
}

const DOCUMENT = new URL('../../../web/openapi.json', import.meta.url)
/** The document of the API. */
export const openApi: OpenApi = JSON.parse(readFileSync(DOCUMENT, 'utf8')) as OpenApi
const ajv = new Ajv2020({ strict: false }).addSchema({ ...openApi, $id: 'api' })

/** An answer. */
export interface Answer {
  readonly status: number
  readonly headers: IncomingHttpHeaders
  readonly body: Buffer
  /** The body as JSON. */
  json(): unknown
}

/** What a request has besides its method and path. */
export interface Sent {
  readonly headers?: OutgoingHttpHeaders
  readonly body?: string | Uint8Array
}

/** A store with an HTTP side. */
export interface Rig {
  readonly store: Store
  readonly port: number
  /** What the probes report; a test may replace it. */
  readonly monitor: Parameters<typeof createHttp>[0]['monitor']
  ask(method: string, path: string, sent?: Sent): Promise<Answer>
  close(): Promise<void>
}

/** Opens a store and serves it. */
export async function httpRig(
  names: readonly string[] = [],
  recoveryFile?: string,
  ttlMs?: number,
  blobs?: StoreOptions['blobs'],
): Promise<Rig> {
  const store = await openStore({ storage: memoryStorage(), shards: 4, blobs })
  const nothing = (): Promise<never> => Promise.reject(new Error('no cluster here'))
  const monitor: Rig['monitor'] = {
    readiness: () => ({ ready: true, reasons: [] }),
    metrics: () => '',
  }
  const http = createHttp({
    kv: store.kv,
    blobs: store.blobs,
    names,
    access: accessRule(undefined, 'none'),
    signIn: new SignIn({
      access: store.kv.access,
      cluster: store.host.cluster,
      recoveryFile,
      ttlMs,
    }),
    monitor,
    view: nothing,
    directory: { hosts: [], answers: () => false, join: nothing, forget: nothing },
  }) as Server
  await once(http.listen(0, '127.0.0.1'), 'listening')
  const { port } = http.address() as AddressInfo
  return {
    store,
    monitor,
    port,
    ask: (method, path, sent) => ask(port, method, path, sent),
    async close() {
      http.closeAllConnections()
      await new Promise((resolve) => http.close(resolve))
      await store.close()
    },
  }
}

/** Opens a store with blobs and serves it. */
export async function blobRig(): Promise<Rig> {
  const directory = await mkdtemp(join(tmpdir(), 'quorate-blobs-'))
  const rig = await httpRig([], undefined, undefined, {
    directory,
    blockBytes: 1024,
    reserveBytes: 0,
  })
  return { ...rig, close: () => rig.close().then(() => rm(directory, { recursive: true })) }
}

/** Sends a request, and checks a JSON response against the OpenAPI document. */
export async function ask(
  port: number,
  method: string,
  path: string,
  sent: Sent = {},
): Promise<Answer> {
  const call = request({
    port,
    host: '127.0.0.1',
    method,
    path,
    headers: sent.headers,
    agent: false,
  })
  // A host that refuses the body may reset the connection after its response.
  call.on('error', () => {}).end(sent.body)
  const [response] = (await once(call, 'response')) as [IncomingMessage]
  const chunks: Buffer[] = []
  for await (const chunk of response as AsyncIterable<Buffer>) chunks.push(chunk)
  const body = Buffer.concat(chunks)
  const status = response.statusCode ?? 0
  const type = response.headers['content-type'] ?? ''
  const json = (): unknown => JSON.parse(body.toString())
  if (type === 'application/json' && body.length > 0) checkAnswer(method, path, status, json())
  return { status, headers: response.headers, body, json }
}

/** Whether an answer is what the document says of it. */
function checkAnswer(method: string, path: string, status: number, body: unknown): void {
  const [plain = ''] = path.split('?', 1)
  const template = plain.startsWith('/v1/kv/')
    ? '/v1/kv/{key}'
    : plain
        .replace(/(?<=^\/v1\/blobs\/).+/, '{name}')
        .replace(/(?<=^\/v1\/stores\/).+/, '{store}/{function}')
  const operation = openApi.paths[template]?.[method.toLowerCase()]
  const said = operation?.responses?.[status]
  const answered = said === undefined || '$ref' in said ? openApi.components.responses.Error : said
  const schema = (answered as Answered).content?.['application/json']?.schema
  if (schema === undefined)
    throw new Error(`${method} ${path}: the document has no JSON for ${status}`)
  if (ajv.validate(`api${schema.$ref}`, body)) return
  throw new Error(`${method} ${path}: ${status} ${JSON.stringify(body)}: ${ajv.errorsText()}`)
}

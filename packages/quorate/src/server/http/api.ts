// The HTTP API: which function answers which method and path. The OpenAPI document lists the same ones, and
// a test compares them.
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { KvOperations } from '@quorate/kv'
import { sendJson } from './answer.ts'
import type { Bodies } from './body.ts'
import type { Call } from './call.ts'
import { deleteKey, getKey, putKey } from './keys.ts'
import { scanKeys } from './scan.ts'
import { transact } from './transaction.ts'
import { bytesOfUrl, rawUrl } from './url-bytes.ts'
import { watchKeys } from './watch.ts'

/** One operation of the API. */
export interface Route {
  readonly method: string
  /** The path; `{key}` is all that follows. */
  readonly path: string
  handle(call: Call): Promise<void>
}

/** Every operation. */
export const routes: readonly Route[] = [
  { method: 'GET', path: '/v1/kv', handle: scanKeys },
  { method: 'GET', path: '/v1/kv/{key}', handle: getKey },
  { method: 'PUT', path: '/v1/kv/{key}', handle: putKey },
  { method: 'DELETE', path: '/v1/kv/{key}', handle: deleteKey },
  { method: 'POST', path: '/v1/txn', handle: transact },
  { method: 'GET', path: '/v1/watch', handle: watchKeys },
]

const KEYS = '/v1/kv/'

/** Answers requests to the API with a store; returns `undefined` for those to other paths. */
export type Api = (
  kv: KvOperations,
  request: IncomingMessage,
  response: ServerResponse,
  signInTtlMs?: number,
) => Promise<void> | undefined

/** Makes the API, for a server that receives these bodies. */
export function createApi(bodies: Bodies): Api {
  return (kv, request, response, signInTtlMs) => {
    const { path, query } = rawUrl(request.url ?? '/')
    const isKey = path.startsWith(KEYS) && path.length > KEYS.length
    const template = isKey ? '/v1/kv/{key}' : path
    const there = routes.filter((route) => route.path === template)
    if (there.length === 0) return undefined
    const method = request.method === 'HEAD' ? 'GET' : request.method
    const route = there.find((one) => one.method === method)
    if (route === undefined) {
      const allow = there.map((one) => one.method).join(', ')
      const error = { code: 'INVALID_ARGUMENT', message: `this path takes ${allow}` }
      sendJson(response, 405, { error }, { allow })
      return Promise.resolve()
    }
    const key = isKey ? bytesOfUrl(path.slice(KEYS.length)) : new Uint8Array(0)
    return route.handle({ kv, request, response, query, bodies, key, signInTtlMs })
  }
}

// The HTTP API: which function answers which method and path. The OpenAPI document lists the same ones, and
// a test compares them.
import type { IncomingMessage, ServerResponse } from 'node:http'
import { sendJson } from './answer.ts'
import { deleteBlob, getBlob, listBlobs, putBlob, resumeBlobCollection } from './blobs.ts'
import type { Bodies } from './body.ts'
import type { Call, CallScope } from './call.ts'
import { deleteKey, getKey, putKey } from './keys.ts'
import { countKeys, scanKeys } from './scan.ts'
import { callStore, listStoreKeys, listStores } from './stores.ts'
import { transact } from './transaction.ts'
import { bytesOfUrl, rawUrl } from './url-bytes.ts'
import { watchKeys } from './watch.ts'

/** One operation of the API. */
export interface Route {
  readonly method: string
  /** The path; `{key}` or `{name}` is all that follows. */
  readonly path: string
  handle(call: Call): Promise<void>
}

/** Every operation. */
export const routes: readonly Route[] = [
  { method: 'GET', path: '/v1/kv', handle: scanKeys },
  { method: 'GET', path: '/v1/kv/{key}', handle: getKey },
  { method: 'PUT', path: '/v1/kv/{key}', handle: putKey },
  { method: 'DELETE', path: '/v1/kv/{key}', handle: deleteKey },
  { method: 'GET', path: '/v1/count', handle: countKeys },
  { method: 'POST', path: '/v1/txn', handle: transact },
  { method: 'GET', path: '/v1/watch', handle: watchKeys },
  { method: 'GET', path: '/v1/blobs', handle: listBlobs },
  { method: 'GET', path: '/v1/blobs/{name}', handle: getBlob },
  { method: 'PUT', path: '/v1/blobs/{name}', handle: putBlob },
  { method: 'DELETE', path: '/v1/blobs/{name}', handle: deleteBlob },
  { method: 'POST', path: '/v1/blob-gc/resume', handle: resumeBlobCollection },
  { method: 'GET', path: '/v1/stores', handle: listStores },
  { method: 'GET', path: '/v1/stores/{store}/{function}', handle: callStore },
  { method: 'POST', path: '/v1/stores/{store}/{function}', handle: callStore },
  { method: 'GET', path: '/v1/store-keys/{store}', handle: listStoreKeys },
]

/** Answers requests to the API with a store; returns `undefined` for those to other paths. */
export type Api = (
  scope: CallScope,
  request: IncomingMessage,
  response: ServerResponse,
  signInTtlMs?: number,
) => Promise<void> | undefined

/** Makes the API, for a server that receives these bodies. */
export function createApi(bodies: Bodies): Api {
  return (scope, request, response, signInTtlMs) => {
    const { path, query } = rawUrl(request.url ?? '/')
    const [, base, rest = ''] = /^(\/v1\/(?:kv|blobs|stores|store-keys)\/)(.+)$/s.exec(path) ?? []
    const there = routes.filter((route) =>
      base === undefined ? route.path === path : route.path.startsWith(base),
    )
    if (there.length === 0) return undefined
    const method = request.method === 'HEAD' ? 'GET' : request.method
    const route = there.find((one) => one.method === method)
    if (route === undefined) {
      const allow = there.map((one) => one.method).join(', ')
      const error = { code: 'INVALID_ARGUMENT', message: `this path takes ${allow}` }
      sendJson(response, 405, { error }, { allow })
      return Promise.resolve()
    }
    const key = bytesOfUrl(rest)
    return route.handle({ ...scope, request, response, query, bodies, key, signInTtlMs })
  }
}

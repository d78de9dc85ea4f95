// One request to the HTTP API, as the functions behind its routes get it.
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { HostedBlobs } from '@quorate/blobs'
import type { CallBudget } from '@quorate/cluster/internal'
import type { FairPool } from '@quorate/core'
import type { KvAccess, KvCaller, KvView } from '@quorate/kv'
import type { KnownUsers } from '../permissions/known-users.ts'
import type { Bodies } from './body.ts'
import type { ResponseMemory } from './response-memory.ts'
import type { StoreWarnings } from './store-warnings.ts'
import type { Query } from './url-bytes.ts'

const TIMEOUT_MS = 10_000
const TIMEOUT_MS_MAX = 60_000

/** The user of a request, and the stores that serve it. */
export interface CallScope {
  /** Checks the user's permissions itself. */
  readonly kv: KvView
  /** Checks no permissions: use it through `permit`. */
  readonly blobs: HostedBlobs | undefined
  /** The custom stores, by name. They check no permissions. */
  readonly stores: ReadonlyMap<string, object>
  readonly storeWarnings: StoreWarnings
  readonly users: KnownUsers
  readonly access: KvAccess
  readonly caller: KvCaller | undefined
  readonly memory: ResponseMemory
  readonly budget: CallBudget
  /** The watches of the server. */
  readonly watches: FairPool
}

/** A request, and what answers it. */
export interface Call extends CallScope {
  readonly request: IncomingMessage
  readonly response: ServerResponse
  readonly query: Query
  readonly bodies: Bodies
  /** The key, blob name or store function in the path; empty where there is none. */
  readonly key: Uint8Array
  /** How long its sign-in lasts; `undefined`: it has none. */
  readonly signInTtlMs: number | undefined
}

/** How long the store may take. */
export function timeoutOf(query: Query): number {
  return query.integer('timeoutMs', 1, TIMEOUT_MS_MAX) ?? TIMEOUT_MS
}

/** Calls `start` once the host has the heap to parse `json` and to keep the result while the request runs. */
export function withinBudget<T>(
  { budget, caller, query, response }: Call,
  json: Uint8Array,
  start: (timeoutMs: number) => Promise<T>,
): Promise<T> {
  const disconnection = (): AbortSignal => {
    const closed = new AbortController()
    if (response.destroyed) closed.abort()
    else response.once('close', () => closed.abort())
    return closed.signal
  }
  return budget.run({ user: caller?.user, json, timeoutMs: timeoutOf(query), disconnection }, start)
}

// The store as the services of its own host use it: HTTP, Redis and blobs. Their reads count towards the response
// budget, and their calls continue while the store finishes those of the application.
import type { FairPool, PoolShare, ShardId } from '@quorate/core'
import { FairQueue, chargeResponse, responseBudgetError, sharedState } from '@quorate/core/internal'
import type { KvCaller } from '../access/access.ts'
import type { KvView } from '../kv-view.ts'
import type { FoundValue } from '../machine/result.ts'
import type { KvAnswer, KvQuery } from '../machine/query.ts'
import { LockingOperations } from '../locks/locks.ts'
import type { ClusterRouter, Router } from '../routing/router.ts'
import { storeFor } from './caller-store.ts'
import type { KvUserStore, UserStoreContext } from './caller-store.ts'

/** The heap objects of a decoded entry. */
const ENTRY_BYTES = 256
/** A scan of hash shards holds pages of all shards, which divide these limits among them. */
const SCAN_BYTES = 2_097_152
const SCAN_ENTRIES = 16_384
/** Pages that one user has in flight. A page of an unavailable shard stops counting after `PAGE_SLOT_MS`. */
const PAGES_MAX = 128
const PAGE_SLOT_MS = 250
/** Larger pages of a watch are charged. Its consumer refunds them event by event. */
const SMALL_PAGE_BYTES = 32_768

/**
 * The access of a service to the store on its host.
 *
 * Reads are charged to `share`, or fail with `LIMIT_EXCEEDED`.
 */
export interface ServiceAccess {
  /** The response budget of the host. */
  readonly responses: FairPool
  /** The store without permission checks. */
  trusted(share?: PoolShare): KvView
  /** The store with the permissions of a user. */
  forCaller(caller: KvCaller | undefined, share: PoolShare): KvUserStore
  /** Sets this host's `certificateExpiresMs` in the status. */
  reportCertificate?(expiresMs: number | undefined): void
}

const registry = (): WeakMap<object, ServiceAccess> =>
  sharedState('kv/services', () => new WeakMap())

/** The access to a store of `createKv`; `undefined` for a client, view or wrapper. */
export function serviceAccess(kv: object): ServiceAccess | undefined {
  return registry().get(kv)
}

/** Makes a store known to {@link serviceAccess}. */
export function offerServiceAccess(
  kv: object,
  context: UserStoreContext,
  budget: () => FairPool,
  reported: { certificateExpiresMs: number | undefined },
): void {
  const { store } = context
  const queue = new FairQueue(Infinity, PAGES_MAX)
  const charging = (share: PoolShare | undefined): UserStoreContext['store'] => ({
    ...store,
    calls: undefined,
    router: share === undefined ? store.router : chargingRouter(store.router, share, queue),
  })
  registry().set(kv, {
    get responses() {
      return budget()
    },
    trusted: (share) => new LockingOperations(charging(share)),
    forCaller: (caller, share) => storeFor({ ...context, store: charging(share) }, caller),
    reportCertificate: (expiresMs) => void (reported.certificateExpiresMs = expiresMs),
  })
}

/** Values stay charged. Of a scan, only the current and the prefetched page of each shard do. */
function chargingRouter(router: ClusterRouter, share: PoolShare, queue: FairQueue): ClusterRouter {
  const pages = new Map<ShardId, readonly [older: number, newer: number]>()
  // A burst of scans runs a few at a time. Together they would exceed the budget, and delay the reads of other users.
  const inTurn = async <T>(read: () => Promise<T>): Promise<T> => {
    const { page } = await queue.run(share.user, async () => {
      if (!share.request(0)) throw responseBudgetError()
      const reading = read()
      await new Promise<void>((resolve) => {
        const timer = router.clock.setTimer(PAGE_SLOT_MS, resolve)
        const end = (): void => {
          timer.cancel()
          resolve()
        }
        reading.then(end, end)
      })
      return { page: reading }
    })
    return page
  }
  const query: Router['query'] = async (shard, asked, options, what) => {
    const result = await ('bytesMax' in asked
      ? inTurn(() => router.query(shard, withSmallPages(router, asked), options, what))
      : router.query(shard, asked, options, what))
    const answer: KvAnswer = result
    if ('found' in answer) chargeResponse(share, bytesOf(answer.found))
    else if (answer.type === 'range' || answer.type === 'lasting') {
      const cursor = router.ranged ? 0 : shard
      const [older, newer] = pages.get(cursor) ?? [0, 0]
      const bytes = bytesOf(answer.entries)
      pages.set(cursor, [newer, bytes])
      chargeResponse(share, bytes - older)
    }
    return result
  }
  const watch: Router['watch'] = async (...asked) => {
    const page = await router.watch(...asked)
    if (page.length > SMALL_PAGE_BYTES) share.set(share.amount + page.length)
    return page
  }
  return new Proxy(router, {
    get(target, name): unknown {
      if (name === 'query') return query
      if (name === 'watch') return watch
      const member: unknown = Reflect.get(target, name)
      return typeof member === 'function' ? member.bind(target) : member
    },
  })
}

function withSmallPages<Query extends KvQuery>({ ranged, routes }: Router, query: Query): Query {
  if (ranged || !('bytesMax' in query) || query.countOnly === true) return query
  const shards = routes.serving.length
  return {
    ...query,
    limit: Math.min(query.limit, Math.ceil(SCAN_ENTRIES / shards)),
    bytesMax: Math.min(query.bytesMax, Math.ceil(SCAN_BYTES / shards)),
  }
}

function bytesOf(
  entries: readonly ((FoundValue & { readonly key?: Uint8Array }) | undefined)[],
): number {
  let bytes = 0
  for (const entry of entries)
    if (entry) bytes += ENTRY_BYTES + entry.value.length + (entry.key?.length ?? 0)
  return bytes
}

// Reads a range of all hash shards with one request per host. Any hash shard can hold the next key, so asking each of 16
// shards for a page of 20 keys would read 320 entries. Instead, each host merges its shards, which costs a long scan one
// more round trip. A request is routed and retried like a read of its first shard.
//
// A response has everything that the scan needs of a shard, or leaves that shard for the caller to read. Continuing after
// a partial result would read the shard at two revisions. `count` and `tx.scan` need a result per shard, and do not merge.
import { DEFAULT_TIMEOUT_MS } from '@quorate/cluster/internal'
import type { RoutedCalls } from '@quorate/cluster/internal'
import { isQuorateError } from '@quorate/core'
import type { CallOptions, Clock, NodeId, ShardId } from '@quorate/core'
import type { Consistency, ReadOptions } from '../kv.ts'
import { encodeQuery } from '../machine/query.ts'
import type { FoundEntry } from '../machine/query.ts'
import { MERGED_SHARDS_MAX, decodeMergedPage, encodeMergedQuery } from '../protocol/merged-page.ts'
import type { MergedPage, PageQuery } from '../protocol/merged-page.ts'
import { isForAnyReplica } from '../protocol/wire.ts'
import type { KvRequest, ReadLevel } from '../protocol/wire.ts'
import type { Exchange } from './call-types.ts'
import type { Route, RouteTable } from './routes.ts'

/** Most concurrent requests of one scan. */
const REQUESTS_MAX = 32

/** What the hosts have returned for a scan. */
export interface HostPages {
  /** Each has all entries that the scan needs of some shards, in order. */
  readonly pages: (readonly FoundEntry[])[]
  /** The other shards. */
  readonly unread: ShardId[]
  /** What the slowest request has left of its timeout. */
  leftMs: number
}

/** The parts of a router that merged reads use. */
export interface HostPagesContext {
  readonly clock: Clock
  readonly routes: RouteTable
  readonly exchange: Exchange
  readonly calls: RoutedCalls<KvRequest>
  level(shard: ShardId, consistency: Consistency): ReadLevel
  /** Records a revision that the caller has seen. */
  note(shard: ShardId, revision: number): void
}

interface Scan {
  readonly query: Uint8Array
  readonly isWhole: boolean
  readonly consistency: Consistency
  readonly anyReplica: boolean
  readonly options: CallOptions
  readonly result: HostPages
}

/** The merged reads of one router. */
export class HostPageReader {
  readonly #context: HostPagesContext

  constructor(context: HostPagesContext) {
    this.#context = context
  }

  /** Resolves with `undefined` if merging would save no request. */
  async read(
    query: PageQuery,
    isWhole: boolean,
    options: ReadOptions,
  ): Promise<HostPages | undefined> {
    const { clock, routes } = this.#context
    const consistency = options.consistency ?? 'linearizable'
    const { mode } = this.#context.level(0, consistency)
    const anyReplica = isForAnyReplica({ mode })
    const groups = this.#byHost(anyReplica)
    if (groups.length === routes.serving.length) return undefined
    const result: HostPages = { pages: [], unread: [], leftMs: Infinity }
    const scan = { query: encodeQuery(query), isWhole, consistency, anyReplica, options, result }
    while (groups.length > 0) {
      const deadline = clock.now() + (options.timeoutMs ?? DEFAULT_TIMEOUT_MS)
      await Promise.all(groups.splice(0, REQUESTS_MAX).map((group) => this.#readGroup(group, scan)))
      result.leftMs = Math.min(result.leftMs, Math.max(1, Math.ceil(deadline - clock.now())))
    }
    return result
  }

  #byHost(anyReplica: boolean): Route[][] {
    const { routes, exchange } = this.#context
    const groups: Route[][] = []
    const open = new Map<string, Route[]>()
    for (const route of routes.serving) {
      // Without a known host, any member can serve the shards that have the same members.
      const host =
        (anyReplica ? exchange.nearest(route.members) : route.leader) ??
        route.members.toSorted().join()
      let group = open.get(host)
      if (group === undefined || group.length === MERGED_SHARDS_MAX) {
        open.set(host, (group = []))
        groups.push(group)
      }
      group.push(route)
    }
    return groups
  }

  async #readGroup(group: readonly Route[], scan: Scan): Promise<void> {
    const first = group[0] as Route
    const asked = first.leader
    let page: MergedPage | undefined
    try {
      page = await this.#request(group, scan)
      scan.result.pages.push(page.entries)
    } catch (error) {
      shareFailure(group, asked)
      // A small frame may hold only the page of one shard.
      if (!isQuorateError(error, 'LIMIT_EXCEEDED') || error.retryable) throw error
    }
    group.forEach((route, at) => {
      const revision = page?.revisions[at]
      if (revision === undefined) return void scan.result.unread.push(route.shard)
      this.#context.note(route.shard, revision)
      if (!scan.anyReplica) route.leader ??= first.leader
    })
  }

  #request(group: readonly Route[], scan: Scan): Promise<MergedPage> {
    const context = this.#context
    const route = group[0] as Route
    const asked = route.leader
    const level = context.level(route.shard, scan.consistency)
    const seen = group.map(({ shard }) => context.level(shard, scan.consistency).revisionMin)
    return context.calls.run(
      {
        route,
        write: false,
        anyReplica: scan.anyReplica,
        needsKeys: true,
        what: `scan of shards ${group.map(({ shard }) => shard).join(', ')}`,
        request(timeoutMs) {
          shareFailure(group, asked)
          const shards = group.map(({ shard, epoch }, at) => ({
            shard,
            epoch,
            revisionMin: seen[at] as number,
          }))
          const payload = encodeMergedQuery(shards, scan.isWhole, scan.query)
          return {
            kind: 'query',
            timeoutMs,
            shard: route.shard,
            epoch: route.epoch,
            level,
            payload,
          }
        },
        read: (bytes) => ({ value: decodeMergedPage(bytes, group.length) }),
      },
      scan.options,
    )
  }
}

/** Forgets a leader that has failed the first shard for the others too, or each of them would delay another scan. */
function shareFailure(group: readonly Route[], host: NodeId | undefined): void {
  const { leader, failed } = group[0] as Route
  if (host === undefined || failed !== host || leader === host) return
  for (const route of group)
    if (route.leader === host) Object.assign(route, { leader: undefined, failed })
}

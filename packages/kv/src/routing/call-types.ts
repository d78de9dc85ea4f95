// The types of the cluster's routed calls, for the requests of a store.
import type { RequestExchange, RequestSpec } from '@quorate/cluster/internal'
import type { KvRequest } from '../protocol/wire.ts'

/** How requests leave. */
export type Exchange = RequestExchange<KvRequest>
/** A request to a shard. */
export type CallSpec<T> = RequestSpec<T, KvRequest>

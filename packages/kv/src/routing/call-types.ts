// The types and internal options of the cluster's routed calls, for the requests of a store.
import type { RequestExchange, RequestSpec } from '@quorate/cluster/internal'
import type { KvRequest } from '../protocol/wire.ts'

/** How requests leave. */
export type Exchange = RequestExchange<KvRequest>
/** A request to a shard. */
export type CallSpec<T> = RequestSpec<T, KvRequest>

/** The call option with which a restore reads and writes the keys that it has closed. */
export const RESTORE_PASS: unique symbol = /* @__PURE__ */ Symbol.for('quorate.restorePass')

/** Options that may have {@link RESTORE_PASS}. */
export interface WithPass {
  readonly [RESTORE_PASS]?: number | undefined
}

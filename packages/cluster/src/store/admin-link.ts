// Links a store client to the admin operations of its store. The link is kept in a `WeakMap`
// instead of a property of the client. A client that is derived from another client, such as the
// client of a task or of a test user, therefore does not inherit admin access.
import type { CallOptions, MaybePromise, ShardId } from '@quorate/core'
import { sharedState } from '@quorate/core/internal'
import type { RecordAdmin } from './records/protocol.ts'
import type { TimerAdmin } from './timers/protocol.ts'

/** The operations through which `storeAdmin` reaches the timers and records of a store. */
export interface AdminLink {
  readonly hasRecords: boolean
  readonly timers: TimerAdmin
  readonly records: RecordAdmin
  /** Returns the shard that holds `key`, as the shard number that operators see. */
  locate(key: string, options: CallOptions): MaybePromise<ShardId>
}

/**
 * Returns the map from each client to its admin link. An application may load several copies of
 * this package, so all copies share one map.
 */
export function adminLinks(): WeakMap<object, AdminLink> {
  return sharedState('cluster/admin-links', () => new WeakMap<object, AdminLink>())
}

// Links a store client to the admin operations of its store. Some clients are derived from another
// client, such as the client of a task or of a test user. They must not inherit admin access, so
// the link is kept in a `WeakMap` instead of in a property of the client.
import type { CallOptions, MaybePromise, ShardId } from '@quorate/core'
import { sharedState } from '@quorate/core/internal'
import type { RecordAdmin } from './records/protocol.ts'
import type { TimerAdmin } from './timers/protocol.ts'

/** The operations through which `storeAdmin` reaches the timers and records of a store. */
export interface AdminLink {
  readonly hasRecords: boolean
  readonly timers: TimerAdmin
  readonly records: RecordAdmin
  /**
   * Returns the shard that holds `key`. The result is the number that operators see, which can
   * differ from the shard's internal id after a reshard.
   */
  locate(key: string, options: CallOptions): MaybePromise<ShardId>
}

/**
 * Returns the map from each client to its admin link. If an application loads several copies of
 * this package, all copies share one map.
 */
export function adminLinks(): WeakMap<object, AdminLink> {
  return sharedState('cluster/admin-links', () => new WeakMap<object, AdminLink>())
}

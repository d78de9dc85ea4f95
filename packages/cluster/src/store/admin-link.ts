// Links a client to the admin operations of its store. The link is not a member of the client, so a derived client, such as
// that of a task or of a test user, does not inherit it.
import type { CallOptions, MaybePromise, ShardId } from '@quorate/core'
import { sharedState } from '@quorate/core/internal'
import type { RecordAdmin } from './records/protocol.ts'
import type { TimerAdmin } from './timers/protocol.ts'

/** How `storeAdmin` reaches a store. */
export interface AdminLink {
  readonly hasRecords: boolean
  readonly timers: TimerAdmin
  readonly records: RecordAdmin
  /** The number by which operators know the shard of a key. */
  locate(key: string, options: CallOptions): MaybePromise<ShardId>
}

/** The admin link of each client. The map is shared, because an application may load several copies of this package. */
export function adminLinks(): WeakMap<object, AdminLink> {
  return sharedState('cluster/admin-links', () => new WeakMap<object, AdminLink>())
}

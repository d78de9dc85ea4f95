// Connects a client to the operator's requests of its store. The link is no member of the client, so a client that was
// derived from it, such as that of a task or of a test's user, does not inherit it.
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

/** By client. An application may load several copies of this package. */
export function adminLinks(): WeakMap<object, AdminLink> {
  return sharedState('cluster/admin-links', () => new WeakMap<object, AdminLink>())
}

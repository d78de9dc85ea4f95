// Links a store client to the admin operations of its store. Some clients are derived from another
// client, such as the client of a task or of a test user. They must not inherit admin access, so
// the link is kept in a `WeakMap` instead of in a property of the client.
import { decodeUtf8, encodeUtf8 } from '@quorate/core'
import type { CallOptions, Clock, MaybePromise, ShardId } from '@quorate/core'
import { sharedState } from '@quorate/core/internal'
import type { Layouts } from '../routing/layouts.ts'
import type { RecordAdminInJson, RecordRequest } from './records/protocol.ts'
import type { TimerAdmin } from './timers/protocol.ts'

/** The operations through which `storeAdmin` reaches the timers and records of a store. */
export interface AdminLink {
  readonly hasRecords: boolean
  readonly timers: TimerAdmin
  readonly records: RecordAdminInJson
  readonly clock: Pick<Clock, 'defer'>
  /** The number of shards, unless the store has been resharded. */
  readonly shards: number
  /** Returns the routes of a store that has been resharded. */
  layouts(timeoutMs: number): MaybePromise<Layouts | undefined>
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

/** Sends one request of an admin operation, applying the operation's timeout and abort signal. */
export type Send = <T>(request: (timeoutMs: number) => Promise<T>) => Promise<T>

/** The records of a store, as one operation such as an import reaches them. They travel as JSON, which is passed on unparsed. */
export interface RecordLink extends Pick<AdminLink, 'shards'> {
  ask(op: RecordRequest['op'], request: string): Promise<string>
  layouts(): Promise<Layouts | undefined>
  /** Lets the other work of the event loop run. Rejects if the operation has been aborted. */
  pause(): Promise<void>
}

export function recordLink(link: AdminLink, send: Send): RecordLink {
  return {
    shards: link.shards,
    ask: (op, request) =>
      send((timeoutMs) => link.records(op, encodeUtf8(request), timeoutMs)).then(decodeUtf8),
    layouts: () => send(async (timeoutMs) => link.layouts(timeoutMs)),
    pause: () => send(() => new Promise((resolve) => link.clock.defer(resolve))),
  }
}

// What the requests of remote clients amount to, for a server that decides who may make them.
import type { MaybePromise } from '@quorate/core'
import type { Op } from '../wire/requests.ts'

/**
 * A request of a remote client, as the option `allow` of `serveLog` receives it.
 *
 * One call may need several actions, and most calls begin with `describe`.
 */
export interface LogAction {
  /**
   * The kind of request.
   *
   * `describe` reads the settings and offsets of topics, and `read` reads their records and groups.
   * `consume` joins a group, moves its offsets or deletes it.
   */
  readonly operation: 'describe' | 'create' | 'change' | 'delete' | 'append' | 'read' | 'consume'
  /** The name of the topic; only `describe` may have none. */
  readonly topic?: string | undefined
  /** The consumer group, if the request names one. */
  readonly group?: string | undefined
  /** Set if a `consume` action deletes or resets the offsets of the group. */
  readonly overwritesOffsets?: true | undefined
}

/** Throws if a client may not do something. */
export type Authorize = (action: LogAction) => MaybePromise<void>

/** A request without a line does not compile. `undefined`: only hosts may make it. */
export const OPERATIONS: Readonly<Record<Op, LogAction['operation'] | undefined>> = {
  import: undefined,
  scrub: undefined,
  createTopic: 'create',
  changeTopic: 'change',
  deleteTopic: 'delete',
  topic: 'describe',
  topics: 'describe',
  endpoint: 'describe',
  hosts: 'describe',
  offsets: 'describe',
  append: 'append',
  fetch: 'read',
  seek: 'read',
  lag: 'read',
  groups: 'read',
  heartbeat: 'consume',
  commit: 'consume',
  release: 'consume',
  leave: 'consume',
  resetGroup: 'consume',
  deleteGroup: 'consume',
}

// What a store tells the retry loop about a call: its route, its requests, and how they are sent.
import type { CallOptions, GroupId, NodeId, QuorateError, ShardId } from '@quorate/core'
import type { Reply, ReplyError } from '../protocol/reply.ts'

/** The known location of one group. */
export interface GroupRoute {
  readonly shard: ShardId
  /** The consensus group, by which a host finds the successor of a silent leader. */
  readonly group?: GroupId | undefined
  /** The epoch that requests must name. */
  epoch: number
  /** The presumed leader. */
  leader: NodeId | undefined
  /** The last presumed leader that failed. A map may name it for a long time. */
  failed?: NodeId | undefined
  /** Whether the leader responds slowly, as between distant hosts. */
  isSlow?: boolean | undefined
  /** The hosts that hold a replica. */
  members: readonly NodeId[]
  /** Whether a reshard has given all keys of the shard to other shards. It has no members once it is retired. */
  isReplaced?: boolean | undefined
}

/** Options of an administrative request. */
export type AdminCallOptions = CallOptions & Pick<RequestSpec<unknown, never>, 'stays' | 'isLong'>

/** What the attempts of one call share. */
export interface Attempts {
  /** The deadline of the call, on the monotonic clock. */
  readonly untilMs: number
  /** Whether the call has ended. Absent for requests outside a routed call, which the exchange must time out. */
  hasEnded?: boolean | undefined
  /** Whether the call has made more than one attempt. */
  isRetry?: boolean | undefined
  /** Whether the call has left a silent connection. It does so only once, since its own size may cause the silence. */
  hasMoved?: boolean | undefined
  /** Set by the exchange. Called if the call reaches its deadline, which may precede the timeout of its request. */
  onTimeout?: (() => void) | undefined
  /** Its requests that are pending on a connection. The exchange keeps this list. */
  readonly unanswered: { readonly id: number }[]
}

/** Carries requests to hosts. */
export interface RequestExchange<Request> {
  /**
   * Sends a request and calls `respond` once; outside a routed call, within the request's timeout.
   *
   * @param attempts - with it, a success after a timeout may cause a second call, and a retry may get the response instead
   */
  send(to: NodeId, request: Request, respond: (reply: Reply) => void, attempts?: Attempts): void
  /** The best of these hosts for a request that any of them can serve. */
  nearest(hosts: readonly NodeId[]): NodeId | undefined
  /** Why no host serves this client. It explains the timeout of a call that was still waiting for a session. */
  refusal?(): QuorateError | undefined
}

/** A request to a shard. */
export interface RequestSpec<T, Request> {
  readonly route: GroupRoute
  /** Whether it may change something, so that an unknown outcome must be reported. */
  readonly write: boolean
  /** Whether it must not be sent again after it may have run. */
  readonly once?: boolean | undefined
  /** Whether another sender may have run this write before the first attempt. */
  readonly mayHaveRun?: boolean | undefined
  /** Whether any replica may respond. */
  readonly anyReplica: boolean
  /** Whether the first host to receive the request responds, even a gateway. The response says nothing about the route. */
  readonly anyHost?: boolean | undefined
  /** Whether the host may hold the request, so that its silence means nothing. */
  readonly polls?: boolean | undefined
  /** Whether an attempt gets all the remaining time, since a retry would restart its work. */
  readonly isLong?: boolean | undefined
  /** The timeout of an attempt, if the protocol fixes it. */
  readonly attemptMs?: number | undefined
  /** The longest backoff. Default 250. */
  readonly backoffMaxMs?: number | undefined
  /**
   * When the call began, if its attempts consist of other calls. These inherit the deadline and the signal, and only they
   * know their outcome, so an attempt is never interrupted.
   */
  readonly nestedSinceMs?: number | undefined
  /** Names the call in errors. */
  readonly what: string
  /** Builds the request of one attempt. */
  request(timeoutMs: number): Request
  /** Decodes a response: the value, or the shard's refusal. */
  read(body: Uint8Array): { readonly value: T } | { readonly error: ReplyError }
  /** Whether an error ends the call even if its code is usually retried. */
  isFinal?(error: ReplyError): boolean
  /** The error of an aborted call, given the last failed attempt. Default: `ABORTED`. */
  abortError?(signal: AbortSignal, last?: QuorateError): QuorateError
  /** Opens a new session after the shard has removed the old one. */
  readonly renew?: Prepare | undefined
  /** Whether the last request was the oldest pending request of its session. */
  wasOldest?(): boolean
  /** Whether the routes still assign all keys of the call to the shard. Absent if the shard has one set of keys for life. */
  readonly stays?: (() => boolean) | undefined
  /** Whether the call reads or writes keys. Other calls stay with a replaced shard until it is retired. */
  readonly needsKeys?: boolean | undefined
}

/** Keys of a call are in another shard now. The call had no effect and can be retried. */
export class KeysMovedError extends Error {}

/** Keys of a call are in no known shard, because they are being transferred. */
export class KeysInTransitError extends KeysMovedError {}

/** Does what must happen before an attempt, then calls one of the two. */
export type Prepare = (ready: () => void, refused: (error: QuorateError) => void) => void

// The hooks with which a server restricts a connection beyond its permissions. End-user ports use them.
import type { ShardId, Unsubscribe } from '@quorate/core'
import type { ReplyError } from '../../protocol/reply.ts'
import type { StoreRequest, StoreWelcome } from './protocol.ts'

/** `admit`, `openSession` and `subscribe` throw to refuse. */
export interface SessionPolicy {
  /** The most bytes that the user may store in a shard. */
  readonly bytesMax: number | undefined
  /** Sees each request before it is parsed. */
  admit(request: StoreRequest): void
  openSession(store: string, shard: ShardId): void
  /** The returned function must be called once, when the subscription ends. */
  subscribe(query: string): Unsubscribe
  /** A call or subscription has not reached its shard from this host. */
  onStall(): void
  /** Returns what the client may see. */
  welcome(welcome: StoreWelcome): StoreWelcome
  /** Returns what the client may see. */
  error(error: ReplyError): ReplyError
  /** Returns what the client may see of a function's response, or of an error of the cluster that takes its place. */
  response(response: string, isFromCluster?: boolean): string
}
